//! A cache of the [session](super::session) keys of one sender, which limits the work that forged packets cause.
//!
//! A sender changes its key with each *phase*, the high bits of its packet counter. The receiver must derive the key of
//! the phase that a packet claims before it can authenticate the packet, and a derivation costs much more than a
//! rejection. So the keys of the sender's current phase and the adjacent ones are derived once and cached, and phases
//! before those are rejected. A phase further ahead may be authentic: the sender's counter also advances with its
//! packets to other members, so this node can miss whole phases. Packets that claim one are tried at a limited rate.

use super::keyring::Role;
use crate::time::{Instant, Span};

/// Packets of distant phases (more than one ahead) that are tried per [`PERIOD`]. Deriving their keys takes about 3 %
/// of that time.
const TRIES: u32 = 16;
const PERIOD: Span = Span::from_millis(10);

/// The rate limit for packets that claim a phase more than one ahead. All senders of a session share it.
#[derive(Debug, Default)]
pub(super) struct Tries {
    used: u32,
    since: Instant,
}

impl Tries {
    #[inline]
    pub fn refill(&mut self, now: Instant) {
        if self.used > 0 && now.since(self.since) >= PERIOD {
            *self = Tries { used: 0, since: now };
        }
    }

    fn take(&mut self) -> bool {
        let has_tries_left = self.used < TRIES;
        self.used += u32::from(has_tries_left);
        has_tries_left
    }
}

/// The keys of the sender's current phase and the adjacent phases.
#[derive(Debug)]
pub(super) struct DerivedKeys<S> {
    /// The sender's current phase: the highest that an authentic packet has had so far.
    phase: u64,
    keys: Vec<((Role, u64), S)>,
}

impl<S> Default for DerivedKeys<S> {
    fn default() -> Self {
        DerivedKeys { phase: 0, keys: Vec::new() }
    }
}

impl<S> DerivedKeys<S> {
    /// Whether to try to authenticate a packet that claims this phase. A distant phase uses up one of the `tries`.
    #[inline]
    pub fn admits(&self, phase: u64, tries: &mut Tries) -> bool {
        self.is_near(phase) || phase > self.phase && tries.take()
    }

    fn is_near(&self, phase: u64) -> bool {
        phase.abs_diff(self.phase) <= 1
    }

    /// Calls `apply` with the key of this role and phase, and derives that key if it is not cached. If `apply`
    /// succeeds, the sender has reached the phase, and the keys of old phases are dropped.
    #[inline]
    pub fn with_key<T>(
        &mut self,
        role: Role,
        phase: u64,
        derive: impl FnOnce() -> Option<S>,
        apply: impl FnOnce(&S) -> Option<T>,
    ) -> Option<T> {
        let result = match self.keys.iter().find(|(id, _)| *id == (role, phase)) {
            Some((_, key)) => apply(key)?,
            None => self.with_new_key(role, phase, derive()?, apply)?,
        };
        if phase > self.phase {
            self.phase = phase;
            self.keys.retain(|((_, kept), _)| kept.abs_diff(phase) <= 1);
        }
        Some(result)
    }

    #[cold]
    fn with_new_key<T>(&mut self, role: Role, phase: u64, key: S, apply: impl FnOnce(&S) -> Option<T>) -> Option<T> {
        let result = apply(&key);
        if self.is_near(phase) || result.is_some() && phase > self.phase {
            self.keys.push(((role, phase), key));
        }
        result
    }

    /// Empties the cache, because the cluster's keys have changed.
    pub fn clear(&mut self) {
        self.keys.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Receiver {
        keys: DerivedKeys<u64>,
        tries: Tries,
    }

    impl Receiver {
        /// Receives one packet for each of `phases` at the same instant. Returns how many were accepted, and how many
        /// keys were derived.
        fn offer(&mut self, phases: &[u64], are_authentic: bool) -> (usize, u32) {
            let mut derivations = 0;
            let opens = |phase: &&u64| {
                let derive = || Some(**phase).inspect(|_| derivations += 1);
                let open = |key: &u64| (are_authentic && key == *phase).then_some(());
                self.keys.admits(**phase, &mut self.tries)
                    && self.keys.with_key(Role::Active, **phase, derive, open).is_some()
            };
            (phases.iter().filter(opens).count(), derivations)
        }
    }

    #[test]
    fn forged_and_replayed_packets_cost_few_derivations() {
        let mut receiver = Receiver::default();
        // The keys of phases 0 and 1 are cached even for forged packets. Distant phases get `TRIES` (16) derivations.
        assert_eq!(receiver.offer(&[0, 1].repeat(1000), false), (0, 2));
        assert_eq!(receiver.offer(&Vec::from_iter(10..10_010), false), (0, 16));
        // Only the keys of phases 2 and 3 are new.
        assert_eq!(receiver.offer(&[0, 1, 2, 3], true), (4, 2));
        assert_eq!(receiver.offer(&[50; 100], false), (0, 0), "an authentic packet must not refill the rate limit");
        // The sender has reached phase 3, so even authentic packets of phase 0 are rejected.
        assert_eq!(receiver.offer(&[0; 100], true), (0, 0));
    }

    #[test]
    fn a_sender_may_skip_phases_as_soon_as_a_flood_has_ended() {
        let mut receiver = Receiver::default();
        assert_eq!(receiver.offer(&[0, 500, 500, 501, 502, 503], true), (6, 5));
        assert_eq!(receiver.keys.keys.len(), 2);
        receiver.offer(&[9999; 1000], false);
        receiver.tries.refill(Instant(0) + Span::from_millis(10));
        assert_eq!(receiver.offer(&[700; 100], true), (100, 1));
    }
}
