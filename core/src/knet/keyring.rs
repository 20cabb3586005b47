//! Key rotation: which keys are accepted, when to switch to a reloaded key, and when to drop the old one.
//!
//! corosync takes each step on delivery of its own `crypto_reconfig` message, trusting that one token rotation has let
//! every node catch up. That does not hold if the reload runs in the background or the token is held, so each step here
//! waits for that message from every member. A corosync member may switch to the new key sooner. Its first packet with
//! that key then ends this node's wait.

use crate::output::CryptoPhase;
use crate::time::{Instant, Span};

/// How long to wait for another member to load the new key before switching anyway. Switching cuts off members that
/// lack the key, and a member can load it late if each node reloads by itself or a name lookup is slow.
pub const CONFIRM_TIMEOUT: Span = Span::from_millis(30_000);
/// How long the old key is still accepted after all members have switched, for packets in flight.
const LINGER: Span = Span::from_millis(250);

/// Why the loaded key became active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activation {
    /// All members have loaded the key, a peer sends with it, or a reload has returned to the key that is active.
    Confirmed,
    /// [`CONFIRM_TIMEOUT`] has passed, and some member may lack it.
    TimedOut,
}

/// A key's place in a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Active,
    Next,
    Previous,
}

impl Role {
    /// In the order in which keys are tried.
    pub const ALL: [Role; 3] = [Role::Active, Role::Next, Role::Previous];
}

#[derive(Debug)]
struct Next<K> {
    key: K,
    /// When the key becomes active, and the reason that will be reported then.
    due: Instant,
    activation: Activation,
}

/// The key for sending, and the other keys that are accepted during a rotation. Keys are opaque, and only compared.
///
/// Clear text is treated as a key, so it is accepted only while encryption is off or being switched on or off.
#[derive(Debug)]
pub struct Keyring<K> {
    active: K,
    next: Option<Next<K>>,
    /// The key that was active before, and when it is dropped.
    previous: Option<(K, Instant)>,
    slot: u8,
    generation: u64,
}

impl<K: PartialEq> Keyring<K> {
    /// Starts with `key` in slot 1.
    pub fn new(key: K) -> Keyring<K> {
        Keyring { active: key, next: None, previous: None, slot: 1, generation: 0 }
    }

    /// Adds a key that a reload has read, and accepts it from now on. Returns whether the caller must announce
    /// [`CryptoPhase::Loaded`]. A cluster-wide reload makes every member forget the announcements so far, so a key that
    /// is not yet active is announced again.
    #[must_use]
    pub fn load(&mut self, key: K, now: Instant) -> bool {
        if key != *self.next.as_ref().map_or(&self.active, |next| &next.key) {
            // A return to the active key need not wait, because the members have that key.
            let (due, activation) = match key == self.active {
                true => (now, Activation::Confirmed),
                false => (now.after(CONFIRM_TIMEOUT), Activation::TimedOut),
            };
            self.next = Some(Next { key, due, activation });
            self.generation += 1;
        }
        self.check();
        self.next.is_some()
    }

    /// Records the members' progress. `Loaded` and `Activated` mean that all members have loaded or activated the new
    /// key. `Loading` means that one more member has loaded it, which restarts the wait for the others. The caller also
    /// passes [`CryptoPhase::Loaded`] for a valid packet with the [next key](super::OpenedPacket::has_next_key).
    pub fn confirm(&mut self, phase: CryptoPhase, now: Instant) {
        match (phase, &mut self.next, &mut self.previous) {
            (CryptoPhase::Loading, Some(Next { due, activation: Activation::TimedOut, .. }), _) => {
                *due = now.after(CONFIRM_TIMEOUT);
            }
            (CryptoPhase::Loaded, Some(next), _) => (next.due, next.activation) = (now, Activation::Confirmed),
            (CryptoPhase::Activated, _, Some((_, until))) => *until = now.after(LINGER).min(*until),
            _ => {}
        }
    }

    /// When [`Keyring::tick`] must be called next; `None` if only the active key is accepted.
    pub fn deadline(&self) -> Option<Instant> {
        let previous = self.previous.as_ref().map(|(_, until)| *until);
        self.next.as_ref().map(|next| next.due).into_iter().chain(previous).min()
    }

    /// Activates the next key and drops the previous one when their time has come. The previous key is accepted for at
    /// most `token_timeout` after a switch. After a switch, the caller passes the new key's overhead to the engine and
    /// announces [`CryptoPhase::Activated`].
    #[must_use]
    pub fn tick(&mut self, token_timeout: Span, now: Instant) -> Option<Activation> {
        self.generation += u64::from(self.previous.take_if(|(_, until)| *until <= now).is_some());
        let Next { key, activation, .. } = self.next.take_if(|next| next.due <= now)?;
        self.previous = Some((std::mem::replace(&mut self.active, key), now.after(token_timeout)));
        (self.slot, self.generation) = (3 - self.slot, self.generation + 1);
        self.check();
        Some(activation)
    }

    /// The key for sending.
    pub fn active(&self) -> &K {
        &self.active
    }

    /// corosync's index of the active key: 1 or 2.
    pub fn slot(&self) -> u8 {
        self.slot
    }

    /// The keys that are accepted, the active one first.
    pub fn accepted(&self) -> impl Iterator<Item = &K> {
        let (next, previous) = (self.next.iter().map(|next| &next.key), self.previous.iter().map(|(key, _)| key));
        std::iter::once(&self.active).chain(next).chain(previous)
    }

    pub(super) fn get(&self, role: Role) -> Option<&K> {
        match role {
            Role::Active => Some(&self.active),
            Role::Next => self.next.as_ref().map(|next| &next.key),
            Role::Previous => self.previous.as_ref().map(|(key, _)| key),
        }
    }

    /// A counter that changes whenever a key is added, dropped or activated.
    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    fn check(&self) {
        assert!(matches!(self.slot, 1 | 2), "the key slot must be 1 or 2, as in corosync");
        // The active key is tried first, so no packet could confirm a next key that equals it.
        let waiting = self.next.as_ref().filter(|next| next.activation == Activation::TimedOut);
        assert!(waiting.is_none_or(|next| next.key != self.active), "a waiting key must differ from the active key");
    }
}

#[cfg(test)]
mod tests {
    use CryptoPhase::{Activated, Loaded, Loading};

    use super::*;

    const TOKEN: Span = Span::from_millis(3000);

    fn ms(ms: u64) -> Instant {
        Instant(Span::from_millis(ms).0)
    }

    fn accepted(keys: &Keyring<char>) -> String {
        keys.accepted().collect()
    }

    /// Key `a` is active, and `b` was loaded at time 0.
    fn loaded() -> Keyring<char> {
        let mut keys = Keyring::new('a');
        assert!(keys.load('b', ms(0)));
        keys
    }

    /// All members have confirmed `b` at time 0.
    fn switched() -> Keyring<char> {
        let mut keys = loaded();
        keys.confirm(Loaded, ms(0));
        assert_eq!(keys.tick(TOKEN, ms(0)), Some(Activation::Confirmed));
        keys
    }

    #[test]
    fn each_step_follows_the_members() {
        let mut keys = switched();
        keys.confirm(Activated, ms(10));
        assert_eq!((keys.tick(TOKEN, ms(259)), accepted(&keys), keys.slot()), (None, "ba".into(), 2));
        assert_eq!((keys.tick(TOKEN, ms(260)), accepted(&keys), keys.deadline()), (None, "b".into(), None));
    }

    #[test]
    fn each_step_times_out() {
        let mut keys = loaded();
        for (at, activation, after) in [(30_000, Some(Activation::TimedOut), "ba"), (33_000, None, "b")] {
            let before = accepted(&keys);
            assert_eq!(keys.deadline(), Some(ms(at)));
            assert_eq!((keys.tick(TOKEN, ms(at - 1)), accepted(&keys)), (None, before));
            assert_eq!((keys.tick(TOKEN, ms(at)), accepted(&keys)), (activation, after.into()));
        }
    }

    #[test]
    fn the_wait_restarts_with_each_member_that_loads_the_key() {
        let mut keys = loaded();
        for at in [20_000, 40_000, 60_000] {
            assert_eq!(keys.tick(TOKEN, ms(at)), None);
            keys.confirm(Loading, ms(at));
        }
        assert_eq!(keys.deadline(), Some(ms(90_000)));
        keys.confirm(Loaded, ms(61_000));
        keys.confirm(Loading, ms(61_000));
        assert_eq!(keys.tick(TOKEN, ms(61_000)), Some(Activation::Confirmed));
    }

    #[test]
    fn a_reload_announces_only_a_pending_key_and_keeps_its_deadline() {
        let mut keys = loaded();
        assert!(keys.load('b', ms(9000)));
        assert_eq!(keys.deadline(), Some(ms(30_000)));
        assert!(!switched().load('b', ms(1)));
    }

    #[test]
    fn announcements_outside_a_rotation_change_nothing() {
        let mut keys = Keyring::new('a');
        [Loading, Loaded, Activated].into_iter().for_each(|phase| keys.confirm(phase, ms(0)));
        assert_eq!(keys.deadline(), None);
        assert!(keys.load('b', ms(0)));
        keys.confirm(Activated, ms(0));
        assert_eq!(keys.deadline(), Some(ms(30_000)));
    }

    #[test]
    fn a_further_key_replaces_the_pending_one() {
        let mut keys = loaded();
        assert!(keys.load('c', ms(5)));
        assert_eq!((accepted(&keys), keys.deadline()), ("ac".into(), Some(ms(30_005))));
        assert!(keys.load('a', ms(6)));
        assert_eq!((keys.tick(TOKEN, ms(6)), accepted(&keys)), (Some(Activation::Confirmed), "aa".into()));
    }

    #[test]
    fn a_further_key_does_not_prolong_the_old_one() {
        let mut keys = switched();
        assert!(keys.load('c', ms(1)));
        assert_eq!(accepted(&keys), "bca");
        assert_eq!((keys.tick(TOKEN, ms(3000)), accepted(&keys)), (None, "bc".into()));
    }
}
