//! The keys under `stats.srp`, `stats.pg` and `stats.clear`, as corosync's `cmap_keys(7)` names them, and evensong's
//! additions under `stats.notes`, `stats.token` and `stats.window`.

use evensong_proto::Value;

use super::Stats;
use crate::output::Cleared;
use crate::time::Span;

/// The prefix of all statistics keys.
pub const PREFIX: &str = "stats.";
/// Prefix of the keys that clear statistics when set.
pub const CLEAR: &str = "stats.clear.";
/// Prefix of the recorded scheduling pauses.
pub const SCHEDMISS: &str = "stats.schedmiss.";
/// The mean token rotation time in nanoseconds. corosync's key, `stats.srp.mtt_rx_token`, has whole milliseconds, and
/// so is 0 on a busy LAN.
pub const TOKEN_ROTATION: &str = "stats.token.rotation_ns";
/// If more than this many consecutive gathers fail to reach consensus, `stats.srp.firewall_enabled_or_nic_failure`
/// is 1, as in corosync.
const FAILED_GATHERS_MAX: u32 = 3;

/// Whether a key or prefix covers only statistics of the ring.
pub fn is_ring_stats_key(key: &str) -> bool {
    ["stats.srp.", "stats.pg.", "stats.notes.", "stats.token.", "stats.window."]
        .iter()
        .any(|prefix| key.starts_with(prefix))
}

/// The statistics that setting `key` clears, if any.
pub fn cleared_by(key: &str) -> Option<Cleared> {
    let what = key.strip_prefix(CLEAR)?;
    let is = |name: &str| what.starts_with(name) || what.starts_with("all");
    let cleared = Cleared { totem: is("totem"), knet: is("knet"), ipc: is("ipc"), schedmiss: is("schedmiss") };
    (cleared != Cleared::default()).then_some(cleared)
}

/// Maps [`Stats`] to keys. Counters are reported relative to their values when the statistics were last cleared.
#[derive(Debug, Default)]
pub struct RingStatsKeys {
    base: Stats,
}

impl RingStatsKeys {
    /// Makes the keys count from this snapshot.
    pub fn clear(&mut self, stats: Stats) {
        self.base = stats;
    }

    /// The value of one key.
    pub fn value(&self, key: &str, stats: &Stats) -> Option<Value> {
        if !is_ring_stats_key(key) {
            return None;
        }
        let (_, value) = self.all(stats).into_iter().find(|(other, _)| *other == key)?;
        Some(value)
    }

    /// All keys with their values.
    pub fn all(&self, stats: &Stats) -> [(&'static str, Value); 40] {
        let base = &self.base;
        let (now, before) = (&stats.ring, &base.ring);
        let ms = |span: Span| Value::U32((span.0 / 1_000_000) as u32);
        [
            ("stats.srp.orf_token_tx", Value::U64(stats.sent.token - base.sent.token)),
            ("stats.srp.orf_token_rx", Value::U64(stats.received.token - base.received.token)),
            ("stats.srp.memb_merge_detect_tx", Value::U64(stats.sent.merge_detect - base.sent.merge_detect)),
            ("stats.srp.memb_merge_detect_rx", Value::U64(stats.received.merge_detect - base.received.merge_detect)),
            ("stats.srp.memb_join_tx", Value::U64(stats.sent.join - base.sent.join)),
            ("stats.srp.memb_join_rx", Value::U64(stats.received.join - base.received.join)),
            ("stats.srp.mcast_tx", Value::U64(stats.sent.mcast - base.sent.mcast)),
            ("stats.srp.mcast_retx", Value::U64(now.resent - before.resent)),
            ("stats.srp.mcast_rx", Value::U64(stats.received.mcast - base.received.mcast)),
            ("stats.srp.memb_commit_token_tx", Value::U64(stats.sent.commit_token - base.sent.commit_token)),
            ("stats.srp.memb_commit_token_rx", Value::U64(stats.received.commit_token - base.received.commit_token)),
            ("stats.srp.token_hold_cancel_tx", Value::U64(stats.sent.hold_cancel - base.sent.hold_cancel)),
            ("stats.srp.token_hold_cancel_rx", Value::U64(stats.received.hold_cancel - base.received.hold_cancel)),
            ("stats.srp.operational_entered", Value::U64(now.rings - before.rings)),
            ("stats.srp.operational_token_lost", Value::U64(now.token_lost - before.token_lost)),
            ("stats.srp.gather_entered", Value::U64(now.gathered - before.gathered)),
            // Gather has no token that could be lost.
            ("stats.srp.gather_token_lost", Value::U64(0)),
            ("stats.srp.commit_entered", Value::U64(now.committed - before.committed)),
            ("stats.srp.commit_token_lost", Value::U64(now.commit_lost - before.commit_lost)),
            ("stats.srp.recovery_entered", Value::U64(now.recovered - before.recovered)),
            ("stats.srp.recovery_token_lost", Value::U64(now.recovery_lost - before.recovery_lost)),
            ("stats.srp.consensus_timeouts", Value::U64(now.disagreed - before.disagreed)),
            ("stats.srp.rx_msg_dropped", Value::U64(now.bad_frames + now.foreign - before.bad_frames - before.foreign)),
            ("stats.srp.time_since_token_last_received", Value::U64(stats.since_token.0 / 1_000_000)),
            ("stats.srp.continuous_gather", Value::U32(now.consecutive_gathers)),
            // Always 0, because the transport counts and logs failed sends itself.
            ("stats.srp.continuous_sendmsg_failures", Value::U32(0)),
            (
                "stats.srp.firewall_enabled_or_nic_failure",
                Value::U8(u8::from(now.consecutive_gathers > FAILED_GATHERS_MAX)),
            ),
            ("stats.srp.mtt_rx_token", ms(stats.token_rotation)),
            ("stats.srp.avg_token_workload", ms(stats.token_hold)),
            ("stats.srp.avg_backlog_calc", Value::U32(stats.backlog)),
            ("stats.pg.msg_queue_avail", Value::U32(stats.queue_free)),
            // Evensong never reserves queue space: a message is queued when it is accepted.
            ("stats.pg.msg_reserved", Value::U32(0)),
            ("stats.notes.sent", Value::U64(stats.notes.sent - base.notes.sent)),
            ("stats.notes.delivered", Value::U64(stats.notes.delivered - base.notes.delivered)),
            ("stats.notes.dropped", Value::U64(stats.notes.dropped - base.notes.dropped)),
            (TOKEN_ROTATION, Value::U64(stats.token_rotation.0)),
            ("stats.window.bytes", Value::U64(stats.window.bytes)),
            ("stats.window.frames", Value::U32(stats.window.frames)),
            ("stats.window.relayed", Value::U8(stats.window.relayed.into())),
            ("stats.window.visit_frames", Value::U32(stats.window.visit_frames)),
        ]
    }
}
