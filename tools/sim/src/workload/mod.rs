//! The workload: cpg and evs clients ("programs") with a set send rate, message size and reading speed. They are served
//! as the real daemon serves its clients, so they exercise flow control.
//!
//! The model omits segmentation offload, messages that the library fragments, calls that are queued behind blocked
//! messages, and the memory limit over all clients.

mod draw;
mod program;
mod server;
mod unread;

pub(crate) use self::draw::{draw, draw_relay};
pub use self::program::{End, Program, Spec, Stats, FLOOD};
pub(crate) use self::server::Server;
use crate::host::NEVER;
use crate::options::Options;
use crate::payload::Content;

/// All programs of a run.
#[derive(Debug)]
pub struct Workload {
    /// The programs, in the order of their specifications.
    pub programs: Vec<Program>,
    /// By message number: the program that sent the message, and the time of its first attempt to send it.
    origins: Vec<Option<(usize, u64)>>,
    /// By host: when its programs are served next.
    wake_at: Vec<u64>,
    /// By host: the program that is served first.
    first: Vec<usize>,
}

impl Workload {
    /// Creates the programs, which are not connected yet.
    pub fn new(options: &Options) -> Workload {
        let programs = options.programs.iter().map(|spec| Program::new(*spec, options.readers)).collect();
        let hosts = options.ids.len();
        Workload { programs, origins: Vec::new(), wake_at: vec![NEVER; hosts], first: vec![0; hosts] }
    }

    /// Records that a node accepted a program's message, which has this number in the run.
    pub(crate) fn accept(&mut self, program: usize, number: u64, now: u64) {
        self.origins.resize(number as usize, None);
        self.origins.push(Some((program, self.programs[program].accepted(now))));
    }

    /// Records that a node disconnected a program.
    pub(crate) fn evict(&mut self, program: usize) -> &Program {
        self.programs[program].evicted = true;
        &self.programs[program]
    }

    /// Records that a node delivered a message to a program.
    pub(crate) fn deliver(&mut self, program: usize, bytes: &[u8], now: u64) {
        let origin = Content::number(bytes).and_then(|number| *self.origins.get(number as usize)?);
        if let Some((sender, offered)) = origin {
            self.programs[sender].stats.latencies.push(now - offered);
        }
        self.programs[program].receive(bytes.len() as u64, origin.is_some_and(|(sender, _)| sender == program), now);
    }
}
