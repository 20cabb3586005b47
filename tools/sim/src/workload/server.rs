//! Simulates one iteration of a daemon's event loop for the workload clients ("programs") of its host. A *pass* visits
//! each client once: it reports the client's backlog to the node, and offers its messages to the node's flow control.

use evensong_core::input::Input;
use evensong_core::submit::{Admission, Decision, Wait};
use evensong_proto::Payload;

use super::End;
use crate::clients::{Client, State};
use crate::queue::Event;
use crate::submission::{Envelope, Requests};
use crate::world::World;

/// The minimum time between two iterations that clients trigger, in nanoseconds.
const BATCH: u64 = 20_000;
/// The polling interval for a waiting sender, or for a reader that is behind.
const POLL: u64 = 1_000_000;
/// The polling interval for a reader that senders or the token are waiting for.
const POLL_URGENT: u64 = 150_000;
/// The most messages of one client in a pass. A host that emulates corosync or an old release takes only one.
const PASS_MESSAGES: u32 = 128;
/// A client's part of a pass ends with the message that brings its total to at least this many bytes.
const PASS_BYTES: u32 = 128 * 1024;
/// As in evensong's own IPC protocol, messages below this size are batched into bursts of up to `BURST_BYTES`.
const BURST_BELOW: u32 = 4096;
const BURST_BYTES: u32 = 16 * 1024;

/// Serves the programs of one host.
pub(crate) struct Server<'a> {
    world: &'a mut World,
    host: usize,
}

impl Server<'_> {
    /// Serves a host's clients, and schedules the next iteration.
    pub fn run(world: &mut World, host: usize) {
        if !world.workload.programs.is_empty() {
            Server { world, host }.serve();
        }
    }

    fn serve(&mut self) {
        let (host, programs) = (&self.world.hosts[self.host], self.world.workload.programs.len());
        if host.busy_until > self.world.now + host.slow {
            return self.wake_at(host.next_poll(self.world.now));
        }
        let capable = host.is_capable();
        loop {
            // Every pass visits the clients in the same order, because that is the worst case for the node's scheduler.
            // Hosts that emulate a daemon without that scheduler rotate the order instead.
            let first = self.world.workload.first[self.host];
            let (mut active, mut accepted) = (0, false);
            for index in (first..programs).chain(0..first) {
                let Some(client) = self.connection(index) else { continue };
                self.poll_reader(index, client);
                let size = self.world.workload.programs[index].spec.size.max(1);
                let most = if capable { PASS_BYTES.div_ceil(size).min(PASS_MESSAGES) } else { 1 };
                let sent = self.batch(index, most);
                if sent && !capable {
                    self.world.workload.first[self.host] = index + 1;
                }
                accepted |= sent;
                active += usize::from(sent || self.world.workload.programs[index].wait.is_some());
            }
            let again = self.world.end_pass(self.host, active);
            if !accepted && !again {
                return;
            }
        }
    }

    fn wake_at(&mut self, at: u64) {
        let World { workload, queue, now, .. } = self.world;
        let (at, planned) = (at.max(*now + BATCH), &mut workload.wake_at[self.host]);
        if *planned <= *now || at < *planned {
            *planned = at;
            queue.push(at, Event::Serve { host: self.host });
        }
    }

    /// The program's connection, if it is open and to this daemon.
    fn connection(&self, index: usize) -> Option<usize> {
        let program = &self.world.workload.programs[index];
        (program.spec.host == self.host && self.world.wrong.is_none()).then(|| program.connection(self.world))?
    }

    fn poll_reader(&mut self, index: usize, client: usize) {
        let (now, quiet) = (self.world.now, self.world.quiet);
        let program = &mut self.world.workload.programs[index];
        program.read(now, quiet);
        let end = program.spec.end.filter(|(at, _)| *at <= now && !quiet).map(|(_, end)| end);
        if program.evicted || end == Some(End::Exit) {
            return self.world.disconnect(client);
        }
        let level = program.unread.level();
        if (std::mem::replace(&mut program.watched, level.behind) || level.behind)
            && self.world.hosts[self.host].is_capable()
        {
            let id = self.world.clients[client].id;
            self.world.report(self.host, Input::ReaderLevel { client: id, level });
            let daemon = self.world.hosts[self.host].daemon.as_ref();
            let urgent = daemon.is_some_and(|daemon| daemon.node.reader_state(id).urgent);
            self.wake_at(now + if urgent { POLL_URGENT } else { POLL });
        }
        if end == Some(End::Leave) && self.world.clients[client].state == State::Member {
            self.world.leave(client);
        }
    }

    /// Submits up to `most` messages of a program; true if the node accepted any.
    fn batch(&mut self, index: usize, most: u32) -> bool {
        let mut sent = 0;
        while let Some(admission) = (sent < most).then(|| self.offer(index, most - sent)).flatten() {
            sent += admission.executed as u32;
            if admission.decision != Decision::Accept {
                break;
            }
        }
        sent > 0
    }

    /// Submits the program's next message, or a burst of up to `most`. Returns `None` if no message is due, or if the
    /// program cannot send, for example because it is not connected or not a member of its group.
    fn offer(&mut self, index: usize, most: u32) -> Option<Admission> {
        let (client, now) = (self.connection(index)?, self.world.now);
        let program = &mut self.world.workload.programs[index];
        program.wait = None;
        let sends = self.world.clients[client].state == State::Member && !self.world.quiet && !program.evicted;
        let (due, spec) = (program.due().filter(|_| sends)?, program.spec);
        if due > now {
            self.wake_at(due);
            return None;
        }
        let ready = program.backlog(most.min(BURST_BYTES / spec.size.max(1)), now);
        let (host, Client { id, groups, .. }) = (&self.world.hosts[self.host], &self.world.clients[client]);
        let (capable, envelope) = (host.is_capable(), Envelope { sender: client, groups: *groups, safe: spec.safe });
        let request = spec.request(Payload::Caller { key: 0, len: spec.size });
        let requests = if capable && spec.size < BURST_BELOW {
            Requests::Burst(request, vec![spec.size; ready])
        } else {
            Requests::One(request)
        };
        let admission = if capable || host.daemon.as_ref()?.node.has_room() {
            self.world.submit(self.host, *id, &requests, Some(envelope), capable)?
        } else {
            Admission { executed: 0, decision: Decision::Wait(Wait::Turn) }
        };
        match admission.decision {
            Decision::Accept => {}
            Decision::Wait(wait) => {
                self.world.workload.programs[index].waits(wait, now);
                if wait != Wait::Turn {
                    self.wake_at(now + POLL);
                }
            }
            Decision::Refuse(_) => panic!("a message that the library has accepted was refused"),
        }
        Some(admission)
    }
}
