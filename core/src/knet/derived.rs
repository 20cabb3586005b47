//! The session keys of one sender that a node has derived.
//!
//! A packet names its phase before it is authenticated, and a derivation costs much more than a rejection. So the keys of
//! the phases next to the sender's current one are derived once and kept, and any other phase is tried only sparingly.
//! It cannot be refused: a sender's counter also advances with the packets that it sends to other members.

use super::keyring::Role;

/// Failed tries of distant phases that are free, and the packets for each further try.
const FREE_TRIES: u32 = 16;
const PACKETS_PER_TRY: u32 = 256;

/// Why a datagram did not open with a session key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Miss {
    /// It may be one of another session.
    Stale,
    /// It is one of many that claim a distant phase and are not authentic.
    Forged,
}

/// The keys of the sender's current phase and its neighbours.
#[derive(Debug)]
pub(super) struct DerivedKeys<S> {
    /// The highest phase of an authentic packet.
    phase: u64,
    keys: Vec<((Role, u64), S)>,
    /// Packets of distant phases since the last authentic one.
    distant: u32,
}

impl<S> Default for DerivedKeys<S> {
    fn default() -> Self {
        DerivedKeys { phase: 0, keys: Vec::new(), distant: 0 }
    }
}

impl<S> DerivedKeys<S> {
    /// Calls `apply` with the key of this role and phase. Its success shows that the sender has reached the phase.
    #[inline]
    pub fn with_key<T>(
        &mut self,
        role: Role,
        phase: u64,
        derive: impl FnOnce() -> Option<S>,
        apply: impl FnOnce(&S) -> Option<T>,
    ) -> Result<T, Miss> {
        let result = match self.keys.iter().find(|(id, _)| *id == (role, phase)) {
            Some((_, key)) => apply(key).ok_or(Miss::Stale)?,
            None => self.with_new_key(role, phase, derive, apply)?,
        };
        self.distant = 0;
        if phase > self.phase {
            self.phase = phase;
            self.keys.retain(|((_, kept), _)| kept.abs_diff(phase) <= 1);
        }
        Ok(result)
    }

    #[cold]
    fn with_new_key<T>(
        &mut self,
        role: Role,
        phase: u64,
        derive: impl FnOnce() -> Option<S>,
        apply: impl FnOnce(&S) -> Option<T>,
    ) -> Result<T, Miss> {
        let is_near = phase.abs_diff(self.phase) <= 1;
        self.distant = self.distant.wrapping_add((!is_near).into());
        let miss = if is_near || self.distant <= FREE_TRIES { Miss::Stale } else { Miss::Forged };
        if miss == Miss::Forged && !self.distant.is_multiple_of(PACKETS_PER_TRY) {
            return Err(miss);
        }
        let key = derive().ok_or(miss)?;
        let result = apply(&key);
        if is_near || result.is_some() && phase > self.phase {
            self.keys.push(((role, phase), key));
        }
        result.ok_or(miss)
    }

    /// The cluster's keys have changed.
    pub fn clear(&mut self) {
        self.keys.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Offers packets of these phases. Returns the results and the number of derivations.
    fn offer(keys: &mut DerivedKeys<u64>, phases: &[u64], are_authentic: bool) -> (Vec<Result<(), Miss>>, u32) {
        let derivations = Cell::new(0);
        let open = |phase: &u64| {
            let derive = || Some(*phase).inspect(|_| derivations.set(derivations.get() + 1));
            keys.with_key(Role::Active, *phase, derive, |key| (are_authentic && key == phase).then_some(()))
        };
        (phases.iter().map(open).collect(), derivations.get())
    }

    #[test]
    fn case_key_5_forged_phases_cost_few_derivations_and_are_reported() {
        let mut keys = DerivedKeys::default();
        assert_eq!(offer(&mut keys, &[0, 1].repeat(1000), false), (vec![Err(Miss::Stale); 2000], 2));
        let (results, derivations) = offer(&mut keys, &Vec::from_iter(10..10_010), false);
        assert!(derivations < 100 && results.last() == Some(&Err(Miss::Forged)), "{derivations}");
        assert_eq!(offer(&mut keys, &[0, 1, 0], true), (vec![Ok(()); 3], 0));
    }

    #[test]
    fn a_sender_may_skip_phases_also_during_an_attack() {
        let mut keys = DerivedKeys::default();
        assert_eq!(offer(&mut keys, &[0, 500, 500, 0, 501, 502, 503], true), (vec![Ok(()); 7], 6));
        assert_eq!(keys.keys.len(), 2);
        offer(&mut keys, &[9999; 100], false);
        assert_eq!(offer(&mut keys, &[700; 256], true).0.last(), Some(&Ok(())));
    }
}
