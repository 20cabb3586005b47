//! Validates the `totem` settings against the minimums and constraints of corosync 3.1.7.

use super::{TotemConfig, TotemOptions, FAILURE_TIMEOUT_MS};
use crate::time::Span;

/// Shortest timeout in milliseconds.
const TIMEOUT_MIN: u64 = 30;
/// Shortest hold timeout in milliseconds.
const HOLD_MIN: u64 = 14;

/// The constraint that a value violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// At least this many milliseconds.
    AtLeast(u64),
    /// Not longer than the consensus timeout, given here in milliseconds.
    Consensus(u64),
    /// A percentage.
    Percent,
    /// Within [`FAILURE_TIMEOUT_MS`].
    FailureTimeout,
}

/// An invalid setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The key, without its section.
    pub key: &'static str,
    /// Whether the key was set explicitly, as opposed to derived from other settings.
    pub is_set: bool,
    /// The invalid value.
    pub value: u64,
    /// The constraint that it violates.
    pub bound: Bound,
}

impl Fault {
    /// The key with its section.
    pub fn path(&self) -> String {
        format!("{}.{}", if self.bound == Bound::FailureTimeout { "evensong" } else { "totem" }, self.key)
    }
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Fault { is_set, value, bound, .. } = self;
        match bound {
            Bound::AtLeast(min) => {
                let how = if *is_set { "is" } else { "is derived from other settings as" };
                write!(f, "{how} {value} ms, must be at least {min} ms")
            }
            Bound::Consensus(consensus) => {
                write!(f, "is {value} ms, must not exceed the consensus timeout of {consensus} ms")
            }
            Bound::Percent => write!(f, "must be a percentage between 0 (off) and 100, not {value}"),
            Bound::FailureTimeout => {
                let (min, max) = FAILURE_TIMEOUT_MS.into_inner();
                write!(f, "is {value} ms, must be between {min} and {max} ms")
            }
        }
    }
}

/// All invalid settings in `options`, for a nodelist of `nodes` nodes.
pub fn faults(options: &TotemOptions, nodes: usize) -> Vec<Fault> {
    let derived = TotemConfig::derive(options, nodes);
    let is_set = |option: Option<u32>| option.is_some_and(|ms| ms != 0);
    let ms = |span: Span| span.0 / 1_000_000;
    let or = |option: Option<u32>, default: u32| u64::from(option.filter(|ms| *ms != 0).unwrap_or(default));
    let (token, join, consensus) = (ms(derived.token), ms(derived.join), ms(derived.consensus));
    let retransmit = ms(derived.token_retransmit);
    // The last column says whether to report a value that is too short although its key is not set. Such a value is not
    // reported if it was derived from another value that is itself invalid.
    let checks = [
        ("token", options.token, token, TIMEOUT_MIN, true),
        ("token_retransmit", options.token_retransmit, retransmit, TIMEOUT_MIN, token >= TIMEOUT_MIN),
        ("hold", options.hold, ms(derived.hold), HOLD_MIN, retransmit >= TIMEOUT_MIN),
        ("max_network_delay", options.max_network_delay, or(options.max_network_delay, 50), TIMEOUT_MIN, true),
        ("merge", options.merge, ms(derived.merge), TIMEOUT_MIN, true),
        ("downcheck", options.downcheck, or(options.downcheck, 1000), TIMEOUT_MIN, true),
        ("join", options.join, join, TIMEOUT_MIN, true),
        ("consensus", options.consensus, consensus, TIMEOUT_MIN, false),
    ];
    let mut faults = Vec::new();
    for (key, option, value, min, report_derived) in checks {
        let is_set = is_set(option);
        if value < min && (is_set || report_derived) {
            faults.push(Fault { key, is_set, value, bound: Bound::AtLeast(min) });
        }
    }
    if consensus < join && join >= TIMEOUT_MIN && (token >= TIMEOUT_MIN || is_set(options.consensus)) {
        faults.push(Fault {
            key: "join",
            is_set: is_set(options.join),
            value: join,
            bound: Bound::Consensus(consensus),
        });
    }
    if derived.token_warning > 100 {
        let value = u64::from(derived.token_warning);
        faults.push(Fault { key: "token_warning", is_set: true, value, bound: Bound::Percent });
    }
    if let Some(ms) = options.failure_timeout.filter(|ms| !FAILURE_TIMEOUT_MS.contains(ms)) {
        faults.push(Fault { key: "failure_timeout_ms", is_set: true, value: ms.into(), bound: Bound::FailureTimeout });
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(options: TotemOptions) -> Vec<String> {
        faults(&options, 2).iter().map(|fault| format!("{}: {fault}", fault.key)).collect()
    }

    #[test]
    fn the_failure_timeout_has_a_range() {
        let set = |ms| messages(TotemOptions { failure_timeout: Some(ms), ..TotemOptions::default() });
        assert!(set(500).is_empty() && set(3_600_000).is_empty());
        for ms in [0, 499, 3_600_001] {
            assert_eq!(set(ms), [format!("failure_timeout_ms: is {ms} ms, must be between 500 and 3600000 ms")]);
        }
    }

    #[test]
    fn each_invalid_setting_is_reported_once() {
        assert_eq!(messages(TotemOptions::default()), [""; 0]);
        let token = TotemOptions { token: Some(10), ..TotemOptions::default() };
        assert_eq!(messages(token), ["token: is 10 ms, must be at least 30 ms"]);
        let join = TotemOptions { token: Some(1000), join: Some(5000), ..TotemOptions::default() };
        assert_eq!(messages(join), ["join: is 5000 ms, must not exceed the consensus timeout of 1200 ms"]);
        let losses = TotemOptions { token_retransmits_before_loss_const: Some(1000), ..TotemOptions::default() };
        assert_eq!(
            messages(losses),
            ["token_retransmit: is derived from other settings as 2 ms, must be at least 30 ms"]
        );
        let percent = TotemOptions { token_warning: Some(101), ..TotemOptions::default() };
        assert_eq!(messages(percent), ["token_warning: must be a percentage between 0 (off) and 100, not 101"]);
    }
}
