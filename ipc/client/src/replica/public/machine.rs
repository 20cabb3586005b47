//! The traits that an application implements to have its state replicated.

use std::io;

use super::ids::{ReplicaId, Stamp};
use super::reader::SnapshotReader;

/// A value that a [`Replica`](crate::Replica) keeps identical on several nodes. Its methods run on the replica's
/// thread.
///
/// Implement [`StateMachine`] instead if the value has parts that are not replicated, or depends on which replicas are
/// in the group or on the group's program version.
pub trait State: Sized + Send + 'static {
    /// The result of an update, for the caller that made it.
    type Output: Send + 'static;

    /// Applies an update. Every replica gets the same updates in the same order, so the effect must depend on nothing
    /// else: no clock, randomness or local file. Reject a bad update through the output: a panic stops the replica, and
    /// its state can no longer be saved.
    fn apply(&mut self, update: &[u8]) -> Self::Output;

    /// Encodes the whole state for a replica that lacks it.
    fn snapshot(&self) -> io::Result<Vec<u8>>;

    /// Decodes a snapshot. The result replaces the state; after an error the state is kept and the transfer repeated.
    fn restore(snapshot: Vec<u8>) -> io::Result<Self>;

    /// Writes the bytes of [`State::snapshot`] to a file in the replica's
    /// [directory](crate::ReplicaOptions::directory).
    ///
    /// Implement it for a large state, to avoid a second copy in memory. The replica also logs and acknowledges other
    /// replicas' updates during each write to `out`, which is buffered.
    fn write_snapshot(&self, out: &mut dyn io::Write) -> io::Result<()> {
        out.write_all(&self.snapshot()?)
    }

    /// As [`State::restore`], from a file in the replica's directory. Implement it for a large state.
    fn read_snapshot(snapshot: &mut SnapshotReader) -> io::Result<Self> {
        Self::restore(snapshot.read_rest()?)
    }

    /// A hash of the whole state, which must be equal for equal states, also across the versions of the program that
    /// share a group. The default has none.
    ///
    /// The replicas compare their digests at the same position every five minutes, and on `evensong replica check`. One
    /// that differs from a majority stops with [`Error::Diverged`](crate::Error::Diverged).
    fn digest(&self) -> Option<u64> {
        None
    }
}

/// The general form of [`State`], for services such as locks and sessions.
///
/// It learns which replica has sent each update and which replicas have departed, in the same order on all replicas. It
/// also loads a snapshot in place, so it can keep local parts, such as a channel that tells the program about changes.
pub trait StateMachine: Send + 'static {
    /// The result of an update, for the caller that made it.
    type Output: Send + 'static;

    /// As [`State::apply`].
    fn execute(&mut self, update: Update<'_>) -> Self::Output;

    /// The group now consists of these `members`, which are sorted. Any other replica has departed: release its locks
    /// or sessions.
    ///
    /// A replica departs when it ends, when it is cut off from the majority, or when it does not answer for a second or
    /// more during a change of the group. In the last two cases it may return with the same id.
    fn set_members(&mut self, members: &[ReplicaId], stamp: Stamp) {
        let _ = (members, stamp);
    }

    /// As [`State::snapshot`].
    fn save(&self) -> io::Result<Vec<u8>>;

    /// Replaces the replicated parts by a snapshot. After an error they must be unchanged, and the transfer is
    /// repeated.
    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()>;

    /// As [`State::write_snapshot`].
    fn save_to(&self, out: &mut dyn io::Write) -> io::Result<()> {
        out.write_all(&self.save()?)
    }

    /// As [`StateMachine::load`], from a file in the replica's directory. Implement it for a large state.
    fn load_from(&mut self, snapshot: &mut SnapshotReader) -> io::Result<()> {
        self.load(snapshot.read_rest()?)
    }

    /// As [`State::digest`], of the replicated parts.
    fn state_digest(&self) -> Option<u64> {
        None
    }
}

impl<S: State> StateMachine for S {
    type Output = S::Output;

    fn execute(&mut self, update: Update<'_>) -> S::Output {
        self.apply(update.data)
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        self.snapshot()
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        *self = S::restore(snapshot)?;
        Ok(())
    }

    fn save_to(&self, out: &mut dyn io::Write) -> io::Result<()> {
        self.write_snapshot(out)
    }

    fn load_from(&mut self, snapshot: &mut SnapshotReader) -> io::Result<()> {
        *self = S::read_snapshot(snapshot)?;
        Ok(())
    }

    fn state_digest(&self) -> Option<u64> {
        self.digest()
    }
}

/// An update, with its sender and its position in the total order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Update<'a> {
    /// Its bytes.
    pub data: &'a [u8],
    /// The replica that has submitted it.
    pub sender: ReplicaId,
    /// Its position in the order.
    pub stamp: Stamp,
    /// The group's [program version](crate::ReplicaOptions::program_version) at that position. It is the same on all
    /// replicas and in every replay, so the effect of the update may depend on it.
    pub program_version: u32,
}

impl<'a> Update<'a> {
    /// An update for a test of a [`StateMachine`].
    pub fn new(data: &'a [u8], sender: ReplicaId, stamp: Stamp) -> Update<'a> {
        Update { data, sender, stamp, program_version: 0 }
    }

    /// The same update at this program version.
    #[must_use]
    pub fn with_program_version(self, program_version: u32) -> Update<'a> {
        Update { program_version, ..self }
    }
}
