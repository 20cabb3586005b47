//! The quorum device: a program on this node that has votes of its own and gives them to the
//! partition that its arbiter chose.
//!
//! It registers by name, which all nodes then know, and gives signs of life. While the
//! membership changes everybody waits for its word on the new ring, for a time.

use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::Status;

use super::nodes::flag;
use super::wire::Message;
use super::{say, Votequorum, DEVICE_NAME_MAX};
use crate::output::LogLevel;
use crate::service::context::Context;
use crate::time::Instant;

/// What is known of it.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Device {
    /// Its name in the whole cluster; empty: none is registered.
    pub name: Vec<u8>,
    /// Its votes.
    pub votes: u32,
    /// Whether its vote alone is enough.
    pub wins: bool,
    /// When it counts as lost.
    pub deadline: Option<Instant>,
    /// Whether the change of membership waits for it.
    awaited: bool,
    /// Who is registering it.
    registrar: Option<ClientId>,
}

impl Device {
    /// There is a new ring. `until`: if the device is in use, how long it is waited for.
    pub fn on_ring(&mut self, until: Option<Instant>) {
        self.awaited = until.is_some();
        self.deadline = until.or(self.deadline);
    }

    /// Whether the change of membership waits for it.
    pub fn is_awaited(&self) -> bool {
        self.awaited
    }

    /// A client is gone. The device stays registered: it may come back until it counts as lost.
    pub fn forget(&mut self, client: ClientId) {
        self.registrar.take_if(|registrar| *registrar == client);
    }

    /// It has another name, if it had this one.
    pub fn rename(&mut self, old: &[u8], new: &[u8]) {
        if self.name == old {
            self.name = new.to_vec();
        }
    }
}

/// Whether a device can be called so.
fn is_name(name: &[u8]) -> bool {
    (1..=DEVICE_NAME_MAX).contains(&name.len()) && !name.contains(&0)
}

impl Votequorum {
    fn has_device(&self) -> bool {
        self.nodes.me().flags & flag::DEVICE != 0
    }

    /// Whether a program may speak for the device.
    fn check_device(&self, name: &[u8]) -> Result<(), Status> {
        match (self.has_device(), self.device.name == name) {
            (false, _) => Err(Status::NotExist),
            (true, false) => Err(Status::InvalidParam),
            (true, true) => Ok(()),
        }
    }

    /// A program wants to be the device. `Ok(true)`: the answer comes when all have heard of it.
    pub(super) fn register(
        &mut self,
        client: ClientId,
        name: Vec<u8>,
        context: &mut Context<'_>,
    ) -> Result<bool, Status> {
        if !is_name(&name) {
            return Err(Status::InvalidParam);
        }
        if !self.settings.device.may_vote {
            let text = "Quorum device registration rejected: the quorum options do not allow a device";
            context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
            return Err(Status::Access);
        }
        match (self.has_device(), self.device.registrar) {
            (true, _) if self.device.name == name => Ok(false),
            (true, _) => Err(Status::Exist),
            (false, Some(_)) => Err(Status::TryAgain),
            (false, None) => {
                self.device.registrar = Some(client);
                say(context, Message::Device { registered: true, name });
                Ok(true)
            }
        }
    }

    /// Some node has a device, or has it no more.
    pub(super) fn hear_device(&mut self, origin: NodeId, registered: bool, name: &[u8], context: &mut Context<'_>) {
        if !registered {
            if !self.nodes.members().any(|known| known.flags & flag::DEVICE != 0) {
                self.device.name.clear();
            }
            return;
        }
        if self.device.name.is_empty() {
            self.device.name = name.to_vec();
        }
        if origin != context.config.node || self.has_device() {
            return;
        }
        // Without a registrar this node only told newcomers of the device of others.
        let Some(registrar) = self.device.registrar.take() else { return };
        if self.device.name == name {
            self.nodes.me_mut().flags |= flag::DEVICE;
            self.say_device(context);
            self.say_own(context);
            context.answer(registrar, Ok(None));
        } else {
            let text = format!(
                "Registration of quorum device {} rejected: the cluster uses device {}",
                name.escape_ascii(),
                self.device.name.escape_ascii()
            );
            context.log(LogLevel::Warning, "VOTEQ", text);
            context.answer(registrar, Err(Status::Exist));
        }
    }

    pub(super) fn unregister(&mut self, name: Vec<u8>, context: &mut Context<'_>) -> Result<(), Status> {
        self.check_device(&name)?;
        self.device.deadline = None;
        self.device.awaited = false;
        self.nodes.me_mut().flags &= !flag::OF_DEVICE;
        self.say_own(context);
        say(context, Message::Device { registered: false, name });
        Ok(())
    }

    pub(super) fn rename_device(
        &mut self,
        old: Vec<u8>,
        new: Vec<u8>,
        context: &mut Context<'_>,
    ) -> Result<(), Status> {
        self.check_device(&old)?;
        if !is_name(&new) {
            return Err(Status::InvalidParam);
        }
        say(context, Message::Renamed { old, new });
        Ok(())
    }

    /// A sign of life of the device, and its vote in this ring.
    pub(super) fn poll(
        &mut self,
        name: &[u8],
        votes: bool,
        ring: Option<RingId>,
        context: &mut Context<'_>,
    ) -> Result<(), Status> {
        if !self.settings.device.may_vote {
            return Err(Status::Access);
        }
        if self.has_device() && ring.is_some_and(|ring| ring != self.ring) {
            return Err(Status::MessageError);
        }
        self.check_device(name)?;
        self.device.deadline = Some(context.now.after(self.settings.device.timeout));
        self.device.awaited = false;
        let vote = if votes { flag::DEVICE_VOTES } else { 0 };
        self.set_device_flags(flag::DEVICE_ALIVE | flag::DEVICE_VOTES, flag::DEVICE_ALIVE | vote, context);
        Ok(())
    }

    pub(super) fn set_device_wins(&mut self, name: &[u8], wins: bool, context: &mut Context<'_>) -> Result<(), Status> {
        if !self.settings.device.may_vote {
            return Err(Status::Access);
        }
        self.check_device(name)?;
        self.set_device_flags(flag::DEVICE_WINS, if wins { flag::DEVICE_WINS } else { 0 }, context);
        self.device.wins = wins;
        super::show(context, "qdevice_master_wins", evensong_proto::Value::U8(u8::from(wins)));
        Ok(())
    }

    /// No sign of life for too long: it does not vote any more, and nobody waits for it.
    pub(super) fn lose_device(&mut self, context: &mut Context<'_>) {
        self.device.awaited = false;
        if self.nodes.me().flags & flag::DEVICE_ALIVE != 0 {
            let text = format!(
                "lost contact with quorum device {}; its votes no longer count",
                self.device.name.escape_ascii()
            );
            context.log(LogLevel::Warning, "VOTEQ", text);
            self.set_device_flags(flag::DEVICE_ALIVE | flag::DEVICE_VOTES, 0, context);
        }
    }

    /// Sets flags of the device; the others are told if that changed anything, and everybody
    /// counts again when they are.
    fn set_device_flags(&mut self, which: u32, to: u32, context: &mut Context<'_>) {
        let me = self.nodes.me_mut();
        let flags = me.flags & !which | to;
        if std::mem::replace(&mut me.flags, flags) != flags {
            self.say_own(context);
        }
    }
}
