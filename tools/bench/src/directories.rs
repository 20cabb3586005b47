//! Empty data directories for the nodes of a lab, and the check that a directory is on a disk.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use evensong_lab::lab::{Lab, Node};

/// Each node has a tmpfs of its own here.
pub const TMPFS: &str = "/dev/shm";

/// File systems on which a sync proves nothing. An overlay may keep its changes in memory, as a node's `/var` does.
const NOT_DISKS: [&str; 4] = ["tmpfs", "devtmpfs", "ramfs", "overlay"];

/// One directory for each node. Dropping this removes them, so end the programs that use them first.
pub struct Directories<'a> {
    lab: &'a Lab,
    parent: PathBuf,
}

impl<'a> Directories<'a> {
    /// Creates the directories below `parent`, which is an absolute path as the nodes see it.
    pub fn create(lab: &'a Lab, parent: &Path) -> Result<Directories<'a>, String> {
        let directories = Directories { lab, parent: parent.to_owned() };
        for node in lab.nodes() {
            let path = directories.of(node.number());
            create_synced(&from_outside(node, &path)).map_err(|e| format!("{}: {e}", path.display()))?;
        }
        Ok(directories)
    }

    /// The directory of a node, as that node sees it.
    pub fn of(&self, node: usize) -> PathBuf {
        self.parent.join(format!("evensong-bench-{}-node{node}", std::process::id()))
    }
}

impl Drop for Directories<'_> {
    fn drop(&mut self) {
        for node in self.lab.nodes() {
            // A directory that remains makes the next `create` fail, which reports it.
            fs::remove_dir_all(from_outside(node, &self.of(node.number()))).ok();
        }
    }
}

/// Syncs the whole file system, so that a run does not pay for the writes and removals of the one before it.
fn create_synced(path: &Path) -> std::io::Result<()> {
    fs::create_dir(path)?;
    nix::unistd::syncfs(File::open(path)?)?;
    Ok(())
}

fn from_outside(node: &Node, path: &Path) -> PathBuf {
    node.path(&path.to_string_lossy())
}

/// The type of the file system that `node` sees at `path`, or an error if that is not on a disk.
pub fn disk_type(node: &Node, path: &Path) -> Result<String, String> {
    let done = node.program("df").arg("--output=fstype").arg(path).run();
    // The first line is a heading.
    let Some(file_system) = done.stdout.lines().nth(1).map(str::trim) else {
        return Err(format!("a node cannot see {}: {}", path.display(), done.stderr.trim()));
    };
    if NOT_DISKS.contains(&file_system) {
        return Err(format!("a node sees {} on {file_system}, which is not a disk", path.display()));
    }
    Ok(file_system.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_not_taken_for_a_disk() {
        let Some(lab) = Lab::new(1) else { return };
        let error = |path| disk_type(lab.node(1), Path::new(path)).expect_err("not a disk");
        assert_eq!(error(TMPFS), "a node sees /dev/shm on tmpfs, which is not a disk");
        // The host's /var is usually on a disk, but a node's changes to it stay in memory.
        assert_eq!(error("/var/tmp"), "a node sees /var/tmp on overlay, which is not a disk");
        assert!(error("/run/missing").starts_with("a node cannot see /run/missing"));
    }

    #[test]
    fn directories_are_removed_with_their_files() {
        let Some(lab) = Lab::new(1) else { return };
        let directories = Directories::create(&lab, Path::new(TMPFS)).expect("a writable tmpfs");
        lab.node(1).shell(&format!("echo data >{}/log", directories.of(1).display()));
        drop(directories);
        assert_eq!(lab.node(1).shell(&format!("ls {TMPFS}")), "");
    }
}
