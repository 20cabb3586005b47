//! Locates the daemon, commands and libraries that belong to this executable, in the build tree or in an installation.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

const DAEMON: &str = "evensongd";
/// The lists in which `make install` and `make install-lib32` record their files, absolute or relative to the prefix.
const LISTS: [&str; 2] = ["share/evensong/installed-files", "share/evensong/installed-files-lib32"];

/// Each row is a variable, a file whose directory is put in front of it, and that file's default directory.
const SEARCHED: [(&str, &str, &str); 4] = [
    ("PATH", DAEMON, "sbin"),
    ("PATH", "evensong", "bin"),
    ("LD_LIBRARY_PATH", "libcpg.so.4", "lib"),
    ("PKG_CONFIG_PATH", "libcpg.pc", "lib/pkgconfig"),
];

pub struct Installation {
    /// The parent of this program's directory.
    prefix: PathBuf,
    pub daemon: PathBuf,
}

impl Installation {
    pub fn find() -> Result<Installation, String> {
        let program = std::env::current_exe().map_err(|error| format!("Cannot locate this program: {error}"))?;
        let prefix = program.ancestors().nth(2).unwrap_or(Path::new("/")).to_owned();
        let own = directories_of(&prefix, DAEMON, "sbin").into_iter().chain(program.parent().map(Path::to_owned));
        match own.chain(listed("PATH")).map(|directory| directory.join(DAEMON)).find(|path| path.is_file()) {
            Some(daemon) => Ok(Installation { prefix, daemon }),
            None => Err(format!("Cannot find {DAEMON} in {} or PATH: run make", prefix.join("sbin").display())),
        }
    }

    /// The search path variables that make a client find this installation's commands and libraries first.
    pub fn search_paths(&self) -> Vec<(&'static str, OsString)> {
        let value = |variable: &'static str| {
            let rows = SEARCHED.iter().filter(|(of, ..)| *of == variable);
            let own = Vec::from_iter(rows.flat_map(|(_, file, default)| directories_of(&self.prefix, file, default)));
            let others = listed(variable).into_iter().filter(|path| !own.contains(path));
            let joined = std::env::join_paths(own.iter().cloned().chain(others)).ok();
            Some((variable, joined.filter(|_| !own.is_empty())?))
        };
        // An installation in `/usr` is found anyway, so the user's search order is left alone.
        let variables =
            ["PATH", "LD_LIBRARY_PATH", "PKG_CONFIG_PATH"].into_iter().filter(|_| self.prefix != Path::new("/usr"));
        variables.filter_map(value).collect()
    }

    /// The daemon, and every directory in which a client looks for commands and libraries.
    pub fn paths(&self) -> Vec<PathBuf> {
        let searched = SEARCHED
            .iter()
            .flat_map(|(variable, file, default)| [directories_of(&self.prefix, file, default), listed(variable)]);
        searched.flatten().chain([self.daemon.clone()]).collect()
    }
}

/// The directories in which the installation has the file `name`. Variables such as `LIBDIR` move files away from their
/// default directory, so the lists of installed files take precedence where they exist.
fn directories_of(prefix: &Path, name: &str, default: &str) -> Vec<PathBuf> {
    let recorded = |list: &str| {
        let text = std::fs::read_to_string(prefix.join(list)).ok()?;
        let files = text.lines().filter(|line| Path::new(line).ends_with(name)).map(|line| prefix.join(line));
        // Files of the same name, such as those of older generations, are in deeper directories.
        files.filter(|file| file.is_file()).min_by_key(|file| file.components().count())
    };
    let [native, lib32] = LISTS.map(recorded);
    let native = native.or(Some(prefix.join(default).join(name)).filter(|file| file.exists()));
    native.iter().chain(&lib32).filter_map(|file| file.parent()).map(Path::to_owned).collect()
}

/// The directories in a search path variable such as `PATH`.
fn listed(variable: &str) -> Vec<PathBuf> {
    let value = std::env::var_os(variable).filter(|value| !value.is_empty());
    value.map_or_else(Vec::new, |value| std::env::split_paths(&value).collect())
}
