//! Writes a backup of a directory: its snapshot file, and the committed entries of its log. A replica may be running.

use std::io::{self, Write};

use super::archive::{ArchiveWriter, Description};
use super::files::Files;
use super::progress::{Phase, Progress};
use super::reading::LogReader;
use super::snapshot::Scan;
use super::summary::Summary;
use super::survey::Survey;
use crate::replica::model::image;

/// Entries are written in blocks of this size.
const BLOCK: usize = 1 << 20;

/// `due` is the index up to which the backup is meant to reach. The summary counts the entries up to
/// that index which are left out. `clock_ns` is only recorded.
pub fn backup(
    files: &dyn Files,
    output: impl Write,
    due: u64,
    clock_ns: u64,
    progress: &Progress,
) -> io::Result<Summary> {
    let survey = Survey::require(files, progress)?;
    let standing = &survey.log.standing;
    let description = Description {
        node: survey.identity.node,
        clock_ns,
        state_size: survey.state_size,
        sequel_size: survey.sequel_size,
        omitted: due.min(survey.logged).saturating_sub(survey.applied.position.index),
        last_history: standing.last_history,
        version: survey.applied.clone(),
        charter: standing.charter.clone(),
        group: survey.identity.group.clone(),
    };
    let mut scan = Scan::open(&survey.home, standing.snapshot)?;
    let reader = LogReader::new(&survey.home, survey.root.clone())?;
    progress.begin(Phase::Copying, scan.len() + reader.unread());

    let mut writer = ArchiveWriter::new(output, &description)?;
    while let Some(block) = scan.next_block()? {
        writer.extend(&block)?;
    }
    copy_entries(reader, &mut writer)?;
    writer.finish()?;
    Ok(description.summary())
}

fn copy_entries(mut reader: LogReader, writer: &mut ArchiveWriter<impl Write>) -> io::Result<()> {
    let mut block = Vec::new();
    loop {
        let mut written = Ok(());
        let has_read = reader.read_segment(u64::MAX, |entry, _| {
            if written.is_err() {
                return;
            }
            image::put_entry(&mut block, entry);
            if block.len() >= BLOCK {
                written = writer.extend(&block);
                block.clear();
            }
        })?;
        written?;
        if !has_read {
            return writer.extend(&block);
        }
    }
}
