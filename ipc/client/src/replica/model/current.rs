//! The application's state with its version, and the conditions under which a caller may read them.

use std::io;
use std::panic::{catch_unwind, AssertUnwindSafe};

use super::log::{Content, Entry};
use super::stored::{Sequel, Snapshot};
use crate::replica::public::{Stamp, StateMachine, Update, Version};
use crate::{Error, Result};

pub const PANICKED: Error = Error::Stopped("its state has panicked");

/// How a call has ended.
pub enum Outcome<O> {
    Applied(O),
    /// The barrier entry of a read was applied. The value is [`Current::restores`] at that time.
    Passed(u64),
    Failed(Error),
}

pub struct Current<S> {
    pub(crate) state: S,
    pub(crate) version: Version,
    /// How many times a snapshot has replaced the state.
    pub(crate) restores: u64,
    /// How many times an update, a member list or a snapshot has been applied to the state.
    pub(crate) changes: u64,
    /// The program version that the application has declared.
    pub(crate) program: u32,
    /// Why the state matches no version: one of its methods has panicked halfway, or it has loaded damaged bytes.
    failure: Option<Error>,
    /// The entry that the state is applying, or at which it has panicked.
    pub(crate) applying: Option<Stamp>,
}

impl<S> Current<S> {
    pub fn new(state: S, version: Version) -> Current<S> {
        Current { state, version, restores: 0, changes: 0, program: 0, failure: None, applying: None }
    }

    /// Runs code that calls methods of the state. Fails if the state is no longer intact, and the replica must then
    /// stop.
    pub fn call<R>(&mut self, code: impl FnOnce(&mut Current<S>) -> R) -> Result<R> {
        // The panic hook has printed the message of a panic.
        let result = catch_unwind(AssertUnwindSafe(|| code(self)));
        let Ok(result) = result else {
            self.failure = Some(PANICKED);
            return Err(PANICKED);
        };
        self.intact()?;
        Ok(result)
    }

    /// Whether the program knows the program version at this point. Otherwise the replica must stop. That happens only at
    /// its start, because it enters no view of a later version.
    fn understands(&mut self, version: &Version) -> bool {
        if version.program > self.program {
            self.failure = Some(Error::TooOld { group: version.program, own: self.program });
        }
        version.program <= self.program
    }

    /// Records that a snapshot with this version has replaced the state.
    pub fn on_restore(&mut self, version: &Version) {
        self.version.clone_from(version);
        self.restores += 1;
        self.changes += 1;
    }

    /// The state and the version that identifies it.
    pub fn intact(&self) -> Result<(&S, &Version)> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        Ok((&self.state, &self.version))
    }

    /// The state for a read. `restores` is the value that the field of that name had when the read's barrier entry was
    /// applied. Returns `None` if a snapshot has replaced the state since, because the state can then be older than the
    /// barrier until the entries after the snapshot are applied again.
    pub fn state_after(&self, restores: u64) -> Result<Option<&S>> {
        let (state, _) = self.intact()?;
        if self.restores != restores {
            return Ok(None);
        }
        Ok(Some(state))
    }
}

impl<S: StateMachine> Current<S> {
    /// Loads the state from a file, and applies the entries that the file has. If the state refuses the snapshot, it is
    /// unchanged. After any later failure, it is no longer intact.
    pub fn load_from(&mut self, snapshot: &mut Snapshot) -> io::Result<()> {
        if !self.understands(&snapshot.version) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        self.state.load_from(&mut snapshot.state)?;
        let completed = self.complete_load(snapshot);
        if let Err(error) = &completed {
            self.failure = Some(Error::Storage(error.to_string()));
        }
        completed
    }

    fn complete_load(&mut self, snapshot: &mut Snapshot) -> io::Result<()> {
        snapshot.state.confirm()?;
        let mut sequel = Sequel::new(&mut snapshot.sequel)?;
        while let Some(entry) = sequel.next_entry()? {
            self.apply(&entry, sequel.version());
        }
        snapshot.sequel.confirm()
    }

    /// Applies the entry that leads to `version`, and returns the outcome if a call has submitted that entry. The
    /// caller sets `self.version` after the last of its entries.
    pub fn apply(&mut self, entry: &Entry, version: &Version) -> Option<Outcome<S::Output>> {
        if !self.understands(version) {
            return None;
        }
        self.applying = Some(version.stamp());
        let outcome = match &entry.content {
            Content::Update { sender, data } => {
                self.changes += 1;
                let update = Update::new(data, *sender, version.stamp()).with_program_version(version.program);
                Some(Outcome::Applied(self.state.execute(update)))
            }
            Content::Barrier => Some(Outcome::Passed(self.restores)),
            Content::Roster(roster) => {
                self.changes += 1;
                self.state.set_members(&roster.members, version.stamp());
                None
            }
        };
        self.applying = None;
        outcome
    }
}
