//! Runs cargo to build the daemon, the commands and the libraries, and collects the paths of its artifacts.

use crate::plan::{Library, Program};
use crate::{archive, benchmarks, notices, put};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The daemon's package and binary.
pub const DAEMON: &str = "evensongd";
/// The second binary of that package, which the daemon looks for beside its own.
pub const SENTINEL: &str = "evensong-sentinel";

/// The paths of cargo's artifacts, by file name.
pub type Built = BTreeMap<String, PathBuf>;

/// Builds the daemon, the libraries and the commands in one cargo invocation, so that they share their dependencies.
pub fn everything(root: &Path, profile: &str, libraries: &[Library], programs: &[Program]) -> Result<Built, String> {
    let packages = libraries.iter().map(|library| &*library.package);
    let packages = packages.chain(programs.iter().map(|program| &*program.name)).chain([DAEMON]);
    let (mut built, crates) = run(&mut cargo(root, profile, packages))?;
    benchmarks::build(root, profile, &mut built)?;
    for library in libraries.iter().filter(|library| library.archive.is_some()) {
        archive::prepare(library, &mut built)?;
    }
    // Strip the sentinel: the profile `packaged` gives it the daemon's line tables, which would be most of its size.
    archive::strip(SENTINEL, &mut built)?;
    let generated = root.join("target/stage").join(notices::CRATES);
    put::write_over(&generated, notices::text(&crates)?.as_bytes(), 0o644)?;
    built.insert(notices::CRATES.to_owned(), generated);
    let standard = rustc_path("sysroot")?.join("share/doc/rust").join(notices::STANDARD_LIBRARY);
    built.insert(notices::STANDARD_LIBRARY.to_owned(), standard);
    Ok(built)
}

/// A `cargo build` command.
pub fn cargo<'a>(root: &Path, profile: &str, packages: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["build", "--profile", profile]).args(packages.into_iter().flat_map(|package| ["-p", package]));
    command.current_dir(root);
    // `cargo run` and `cargo test` describe their package in these variables. The build script of ring watches them, so
    // ring and all that depends on it would be compiled again after `make demo` or a plain `cargo build --release`.
    let describes_package =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") || name == "OUT_DIR";
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(describes_package)) {
        command.env_remove(name);
    }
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
