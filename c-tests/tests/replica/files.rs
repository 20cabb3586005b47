//! Reads, copies and damages the files of a replica's directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use c_tests::Program;

/// The files of a directory, with their contents.
pub fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_file() {
            files.insert(path.clone(), fs::read(path).expect("a file"));
        }
    }
    files
}

/// The names in a directory that begin with `prefix`, sorted.
pub fn names(directory: &Path, prefix: &str) -> Vec<String> {
    let entries = fs::read_dir(directory).expect("a directory");
    let all = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let mut names = Vec::from_iter(all.filter(|name| name.starts_with(prefix)));
    names.sort();
    names
}

/// The last file whose name begins with `prefix`.
pub fn file_named(directory: &Path, prefix: &str) -> PathBuf {
    directory.join(names(directory, prefix).pop().unwrap_or_else(|| panic!("no file is named {prefix}*")))
}

pub fn snapshot_files(directory: &Path) -> Vec<String> {
    names(directory, "snapshot-")
}

/// Whether a compaction has removed all of these snapshot files.
pub fn has_replaced(directory: &Path, earlier: &[String]) -> bool {
    snapshot_files(directory).iter().all(|name| !earlier.contains(name))
}

/// The size of all files in a directory. A running replica may remove some of them meanwhile.
pub fn bytes_in(directory: &Path) -> u64 {
    let present = names(directory, "").into_iter().filter_map(|name| fs::metadata(directory.join(name)).ok());
    present.map(|metadata| metadata.len()).sum()
}

/// Where a log has the update that adds this row.
pub fn position_of_row(log: &Path, row: u64) -> Option<usize> {
    let update = format!("row {row}.");
    let bytes = fs::read(log).expect("a log");
    bytes.windows(update.len()).position(|window| window == update.as_bytes())
}

pub fn flip_byte(file: &Path, position: usize) {
    let mut bytes = fs::read(file).expect("a file");
    bytes[position] ^= 0xff;
    fs::write(file, bytes).expect("a file");
}

/// Copies a directory to a path that does not exist yet.
pub fn copy(from: &Path, to: &Path) {
    assert!(!to.exists(), "{} exists", to.display());
    Program::new("cp").arg("-a").args([from, to]).run().expect_success();
}

/// Renames a directory to `aside`, and puts `other` in its place.
pub fn exchange(directory: &Path, other: &Path, aside: &Path) {
    fs::rename(directory, aside).expect("a directory");
    fs::rename(other, directory).expect("a directory");
}
