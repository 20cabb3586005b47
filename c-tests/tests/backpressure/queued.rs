//! Controls the test client `c/lab/queued.c`, which makes calls behind its own queued messages.

use c_tests::compile::source;
use c_tests::lab::{Lab, DEEP_QUEUE};
use c_tests::{compile, Against, Program, Running};

use crate::client::CS_OK;
use crate::{until, TIMEOUT};

/// The size of a message, and the number of them that make 7.5 MiB, which a handle can queue.
pub const SIZE: u64 = 32 << 10;
pub const BACKLOG: u64 = 240;

/// The answer to a command.
#[derive(Clone, Copy, Debug)]
pub struct Done {
    pub result: u64,
    pub milliseconds: u64,
    pub sent: u64,
    pub received: u64,
}

pub struct Queued<'a> {
    lab: &'a Lab,
    pub process: Running,
}

pub fn program(lab: &Lab, node: usize) -> Program {
    built(lab, node, Against::Staged)
}

pub fn with_corosyncs_library(lab: &Lab, node: usize) -> Program {
    built(lab, node, Against::System).env_remove("LD_LIBRARY_PATH").corosync_peer()
}

fn built(lab: &Lab, node: usize, against: Against) -> Program {
    lab.node(node).client(compile(&source("lab/queued.c"), against)).arg("queued").timeout(TIMEOUT * 4)
}

/// A sender on node 1, whose link has this rate in Mbit/s, and a reader on node 2.
pub fn pair(lab: &Lab, rate: u32) -> [Queued<'_>; 2] {
    pair_with(lab, rate, &program(lab, 1))
}

pub fn pair_with<'a>(lab: &'a Lab, rate: u32, sender: &Program) -> [Queued<'a>; 2] {
    lab.uplink(1).shape(rate, DEEP_QUEUE);
    let mut reader = Queued { lab, process: program(lab, 2).spawn() };
    reader.succeeds("join");
    let mut sender = Queued { lab, process: sender.spawn() };
    sender.succeeds("join");
    reader.sees("joined 0\n");
    [sender, reader]
}

impl Queued<'_> {
    #[track_caller]
    pub fn run(&mut self, command: &str) -> Done {
        self.process.say(command);
        self.answer()
    }

    #[track_caller]
    pub fn answer(&mut self) -> Done {
        let line = self.process.line_within(TIMEOUT).unwrap_or_default();
        let numbers: Vec<u64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [result, milliseconds, sent, received] = numbers[..] else {
            panic!("no answer: {:?}\n{}", self.process.ended(), crate::logs(self.lab));
        };
        Done { result, milliseconds, sent, received }
    }

    /// Repeats a command until it succeeds.
    #[track_caller]
    pub fn succeeds(&mut self, command: &str) {
        until(self.lab, command, || self.run(command).result == CS_OK);
    }

    /// Sends this many messages of [`SIZE`] bytes.
    #[track_caller]
    pub fn queue(&mut self, count: u64) {
        assert_eq!(self.run(&format!("send {count} {SIZE}")).result, CS_OK);
    }

    pub fn received(&mut self) -> u64 {
        self.run("state").received
    }

    /// Waits until the client has printed `text` about the changes of its group, and returns all that it has printed.
    #[track_caller]
    pub fn sees(&self, text: &str) -> String {
        until(self.lab, &format!("the reader prints {text:?}"), || self.process.stderr_text().contains(text));
        self.process.stderr_text()
    }
}
