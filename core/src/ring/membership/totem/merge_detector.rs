//! When an installed ring looks for foreign nodes with merge-detects, and when it ignores the classic ones it finds.

use evensong_proto::ids::NodeId;

use crate::ring::env::{Call, Env};
use crate::ring::mutation::Mutation;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};

/// How long corosync takes to form a ring of one. It passes tokens to itself during that time, and ignores other nodes.
const COROSYNC_SINGLETON_TIME: Span = Span::from_millis(1);

/// The timing of Totem's search for other rings.
#[derive(Debug, Default)]
pub struct MergeDetector {
    /// Expires when the next merge-detect is due.
    timer: Timer,
    /// Until when the installed ring may ignore foreign classic nodes (see `is_settling`).
    settles_by: Instant,
    /// Until this time, this node neither sends merge-detects nor merges with classic nodes.
    backs_off_until: Instant,
}

impl MergeDetector {
    /// Schedules a merge-detect, unless one is scheduled or every configured node is among the `members`.
    pub(super) fn start(&mut self, members: &[NodeId], env: &Env) {
        if self.timer.is_running() {
            return;
        }
        let has_all_nodes = env.listed.as_deref() == Some(members);
        if !has_all_nodes {
            self.timer.set(env.now.after(env.merge_interval(members.len())));
        }
    }

    pub(super) fn stop(&mut self) {
        self.timer.stop();
    }

    pub(super) fn expire(&mut self, due: Instant) -> bool {
        self.timer.expire(due)
    }

    #[inline]
    pub(super) fn next_timer(&self) -> Timer {
        self.timer
    }

    /// A ring with this number of `members` has been installed.
    pub(super) fn on_install(&mut self, members: usize, env: &Env) {
        let settling_time = if members == 1 { singleton_time(env) } else { env.config.token };
        self.settles_by = env.now + settling_time;
    }

    /// A classic ring has ended because it carried the token but not the data. Such a ring cannot test a path before a
    /// merge. Without a pause as long as corosync's membership change, a path that drops large packets would break the
    /// ring several times as often as among corosync nodes.
    pub(super) fn back_off(&mut self, env: &Env) {
        self.backs_off_until = env.now + env.config.token + env.config.consensus;
    }

    pub fn is_backing_off(&self, now: Instant) -> bool {
        now < self.backs_off_until
    }

    /// Whether to ignore foreign classic nodes for the moment: the ring is so new that other members may still be in
    /// recovery, it is a new ring of one (see `singleton_time`), or this node is backing off after a stall. Nothing is
    /// lost, because foreign nodes repeat their messages.
    pub fn is_settling(&self, members: &[NodeId], call: &Call<'_>) -> bool {
        let now = call.env.now;
        let others_may_be_recovering = call.syncing && call.env.rules.on(Mutation::CalmGather);
        let needs_to_settle = members.len() == 1 || others_may_be_recovering;
        let is_young = needs_to_settle && now < self.settles_by;
        is_young || self.is_backing_off(now)
    }
}

/// How long a new ring of one ignores classic nodes. The ring forms while the joins of its gather are still in flight.
/// If the node reacted to them, their failed lists would end its next gather too, and so on indefinitely.
fn singleton_time(env: &Env) -> Span {
    if env.rules.on(Mutation::CalmGather) {
        // The time must be short enough that a peer in gather does not mark this node failed.
        env.config.join.min(env.config.consensus / 4)
    } else {
        COROSYNC_SINGLETON_TIME
    }
}
