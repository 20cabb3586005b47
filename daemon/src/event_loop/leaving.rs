//! Clients that go: what they sent before is still taken.

use std::time::{Duration, Instant};

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use evensong_proto::ids::ClientId;

use super::{EventLoop, Surroundings};
use crate::history::{event, Record};

/// How long the requests of a client that has hung up may wait without any being taken. It outlasts the default
/// `reader_timeout_ms`, so that a stalled reader does not cost the other members these messages.
const LEAVING_MAX: Duration = Duration::from_secs(60);

/// A client that is gone and has requests left, for which the ring has no room yet or a member
/// none. What it sent was taken, so it is waited for, but not for ever.
#[derive(Debug)]
pub(super) struct Leaving {
    pub(super) client: ClientId,
    /// Bytes that may still be taken. A client that only shut its socket down could go on writing forever.
    bytes: u32,
    /// When the rest is given up.
    until: Instant,
}

impl<S: Surroundings> EventLoop<S> {
    /// A client's process is gone, or it closed: what it sent before is still taken.
    pub(super) fn gone(&mut self, id: ClientId) {
        self.active.retain(|(active, _)| *active != id);
        if let Some(client) = self.ipc.clients.get(id) {
            // Else it would be reported gone again and again.
            let _watched = self.epoll.delete(client.connection.fd());
            client.gone = true;
        }
        self.ipc.poll_reader(id);
        let bytes = self.ipc.limits().ring_size;
        self.leaving.push(Leaving { client: id, bytes, until: Instant::now() + LEAVING_MAX });
        self.serve_leaver(id);
    }

    /// Serves one batch of each client that has hung up, as for any other client. Returns whether a request was taken.
    pub(super) fn serve_leaving(&mut self) -> bool {
        let clients: Vec<ClientId> = self.leaving.iter().map(|leaving| leaving.client).collect();
        clients.into_iter().fold(false, |worked, id| self.serve_leaver(id) | worked)
    }

    fn serve_leaver(&mut self, id: ClientId) -> bool {
        let now = self.now();
        let Some(leaving) = self.leaving.iter_mut().find(|leaving| leaving.client == id) else { return false };
        let mut router = self.outputs.router(&mut self.network);
        let served = self.requests.serve(id, &mut self.ipc, &mut self.node, &mut router, now);
        leaving.bytes = leaving.bytes.saturating_sub(served.bytes);
        if served.requests > 0 {
            leaving.until = now.system + LEAVING_MAX;
        }
        match served.wait {
            _ if leaving.bytes == 0 => self.forget(id),
            None if served.requests > 0 => {}
            Some(_) if now.system < leaving.until => {}
            wait => {
                if let Some(client) = self.ipc.clients.get(id).filter(|_| wait.is_some()) {
                    let text = format!(
                        "Process {} has exited; its unsent messages are dropped after {} s of flow control",
                        client.peer_pid,
                        LEAVING_MAX.as_secs()
                    );
                    self.disconnects.offer(&text, now.system, |line| self.around.log(LogLevel::Warning, "IPC", line));
                }
                // A fault in its last requests is still logged.
                self.close_marked();
                self.forget(id);
            }
        }
        served.requests > 0
    }

    pub(super) fn close_marked(&mut self) {
        while let Some((id, reason)) = self.ipc.clients.next_closing() {
            if let Some(client) = self.ipc.clients.get(id) {
                client.connection.mark_closed();
                let text = format!("Connection of process {} closed: {reason}", client.peer_pid);
                self.disconnects.offer(&text, Instant::now(), |line| {
                    self.around.log(LogLevel::Warning, "IPC", line);
                    self.outputs.health.history.add(Record::new(event::CLIENT, line));
                });
            }
            self.forget(id);
        }
    }

    pub(super) fn forget(&mut self, id: ClientId) {
        self.active.retain(|(active, _)| *active != id);
        self.leaving.retain(|leaving| leaving.client != id);
        let Some(stats) = self.ipc.clients.remove(id).map(|client| client.stats()) else { return };
        let mut figures = self.outputs.ipc_keys.disconnected(id, &stats);
        if self.node.tracks_figures() {
            figures.extend(self.outputs.ipc_keys.totals(&self.ipc));
        }
        self.input(Input::Disconnect { client: id });
        if !figures.is_empty() {
            self.input(Input::Map(figures));
        }
        self.ipc.clients.flush();
    }
}
