//! Calls cargo for the daemon, the shared objects and the archives, and asks it where they are.
//!
//! Link-time optimization takes longer than all the rest: only what messages go through in great numbers gets it.
//! The archives are a build of their own, without symbol versions.

use crate::plan::{Library, Program};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The daemon's package and binary.
pub const DAEMON: &str = "evensongd";

/// What cargo built: file name to path.
pub type Built = BTreeMap<String, PathBuf>;

/// How everything is built that is not worth link-time optimization.
const PLAIN: &str = "plain";

/// Builds all of it, optimized.
pub fn everything(root: &Path, libraries: &[Library], programs: &[Program]) -> Result<Built, String> {
    let mut built = Built::new();
    let mut packages = vec!["build", "--release", "-p", DAEMON];
    let (busy, others): (Vec<&Library>, Vec<&Library>) = libraries.iter().partition(|library| library.is_busy());
    packages.extend(busy.iter().flat_map(|library| ["-p", &library.package]));
    cargo(root, &packages, &mut built)?;
    let mut packages = vec!["build", "--profile", PLAIN];
    packages.extend(others.iter().flat_map(|library| ["-p", &library.package]));
    // Not installed: `make bench` runs it. Building it here reuses the daemon's library.
    packages.extend(["-p", "evensong-sendbench"]);
    packages.extend(programs.iter().flat_map(|program| ["-p", &program.name]));
    cargo(root, &packages, &mut built)?;
    for library in libraries.iter().filter(|library| library.archive.is_some()) {
        let archive = [
            "rustc",
            "-p",
            &library.package,
            "--lib",
            "--profile",
            PLAIN,
            "--crate-type",
            "staticlib",
            "--features",
            "unversioned",
        ];
        cargo(root, &archive, &mut built)?;
    }
    Ok(built)
}

/// Runs one cargo command; its diagnostics go to the terminal as usual.
fn cargo(root: &Path, arguments: &[&str], built: &mut Built) -> Result<(), String> {
    let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut child = Command::new(program)
        .current_dir(root)
        .args(arguments)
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
        Ok(())
    } else {
        Err(format!("cargo {} failed", arguments.join(" ")))
    }
}
