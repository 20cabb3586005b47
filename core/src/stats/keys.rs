//! The keys under `stats.srp`, `stats.pg` and `stats.clear`, as corosync's `cmap_keys(7)` names them, and evensong's
//! additions under `stats.token` and `stats.window`.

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
    ["stats.srp.", "stats.pg.", "stats.token.", "stats.window."].iter().any(|prefix| key.starts_with(prefix))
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
        is_ring_stats_key(key)
            .then(|| self.all(stats).into_iter().find(|(other, _)| other == key))?
            .map(|(_, value)| value)
    }

    /// All keys with their values.
    pub fn all(&self, stats: &Stats) -> Vec<(String, Value)> {
        let base = &self.base;
        let (now, before) = (&stats.ring, &base.ring);
        let ms = |span: Span| Value::U32((span.0 / 1_000_000) as u32);
        // Both build a key under `stats.srp`: `long` for a 64-bit number, and `own` for a value of another type.
        let long = |name: &str, value: u64| (format!("stats.srp.{name}"), Value::U64(value));
        let own = |name: &str, value: Value| (format!("stats.srp.{name}"), value);
        vec![
            long("orf_token_tx", stats.sent.token - base.sent.token),
            long("orf_token_rx", stats.received.token - base.received.token),
            long("memb_merge_detect_tx", stats.sent.merge_detect - base.sent.merge_detect),
            long("memb_merge_detect_rx", stats.received.merge_detect - base.received.merge_detect),
            long("memb_join_tx", stats.sent.join - base.sent.join),
            long("memb_join_rx", stats.received.join - base.received.join),
            long("mcast_tx", stats.sent.mcast - base.sent.mcast),
            long("mcast_retx", now.resent - before.resent),
            long("mcast_rx", stats.received.mcast - base.received.mcast),
            long("memb_commit_token_tx", stats.sent.commit_token - base.sent.commit_token),
            long("memb_commit_token_rx", stats.received.commit_token - base.received.commit_token),
            long("token_hold_cancel_tx", stats.sent.hold_cancel - base.sent.hold_cancel),
            long("token_hold_cancel_rx", stats.received.hold_cancel - base.received.hold_cancel),
            long("operational_entered", now.rings - before.rings),
            long("operational_token_lost", now.token_lost - before.token_lost),
            long("gather_entered", now.gathered - before.gathered),
            // Gather has no token that could be lost.
            long("gather_token_lost", 0),
            long("commit_entered", now.committed - before.committed),
            long("commit_token_lost", now.commit_lost - before.commit_lost),
            long("recovery_entered", now.recovered - before.recovered),
            long("recovery_token_lost", now.recovery_lost - before.recovery_lost),
            long("consensus_timeouts", now.disagreed - before.disagreed),
            long("rx_msg_dropped", now.bad_frames + now.foreign - before.bad_frames - before.foreign),
            long("time_since_token_last_received", stats.since_token.0 / 1_000_000),
            own("continuous_gather", Value::U32(now.consecutive_gathers)),
            // Always 0, because the transport counts and logs failed sends itself.
            own("continuous_sendmsg_failures", Value::U32(0)),
            own("firewall_enabled_or_nic_failure", Value::U8(u8::from(now.consecutive_gathers > FAILED_GATHERS_MAX))),
            own("mtt_rx_token", ms(stats.token_rotation)),
            own("avg_token_workload", ms(stats.token_hold)),
            own("avg_backlog_calc", Value::U32(stats.backlog)),
            ("stats.pg.msg_queue_avail".to_owned(), Value::U32(stats.queue_free)),
            // Evensong never reserves queue space: a message is queued when it is accepted.
            ("stats.pg.msg_reserved".to_owned(), Value::U32(0)),
            (TOKEN_ROTATION.to_owned(), Value::U64(stats.token_rotation.0)),
            ("stats.window.bytes".to_owned(), Value::U64(stats.window.bytes)),
            ("stats.window.frames".to_owned(), Value::U32(stats.window.frames)),
            ("stats.window.relayed".to_owned(), Value::U8(stats.window.relayed.into())),
            ("stats.window.visit_frames".to_owned(), Value::U32(stats.window.visit_frames)),
        ]
    }
}
