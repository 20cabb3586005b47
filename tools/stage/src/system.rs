//! `make install` and `make uninstall` on a host that may be a cluster node. Neither starts or stops a service.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build::DAEMON;
use crate::plan::{Item, Place};
use crate::{defaults, foreign, put, units, Directories};

const STOP_FIRST: &str = "stop this node first (pcs cluster stop, or systemctl stop corosync)";

/// Installs the items. It refuses if a package owns one of their paths, if corosync is running, or if release 0.1.0
/// is installed.
pub fn install(items: &[Item], directories: &Directories) -> Result<put::Report, String> {
    if is_live(directories) {
        if let Some(pid) = find_process(|program| program.ends_with("corosync")) {
            return Err(format!(
                "corosync is running (pid {pid}), and evensong's libraries cannot connect to it: {STOP_FIRST}"
            ));
        }
    }
    units::refuse_first_release(directories)?;
    let before = put::installed_files(directories);
    let paths = items.iter().map(|item| put::place(directories, item.place).join(&item.name));
    let existing: BTreeSet<_> =
        paths.filter(|path| put::on_disk(directories, path).symlink_metadata().is_ok()).collect();
    if let Some((path, package)) = foreign::owners(&existing, directories).first_key_value() {
        return Err(format!(
            "{} belongs to the package {package}: install the packages from make deb, or choose another PREFIX",
            path.display()
        ));
    }
    existing.difference(&before).try_for_each(|path| foreign::back_up(path, directories))?;
    let unmodified = defaults::unmodified(directories)?;
    let report = put::install(items, directories)?;
    // Where the upgrade has removed a file, put back the foreign file that it once replaced.
    before.iter().try_for_each(|path| foreign::restore(path, directories))?;
    // Only warn, because the owner of the prefix may not be allowed to write to `/etc`.
    defaults::install(directories, &unmodified).unwrap_or_else(warn);
    reload(directories);
    Ok(report)
}

/// Removes an installation whose daemon is not running, and restores what it replaced.
pub fn uninstall(directories: &Directories) -> Result<usize, String> {
    let daemon = put::on_disk(directories, &put::place(directories, Place::Sbin).join(DAEMON));
    if let Some(pid) = daemon.canonicalize().ok().and_then(|daemon| find_process(|program| program == daemon)) {
        return Err(format!("{} is running (pid {pid}): {STOP_FIRST}", daemon.display()));
    }
    units::refuse_first_release(directories)?;
    let files = put::installed_files(directories);
    let owners = foreign::owners(&files, directories);
    let unmodified = defaults::unmodified(directories)?;
    let removed = put::uninstall(directories, |path| owners.contains_key(path))?;
    files.iter().try_for_each(|path| foreign::restore(path, directories))?;
    units::hand_back(directories, |unit| files.contains(unit))?;
    unmodified.iter().try_for_each(|path| put::remove(path).map(drop)).unwrap_or_else(warn);
    reload(directories);
    for package in owners.values().collect::<BTreeSet<_>>() {
        warn(format!("kept files that also belong to {package}: run apt install --reinstall {package}"));
    }
    Ok(removed)
}

/// Whether the running system uses this installation.
fn is_live(directories: &Directories) -> bool {
    directories.is_system_wide() && put::on_disk(directories, Path::new("/")) == Path::new("/")
}

/// The id of a process whose executable matches. Processes in other PID namespaces, such as containers, are ignored.
fn find_process(matches: impl Fn(&Path) -> bool) -> Option<String> {
    let namespace = |process: &Path| fs::read_link(process.join("ns/pid")).ok();
    let executable = |process: &Path| {
        let path = fs::read_link(process.join("exe")).ok()?;
        Some(PathBuf::from(path.to_str()?.trim_end_matches(" (deleted)")))
    };
    let own = namespace(Path::new("/proc/self"));
    let mut processes = fs::read_dir("/proc").ok()?.flatten().map(|entry| entry.path());
    let found = processes
        .find(|process| executable(process).is_some_and(|path| matches(&path)) && namespace(process) == own)?;
    Some(found.file_name()?.to_string_lossy().into_owned())
}

/// Makes the dynamic linker and systemd see the change.
fn reload(directories: &Directories) {
    let run = |line: &[&str]| {
        if !Command::new(line[0]).args(&line[1..]).status().is_ok_and(|status| status.success()) {
            warn(format!("`{}` failed: run it as root", line.join(" ")));
        }
    };
    if is_live(directories) {
        run(&["/sbin/ldconfig"]);
        if Path::new("/run/systemd/system").exists() {
            run(&["systemctl", "--no-ask-password", "daemon-reload"]);
        }
    }
}

fn warn(text: String) {
    eprintln!("evensong-stage: warning: {text}");
}
