//! The application of the simulated replicas: a state that records what it receives, and that fails on demand.

use std::cell::Cell;
use std::io;

use super::trace;
use crate::replica::public::Position;
use crate::{ReplicaId, Stamp, StateMachine, Update};

thread_local!(pub static TRANSFERS_FAIL: Cell<bool> = const { Cell::new(false) });
thread_local!(pub static SNAPSHOTS: Cell<usize> = const { Cell::new(0) });
thread_local! {
    /// The callback that is to panic at its next call. The panic clears it.
    pub static PANICS_IN: Cell<Option<Callback>> = const { Cell::new(None) };
}

/// The parts of the application that the protocol calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Callback {
    Execute,
    SetMembers,
    Save,
    Load,
    OnLoss,
}

impl Callback {
    pub const ALL: [Callback; 5] =
        [Callback::Execute, Callback::SetMembers, Callback::Save, Callback::Load, Callback::OnLoss];

    /// Panics if the test has asked for that. It skips the panic hook, which would print a message each time.
    pub fn may_panic(self) {
        if PANICS_IN.get() == Some(self) {
            PANICS_IN.set(None);
            std::panic::resume_unwind(Box::new(()));
        }
    }
}

/// The concatenated updates, and a hash of all updates, senders, stamps and member lists that the state machine
/// received. In these tests, "history" often means these bytes, and not a history of `version.rs`.
///
/// Its methods panic halfway: when they have changed the hash and not yet the bytes.
#[derive(Clone, Default)]
pub struct History {
    pub bytes: Vec<u8>,
    pub digest: u64,
}

impl History {
    fn mix(&mut self, numbers: &[u64], bytes: &[u8]) {
        let bytes = bytes.iter().copied().map(u64::from);
        let start = Position { index: 0, digest: self.digest };
        self.digest = numbers.iter().copied().chain(bytes).fold(start, Position::after).digest;
    }
}

fn fields(id: ReplicaId, stamp: Stamp) -> [u64; 5] {
    [id.node.into(), id.pid.into(), id.incarnation, stamp.history, stamp.position]
}

impl StateMachine for History {
    type Output = (usize, Stamp);

    fn execute(&mut self, update: Update<'_>) -> (usize, Stamp) {
        trace::record("execute", &fields(update.sender, update.stamp), update.data);
        self.mix(&fields(update.sender, update.stamp), update.data);
        if update.program_version > 0 {
            self.mix(&[update.program_version.into()], &[]);
        }
        Callback::Execute.may_panic();
        self.bytes.extend_from_slice(update.data);
        (self.bytes.len(), update.stamp)
    }

    fn set_members(&mut self, members: &[ReplicaId], stamp: Stamp) {
        for member in members {
            trace::record("member", &fields(*member, stamp), &[]);
            self.mix(&fields(*member, stamp), &[]);
        }
        Callback::SetMembers.may_panic();
    }

    fn state_digest(&self) -> Option<u64> {
        Some(self.digest)
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        trace::record("save", &[], &self.bytes);
        SNAPSHOTS.set(SNAPSHOTS.get() + 1);
        Callback::Save.may_panic();
        if TRANSFERS_FAIL.get() {
            return Err(io::ErrorKind::Other.into());
        }
        Ok([&self.bytes[..], &self.digest.to_le_bytes()].concat())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        trace::record("load", &[], &snapshot);
        if TRANSFERS_FAIL.get() {
            return Err(io::ErrorKind::Other.into());
        }
        let (bytes, digest) = snapshot.split_last_chunk().ok_or(io::ErrorKind::Other)?;
        self.digest = u64::from_le_bytes(*digest);
        Callback::Load.may_panic();
        self.bytes = bytes.to_vec();
        Ok(())
    }
}
