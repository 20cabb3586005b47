//! Brings the application's state to where its directory has left off: loads the snapshot, and applies the committed
//! entries after it.

use std::io;

use super::reading::LogReader;
use super::{snapshot, Home};
use crate::replica::model::current::Current;
use crate::replica::model::log::Log;
use crate::replica::model::register::Register;
use crate::replica::model::stored::Snapshot;
use crate::replica::model::work::{Recovered, Root, Standing};
use crate::replica::public::StateMachine;
use crate::{Error, Result};

/// What a verified directory has. The catalog of its `home` has the segments.
pub struct Contents {
    pub(super) home: Home,
    pub(super) standing: Standing,
    /// `None` if the directory has no state.
    pub(super) snapshot: Option<Snapshot>,
    pub(super) register: Option<Register>,
    pub(super) leftovers: Vec<String>,
    pub(super) has_copies: bool,
}

impl Contents {
    pub fn home(&self) -> &Home {
        &self.home
    }

    pub fn replay<S: StateMachine>(self, current: &mut Current<S>) -> Result<Recovered> {
        let Contents { home, standing, snapshot, register, leftovers, has_copies } = self;
        let last_file = leftovers.iter().filter_map(|name| snapshot::number_of(name)).fold(standing.snapshot, u64::max);
        let mut recovered = Recovered {
            limits: home.limits,
            standing,
            register,
            has_copies,
            state: None,
            logged: 0,
            last_file,
            leftovers,
        };
        let Some(snapshot) = snapshot else { return Ok(recovered) };
        let root = Root::of(recovered.standing.snapshot, &snapshot);
        let replayed = current.call(|current| replay_stored(&home, snapshot, current, &mut recovered.logged))?;
        let log = replayed.map_err(|error| Error::Storage(error.to_string()))?;
        recovered.state = Some((root, log));
        Ok(recovered)
    }
}

fn replay_stored<S: StateMachine>(
    home: &Home,
    mut snapshot: Snapshot,
    current: &mut Current<S>,
    logged: &mut u64,
) -> io::Result<Log> {
    if let Err(error) = current.load_from(&mut snapshot) {
        return Err(io::Error::other(format!("the state cannot load its snapshot: {error}")));
    }
    current.on_restore(&snapshot.version);

    let mut reader = LogReader::new(home, snapshot.version)?;
    loop {
        let has_read = reader.read_segment(u64::MAX, |entry, version| {
            current.apply(entry, version);
            current.version.clone_from(version);
        })?;
        if !has_read {
            break;
        }
    }
    *logged = reader.logged();
    reader.into_log()
}
