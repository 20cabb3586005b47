//! Controls the test client `c/lab/flow.c` through its standard input. That file documents the commands.

use std::time::{Duration, Instant};

use c_tests::compile::{compile_as, source};
use c_tests::lab::Lab;
use c_tests::{compile, stage, Against, Running};

use crate::TIMEOUT;

pub const CS_OK: u64 = 1;
pub const CS_ERR_LIBRARY: u64 = 2;
pub const CS_ERR_TRY_AGAIN: u64 = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Api {
    Cpg,
    Evs,
}

/// A client's counters.
#[derive(Clone, Copy, Debug)]
pub struct State {
    /// Its process id on its node.
    pub pid: u64,
    pub sent: u64,
    pub received: u64,
    /// The number of sends that returned `CS_ERR_TRY_AGAIN`.
    pub refused: u64,
    pub members: u64,
    /// The return code of its latest `join`, `leave`, `watch` or `query` command.
    pub result: u64,
    /// The error, other than `CS_ERR_TRY_AGAIN`, with which a send or a dispatch has failed, or 0.
    pub failure: u64,
    /// Whether `cpg_flow_control_state_get` reports flow control as enabled. Always false for evs.
    pub flow_control: bool,
}

pub struct Client<'a> {
    lab: &'a Lab,
    process: Running,
}

/// A group with one member on each of these nodes.
pub fn group<'a, const N: usize>(lab: &'a Lab, api: Api, name: &str, nodes: [usize; N]) -> [Client<'a>; N] {
    let mut clients = std::array::from_fn(|id| Client::connect(lab, api, name, nodes[id], id));
    for client in &mut clients {
        crate::until(lab, "the join succeeds", || client.run("join").result == CS_OK);
    }
    // Only cpg clients must wait for each other's joins: an evs join is local and takes effect at once.
    for client in clients.iter_mut().filter(|_| api == Api::Cpg) {
        client.until("all have joined", |state| state.members == N as u64);
    }
    clients
}

impl<'a> Client<'a> {
    /// A client that has not joined yet. `id` is unique in its group.
    pub fn connect(lab: &'a Lab, api: Api, group: &str, node: usize, id: usize) -> Client<'a> {
        let source = source("lab/flow.c");
        let program = match api {
            Api::Cpg => compile(&source, Against::Staged),
            Api::Evs => {
                compile_as(&source, "staged-evs", |cc| Against::Staged.arguments(&stage::usr(), cc.arg("-DEVS")))
            }
        };
        let process = lab.node(node).client(program).args([group, &id.to_string()]).timeout(TIMEOUT * 4).spawn();
        Client { lab, process }
    }

    /// Runs a command. Panics if the client has ever seen a gap or a damaged message.
    #[track_caller]
    pub fn run(&mut self, command: &str) -> State {
        self.process.forget();
        self.process.say(command);
        let line = self.process.line_within(TIMEOUT).unwrap_or_default();
        let numbers: Vec<u64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [pid, sent, received, refused, damaged, members, result, failure, flow_control] = numbers[..] else {
            panic!("no answer to {command:?}: {}\n{}", self.process.stderr_text(), crate::logs(self.lab));
        };
        assert_eq!(damaged, 0, "messages are missing or damaged\n{}", crate::logs(self.lab));
        State { pid, sent, received, refused, members, result, failure, flow_control: flow_control != 0 }
    }

    #[track_caller]
    pub fn state(&mut self) -> State {
        self.run("state")
    }

    /// Starts to send as fast as possible.
    pub fn flood(&mut self, count: u64, size: u64) {
        self.run(&format!("send {count} {size} 0"));
    }

    /// Waits for a state for which `holds` is true. Panics if a send or a dispatch fails first, or after `TIMEOUT`.
    #[track_caller]
    pub fn until(&mut self, what: &str, mut holds: impl FnMut(State) -> bool) -> State {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let state = self.state();
            if holds(state) {
                return state;
            }
            let possible = state.failure == 0 && Instant::now() < deadline;
            assert!(possible, "expected that {what}: {state:?}\n{}", crate::logs(self.lab));
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Waits until the client has received `count` messages in total, and asserts that it got no more and is still
    /// connected. Any progress extends the wait. That includes a send, because a client that sends from its callback
    /// receives nothing until it has finished.
    #[track_caller]
    pub fn receives(&mut self, count: u64) {
        let mut state = self.state();
        while state.received < count {
            let has_progress = |later: State| later.received > state.received || later.sent > state.sent;
            state = self.until(&format!("{count} messages arrive"), has_progress);
            std::thread::sleep(Duration::from_millis(10));
        }
        assert_eq!((state.received, state.failure), (count, 0), "{}", crate::logs(self.lab));
    }

    /// Waits until the client's sends are refused and none has succeeded for 200 ms, and returns its state.
    #[track_caller]
    pub fn is_refused(&mut self) -> State {
        let (mut first, mut since) = (self.state(), Instant::now());
        self.until("its messages are refused", |state| {
            if state.sent != first.sent {
                (first, since) = (state, Instant::now());
            }
            state.refused > first.refused && since.elapsed() > Duration::from_millis(200)
        })
    }

    /// Completes `count` round trips, one after the other, within `TIMEOUT`. The client must be the only sender of its
    /// group.
    #[track_caller]
    pub fn pings(&mut self, count: u64, size: u64) {
        let before = self.run(&format!("ping {count} {size}"));
        self.until("the round trips complete", |state| state.received == before.sent + count);
    }
}
