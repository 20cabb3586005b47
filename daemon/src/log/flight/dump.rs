//! Dumps the flight recorder to the file `fdata-TIME-PID` in the state directory, and points the symlink `fdata` at it.

use std::fs;
use std::io;
use std::os::unix::fs::{symlink, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use evensong_core::flight;

use super::entries;
use crate::sys::clock::local_time;

/// The name of the symlink to the latest dump.
const LINK: &str = "fdata";
/// The prefix of the dumps' names.
const PREFIX: &str = "fdata-";
/// The number of dumps that are kept.
const FILES_MAX: usize = 10;

/// Serializes dumps, because two dumps within one second have the same file name.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Writes a dump into `dir`, and returns its path.
pub fn dump(dir: &Path) -> io::Result<PathBuf> {
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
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
    // Write under a temporary name and rename, so that a reader never sees a partial file.
    let temporary = dir.join(format!(".{name}"));
    let written = write(&temporary, &bytes).and_then(|()| fs::rename(&temporary, &path));
    if written.is_err() {
        // A partial file would use up the last free space of a full disk, and nothing else removes it.
        let _ignored = fs::remove_file(&temporary);
    }
    written?;
    let link = dir.join(format!(".{LINK}"));
    // A temporary symlink may be left over from a dump that ended before the rename below.
    let _ignored = fs::remove_file(&link);
    symlink(&path, &link)?;
    fs::rename(&link, dir.join(LINK))?;
    remove_old_dumps(dir, &name);
    Ok(path)
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    io::Write::write_all(&mut file, bytes)
}

/// Removes all but `FILES_MAX` dumps, of which the one called `newest` has just been written. Whatever an error leaves
/// behind, the next dump removes.
fn remove_old_dumps(dir: &Path, newest: &str) {
    let Ok(list) = fs::read_dir(dir) else { return };
    let names = list.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut names: Vec<String> = names.filter(|name| name.starts_with(PREFIX)).collect();
    // The names contain the time. A later one than that of the newest dump dates from before the clock was set back.
    names.sort_by_cached_key(|name| (name.as_str() <= newest, name.clone()));
    for name in names.iter().rev().skip(FILES_MAX) {
        let _ignored = fs::remove_file(dir.join(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_dumps_are_removed_and_the_link_points_to_the_newest() {
        let dir = tempfile::tempdir().expect("a directory");
        for second in 10..30 {
            fs::write(dir.path().join(format!("{PREFIX}2001-01-01T00:00:{second}-7")), "")
                .expect("the file is written");
        }
        let path = dump(dir.path()).expect("the dump is written");
        assert_eq!(fs::canonicalize(dir.path().join(LINK)).ok(), fs::canonicalize(&path).ok());
        assert!(flight::decode(&fs::read(path).expect("the file exists")).is_ok());
        assert_eq!(fs::read_dir(dir.path()).expect("a directory").count(), FILES_MAX + 1);
    }

    #[test]
    fn a_new_dump_is_kept_although_the_others_have_later_dates() {
        let dir = tempfile::tempdir().expect("a directory");
        let name = |second: u32| dir.path().join(format!("{PREFIX}2999-01-01T00:00:{second}-7"));
        (10..20).for_each(|second| fs::write(name(second), "").expect("the file is written"));
        let path = dump(dir.path()).expect("the dump is written");
        assert_eq!([path, name(10), name(11)].map(|path| path.exists()), [true, false, true]);
    }

    #[test]
    fn dumps_at_the_same_time_do_not_disturb_each_other() {
        let dir = tempfile::tempdir().expect("a directory");
        for _ in 0..50 {
            std::thread::scope(|scope| {
                let dumps: Vec<_> = (0..4).map(|_| scope.spawn(|| dump(dir.path()))).collect();
                for dumped in dumps {
                    let path = dumped.join().expect("no panic").expect("the dump is written");
                    assert!(flight::decode(&fs::read(path).expect("the file exists")).is_ok());
                }
            });
        }
    }

    #[test]
    fn a_dump_that_fails_leaves_nothing_behind() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dump(dir.path()).expect("the dump is written");
        let (name, _) = path.to_str().and_then(|path| path.rsplit_once('T')).expect("a date and a time");
        fs::remove_dir_all(dir.path()).expect("the directory is writable");
        // Occupy the dump names of the next two minutes with directories, so that the rename fails.
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970").as_secs();
        for second in now..now + 120 {
            let time = local_time(second as i64);
            let (hour, minute, second) = (time.hour, time.minute, time.second);
            let there = format!("{name}T{hour:02}:{minute:02}:{second:02}-{}", std::process::id());
            fs::create_dir_all(there).expect("the directory is writable");
        }
        dump(dir.path()).expect_err("the dump must fail, because a directory has its name");
        let left = fs::read_dir(dir.path()).expect("a directory").flatten().map(|entry| entry.file_name());
        assert_eq!(left.filter(|name| name.to_string_lossy().starts_with('.')).count(), 0);
    }
}
