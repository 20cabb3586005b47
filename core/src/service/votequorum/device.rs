//! The state of the local quorum device, a client such as corosync-qdevice. It casts its votes for the ring that its
//! arbiter has chosen.
//!
//! The device registers under a name that is the same on all nodes, and then polls regularly. The synchronization of a
//! new ring waits for its next poll, up to `sync_timeout`. The caller multicasts the [flags](Device::flags) whenever
//! they change.

use evensong_proto::ids::ClientId;
use evensong_proto::votequorum::EXTRA_INFO_MAX;
use evensong_proto::Status;

use super::nodes::flag;
use super::DEVICE_NAME_MAX;
use crate::time::Instant;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Phase {
    #[default]
    Unregistered,
    /// This client's registration has been sent and not yet delivered.
    Registering(ClientId),
    /// Registered; it has not polled yet, or has timed out.
    Silent,
    /// Registered and polling. `awaited` is true until it has polled in the current ring.
    Alive { vote: bool, awaited: bool, deadline: Instant },
}

#[derive(Clone, Debug, Default, Hash)]
pub struct Device {
    /// The device's cluster-wide name; empty if no member has registered one.
    name: Vec<u8>,
    phase: Phase,
    /// The latest setting of `master_wins`. It outlasts the registration.
    master_wins: bool,
    /// Whether the current registration has enabled `master_wins`.
    announces_master_wins: bool,
    /// The extra information that the current registration has set.
    extra: Vec<u8>,
}

impl Device {
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    pub fn is_registered(&self) -> bool {
        matches!(self.phase, Phase::Silent | Phase::Alive { .. })
    }

    /// Whether the device currently casts its votes.
    pub fn casts_vote(&self) -> bool {
        matches!(self.phase, Phase::Alive { vote: true, .. })
    }

    /// Whether synchronization must wait for a poll.
    pub fn is_awaited(&self) -> bool {
        matches!(self.phase, Phase::Alive { awaited: true, .. })
    }

    pub fn master_wins(&self) -> bool {
        self.master_wins
    }

    /// When [`Device::tick`] must be called.
    pub fn deadline(&self) -> Option<Instant> {
        let Phase::Alive { deadline, .. } = self.phase else { return None };
        Some(deadline)
    }

    /// The device's bits in the flags of the nodeinfo message.
    pub fn flags(&self) -> u32 {
        let bits = [
            (self.is_registered(), flag::DEVICE),
            (self.deadline().is_some(), flag::DEVICE_ALIVE),
            (self.casts_vote(), flag::DEVICE_VOTES),
            (self.announces_master_wins, flag::DEVICE_WINS),
            (!self.extra.is_empty(), flag::DEVICE_EXTRA),
        ];
        bits.into_iter().filter(|(set, _)| *set).map(|(_, bit)| bit).sum()
    }

    /// Checks that a device with this name is registered on this node.
    pub fn authorize(&self, name: &[u8]) -> Result<(), Status> {
        match (self.is_registered(), self.name == name) {
            (false, _) => Err(Status::NotExist),
            (true, false) => Err(Status::InvalidParam),
            (true, true) => Ok(()),
        }
    }

    /// Starts a registration. On `Ok(true)` the caller multicasts the name, and [`Device::on_registered`] later gives
    /// the reply. `Ok(false)` means that this name is already registered.
    pub fn register(&mut self, client: ClientId, name: &[u8]) -> Result<bool, Status> {
        match self.phase {
            Phase::Unregistered => self.enter(Phase::Registering(client)),
            Phase::Registering(_) => return Err(Status::TryAgain),
            _ => return if self.name == name { Ok(false) } else { Err(Status::Exist) },
        }
        Ok(true)
    }

    /// Handles a registration that the ring has delivered. `own` is true if this node sent it. The first name that is
    /// delivered becomes the cluster-wide name. If the message completes a pending local registration, returns that
    /// registration's client and the reply.
    pub fn on_registered(&mut self, name: &[u8], own: bool) -> Option<(ClientId, Result<(), Status>)> {
        // This sets the name only if it is still empty.
        self.on_renamed(&[], name);
        // Only this node's own message completes a pending registration. If none is pending, an own message has only
        // repeated the name for new members, or its client has disconnected.
        let (Phase::Registering(client), true) = (self.phase, own) else { return None };
        let accepted = self.name == name;
        self.enter(if accepted { Phase::Silent } else { Phase::Unregistered });
        Some((client, if accepted { Ok(()) } else { Err(Status::Exist) }))
    }

    pub fn unregister(&mut self, name: &[u8]) -> Result<(), Status> {
        self.authorize(name)?;
        (self.announces_master_wins, self.extra) = (false, Vec::new());
        self.enter(Phase::Unregistered);
        Ok(())
    }

    /// A member has unregistered its device. `in_use` is true if some member still has one.
    pub fn on_unregistered(&mut self, in_use: bool) {
        if !in_use {
            self.name.clear();
        }
    }

    pub fn on_renamed(&mut self, old: &[u8], new: &[u8]) {
        if self.name == old {
            self.name = new.to_vec();
        }
        self.assert_invariants();
    }

    /// Cancels the client's pending registration. A completed one stays, so that the client can reconnect.
    pub fn disconnect(&mut self, client: ClientId) {
        if self.phase == Phase::Registering(client) {
            self.enter(Phase::Unregistered);
        }
    }

    /// Casts or withdraws the vote. The device times out unless it polls again before `deadline`.
    pub fn poll(&mut self, name: &[u8], vote: bool, deadline: Instant) -> Result<(), Status> {
        self.authorize(name)?;
        self.enter(Phase::Alive { vote, awaited: false, deadline });
        Ok(())
    }

    pub fn set_master_wins(&mut self, name: &[u8], wins: bool) -> Result<(), Status> {
        self.authorize(name)?;
        (self.master_wins, self.announces_master_wins) = (wins, wins);
        self.assert_invariants();
        Ok(())
    }

    pub fn extra_info(&self) -> &[u8] {
        &self.extra
    }

    pub fn set_extra_info(&mut self, info: &[u8]) -> Result<(), Status> {
        if info.len() > EXTRA_INFO_MAX {
            return Err(Status::InvalidParam);
        }
        self.is_registered().then(|| self.extra = info.to_vec()).ok_or(Status::NotExist)
    }

    /// A ring has formed. A live device has until `deadline` to poll in it, and keeps its vote meanwhile.
    pub fn on_ring(&mut self, deadline: Instant) {
        if let Phase::Alive { vote, .. } = self.phase {
            self.enter(Phase::Alive { vote, awaited: true, deadline });
        }
    }

    /// Checks the timeout. Returns true if the device has just timed out. A device that times out has its vote
    /// withdrawn.
    pub fn tick(&mut self, now: Instant) -> bool {
        let expired = self.deadline().is_some_and(|deadline| deadline <= now);
        if expired {
            self.enter(Phase::Silent);
        }
        expired
    }

    fn enter(&mut self, phase: Phase) {
        let was_registered = self.is_registered();
        let previous = std::mem::replace(&mut self.phase, phase);
        let was_confirmed = matches!((previous, phase), (Phase::Registering(_), Phase::Silent));
        assert!(!self.is_registered() || was_registered || was_confirmed, "the ring must confirm a registration");
        self.assert_invariants();
    }

    fn assert_invariants(&self) {
        assert!(
            !self.announces_master_wins || self.master_wins && self.is_registered(),
            "master_wins needs a registration"
        );
        debug_assert!(self.name.is_empty() || validate_name(&self.name).is_ok(), "the name must fit a message");
    }
}

pub fn validate_name(name: &[u8]) -> Result<(), Status> {
    ((1..=DEVICE_NAME_MAX).contains(&name.len()) && !name.contains(&0)).then_some(()).ok_or(Status::InvalidParam)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: ClientId = ClientId(1);

    fn registered() -> Device {
        let mut device = Device::default();
        assert_eq!(device.register(CLIENT, b"Q"), Ok(true));
        assert_eq!(device.register(ClientId(2), b"Q"), Err(Status::TryAgain));
        assert_eq!(device.poll(b"Q", true, Instant(1)), Err(Status::NotExist));
        assert_eq!(device.on_registered(b"Q", true), Some((CLIENT, Ok(()))));
        device
    }

    #[test]
    fn the_first_delivered_name_wins() {
        let mut device = Device::default();
        assert_eq!(device.register(CLIENT, b"Q"), Ok(true));
        assert_eq!(device.on_registered(b"other", false), None);
        assert_eq!(device.on_registered(b"Q", true), Some((CLIENT, Err(Status::Exist))));
        assert_eq!((device.name(), device.flags()), (&b"other"[..], 0));
    }

    #[test]
    fn a_disconnect_cancels_only_a_pending_registration() {
        let mut device = registered();
        device.disconnect(CLIENT);
        assert_eq!([b"Q", b"R"].map(|name| device.register(CLIENT, name)), [Ok(false), Err(Status::Exist)]);
        assert_eq!((device.unregister(b"Q"), device.register(CLIENT, b"Q")), (Ok(()), Ok(true)));
        device.disconnect(CLIENT);
        assert_eq!((device.on_registered(b"Q", true), device.flags()), (None, 0));
    }

    #[test]
    fn a_ring_waits_for_a_live_device_until_it_polls_or_times_out() {
        let mut device = registered();
        device.on_ring(Instant(30));
        assert_eq!((device.is_awaited(), device.deadline()), (false, None));
        for now in [0, 5] {
            assert_eq!((device.poll(b"Q", true, Instant(now + 10)), device.is_awaited()), (Ok(()), false));
            device.on_ring(Instant(now + 30));
            assert!(!device.tick(Instant(now + 29)) && device.is_awaited() && device.casts_vote());
        }
        assert!(device.tick(Instant(35)) && !device.tick(Instant(36)));
        assert_eq!((device.is_awaited(), device.flags()), (false, flag::DEVICE));
    }

    #[test]
    fn unregistering_clears_the_flags_and_the_last_member_clears_the_name() {
        let mut device = registered();
        assert_eq!(device.set_master_wins(b"Q", true).and(device.poll(b"Q", true, Instant(10))), Ok(()));
        assert_eq!(device.set_extra_info(b"site A"), Ok(()));
        device.on_renamed(b"Q", b"R");
        assert_eq!((device.unregister(b"Q"), device.flags()), (Err(Status::InvalidParam), flag::OF_DEVICE));
        assert_eq!((device.unregister(b"R"), device.flags(), device.deadline()), (Ok(()), 0, None));
        for (in_use, name) in [(true, &b"R"[..]), (false, b"")] {
            device.on_unregistered(in_use);
            assert_eq!(device.name(), name);
        }
    }
}
