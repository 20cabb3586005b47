//! The file `replicas_NODE` in the state directory, and the thread that writes it. The file is one JSON object, and is
//! replaced as a whole.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{sync_channel, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::time::Duration;

use evensong_proto::replica::Report;
use serde::{de, Deserialize, Deserializer, Serialize, Serializer};

use crate::failures::{self, Operation};
use crate::health::roster::Retirements;
use crate::log::{self, Subsystem};

/// The pause before a failed write is repeated.
const RETRY: Duration = Duration::from_secs(2);

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Contents {
    pub replicas: Vec<Entry>,
    pub retired: Retirements,
}

/// A remembered replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    #[serde(serialize_with = "encode_report", deserialize_with = "decode_report")]
    pub report: Report,
    /// The number of the latest retirement, of any group, that the node knew while the replica ran.
    pub known_retirement: u64,
}

fn encode_report<S: Serializer>(report: &Report, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&report.encode())
}

fn decode_report<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Report, D::Error> {
    Report::decode(&String::deserialize(deserializer)?).ok_or_else(|| de::Error::custom("an invalid report"))
}

/// The event loop's handle to the file.
#[derive(Debug)]
pub struct RegisterFile {
    path: PathBuf,
    /// The queue of the thread, which starts at the first change, because most nodes never have a replica.
    queue: Option<SyncSender<Contents>>,
}

impl RegisterFile {
    /// Reads the file. One that is missing or damaged counts as empty.
    pub fn open(dir: &Path, node: u32) -> (RegisterFile, Contents) {
        let path = dir.join(format!("replicas_{node}"));
        let contents = read(&path).unwrap_or_else(|error| {
            let consequence = "a durable group is not missed on this node until its replica has run here again";
            log::warning!(Subsystem::Main, "Cannot read {}: {error}; {consequence}", path.display());
            Contents::default()
        });
        (RegisterFile { path, queue: None }, contents)
    }

    /// Queues the new contents. Returns false if the caller must try again later.
    pub fn offer(&mut self, contents: Contents) -> bool {
        if self.queue.is_none() {
            self.start_thread();
        }
        let Some(queue) = &self.queue else { return false };
        match queue.try_send(contents) {
            Ok(()) => true,
            Err(TrySendError::Full(_)) => false,
            Err(TrySendError::Disconnected(_)) => {
                self.queue = None;
                false
            }
        }
    }

    fn start_thread(&mut self) {
        let (queue, received) = sync_channel(1);
        let path = self.path.clone();
        match std::thread::Builder::new().name("register".to_owned()).spawn(move || run(&path, &received)) {
            Ok(_) => self.queue = Some(queue),
            Err(error) => {
                failures::record(Operation::Register, error);
            }
        }
    }
}

fn read(path: &Path) -> io::Result<Contents> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(Contents::default())
        }
        Err(error) => Err(error),
    }
}

fn run(path: &Path, queue: &Receiver<Contents>) {
    while let Ok(mut contents) = queue.recv() {
        while let Err(error) = failures::watch(Operation::Register, path.display(), || write(path, &contents)) {
            failures::record(Operation::Register, format!("{}: {error}", path.display()));
            match queue.recv_timeout(RETRY) {
                Ok(later) => contents = later,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }
}

fn write(path: &Path, contents: &Contents) -> io::Result<()> {
    let dir = path.parent().unwrap_or(path);
    DirBuilder::new().recursive(true).mode(0o755).create(dir)?;
    let fresh = path.with_extension("new");
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
    file.write_all(&serde_json::to_vec(contents)?)?;
    file.sync_all()?;
    std::fs::rename(&fresh, path)?;
    File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_fixed_and_a_damaged_file_counts_as_empty() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("replicas_7");
        let text = r#"{"replicas":[{"report":"group=g\tis=ended\tdir=/d","known_retirement":1}],"retired":{"h":1}}"#;
        std::fs::write(&path, text).expect("a file");
        let (_, contents) = RegisterFile::open(dir.path(), 7);
        write(&path, &contents).expect("a file");
        assert_eq!(std::fs::read_to_string(&path).expect("a file"), text);

        std::fs::write(&path, &text[..30]).expect("a file");
        assert_eq!(RegisterFile::open(dir.path(), 7).1, Contents::default());
    }
}
