//! Keeps a member of a cluster from starting as a cluster of its own, when its configuration file is missing.
//!
//! Without a file, the daemon runs as node 1 of a quorate single node. That is convenient on a new host, and a split brain
//! on a member. So a node with peers leaves the empty file `cluster` in its state directory. corosync and earlier
//! releases leave no such mark, but their ring id file shows any node id other than 1.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::config::{DaemonConfig, Place, Problems, Rejected, Source, SystemConfig, DEFAULT_FILE};
use crate::log::{self, Subsystem};

const MARK: &str = "cluster";
const RING_ID: &str = "ringid_";
const SINGLE_NODE: &str = "To run a single node, put the line single_node: yes into an evensong section of that file";

/// Leaves the mark, if the configuration has peers. This can block on the disk.
pub fn set(config: &DaemonConfig) {
    if config.net.is_none() {
        return;
    }
    // Once the default file is lost, so is the state directory that it names.
    let is_default_file = config.source == Source::File(DEFAULT_FILE.into());
    let dir = if is_default_file { SystemConfig::default().state_dir } else { config.system.state_dir.clone() };
    if let Err(error) = create(&dir) {
        let consequence = "without its configuration file, this node could start as a cluster of its own";
        log::warning!(Subsystem::Main, "Cannot create {}: {error}; {consequence}", dir.join(MARK).display());
    }
}

fn create(dir: &Path) -> io::Result<()> {
    if dir.join(MARK).exists() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o755).create(dir)?;
    File::create(dir.join(MARK))?;
    File::open(dir)?.sync_all()
}

/// Fails if the daemon, under the name `ident`, must not start from this source.
pub fn check(source: &Source, ident: &str) -> Result<(), Rejected> {
    if *source != Source::BuiltIn {
        return Ok(());
    }
    // Scripts that start corosync rely on its failure.
    if ident == "corosync" {
        return Err(missing_file("", format!("create or restore it. {SINGLE_NODE}")));
    }
    let SystemConfig { state_dir, previous_state_dir, .. } = SystemConfig::default();
    let marks: Vec<PathBuf> = previous_state_dir.into_iter().chain([state_dir]).flat_map(|dir| marks(&dir)).collect();
    let Some(mark) = marks.first() else { return Ok(()) };
    let reason = format!(", and {} shows that this host has been in a cluster", mark.display());
    Err(missing_file(&reason, format!("restore it. {SINGLE_NODE}")))
}

fn missing_file(reason: &str, hint: String) -> Rejected {
    let place = Place { file: Arc::from(Path::new(DEFAULT_FILE)), line: 0 };
    let mut problems = Problems::default();
    problems.error(&place, "", format!("cannot read the file: it does not exist{reason}")).hint(hint);
    Rejected(problems.into_sorted())
}

/// The files in `dir` that only a member of a cluster leaves.
fn marks(dir: &Path) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(dir) else { return Vec::new() };
    let is_mark = |name: &str| {
        let node: Option<u32> = name.strip_prefix(RING_ID).and_then(|id| id.parse().ok());
        name == MARK || node.is_some_and(|node| node != 1)
    };
    let marked = entries.flatten().filter(|entry| is_mark(&entry.file_name().to_string_lossy()));
    marked.map(|entry| entry.path()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_mark_or_the_ring_id_of_another_node_shows_a_cluster() {
        for (name, is_mark) in [("ringid_1", false), ("ringid_1.new", false), ("history_1", false), ("ringid_2", true)]
        {
            let dir = tempfile::tempdir().expect("a temporary directory");
            File::create(dir.path().join(name)).expect("it can be created");
            assert_eq!(marks(dir.path()).len(), usize::from(is_mark), "{name}");
            create(dir.path()).expect("it can be created");
            assert!(marks(dir.path()).contains(&dir.path().join(MARK)));
        }
    }
}
