//! Calls cargo for the daemon, the shared objects and the archives, and asks it where they are.

use crate::archive;
use crate::plan::{Library, Program};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The daemon's package and binary.
pub const DAEMON: &str = "evensongd";
/// The second binary of that package, which the daemon looks for beside its own.
pub const SENTINEL: &str = "evensong-sentinel";

/// The variable that passes the commit to the programs. A packager can set it for a tree without git.
const COMMIT: &str = "EVENSONG_COMMIT";

/// What cargo built: file name to path.
pub type Built = BTreeMap<String, PathBuf>;

/// Builds the daemon, the libraries and the commands in one call, in which they share their dependencies.
pub fn everything(root: &Path, libraries: &[Library], programs: &[Program]) -> Result<Built, String> {
    let packages = libraries.iter().map(|library| &*library.package);
    let packages = packages.chain(programs.iter().map(|program| &*program.name)).chain([DAEMON]);
    let mut built = run(cargo(root, "release", packages).env(COMMIT, commit(root)))?;
    for library in libraries.iter().filter(|library| library.archive.is_some()) {
        archive::prepare(library, &mut built)?;
    }
    // It is built with the daemon, whose line tables would be most of it.
    archive::strip(SENTINEL, &mut built)?;
    Ok(built)
}

/// The commit for the version, with `.dirty` if files differ from it; empty if `root` is no git checkout.
fn commit(root: &Path) -> String {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").arg("--no-optional-locks").args(arguments).current_dir(root).output().ok()?;
        String::from_utf8(output.stdout).ok().filter(|_| output.status.success() && root.join(".git").exists())
    };
    let describe = || {
        let is_clean = git(&["status", "--porcelain", "--untracked-files=no"])?.is_empty();
        Some(format!("{}{}", git(&["rev-parse", "--short=12", "HEAD"])?.trim(), if is_clean { "" } else { ".dirty" }))
    };
    std::env::var(COMMIT).ok().or_else(describe).unwrap_or_default()
}

/// A `cargo build` command.
pub fn cargo<'a>(root: &Path, profile: &str, packages: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["build", "--profile", profile]).args(packages.into_iter().flat_map(|package| ["-p", package]));
    command.current_dir(root);
    command
}

/// Runs a cargo command; its diagnostics go to the terminal.
pub fn run(cargo: &mut Command) -> Result<Built, String> {
    let mut built = Built::new();
    let mut child = cargo
        .arg("--message-format=json-render-diagnostics")
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|e| format!("cargo: {e}"))?;
    let output = child.stdout.take().ok_or("cargo: no output")?;
    for line in BufReader::new(output).lines() {
        let line = line.map_err(|e| format!("cargo: {e}"))?;
        let Ok(message) = serde_json::from_str::<serde_json::Value>(&line) else { continue };
        if message["reason"] != "compiler-artifact" {
            continue;
        }
        for path in message["filenames"].as_array().into_iter().flatten().filter_map(|f| f.as_str()) {
            let path = PathBuf::from(path);
            if let Some(name) = path.file_name().and_then(|n| n.to_str()) {
                built.insert(name.to_owned(), path.clone());
            }
        }
    }
    let status = child.wait().map_err(|e| format!("cargo: {e}"))?;
    if status.success() {
        Ok(built)
    } else {
        Err(format!("cargo failed ({status}); see its errors above"))
    }
}
