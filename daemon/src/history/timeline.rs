//! Merges the history files of one or more nodes into one timeline.

use std::collections::{BTreeMap, HashSet};
use std::io::Read;
use std::path::{Path, PathBuf};

use super::skew::RingTimes;
use super::{event, Record, FILE_MAX, FILE_PREFIX};

/// Maximum number of bytes read from one file, which may be a concatenation of many history files.
const READ_MAX: u64 = 64 * FILE_MAX;

/// Merged records.
#[derive(Debug, Default)]
pub struct Timeline {
    /// The records by time, corrected for clocks that disagree. Those of one node keep their order.
    pub records: Vec<Record>,
    /// The files with damaged or unknown records, each with the number of damaged regions.
    pub damaged: Vec<(PathBuf, usize)>,
    /// The nodes whose clocks were corrected for sorting, each with the largest correction in milliseconds.
    pub skewed: Vec<(u32, u64)>,
}

impl Timeline {
    /// Reads and merges `paths`. Each is a file, or a directory whose history files are read. An error names the path.
    pub fn read(paths: &[PathBuf]) -> Result<Timeline, String> {
        let (mut timeline, mut files) = (Timeline::default(), Vec::new());
        for path in paths {
            for file in files_at(path)? {
                let (records, damaged) = Record::decode_all(&read(&file).map_err(|error| failed(&file, &error))?);
                timeline.damaged.extend((damaged > 0).then_some((file, damaged)));
                files.push(records);
            }
        }
        files.sort_by_key(|records| records.first().map(|first| first.time_ms));
        // Copies of a file that were taken at different times overlap, so records seen in an earlier file are skipped.
        let (mut seen, mut nodes) = (HashSet::new(), BTreeMap::<u32, Vec<Record>>::new());
        for records in files {
            let lines: Vec<Vec<u8>> = records.iter().map(Record::encode).collect();
            for (record, _) in records.into_iter().zip(&lines).filter(|(_, line)| !seen.contains(*line)) {
                nodes.entry(record.node).or_default().push(record);
            }
            seen.extend(lines);
        }
        timeline.merge(nodes);
        Ok(timeline)
    }

    fn merge(&mut self, nodes: BTreeMap<u32, Vec<Record>>) {
        let (rings, mut keyed) = (RingTimes::new(nodes.values().flatten()), Vec::new());
        for (node, records) in nodes {
            let records = with_crashes(records);
            let corrections = rings.corrections(&records);
            let largest = corrections.iter().map(|correction| correction.unsigned_abs()).max();
            self.skewed.extend(largest.filter(|ms| *ms > 0).map(|ms| (node, ms)));
            let (start, mut limit) = (keyed.len(), u64::MAX);
            keyed.extend(
                records.into_iter().zip(corrections).map(|(it, by)| (it.time_ms.saturating_add_signed(by), it)),
            );
            // Lower each sort key to the smallest key of the node's later records. The node's records then keep their
            // order, and one that is wrongly dated in the future does not push its successors there too.
            for (key, _) in keyed[start..].iter_mut().rev() {
                limit = limit.min(*key);
                *key = limit;
            }
        }
        keyed.sort_by_key(|(key, _)| *key);
        self.records = keyed.into_iter().map(|(_, record)| record).collect();
    }
}

fn failed(path: &Path, error: &std::io::Error) -> String {
    let hint = if error.kind() == std::io::ErrorKind::PermissionDenied { "; run as the daemon's user" } else { "" };
    format!("Cannot read {}: {error}{hint}", path.display())
}

fn files_at(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries: Vec<_> = std::fs::read_dir(path).and_then(Iterator::collect).map_err(|error| failed(path, &error))?;
    let named =
        entries.into_iter().filter(|entry| entry.file_name().as_encoded_bytes().starts_with(FILE_PREFIX.as_bytes()));
    Ok(named.map(|entry| entry.path()).filter(|file| file.is_file()).collect())
}

fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(READ_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > READ_MAX {
        return Err(std::io::Error::other(format!("it exceeds {} MiB, so it is no history file", READ_MAX >> 20)));
    }
    Ok(bytes)
}

/// Inserts a `crash` event before a start if the previous run recorded neither a stop nor a crash, or if the host was
/// reset without a clean shutdown. A changed boot id distinguishes a reset of the host from a crash of the daemon.
fn with_crashes(records: Vec<Record>) -> Vec<Record> {
    let (mut all, mut boot, mut end) = (Vec::<Record>::new(), None, None::<&str>);
    for record in records {
        if record.event == event::START {
            let before = std::mem::replace(&mut boot, record.boot.clone());
            let text = match (end.take(), before.zip(boot.as_ref()).map(|(before, now)| before != *now)) {
                (Some(event::STOP), _) => None,
                (_, Some(true)) => Some("The host was reset or lost power"),
                (Some(_), _) => None,
                (None, Some(false)) => Some("The daemon crashed or was killed"),
                (None, None) => Some("The daemon ended without a shutdown"),
            };
            if let Some((last, text)) = all.last().zip(text) {
                let (time_ms, node) = (record.time_ms, record.node);
                let crash = Record::new(event::CRASH, format!("{text} after the previous event"));
                let duration_ms = Some(time_ms.saturating_sub(last.time_ms));
                all.push(Record { time_ms, node, duration_ms, charged: vec![node], ..crash });
            }
        }
        end = [event::STOP, event::CRASH].into_iter().find(|event| record.event == *event).or(end);
        all.push(record);
    }
    all
}
