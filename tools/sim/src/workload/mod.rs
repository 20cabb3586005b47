//! Programs with a set rate, message size and reading speed, served as the daemon serves its clients.

mod program;
mod server;

pub use self::program::{Program, Spec, Stats, FLOOD};
pub(crate) use self::server::Server;
use crate::host::NEVER;
use crate::payload::Content;

/// All programs of a run.
#[derive(Debug)]
pub struct Workload {
    /// The programs, in the order of their specifications.
    pub programs: Vec<Program>,
    /// By message number: the program that sent it, and when it first tried to.
    origins: Vec<Option<(usize, u64)>>,
    /// By host: when its programs are served next.
    wake_at: Vec<u64>,
}

impl Workload {
    /// Programs that have not connected yet.
    pub fn new(specs: &[Spec], hosts: usize) -> Workload {
        let programs = specs.iter().copied().map(Program::new).collect();
        Workload { programs, origins: Vec::new(), wake_at: vec![NEVER; hosts] }
    }

    /// A node delivers a message to a program.
    pub(crate) fn deliver(&mut self, program: usize, bytes: &[u8], now: u64) {
        let origin = Content::number(bytes).and_then(|number| *self.origins.get(number as usize)?);
        if let Some((sender, offered)) = origin {
            self.programs[sender].stats.latencies.push(now - offered);
        }
        self.programs[program].stats.received += bytes.len() as u64;
    }
}
