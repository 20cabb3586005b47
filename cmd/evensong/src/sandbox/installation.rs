//! Locates the daemon, commands and libraries that belong to this executable, in the build tree or in an installation.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

const DAEMON: &str = "evensongd";

pub struct Installation {
    /// The parent of this program's directory.
    prefix: PathBuf,
    pub daemon: PathBuf,
}

impl Installation {
    pub fn find() -> Result<Installation, String> {
        let program = std::env::current_exe().map_err(|error| format!("Cannot locate this program: {error}"))?;
        let prefix = program.ancestors().nth(2).unwrap_or(Path::new("/")).to_owned();
        let beside = [prefix.join("sbin").join(DAEMON), program.with_file_name(DAEMON)];
        let mut candidates = beside.into_iter().chain(listed("PATH").into_iter().map(|it| it.join(DAEMON)));
        match candidates.find(|path| path.is_file()) {
            Some(daemon) => Ok(Installation { prefix, daemon }),
            None => Err(format!("Cannot find {DAEMON} in {} or PATH: run make", prefix.join("sbin").display())),
        }
    }

    /// The search path variables that make a client find this installation's commands and libraries first.
    pub fn search_paths(&self) -> Vec<(&'static str, OsString)> {
        // Each row is a variable, a directory to put in front of it, and a file that the directory must contain.
        let paths = [
            ("PATH", "sbin", DAEMON),
            ("PATH", "bin", "evensong"),
            ("LD_LIBRARY_PATH", "lib", "libcpg.so.4"),
            ("PKG_CONFIG_PATH", "lib/pkgconfig", "libcpg.pc"),
        ];
        let value = |variable: &'static str| {
            let present =
                paths.iter().filter(|(of, path, file)| *of == variable && self.prefix.join(path).join(file).exists());
            let own = Vec::from_iter(present.map(|(_, path, _)| self.prefix.join(path)));
            let others = listed(variable).into_iter().filter(|path| !own.contains(path));
            let joined = std::env::join_paths(own.iter().cloned().chain(others)).ok();
            Some((variable, joined.filter(|_| !own.is_empty())?))
        };
        // An installation in `/usr` is found anyway, so the user's search order is left alone.
        let variables =
            ["PATH", "LD_LIBRARY_PATH", "PKG_CONFIG_PATH"].into_iter().filter(|_| self.prefix != Path::new("/usr"));
        variables.filter_map(value).collect()
    }
}

/// The directories in a search path variable such as `PATH`.
fn listed(variable: &str) -> Vec<PathBuf> {
    let value = std::env::var_os(variable).filter(|value| !value.is_empty());
    value.map_or_else(Vec::new, |value| std::env::split_paths(&value).collect())
}
