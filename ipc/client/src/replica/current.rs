//! The application's state with its version, and the conditions under which a caller may read them.

use super::Version;
use crate::{Error, Result};

pub struct Current<S> {
    pub(super) state: S,
    pub(super) version: Version,
    /// How many times a snapshot has replaced the state.
    pub(super) restores: u64,
    /// How many times an update, a member list or a snapshot has been applied to the state.
    pub(super) changes: u64,
    /// Whether a method of the state has panicked. The state may then be changed halfway, and matches no version.
    pub(super) has_panicked: bool,
}

impl<S> Current<S> {
    pub fn new(state: S, version: Version) -> Current<S> {
        Current { state, version, restores: 0, changes: 0, has_panicked: false }
    }

    /// The state and the version that identifies it.
    pub fn intact(&self) -> Result<(&S, &Version)> {
        if self.has_panicked {
            return Err(Error::Stopped("its state has panicked"));
        }
        Ok((&self.state, &self.version))
    }

    /// The state for a read. `restores` is the value that the field of that name had when the read's barrier entry was
    /// applied. Returns `None` if a snapshot has replaced the state since, because the state can then be older than the
    /// barrier until the entries after the snapshot are applied again.
    pub fn state_after(&self, restores: u64) -> Result<Option<&S>> {
        let (state, _) = self.intact()?;
        Ok((self.restores == restores).then_some(state))
    }
}
