//! Records from which state of the source tree the staged tree was made, so that a test can tell whether it is stale.
//!
//! Every test process asks, and asking cargo would take seconds. So the record is a hash of the name, size and
//! modification time of the source files.

use std::fs::{self, DirEntry};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

use crate::plan::Generations;
use crate::put;

/// The directories that have no effect on the staged tree. All others count, so that a new one cannot be forgotten.
const IGNORED: [&str; 5] = [".git", "target", "vendor", "c-tests", "fuzz"];

/// The state of the source tree at one moment.
pub struct Sources {
    record: PathBuf,
    hash: String,
}

impl Sources {
    pub fn read(root: &Path, generations: Generations, profile: &str) -> Sources {
        let mut hasher = DefaultHasher::new();
        (root, generations, profile).hash(&mut hasher);
        hash_directory(root, &mut hasher);
        Sources { record: root.join("target/stage/sources"), hash: format!("{:016x}\n", hasher.finish()) }
    }

    /// Whether the staged tree was made from this state.
    pub fn is_staged(&self) -> bool {
        fs::read_to_string(&self.record).is_ok_and(|recorded| recorded == self.hash)
    }

    /// Runs `stage`, and records this state if it succeeds. The state was read earlier, so a file that is edited
    /// meanwhile makes the result stale.
    pub fn stage_with(self, stage: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
        if !self.is_staged() {
            put::remove(&self.record)?;
        }
        stage()?;
        put::write_over(&self.record, self.hash.as_bytes(), 0o644).map(drop)
    }
}

/// Skips what cannot be read: the build cannot read it either, and fails by itself if that matters.
fn hash_directory(directory: &Path, hasher: &mut DefaultHasher) {
    let mut entries: Vec<DirEntry> = fs::read_dir(directory).into_iter().flatten().flatten().collect();
    entries.sort_by_key(DirEntry::file_name);
    for entry in entries.iter().filter(|entry| !IGNORED.iter().any(|name| entry.file_name() == *name)) {
        let Ok(metadata) = entry.metadata() else { continue };
        if metadata.is_dir() {
            hash_directory(&entry.path(), hasher);
        } else {
            (entry.path(), metadata.len(), metadata.modified().ok()).hash(hasher);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_change_of_the_sources_or_a_failed_build_makes_the_staged_tree_stale() {
        let root = std::env::temp_dir().join(format!("evensong-stage-sources-{}", std::process::id()));
        let write = |name: &str, text: &str| put::write_over(&root.join(name), text.as_bytes(), 0o644).expect("a file");
        let read = || Sources::read(&root, Generations::All, "release");
        let changes: [&dyn Fn(); 3] =
            [&|| _ = write("core/src/a.rs", "new"), &|| _ = write("core/src/a.rs", "edited"), &|| {
                fs::rename(root.join("core/src/a.rs"), root.join("core/src/b.rs")).expect("renamed");
            }];
        for change in changes {
            change();
            assert!(!read().is_staged());
            read().stage_with(|| Ok(())).expect("recorded");
            write("c-tests/a.rs", "a test");
            assert!(read().is_staged());
        }
        let fewer = Sources::read(&root, Generations::Current, "release");
        assert!(!fewer.is_staged());
        assert!(fewer.stage_with(|| Err("interrupted".to_owned())).is_err());
        assert!(!read().is_staged());
        fs::remove_dir_all(&root).expect("removed");
    }
}
