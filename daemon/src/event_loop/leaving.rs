//! Handles clients that disconnect. Requests that a client queued before it hung up are still executed, because its
//! library has already reported those messages as sent.

use std::time::{Duration, Instant};

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use evensong_core::submit::Wait;
use evensong_proto::ids::ClientId;

use super::{Environment, EventLoop};
use crate::failures::Operation;
use crate::history::{event, Record};
use crate::log;

/// How long the requests of a disconnected client may stay blocked by a reader. This is longer than the default
/// `reader_timeout_ms`, so a stalled reader is disconnected first and the rest of the group still gets the messages.
const LEAVING_MAX: Duration = Duration::from_secs(60);

/// A disconnected client that still has requests queued, possibly blocked by flow control.
#[derive(Debug)]
pub(super) struct Leaving {
    pub(super) client: ClientId,
    /// Bytes of requests that may still be executed. A client that only shut down its socket could otherwise keep
    /// writing to its shared memory forever.
    bytes: u32,
    /// When the remaining requests are dropped if they are still blocked. Each served request postpones this, and so
    /// does a wait for the ring.
    until: Instant,
}

impl<S: Environment> EventLoop<S> {
    /// Handles a client's exit or disconnect, and starts to serve its remaining requests.
    pub(super) fn gone(&mut self, id: ClientId) {
        self.active.retain(|(active, _)| *active != id);
        if let Some(client) = self.ipc.clients.get(id) {
            // Otherwise epoll would keep reporting the hang-up.
            log::ok_or_report(Operation::Poll, self.epoll.delete(client.connection.fd()));
            client.gone = true;
        }
        self.ipc.poll_reader(id);
        let bytes = self.ipc.limits().ring_buffer_size;
        self.leaving.push(Leaving { client: id, bytes, until: Instant::now() + LEAVING_MAX });
        self.serve_disconnected_client(id);
    }

    /// Serves one batch of each client that has hung up, as for any other client. Returns whether a request was taken.
    pub(super) fn serve_disconnected_clients(&mut self) -> bool {
        let clients: Vec<ClientId> = self.leaving.iter().map(|leaving| leaving.client).collect();
        clients.into_iter().fold(false, |worked, id| self.serve_disconnected_client(id) | worked)
    }

    fn serve_disconnected_client(&mut self, id: ClientId) -> bool {
        let now = self.now();
        let Some(leaving) = self.leaving.iter_mut().find(|leaving| leaving.client == id) else { return false };
        let mut router = self.outputs.router(&mut self.network);
        let served = self.requests.serve(id, &mut self.ipc, &mut self.node, &mut router, now);
        leaving.bytes = leaving.bytes.saturating_sub(served.bytes);
        if served.requests > 0 || served.wait != Some(Wait::Blocked) {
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
                    self.disconnects.offer(&text, now.system, |line| self.env.log(LogLevel::Warning, "IPC", line));
                }
                // If the client's last requests caused a fault, log it now, because `forget` would discard the fault.
                self.close_marked();
                self.forget(id);
            }
        }
        served.requests > 0
    }

    /// Disconnects the clients that the IPC server has marked because of a fault.
    pub(super) fn close_marked(&mut self) {
        while let Some((id, reason)) = self.ipc.clients.next_closing() {
            if let Some(client) = self.ipc.clients.get(id) {
                client.connection.mark_closed();
                let text = format!("Connection of process {} closed: {reason}", client.peer_pid);
                self.disconnects.offer(&text, Instant::now(), |line| {
                    self.env.log(LogLevel::Warning, "IPC", line);
                    self.outputs.health.history().add(Record::new(event::CLIENT, line));
                });
            }
            self.forget(id);
        }
    }

    /// Removes a client from the loop, the IPC server and the node.
    pub(super) fn forget(&mut self, id: ClientId) {
        self.active.retain(|(active, _)| *active != id);
        self.leaving.retain(|leaving| leaving.client != id);
        let Some(stats) = self.ipc.clients.remove(id).map(|client| client.stats()) else { return };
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
