//! Finds and reads the configuration file.
//!
//! The file is the one given by `-c`, else the one in `COROSYNC_MAIN_CONFIG_FILE` (as in corosync 1 and 2), else
//! `/etc/corosync/corosync.conf`. A daemon that is started as `aisexec` also tries the variable and the default file of
//! openais. An explicitly named file must exist. If none is named and no default file exists, the daemon runs a single
//! node with built-in defaults.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

/// The file that is read when none is named.
pub const DEFAULT_FILE: &str = "/etc/corosync/corosync.conf";
/// Environment variable that names the file.
pub const FILE_ENV: &str = "COROSYNC_MAIN_CONFIG_FILE";
/// The file that a daemon started as `aisexec` tries if `DEFAULT_FILE` is missing.
const OPENAIS_FILE: &str = "/etc/ais/openais.conf";
/// The environment variable that a daemon started as `aisexec` tries if `FILE_ENV` is unset.
const OPENAIS_FILE_ENV: &str = "OPENAIS_MAIN_CONFIG_FILE";

/// Largest file in bytes.
pub const FILE_MAX: usize = 1024 * 1024;

/// Where the configuration comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// An explicitly named file, or the default one.
    File(PathBuf),
    /// Built-in defaults: no file was named, and the default file is missing.
    BuiltIn,
}

impl Source {
    /// Finds the source, given the value of `-c`.
    pub fn locate(named: Option<&Path>) -> Source {
        let program = std::env::args_os().next().map(PathBuf::from);
        Source::locate_as(named, program.is_some_and(|path| path.ends_with("aisexec")))
    }

    /// Like [`Source::locate`]. With `is_aisexec`, it also tries the variable and the default file of openais.
    pub fn locate_as(named: Option<&Path>, is_aisexec: bool) -> Source {
        let variable = |name| std::env::var_os(name).filter(|name| !name.is_empty()).map(PathBuf::from);
        let env = variable(FILE_ENV).or_else(|| variable(OPENAIS_FILE_ENV).filter(|_| is_aisexec));
        match named.map(Path::to_owned).or(env) {
            // The path must be absolute, because the daemon changes its working directory before any reload. If that
            // directory is unknown, the path stays relative, and reading it reports any error.
            Some(path) => Source::File(std::path::absolute(&path).unwrap_or(path)),
            None if may_exist(DEFAULT_FILE) => Source::File(PathBuf::from(DEFAULT_FILE)),
            None if is_aisexec && may_exist(OPENAIS_FILE) => Source::File(PathBuf::from(OPENAIS_FILE)),
            None => Source::BuiltIn,
        }
    }
}

/// Whether a default file must be read. A broken link, or a file that cannot be examined, must cause an error: a member
/// of a cluster would otherwise start as a quorate single node.
fn may_exist(path: &str) -> bool {
    !Path::new(path).symlink_metadata().is_err_and(|error| is_absent(&error))
}

/// Whether an error shows that a file does not exist. Any other error says nothing about the file.
pub fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Reads a file up to one byte beyond the size limit, so that `encoding` can report a file that is too large.
pub fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, String> {
    let failed = |error| format!("cannot read the file: {error}");
    let file = std::fs::File::open(path).map_err(failed)?;
    let limit = FILE_MAX as u64 + 1;
    // Without a known size, the buffer is made large enough for any file.
    let size = file.metadata().ok().filter(|data| data.is_file()).map_or(limit, |data| data.len().min(limit));
    // Allocate the whole buffer at once: the text may hold the cluster key, and a reallocation would leave a copy.
    let mut text = Zeroizing::new(Vec::with_capacity(size as usize + 4096));
    file.take(limit).read_to_end(&mut text).map_err(failed)?;
    Ok(text)
}
