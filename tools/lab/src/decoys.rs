//! Keeps the files of an installed corosync away from tests of evensong.
//!
//! Evensong's headers, libraries, pkg-config files and commands have corosync's names. A test with an incomplete search
//! path would therefore find corosync's file, and pass without testing evensong. To prevent that, every compiler and
//! program of a test searches a directory of decoys after the test's own directories and before the system's. Any tool
//! that uses a decoy fails with an error that shows the decoy's path. The search paths are environment variables, so
//! they also apply to build systems and to the children of a shell.
//!
//! A test opts out by naming corosync as its peer: with `Against::System`, `Engine::Corosync`, `CorosyncDaemon`,
//! [`Program::corosync_peer`](crate::Program::corosync_peer), or the absolute path of one of corosync's files.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::{symlink, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs, io};

use crate::stage;

/// Part of the path of every decoy, and so of every error that one causes.
pub const MARK: &str = "corosync-is-not-a-peer";

/// Each search path, and the subdirectory with its decoys.
const SEARCH_PATHS: [(&str, &str); 6] = [
    ("C_INCLUDE_PATH", "include"),
    ("CPLUS_INCLUDE_PATH", "include"),
    ("LIBRARY_PATH", "lib"),
    ("LD_LIBRARY_PATH", "lib"),
    ("PKG_CONFIG_PATH", "pkgconfig"),
    ("PATH", "bin"),
];

/// Puts the decoys into the search paths of a command. Call it after the command's environment is complete.
pub fn guard(command: &mut Command) {
    let set: BTreeMap<OsString, Option<OsString>> =
        command.get_envs().map(|(name, value)| (name.to_owned(), value.map(OsStr::to_owned))).collect();
    // PKG_CONFIG_LIBDIR replaces pkg-config's system directories. A command that sets it gets no decoys in
    // PKG_CONFIG_PATH, because they would take precedence over the directory in PKG_CONFIG_LIBDIR.
    let replaces_system_packages = matches!(set.get(OsStr::new("PKG_CONFIG_LIBDIR")), Some(Some(_)));
    for (variable, subdirectory) in SEARCH_PATHS {
        if variable == "PKG_CONFIG_PATH" && replaces_system_packages {
            continue;
        }
        let chosen = set.get(OsStr::new(variable));
        let value = chosen.cloned().unwrap_or_else(|| env::var_os(variable)).filter(|value| !value.is_empty());
        let mut entries: Vec<PathBuf> = value.iter().flat_map(env::split_paths).collect();
        // In a path that the test has set, the decoys go before the first system directory. In an inherited path they
        // go first, because any of its entries may lead to corosync.
        let own = if chosen.is_some() { entries.iter().take_while(|entry| !is_system(entry)).count() } else { 0 };
        entries.insert(own, directory().join(subdirectory));
        command.env(variable, env::join_paths(entries).expect("the source tree's path must have no colon"));
    }
}

/// Gives a command the machine's search paths again, after [`guard`].
pub fn lift(command: &mut Command) {
    for (variable, _) in SEARCH_PATHS {
        match env::var_os(variable) {
            Some(value) => command.env(variable, value),
            None => command.env_remove(variable),
        };
    }
}

/// The decoy headers, for a compiler that runs in the test's own process.
pub fn include() -> PathBuf {
    directory().join("include")
}

fn is_system(entry: &Path) -> bool {
    let is_below = |top: &&str| entry.starts_with(top);
    ["/usr", "/bin", "/sbin", "/lib", "/lib64"].iter().any(is_below) && !entry.starts_with(stage::root())
}

/// The directory of the decoys, which the first test that needs it creates. Its name depends on its contents.
fn directory() -> &'static Path {
    static DIRECTORY: OnceLock<PathBuf> = OnceLock::new();
    DIRECTORY.get_or_init(|| {
        let files = files();
        let mut hasher = DefaultHasher::new();
        files.hash(&mut hasher);
        let directory = stage::scratch().join(format!("{MARK}-{:08x}", hasher.finish() >> 32));
        if !directory.exists() {
            create(&directory, &files).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
        }
        directory
    })
}

/// Creates the directory atomically, because other tests may be creating it too.
fn create(directory: &Path, files: &BTreeMap<String, String>) -> io::Result<()> {
    fs::create_dir_all(stage::scratch())?;
    let partial = tempfile::tempdir_in(stage::scratch())?;
    let open = |path: &Path| fs::set_permissions(path, fs::Permissions::from_mode(0o755));
    for (name, text) in files {
        let path = partial.path().join(name);
        fs::create_dir_all(path.parent().unwrap_or(partial.path()))?;
        fs::write(&path, text)?;
        path.ancestors().take_while(|path| path.starts_with(partial.path())).try_for_each(open)?;
    }
    // For each entry of LIBRARY_PATH, gcc searches only one of `../lib`, `../lib32` and `../lib64` before the system's
    // directories. Its target determines which one, so all three must lead to the decoys.
    for alias in ["lib32", "lib64"] {
        symlink("lib", partial.path().join(alias))?;
    }
    fs::rename(partial.path(), directory).or_else(|error| if directory.exists() { Ok(()) } else { Err(error) })
}

/// The path and text of each decoy. The names come from evensong's own files, so the decoys also exist where corosync
/// is not installed. Where it is, each of its headers gets a decoy too.
fn files() -> BTreeMap<String, String> {
    let root = stage::root();
    let mut files = BTreeMap::new();
    let headers = [root.join("include/corosync"), "/usr/include/corosync".into()];
    for name in headers.iter().flat_map(|directory| names(directory, ".h")) {
        files.insert(format!("include/corosync/{name}"), format!("#error {MARK}\n"));
    }
    for name in names(&root.join("pkgconfig"), ".pc") {
        let text = format!("Name: decoy\nDescription: decoy\nVersion: 0\nRequires: {MARK}\n");
        files.insert(format!("pkgconfig/{name}"), text);
    }
    for soname in column(&root.join("ffi/abi/libraries.tsv"), 3) {
        let stem = soname.split('.').next().unwrap_or(&soname);
        for suffix in ["so", "a"] {
            files.insert(format!("lib/{stem}.{suffix}"), format!("INPUT({MARK})\n"));
        }
        // An empty file makes the dynamic loader fail instead of trying the next directory.
        files.insert(format!("lib/{soname}"), String::new());
    }
    let commands = column(&root.join("cmd/commands.tsv"), 0);
    for name in commands.iter().map(String::as_str).chain(["corosync", "corosync-xmlproc"]) {
        files.insert(format!("bin/{name}"), "#!/bin/sh\necho \"$0\" >&2\nexit 127\n".to_owned());
    }
    files
}

/// The names in a directory that end with `suffix`; none if the directory does not exist.
fn names(directory: &Path, suffix: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).filter(|name| name.ends_with(suffix)).collect()
}

fn column(table: &Path, index: usize) -> Vec<String> {
    let text = fs::read_to_string(table).unwrap_or_else(|error| panic!("{}: {error}", table.display()));
    let rows = text.lines().filter(|row| !row.starts_with('#'));
    rows.filter_map(|row| row.split('\t').nth(index)).map(str::to_owned).collect()
}
