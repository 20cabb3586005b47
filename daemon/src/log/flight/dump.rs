//! Writing the record to a file: `fdata-TIME-PID` in the directory for state, and the link `fdata` to it.

use std::fs;
use std::io;
use std::os::unix::fs::{symlink, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use evensong_core::flight;

use super::entries;
use crate::sys::clock::local_time;

/// The link to the last file, and what the names of all begin with.
const LINK: &str = "fdata";
const PREFIX: &str = "fdata-";
/// How many files stay.
const FILES_MAX: usize = 10;

/// Two of the same second have one name.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Writes the record into a directory; the file's path.
pub fn dump(dir: &Path) -> io::Result<PathBuf> {
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let bytes = flight::encode(&entries());
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let time = local_time(now.as_secs() as i64);
    let name = format!(
        "{PREFIX}{:04}-{:02}-{:02}T{:02}:{:02}:{:02}-{}",
        time.year,
        time.month + 1,
        time.day,
        time.hour,
        time.minute,
        time.second,
        std::process::id()
    );
    let path = dir.join(&name);
    // Under another name first: whoever reads sees a whole file.
    let beside = dir.join(format!(".{name}"));
    let written = write(&beside, &bytes).and_then(|()| fs::rename(&beside, &path));
    if written.is_err() {
        // What is there of it would take the last room of a full disk, and nobody else would find it.
        let _gone = fs::remove_file(&beside);
    }
    written?;
    let link = dir.join(format!(".{LINK}"));
    // It is there only if a daemon died just here.
    let _left = fs::remove_file(&link);
    symlink(&path, &link)?;
    fs::rename(&link, dir.join(LINK))?;
    tidy(dir);
    Ok(path)
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    io::Write::write_all(&mut file, bytes)
}

/// Takes the oldest files away.
fn tidy(dir: &Path) {
    let Ok(list) = fs::read_dir(dir) else { return };
    let names = list.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut names: Vec<String> = names.filter(|name| name.starts_with(PREFIX)).collect();
    // By time, which stands in the name.
    names.sort();
    for name in names.iter().rev().skip(FILES_MAX) {
        // One that cannot go now goes next time.
        let _stays = fs::remove_file(dir.join(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_leads_to_the_last_of_a_few_files() {
        let dir = tempfile::tempdir().expect("a directory");
        for second in 10..30 {
            fs::write(dir.path().join(format!("{PREFIX}2001-01-01T00:00:{second}-7")), "").expect("room");
        }
        let path = dump(dir.path()).expect("room");
        assert_eq!(fs::canonicalize(dir.path().join(LINK)).ok(), fs::canonicalize(&path).ok());
        assert!(flight::decode(&fs::read(path).expect("it is there")).is_ok());
        assert_eq!(fs::read_dir(dir.path()).expect("a directory").count(), FILES_MAX + 1);
    }
    #[test]
    fn dumps_at_the_same_time_do_not_disturb_each_other() {
        let dir = tempfile::tempdir().expect("a directory");
        for _ in 0..50 {
            std::thread::scope(|scope| {
                let dumps: Vec<_> = (0..4).map(|_| scope.spawn(|| dump(dir.path()))).collect();
                for dumped in dumps {
                    let path = dumped.join().expect("no panic").expect("room");
                    assert!(flight::decode(&fs::read(path).expect("it is there")).is_ok());
                }
            });
        }
    }

    #[test]
    fn a_dump_that_fails_leaves_nothing_behind() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dump(dir.path()).expect("room");
        let (name, _) = path.to_str().and_then(|path| path.rsplit_once('T')).expect("a date and a time");
        fs::remove_dir_all(dir.path()).expect("it is ours");
        // Directories are in the way of the names of the next minutes.
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970").as_secs();
        for second in now..now + 120 {
            let time = local_time(second as i64);
            let (hour, minute, second) = (time.hour, time.minute, time.second);
            let there = format!("{name}T{hour:02}:{minute:02}:{second:02}-{}", std::process::id());
            fs::create_dir_all(there).expect("it is ours");
        }
        dump(dir.path()).expect_err("a directory is in the way");
        let left = fs::read_dir(dir.path()).expect("a directory").flatten().map(|entry| entry.file_name());
        assert_eq!(left.filter(|name| name.to_string_lossy().starts_with('.')).count(), 0);
    }
}
