//! Runs cargo to build the daemon, the commands and the libraries, and collects the paths of its artifacts.

use crate::plan::{Library, Program};
use crate::{archive, notices, put};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The daemon's package and binary.
pub const DAEMON: &str = "evensongd";
/// The second binary of that package, which the daemon looks for beside its own.
pub const SENTINEL: &str = "evensong-sentinel";

/// The variable that passes the commit to the programs. A packager can set it for a tree without git.
const COMMIT: &str = "EVENSONG_COMMIT";

/// The paths of cargo's artifacts, by file name.
pub type Built = BTreeMap<String, PathBuf>;

/// Builds the daemon, the libraries and the commands in one cargo invocation, so that they share their dependencies.
pub fn everything(root: &Path, libraries: &[Library], programs: &[Program]) -> Result<Built, String> {
    let packages = libraries.iter().map(|library| &*library.package);
    let packages = packages.chain(programs.iter().map(|program| &*program.name)).chain([DAEMON]);
    let (mut built, crates) = run(cargo(root, "release", packages).env(COMMIT, commit(root)))?;
    for library in libraries.iter().filter(|library| library.archive.is_some()) {
        archive::prepare(library, &mut built)?;
    }
    // Strip the sentinel: it is built with the daemon's cargo profile, whose line tables would be most of its size.
    archive::strip(SENTINEL, &mut built)?;
    let generated = root.join("target/stage").join(notices::CRATES);
    put::write_over(&generated, notices::text(&crates)?.as_bytes(), 0o644)?;
    built.insert(notices::CRATES.to_owned(), generated);
    let standard = rustc_path("sysroot")?.join("share/doc/rust").join(notices::STANDARD_LIBRARY);
    built.insert(notices::STANDARD_LIBRARY.to_owned(), standard);
    Ok(built)
}

/// The commit that the programs show in their version: `EVENSONG_COMMIT` if that is set, and otherwise git's `HEAD`,
/// with `.dirty` if tracked files differ from it. Empty if the variable is unset and `root` is not a git checkout.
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

/// Runs a cargo command; its diagnostics go to the terminal. Returns its artifacts, and the manifests of the
/// third-party crates.
pub fn run(cargo: &mut Command) -> Result<(Built, BTreeSet<PathBuf>), String> {
    let (mut built, mut crates) = (Built::new(), BTreeSet::new());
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
        if message["package_id"].as_str().is_some_and(|id| !id.starts_with("path+")) {
            crates.extend(message["manifest_path"].as_str().map(PathBuf::from));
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
        Ok((built, crates))
    } else {
        Err(format!("cargo failed ({status}); see its errors above"))
    }
}

/// The toolchain directory that `rustc --print` reports for `what`, such as `sysroot`.
pub fn rustc_path(what: &str) -> Result<PathBuf, String> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let output = Command::new(rustc).args(["--print", what]).output().map_err(|e| format!("rustc: {e}"))?;
    if !output.status.success() {
        return Err(format!("rustc --print {what}: {}", String::from_utf8_lossy(&output.stderr).trim_end()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim_end().into())
}
