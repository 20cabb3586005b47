//! The mounts of an isolated sandbox, which hide the files through which clients and the host's daemon meet.

use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{symlink, OpenOptionsExt};
use std::path::{Path, PathBuf};

use evensong_proto::DEFAULT_RUN_DIR;
use nix::errno::Errno;
use nix::libc;

/// The directories that are replaced by empty ones. A file in `/etc/libqb` makes libqb use socket files, which Debian
/// keeps in `/tmp`. Without that file, clients and daemon use abstract sockets, so the user can keep the host's `/tmp`.
const HIDDEN: [&str; 4] = ["/run", "/var/run", "/dev/shm", "/etc/libqb"];

/// Keeps the mounts of this process's new mount namespace from appearing on the host.
pub fn stop_propagation() -> io::Result<()> {
    mount(Path::new("none"), Path::new("/"), c"", libc::MS_REC | libc::MS_SLAVE)
}

/// Empties the directories in `HIDDEN`, except for the entries that lead to a path in `needed`. The default run
/// directory then leads to `run_dir`, for clients that clear their environment.
pub fn hide_host(needed: &[PathBuf], run_dir: &Path) -> Result<(), String> {
    // Either a symbolic link or its target may be in a hidden directory.
    let resolved = needed.iter().filter_map(|path| path.canonicalize().ok());
    let needed = Vec::from_iter(resolved.chain(needed.iter().cloned()));
    for directory in BTreeSet::from_iter(HIDDEN.iter().filter_map(|path| fs::canonicalize(path).ok())) {
        hide(&directory, &needed)
            .map_err(|error| format!("Cannot give the sandbox its own {}: {error}", directory.display()))?;
    }
    symlink(run_dir, DEFAULT_RUN_DIR).map_err(|error| format!("Cannot create the sandbox's {DEFAULT_RUN_DIR}: {error}"))
}

fn hide(directory: &Path, needed: &[PathBuf]) -> io::Result<()> {
    // The descriptors keep the entries reachable after the directory is covered.
    let open = |path: PathBuf| Some((File::options().read(true).custom_flags(libc::O_PATH).open(&path).ok()?, path));
    let kept = Vec::from_iter(entries_towards(directory, needed).into_iter().filter_map(open));
    mount(Path::new("sandbox"), directory, c"tmpfs", libc::MS_NOSUID | libc::MS_NODEV)?;
    for (entry, path) in kept {
        match entry.metadata()?.file_type() {
            kind if kind.is_dir() => fs::create_dir(&path)?,
            kind if kind.is_file() => fs::write(&path, "")?,
            // A socket may be that of the host's daemon.
            _ => continue,
        }
        let source = PathBuf::from(format!("/proc/self/fd/{}", entry.as_raw_fd()));
        mount(&source, &path, c"", libc::MS_BIND | libc::MS_REC)?;
    }
    Ok(())
}

/// The entries of `directory` that are or contain one of `paths`. The host's run directory is never among them.
fn entries_towards(directory: &Path, paths: &[PathBuf]) -> BTreeSet<PathBuf> {
    let entries = paths.iter().flat_map(|path| path.ancestors()).filter(|path| path.parent() == Some(directory));
    let is_allowed = |entry: &&Path| entry.file_name().is_some() && *entry != Path::new(DEFAULT_RUN_DIR);
    entries.filter(is_allowed).map(Path::to_owned).collect()
}

fn mount(source: &Path, target: &Path, file_system: &CStr, flags: libc::c_ulong) -> io::Result<()> {
    let (source, target) = (CString::new(source.as_os_str().as_bytes())?, CString::new(target.as_os_str().as_bytes())?);
    // SAFETY: the three strings are terminated and outlive the call, and mount(2) accepts null for the options.
    let result =
        unsafe { libc::mount(source.as_ptr(), target.as_ptr(), file_system.as_ptr(), flags, std::ptr::null()) };
    Errno::result(result)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_needed_entries_stay_and_never_the_run_directory_of_the_host() {
        let needed = ["/run/user/7/tmp", "/run/bench", "/run", "/run/../opt", "/run/evensong/state", "/srv/run/a"];
        let kept = entries_towards(Path::new("/run"), &needed.map(PathBuf::from));
        assert_eq!(kept, ["/run/bench", "/run/user"].map(PathBuf::from).into());
    }
}
