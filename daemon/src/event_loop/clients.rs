//! The loop's work for clients: accepting them, serving their requests, and removing them.
//!
//! Requests that a client queued before it hung up are still executed, however long they wait, because its library has
//! already reported those messages as sent. The same holds for a client that the daemon disconnects as a slow reader.

use std::time::{Duration, Instant};

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use evensong_core::submit::Wait;
use evensong_proto::ids::ClientId;
use evensong_proto::Service;
use nix::sys::epoll::EpollFlags;
use nix::unistd::geteuid;

use super::key::Key;
use super::{explain, Environment, EventLoop};
use crate::failures::{self, Operation};
use crate::history::{event, Record};
use crate::ipc::{Accepted, Gate, Liveness, Load, Now, Progress, Served};
use crate::log;

/// The maximum number of handshake steps per poll. It ensures that a flood of connections cannot monopolize the loop.
const HANDSHAKE_STEPS_MAX: usize = 16;
/// Time for serving clients before the network and the timers get their turn, however many clients there are.
const SERVE_BUDGET: Duration = Duration::from_millis(5);

/// A disconnected client that still has requests queued, possibly blocked by flow control.
#[derive(Debug)]
pub(super) struct Leaving {
    client: ClientId,
    /// Bytes of requests that may still be executed. A client that only shut down its socket could otherwise keep
    /// writing to its shared memory forever.
    bytes: u32,
}

/// What is left of a disconnected client's requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remainder {
    Queued,
    Nothing,
    /// The client has sent as much as its queue could hold when it hung up.
    OverQuota,
}

impl Leaving {
    fn on_served(&mut self, served: &Served) -> Remainder {
        self.bytes = self.bytes.saturating_sub(served.bytes);
        if self.bytes == 0 {
            Remainder::OverQuota
        } else if served.requests == 0 && served.wait.is_none() {
            Remainder::Nothing
        } else {
            Remainder::Queued
        }
    }
}

/// New clients.
impl<S: Environment> EventLoop<S> {
    /// Advances pending handshakes.
    pub(super) fn accept_some(&mut self) {
        for _ in 0..HANDSHAKE_STEPS_MAX {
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
        let event = Key::Client(id).event(EpollFlags::EPOLLIN | EpollFlags::EPOLLRDHUP);
        if let Err(error) = self.epoll.add(client.connection.fd(), event) {
            self.ipc.clients.remove(id);
            failures::record(Operation::Accept, error);
            return self.refused(&format!("Cannot watch the connection of process {peer_pid}: {error}"));
        }
        explain::connected(id, &stats, pid, uid);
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

/// Serving requests.
impl<S: Environment> EventLoop<S> {
    /// Serves one batch of each active client from `position` on, and then of each disconnected one. Returns whether
    /// any had a request, or the node wants another pass. A pass that exceeds [`SERVE_BUDGET`] is interrupted.
    pub(super) fn serve_pass(&mut self, mut position: usize, now: Now) -> bool {
        self.ipc.load = Load { senders: self.active.len(), multi_node: self.node.builds_frames() };
        let mut had_requests = false;
        let mut was_paced = false;
        while let Some(id) = self.active.get(position) {
            let served = self.serve(id, now);
            // The batch's events become visible together, so each recipient needs at most one wake-up.
            self.ipc.clients.flush();
            self.streaming.on_served(served.requests);
            self.active.record(position, &served);
            had_requests |= served.requests > 0;
            was_paced |= served.wait == Some(Wait::Paced);

            position = if self.active.is_dormant(position) { self.deactivate(id, position) } else { position + 1 };
            if served.requests > 0 && now.system.elapsed() > SERVE_BUDGET {
                self.active.interrupt_pass(position);
                self.had_requests = true;
                return true;
            }
        }
        had_requests |= self.serve_disconnected_clients();
        self.had_requests |= had_requests;
        if had_requests && was_paced {
            // Flow control has let only some senders through.
            self.active.move_served_last();
        }

        self.node.handle(Input::EndOfPass { active: self.active.len() }, now.core);
        let wants_pass = self.node.wants_pass();
        self.route();
        self.ipc.clients.flush();
        had_requests || wants_pass
    }

    /// Serves one batch of a client's requests.
    #[inline]
    fn serve(&mut self, id: ClientId, now: Now) -> Served {
        let mut router = self.outputs.router(&mut self.network);
        self.requests.serve(id, &mut self.ipc, &mut self.node, &mut router, now)
    }

    /// Whether an active client has a request that flow control does not block.
    pub(super) fn has_pending_request(&mut self) -> bool {
        let clients = &mut self.ipc.clients;
        self.active
            .ids()
            .any(|id| clients.get(id).is_some_and(|client| client.wait.is_none() && client.connection.has_request()))
    }

    /// Whether flow control would let any active client send.
    pub(super) fn has_unblocked_client(&mut self) -> bool {
        let clients = &mut self.ipc.clients;
        self.active.ids().any(|id| clients.get(id).is_some_and(|client| client.wait.is_none()))
    }

    /// Whether an active client is neither blocked nor waiting for a reply.
    pub(super) fn has_free_client(&mut self) -> bool {
        let clients = &mut self.ipc.clients;
        self.active
            .ids()
            .any(|id| clients.get(id).is_some_and(|client| client.wait.is_none() && !client.awaits_reply()))
    }

    /// Handles a wake-up or a hang-up on a client's descriptor.
    pub(super) fn on_client_ready(&mut self, id: ClientId) {
        match self.ipc.clients.with(id, |client| Ok((client.connection.on_ready()?, client.connection.waker()))) {
            Some((Liveness::HungUp, _)) => self.on_hangup(id),
            Some((Liveness::Open, waker)) => {
                self.neighbour.on_wakeup(waker);
                self.ipc.poll_reader(id);
                self.activate(id);
            }
            None => {}
        }
    }

    fn activate(&mut self, id: ClientId) {
        let Some(client) = self.ipc.clients.get(id) else { return };
        client.connection.resume();
        if !client.active {
            client.active = true;
            self.active.add(id);
        }
    }

    /// Deactivates all clients, except those that have a request. Returns whether one of those requests is new, rather
    /// than blocked by flow control.
    pub(super) fn deactivate_clients(&mut self) -> bool {
        let mut position = 0;
        while let Some(id) = self.active.get(position) {
            position = self.deactivate(id, position);
        }
        self.has_unblocked_client()
    }

    /// Deactivates the client at `position`, unless it has a request. Returns the position of the next client.
    fn deactivate(&mut self, id: ClientId, position: usize) -> usize {
        let is_deactivated = self.ipc.deactivate(id);
        if !is_deactivated {
            return position + 1;
        }
        self.active.remove_at(position);
        position
    }
}

/// Clients that disconnect.
impl<S: Environment> EventLoop<S> {
    /// Handles a client's exit or disconnect, and starts to serve its remaining requests.
    fn on_hangup(&mut self, id: ClientId) {
        self.active.remove(id);
        if let Some(client) = self.ipc.clients.get(id) {
            // Otherwise epoll would keep reporting the hang-up.
            log::ok_or_report(Operation::Poll, self.epoll.delete(client.connection.fd()));
            client.on_hangup();
        }
        self.ipc.poll_reader(id);
        let bytes = self.ipc.limits().ring_buffer_size;
        self.leaving.push(Leaving { client: id, bytes });
        self.serve_disconnected_client(id);
    }

    /// Serves one batch of each client that has hung up, as for any other client. Returns whether a request was taken.
    fn serve_disconnected_clients(&mut self) -> bool {
        let clients: Vec<ClientId> = self.leaving.iter().map(|leaving| leaving.client).collect();
        let mut had_requests = false;
        for id in clients {
            had_requests |= self.serve_disconnected_client(id);
        }
        had_requests
    }

    fn serve_disconnected_client(&mut self, id: ClientId) -> bool {
        let now = self.now();
        let Some(index) = self.leaving.iter().position(|leaving| leaving.client == id) else { return false };
        let served = self.serve(id, now);
        match self.leaving[index].on_served(&served) {
            Remainder::Queued => {}
            Remainder::OverQuota => self.forget(id),
            Remainder::Nothing => self.forget_after_faults(id),
        }
        served.requests > 0
    }

    /// Removes a client. If its last requests have caused a fault, that is logged first, because `forget` discards it.
    fn forget_after_faults(&mut self, id: ClientId) {
        self.close_faulty_clients();
        self.forget(id);
    }

    /// Disconnects the clients that the IPC server has marked because of a fault.
    pub(super) fn close_faulty_clients(&mut self) {
        while let Some((id, reason)) = self.ipc.clients.next_closing() {
            let Some(client) = self.ipc.clients.get(id) else { continue };
            client.connection.mark_closed();
            let text = format!("Connection of process {} closed: {reason}", client.peer_pid);
            self.disconnects.offer(&text, Instant::now(), |line| {
                self.env.log(LogLevel::Warning, "IPC", line);
                self.outputs.health.history().add(Record::new(event::CLIENT, line));
            });
            if client.keep_for_messages(&reason) {
                self.on_hangup(id);
            } else {
                self.forget(id);
            }
        }
    }

    /// Removes a client from the loop, the IPC server and the node.
    fn forget(&mut self, id: ClientId) {
        self.active.remove(id);
        self.leaving.retain(|leaving| leaving.client != id);
        let Some(stats) = self.ipc.clients.remove(id).map(|client| client.stats()) else { return };
        explain::disconnected(id, &stats);
        let mut edits = self.outputs.ipc_keys.disconnected(id, &stats);
        if self.node.tracks_stats() {
            edits.extend(self.outputs.ipc_keys.totals(&self.ipc));
        }
        self.input(Input::Disconnect { client: id });
        if !edits.is_empty() {
            self.input(Input::Map(edits));
        }
        self.ipc.clients.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disconnected_client_is_served_until_its_queue_is_empty_or_it_exceeds_its_quota() {
        let mut leaving = Leaving { client: ClientId(1), bytes: 100 };
        let mut serve = |requests, bytes, wait| leaving.on_served(&Served { requests, bytes, wait });
        assert_eq!(serve(0, 0, Some(Wait::Sync)), Remainder::Queued);
        assert_eq!(serve(0, 0, Some(Wait::Blocked)), Remainder::Queued);
        assert_eq!(serve(1, 60, None), Remainder::Queued);
        assert_eq!(serve(0, 0, None), Remainder::Nothing);
        assert_eq!(serve(1, 60, None), Remainder::OverQuota);
    }
}
