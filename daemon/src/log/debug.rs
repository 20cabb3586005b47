//! The debug log: which topics are on, and how many of their lines are written.
//!
//! Clients and other nodes can cause debug lines at will, so each [`Topic`] has a rate limit of its own. A line is
//! checked against that limit before it is formatted. A suppressed line thus costs only a count, which the logging
//! thread reports. The limits take no lock.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use evensong_core::debug::{DebugEvent, Topic, Topics};
use evensong_core::output::{LogEvent, LogLevel};

use super::{enabled, log, Level, Subsystem, QUEUE};

/// The lines that a quiet topic may write at once. That is enough for a membership change of a large ring.
pub(super) const BURST: u32 = 200;
/// The interval between the further lines of a topic. With this and `FRAME_INTERVAL`, all topics together write at most
/// 280 lines a second. That is below journald's default limit of 10,000 lines in 30 s, beyond which it would drop the
/// daemon's warnings too.
const INTERVAL: Duration = Duration::from_millis(50);
const FRAME_INTERVAL: Duration = Duration::from_millis(20);
/// How long after a suppressed line the count is written.
pub(super) const SUMMARY_DELAY: Duration = Duration::from_secs(1);

/// How a topic appears in the log.
struct Appearance {
    level: Level,
    subsystem: Subsystem,
    /// The words that follow "lines about" in the count of suppressed lines.
    subject: &'static str,
}

fn appearance(topic: Topic) -> Appearance {
    let (level, subsystem, subject) = match topic {
        Topic::Membership => (Level::Debug, Subsystem::Totem, "membership"),
        Topic::Contact => (Level::Debug, Subsystem::Totem, "answers, promises and proposals"),
        Topic::Sync => (Level::Debug, Subsystem::Sync, "synchronization"),
        Topic::Votes => (Level::Debug, Subsystem::Votequorum, "votes"),
        Topic::Groups => (Level::Debug, Subsystem::Cpg, "joins and leaves"),
        Topic::Flow => (Level::Debug, Subsystem::Ipc, "flow control"),
        Topic::Links => (Level::Debug, Subsystem::Knet, "links"),
        Topic::Connections => (Level::Debug, Subsystem::Ipc, "connections"),
        Topic::Reload => (Level::Debug, Subsystem::Config, "reloaded keys"),
        Topic::MembershipFrames => (Level::Trace, Subsystem::Totem, "membership frames"),
        Topic::DataFrames => (Level::Trace, Subsystem::Totem, "tokens and data frames"),
    };
    Appearance { level, subsystem, subject }
}

/// Whether the settings ask for the lines of a topic.
#[inline]
pub fn is_on(topic: Topic) -> bool {
    let Appearance { level, subsystem, .. } = appearance(topic);
    enabled(level, subsystem)
}

/// The topics that are on.
pub fn topics() -> Topics {
    Topic::ALL.into_iter().filter(|topic| is_on(*topic)).collect()
}

/// Whether a line of this topic is to be written now. The line counts against the rate limit.
fn admit(topic: Topic) -> bool {
    is_on(topic) && QUEUE.get().is_some_and(|queue| queue.admit(topic, Instant::now()))
}

/// Writes a line. `text` is called only if the topic is on and within its rate limit.
#[track_caller]
pub fn write(topic: Topic, text: impl FnOnce() -> String) {
    if admit(topic) {
        let Appearance { level, subsystem, .. } = appearance(topic);
        log(level, subsystem, text());
    }
}

/// The line for an event of the core, if it is to be written. The caller queues it behind the core's earlier lines.
#[cold]
#[track_caller]
pub fn line(event: &DebugEvent) -> Option<LogEvent> {
    let topic = event.topic();
    if !admit(topic) {
        return None;
    }
    Some(LogEvent::new(LogLevel::Debug, appearance(topic).subsystem.name(), event.to_string()))
}

/// What becomes of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Written,
    /// The line is the first of its topic to be suppressed since the last summary, so another summary is needed.
    FirstSuppressed,
    Suppressed,
}

/// The rate limits of all topics. The event loop offers lines, and the logging thread takes the summaries.
#[derive(Debug)]
pub(super) struct RateLimits {
    epoch: Instant,
    /// For each topic, when it will have its whole burst again, in microseconds since `epoch`.
    refilled: [AtomicU64; Topic::ALL.len()],
    suppressed: [AtomicU64; Topic::ALL.len()],
}

impl RateLimits {
    pub fn new(now: Instant) -> RateLimits {
        RateLimits { epoch: now, refilled: Default::default(), suppressed: Default::default() }
    }

    pub fn offer(&self, topic: Topic, now: Instant) -> Verdict {
        let interval = if appearance(topic).level == Level::Trace { FRAME_INTERVAL } else { INTERVAL };
        let interval = interval.as_micros() as u64;
        let now = now.duration_since(self.epoch).as_micros() as u64;

        let refilled = self.refilled[topic as usize].load(Ordering::Relaxed).max(now) + interval;
        if refilled <= now + interval * u64::from(BURST) {
            self.refilled[topic as usize].store(refilled, Ordering::Relaxed);
            return Verdict::Written;
        }
        match self.suppressed[topic as usize].fetch_add(1, Ordering::Relaxed) {
            0 => Verdict::FirstSuppressed,
            _ => Verdict::Suppressed,
        }
    }

    pub fn has_suppressed(&self) -> bool {
        self.suppressed.iter().any(|count| count.load(Ordering::Relaxed) > 0)
    }

    /// One line for each topic that has had lines suppressed since the last call.
    pub fn take_summaries(&self) -> Vec<(Level, Subsystem, String)> {
        let mut summaries = Vec::new();
        for topic in Topic::ALL {
            let count = self.suppressed[topic as usize].swap(0, Ordering::Relaxed);
            if count > 0 {
                let Appearance { level, subsystem, subject } = appearance(topic);
                summaries.push((
                    level,
                    subsystem,
                    format!("The rate limit has suppressed {count} lines about {subject}"),
                ));
            }
        }
        summaries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(limits: &RateLimits, topic: Topic, lines: u32, now: Instant) -> u32 {
        (0..lines).map(|_| u32::from(limits.offer(topic, now) == Verdict::Written)).sum()
    }

    #[test]
    fn a_flood_gets_a_burst_and_then_a_fixed_rate_and_the_rest_is_counted() {
        let start = Instant::now();
        let limits = RateLimits::new(start);
        assert_eq!(written(&limits, Topic::Groups, 1000, start), 200);
        assert_eq!(written(&limits, Topic::Groups, 1000, start + Duration::from_secs(1)), 20);
        assert_eq!(written(&limits, Topic::Groups, 1000, start + Duration::from_secs(3600)), 200);

        let text = "The rate limit has suppressed 2580 lines about joins and leaves".to_owned();
        assert_eq!(limits.take_summaries(), [(Level::Debug, Subsystem::Cpg, text)]);
        assert!(!limits.has_suppressed());
    }

    #[test]
    fn floods_of_all_other_topics_leave_each_topic_its_burst() {
        let now = Instant::now();
        let limits = RateLimits::new(now);
        for topic in Topic::ALL.into_iter().rev() {
            assert_eq!(written(&limits, topic, 1000, now), BURST, "{topic:?}");
        }
    }

    #[test]
    fn all_topics_together_stay_below_the_limit_of_journald() {
        let start = Instant::now();
        let limits = RateLimits::new(start);
        let flood = |now| Topic::ALL.into_iter().map(|topic| written(&limits, topic, 300, now)).sum::<u32>();
        flood(start);
        assert_eq!(flood(start + Duration::from_secs(1)), 280);
    }
}
