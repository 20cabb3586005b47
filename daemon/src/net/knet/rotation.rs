//! When to switch to a reloaded key, and when to forget the old one.
//!
//! corosync takes each step on delivery of its own `crypto_reconfig` message, trusting that one token rotation has
//! let every node catch up. That does not hold with a background reload or a resting token, so each step here waits
//! for the message of all members. A corosync node does not wait: its first packet with the new key ends the wait.

use std::time::{Duration, Instant};

use evensong_core::output::CryptoPhase;

/// How long a loaded key waits for the next member. Switching cuts off a member that has not reloaded yet, as where
/// each node reloads by itself, or a name lookup is slow.
pub const CONFIRM_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the old key is still accepted after all members have switched, for packets in flight.
const LINGER: Duration = Duration::from_millis(250);

/// The next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send with the new key. Unless `confirmed`, some member may lack it.
    Activate { confirmed: bool },
    /// Stop accepting the old key.
    Retire,
}

/// The pending step and its time.
#[derive(Debug, Default)]
pub struct Rotation(Option<(Step, Instant)>);

impl Rotation {
    /// A new key was loaded.
    pub fn start(&mut self, now: Instant) {
        self.0 = Some((Step::Activate { confirmed: false }, now + CONFIRM_TIMEOUT));
    }

    /// Whether a key is loaded and not yet in use.
    pub fn is_waiting(&self) -> bool {
        matches!(self.0, Some((Step::Activate { .. }, _)))
    }

    /// The other members have reached `phase`.
    pub fn confirm(&mut self, phase: CryptoPhase, now: Instant) {
        self.0 = match (self.0, phase) {
            (Some((step @ Step::Activate { confirmed: false }, _)), CryptoPhase::Loading) => {
                Some((step, now + CONFIRM_TIMEOUT))
            }
            (Some((Step::Activate { .. }, _)), CryptoPhase::Loaded) => Some((Step::Activate { confirmed: true }, now)),
            (Some((Step::Retire, at)), CryptoPhase::Activated) => Some((Step::Retire, at.min(now + LINGER))),
            (unchanged, _) => unchanged,
        };
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.0.map(|(_, at)| at)
    }

    /// Takes the step that is due. The old key outlasts the switch by at most `timeout`.
    pub fn poll(&mut self, timeout: Duration, now: Instant) -> Option<Step> {
        let (step, _) = self.0.take_if(|(_, at)| *at <= now)?;
        self.0 = (step != Step::Retire).then_some((Step::Retire, now + timeout));
        Some(step)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_waits_for_the_members_or_the_timeout() {
        let (mut rotation, start, timeout) = (Rotation::default(), Instant::now(), Duration::from_secs(3));
        rotation.start(start);
        let steps = [29, 30, 32, 33, 99].map(|seconds| rotation.poll(timeout, start + Duration::from_secs(seconds)));
        assert_eq!(steps, [None, Some(Step::Activate { confirmed: false }), None, Some(Step::Retire), None]);
        rotation.start(start);
        rotation.confirm(CryptoPhase::Loaded, start);
        assert_eq!(rotation.poll(timeout, start), Some(Step::Activate { confirmed: true }));
        rotation.confirm(CryptoPhase::Activated, start);
        assert_eq!([start, start + LINGER].map(|now| rotation.poll(timeout, now)), [None, Some(Step::Retire)]);
    }

    #[test]
    fn the_wait_restarts_with_each_member_that_loads_the_key() {
        let (mut rotation, start) = (Rotation::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        rotation.start(start);
        for seconds in [20, 40, 60] {
            assert_eq!(rotation.poll(LINGER, at(seconds)), None);
            rotation.confirm(CryptoPhase::Loading, at(seconds));
        }
        assert_eq!(rotation.poll(LINGER, at(90)), Some(Step::Activate { confirmed: false }));
        rotation.confirm(CryptoPhase::Loading, at(90));
        assert!(!rotation.is_waiting());
    }
}
