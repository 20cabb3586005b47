//! Lets the replica of a directory go on without the other nodes: appends a batch whose charter begins a new history.
//!
//! The batch takes effect as a whole, so a power failure leaves the directory as it was, or recovered.

use std::io;
use std::sync::Arc;

use super::files::Files;
use super::progress::Progress;
use super::segments::{self, Segment};
use super::summary::Summary;
use super::survey::Survey;
use super::writer::{End, LogWriter};
use super::{identity, opening, Home};
use crate::replica::model::charter::{Charter, Purpose};
use crate::replica::model::nodes::NodeSets;
use crate::replica::model::work::{Batch, Standing};

/// A directory that is verified, and not changed yet.
pub struct Recovery {
    files: Arc<dyn Files>,
    survey: Survey,
}

impl Recovery {
    /// No replica may use the directory until the recovery has ended.
    pub fn prepare(files: Arc<dyn Files>, progress: &Progress) -> io::Result<Recovery> {
        let survey = Survey::require(&*files, progress)?;
        Ok(Recovery { files, survey })
    }

    pub fn summary(&self) -> Summary {
        self.survey.summary()
    }

    /// `clock_ns` is the time since 1970.
    pub fn commit(self, clock_ns: u64) -> io::Result<()> {
        let Survey { identity, log, .. } = &self.survey;
        let home = Home::new(Arc::clone(&self.files), identity.salt);
        let names = home.files.list()?;
        opening::repair_end(&home, log, &names)?;
        if identity.needs_migration() {
            identity::write(&*home.files, identity.owner(), home.salt)?;
        }
        home.catalog.segments().clone_from(&log.segments);
        // The batch begins a segment, because a copy that was set aside shares its segments with its parent.
        let end = End { next_serial: log.next_serial, has_mark: false, snapshot: None };
        let mut writer = LogWriter::new(&home, end, &names)?;
        let appended = writer.append(&self.batch(clock_ns));
        if appended.is_err() {
            // The first error is the one to report. If the batch stays, it is whole or counts as torn.
            let _ = withdraw(&home, log.next_serial);
        }
        appended.map(drop)
    }

    fn batch(&self, clock_ns: u64) -> Batch {
        let Survey { log, root, applied, end, .. } = &self.survey;
        let previous = &log.standing;
        let charter =
            Charter::mandate(previous.charter.as_deref(), end, previous.last_history, Purpose::Recover, clock_ns);
        let standing = Standing {
            last_history: charter.generation(),
            sets: NodeSets::default(),
            charter: Some(Arc::new(charter)),
            ..previous.clone()
        };
        Batch {
            applied: applied.position.index,
            runs: Vec::new(),
            standing,
            register: None,
            snapshot_index: Some(root.position.index),
            retained: u64::MAX,
            overruled: None,
        }
    }
}

/// Removes the segment of a batch that has failed, unless a start would miss it.
fn withdraw(home: &Home, serial: u64) -> io::Result<()> {
    if segments::read_mark_file(home, &home.files.list()?)? >= Some(serial) {
        return Ok(());
    }
    home.files.remove(&Segment::new(serial).name())?;
    home.files.sync()
}
