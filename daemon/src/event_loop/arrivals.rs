//! Registers accepted clients with the event loop and the node.

use std::time::Instant;

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use evensong_proto::Service;
use nix::sys::epoll::{EpollEvent, EpollFlags};
use nix::unistd::geteuid;

use super::{Environment, EventLoop, TOKEN_CLIENT};
use crate::failures::{self, Operation};
use crate::ipc::{Accepted, Gate, Progress};

/// The maximum number of handshake steps per poll. It ensures that a flood of connections cannot monopolize the loop.
const STEPS_MAX: usize = 16;

impl<S: Environment> EventLoop<S> {
    /// Advances pending handshakes.
    pub(super) fn accept_some(&mut self) {
        for _ in 0..STEPS_MAX {
            match self.acceptor.poll(&Gate { node: &self.node, server: &self.ipc }, Instant::now()) {
                None => return,
                Some(Progress::Accepted(accepted)) => self.admit(accepted),
                Some(Progress::Ended(Some(text))) => self.refused(&text),
                Some(Progress::Ended(None) | Progress::Waiting) => {}
            }
        }
    }

    fn admit(&mut self, accepted: Accepted) {
        let Accepted { service, pid, peer_pid, uid, .. } = accepted;
        let id = self.ipc.add(accepted);
        let Some(client) = self.ipc.clients.get(id) else { return };
        let stats = client.stats();
        let event = EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLRDHUP, TOKEN_CLIENT | u64::from(id.0));
        if let Err(error) = self.epoll.add(client.connection.fd(), event) {
            self.ipc.clients.remove(id);
            failures::record(Operation::Accept, error);
            return self.refused(&format!("Cannot watch the connection of process {peer_pid}: {error}"));
        }
        self.input(Input::Connect { client: id, service, pid });
        if service == Service::Cmap && (uid == 0 || uid == geteuid().as_raw()) {
            self.input(Input::Privileged { client: id });
        }
        if self.node.tracks_stats() {
            let edits = self.outputs.ipc_keys.connected(id, &stats, &self.ipc);
            self.input(Input::Map(edits));
        }
        self.ipc.clients.flush();
        self.activate(id);
    }

    fn refused(&mut self, text: &str) {
        self.refusals.offer(text, Instant::now(), |line| self.env.log(LogLevel::Error, "IPC", line));
    }
}
