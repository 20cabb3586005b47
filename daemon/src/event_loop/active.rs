//! Decides which clients the loop polls, and in which order.
//!
//! A client is *active* while the loop polls its request queue, so that it can send without a system call. An inactive
//! client costs the loop nothing, but must wake it through its descriptor. A *pass* serves each active client once.

use evensong_proto::ids::ClientId;

use crate::ipc::Served;

/// A client is deactivated after more than this many passes without a request.
const IDLE_PASSES_MAX: u32 = 512;

/// What the last pass has found at a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    Served,
    /// Its next request waits for flow control, so the client is not idle.
    Blocked,
    /// It has had no request in this many consecutive passes.
    Idle(u32),
}

/// The active clients, in the order in which a pass serves them.
#[derive(Debug, Default)]
pub struct ActiveClients {
    clients: Vec<(ClientId, Finding)>,
    /// The position at which a pass has run out of time.
    interrupted_at: Option<usize>,
}

impl ActiveClients {
    pub fn add(&mut self, id: ClientId) {
        self.clients.push((id, Finding::Idle(0)));
    }

    pub fn remove(&mut self, id: ClientId) {
        self.clients.retain(|(active, _)| *active != id);
    }

    /// Removes the client at `position`. The last client takes its place, so a pass continues at the same position.
    pub fn remove_at(&mut self, position: usize) {
        self.clients.swap_remove(position);
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.clients.len()
    }

    /// The client at `position`, or `None` at the end of the pass.
    #[inline]
    pub fn get(&self, position: usize) -> Option<ClientId> {
        self.clients.get(position).map(|(id, _)| *id)
    }

    #[inline]
    pub fn ids(&self) -> impl Iterator<Item = ClientId> + '_ {
        self.clients.iter().map(|(id, _)| *id)
    }

    /// Records what a pass has `served` at `position`.
    #[inline]
    pub fn record(&mut self, position: usize, served: &Served) {
        let (_, finding) = &mut self.clients[position];
        *finding = if served.requests > 0 {
            Finding::Served
        } else if served.wait.is_some() {
            Finding::Blocked
        } else if let Finding::Idle(passes) = *finding {
            Finding::Idle(passes + 1)
        } else {
            Finding::Idle(1)
        };
    }

    /// Whether the client at `position` has been idle for so long that it should be deactivated.
    #[inline]
    pub fn is_dormant(&self, position: usize) -> bool {
        let (_, finding) = self.clients[position];
        matches!(finding, Finding::Idle(passes) if passes > IDLE_PASSES_MAX)
    }

    /// Lets the clients that the last pass has not served go first in the next one.
    pub fn move_served_last(&mut self) {
        self.clients.sort_by_key(|(_, finding)| *finding == Finding::Served);
    }

    /// A pass has run out of time before `position`.
    pub fn interrupt_pass(&mut self, position: usize) {
        self.interrupted_at = Some(position);
    }

    #[inline]
    pub fn is_pass_interrupted(&self) -> bool {
        self.interrupted_at.is_some()
    }

    /// Returns the position at which the next pass begins: the first, unless it continues an interrupted pass.
    #[inline]
    pub fn begin_pass(&mut self) -> usize {
        self.interrupted_at.take().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::submit::Wait;

    use super::*;

    const IDLE: Served = Served { requests: 0, bytes: 0, wait: None };
    const BLOCKED: Served = Served { wait: Some(Wait::Paced), ..IDLE };
    const SERVED: Served = Served { requests: 1, ..IDLE };

    fn clients(count: u32) -> ActiveClients {
        let mut active = ActiveClients::default();
        (0..count).for_each(|id| active.add(ClientId(id)));
        active
    }

    #[test]
    fn only_an_unbroken_series_of_idle_passes_makes_a_client_dormant() {
        for interruption in [SERVED, BLOCKED] {
            let mut active = clients(1);
            (0..IDLE_PASSES_MAX).for_each(|_| active.record(0, &IDLE));
            (0..2 * IDLE_PASSES_MAX).for_each(|_| active.record(0, &interruption));
            (0..IDLE_PASSES_MAX).for_each(|_| active.record(0, &IDLE));
            assert!(!active.is_dormant(0));
            active.record(0, &IDLE);
            assert!(active.is_dormant(0));
        }
    }

    #[test]
    fn the_clients_that_had_no_turn_go_first_and_keep_their_order() {
        let mut active = clients(4);
        for (position, served) in [SERVED, BLOCKED, SERVED, IDLE].iter().enumerate() {
            active.record(position, served);
        }
        active.move_served_last();
        assert!(active.ids().map(|id| id.0).eq([1, 3, 0, 2]));
    }

    #[test]
    fn an_interrupted_pass_continues_once() {
        let mut active = clients(3);
        active.interrupt_pass(2);
        assert!(active.is_pass_interrupted());
        assert_eq!([active.begin_pass(), active.begin_pass()], [2, 0]);
    }
}
