//! Figures of the ring in the statistics map: `stats.srp` and `stats.pg`, as `cmap_keys(7)` of
//! corosync names them. Frames are counted by their type as they come and go; everything else is
//! looked up when somebody reads it.

mod links;

use evensong_proto::Value;

use crate::map::Map;
use crate::ring::RingCounters;
use crate::time::{Instant, Span};

pub use links::show as show_links;

/// Types of frames, by their numbers.
const TYPES: usize = 6;
const TOKEN: usize = 0;
/// Where the type stands in a frame.
const TYPE_AT: usize = 3;
/// Visits over which means are taken, roughly.
const VISITS: u64 = 64;
/// Times in a row without agreement after which a firewall is to blame, as in the original.
const IN_VAIN: u32 = 3;

/// What is counted here.
#[derive(Debug, Default)]
pub struct Figures {
    sent: [u64; TYPES],
    received: [u64; TYPES],
    /// When a token came last, and whether it is still here.
    came: Option<(Instant, bool)>,
    /// Means: time between two tokens, time that one stays, payloads that wait when it comes
    /// (times [`VISITS`]).
    between: Span,
    stays: Span,
    waiting: u64,
    /// The ring's counters when they were cleared.
    before: RingCounters,
}

/// What is known of the ring now.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// Its counters.
    pub counters: RingCounters,
    /// Frames that its queue has room for.
    pub room: usize,
    /// The time.
    pub now: Instant,
}

/// Whether a key, or what keys begin with, is of those that are counted here, and only of those.
pub fn is_own(key: &str) -> bool {
    key.starts_with("stats.srp.") || key.starts_with("stats.pg.")
}

fn mean(before: u64, now: u64) -> u64 {
    before - before / VISITS + now / VISITS
}

impl Figures {
    /// A frame came; `waiting` payloads are there for a token.
    pub fn received(&mut self, frame: &[u8], waiting: usize, now: Instant) {
        let Some(kind) = frame.get(TYPE_AT).map(|kind| usize::from(*kind)).filter(|kind| *kind < TYPES) else { return };
        self.received[kind] += 1;
        if kind == TOKEN {
            if let Some((before, _)) = self.came.replace((now, true)) {
                self.between = Span(mean(self.between.0, now.since(before).0));
            }
            self.waiting = self.waiting - self.waiting / VISITS + waiting as u64;
        }
    }

    /// A frame goes out.
    #[inline]
    pub fn sent(&mut self, frame: &[u8], now: Instant) {
        let Some(kind) = frame.get(TYPE_AT).map(|kind| usize::from(*kind)).filter(|kind| *kind < TYPES) else { return };
        self.sent[kind] += 1;
        if kind == TOKEN {
            if let Some((came, here @ true)) = &mut self.came {
                *here = false;
                self.stays = Span(mean(self.stays.0, now.since(*came).0));
            }
        }
    }

    /// Starts counting anew.
    pub fn clear(&mut self, counters: RingCounters) {
        *self = Figures { before: counters, came: self.came, ..Figures::default() };
    }

    /// Puts all keys into the map.
    pub fn begin(&self, facts: &Facts, map: &mut Map) {
        for (key, value) in self.all(facts) {
            // Fails only when the map is full.
            let _full = map.set(&key, value);
        }
    }

    /// The value of a key, if it is one of these.
    pub fn value(&self, key: &str, facts: &Facts) -> Option<Value> {
        is_own(key).then(|| self.all(facts).into_iter().find(|(other, _)| other == key))?.map(|(_, value)| value)
    }

    /// All keys with their values now.
    pub fn all(&self, facts: &Facts) -> Vec<(String, Value)> {
        let (Facts { counters: now, .. }, before) = (facts, &self.before);
        let [token_tx, mcast_tx, merge_tx, join_tx, commit_tx, cancel_tx] = self.sent;
        let [token_rx, mcast_rx, merge_rx, join_rx, commit_rx, cancel_rx] = self.received;
        let ms = |span: Span| Value::U32((span.0 / 1_000_000) as u32);
        let idle = self.came.map_or(0, |(came, _)| facts.now.since(came).0 / 1_000_000);
        let long = |name: &str, value: u64| (format!("stats.srp.{name}"), Value::U64(value));
        let own = |name: &str, value: Value| (format!("stats.srp.{name}"), value);
        vec![
            long("orf_token_tx", token_tx),
            long("orf_token_rx", token_rx),
            long("memb_merge_detect_tx", merge_tx),
            long("memb_merge_detect_rx", merge_rx),
            long("memb_join_tx", join_tx),
            long("memb_join_rx", join_rx),
            long("mcast_tx", mcast_tx),
            long("mcast_retx", now.resent - before.resent),
            long("mcast_rx", mcast_rx),
            long("memb_commit_token_tx", commit_tx),
            long("memb_commit_token_rx", commit_rx),
            long("token_hold_cancel_tx", cancel_tx),
            long("token_hold_cancel_rx", cancel_rx),
            long("operational_entered", now.rings - before.rings),
            long("operational_token_lost", now.token_lost - before.token_lost),
            long("gather_entered", now.gathered - before.gathered),
            // There is no token while members are looked for.
            long("gather_token_lost", 0),
            long("commit_entered", now.committed - before.committed),
            long("commit_token_lost", now.commit_lost - before.commit_lost),
            long("recovery_entered", now.recovered - before.recovered),
            long("recovery_token_lost", now.recovery_lost - before.recovery_lost),
            long("consensus_timeouts", now.disagreed - before.disagreed),
            long("rx_msg_dropped", now.bad_frames + now.foreign - before.bad_frames - before.foreign),
            long("time_since_token_last_received", idle),
            own("continuous_gather", Value::U32(now.gathered_in_vain)),
            // Frames that cannot be sent are the transport's matter, which counts and tells them.
            own("continuous_sendmsg_failures", Value::U32(0)),
            own("firewall_enabled_or_nic_failure", Value::U8(u8::from(now.gathered_in_vain > IN_VAIN))),
            own("mtt_rx_token", ms(self.between)),
            own("avg_token_workload", ms(self.stays)),
            own("avg_backlog_calc", Value::U32((self.waiting / VISITS) as u32)),
            ("stats.pg.msg_queue_avail".to_owned(), Value::U32(facts.room as u32)),
            // Nothing is reserved: what is taken has its place.
            ("stats.pg.msg_reserved".to_owned(), Value::U32(0)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_tell_how_long_they_take() {
        let (mut figures, mut now) = (Figures::default(), Instant(0));
        let facts = |now| Facts { counters: RingCounters::default(), room: 0, now };
        for _ in 0..1000 {
            figures.received(&[0xc0, 0x70, 3, 0], 7, now);
            figures.sent(&[0xc0, 0x70, 3, 0], now.after(Span::from_millis(10)));
            now = now.after(Span::from_millis(50));
        }
        let value = |key: &str| figures.value(key, &facts(now)).and_then(|value| value.as_u64());
        assert_eq!(value("stats.srp.orf_token_rx"), Some(1000));
        assert!(value("stats.srp.mtt_rx_token").is_some_and(|ms| (45..=50).contains(&ms)));
        assert!(value("stats.srp.avg_token_workload").is_some_and(|ms| (8..=10).contains(&ms)));
        assert_eq!(value("stats.srp.avg_backlog_calc"), Some(7));
        assert_eq!(value("stats.srp.time_since_token_last_received"), Some(50));
        figures.clear(RingCounters::default());
        assert_eq!(figures.value("stats.srp.orf_token_rx", &facts(now)), Some(Value::U64(0)));
    }
}
