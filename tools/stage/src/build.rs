//! Calls cargo for the daemon, the shared objects and the archives, and asks it where they are.
//!
//! Each profile has its own directory and lock, so the three builds run at once: `release` for the message path,
//! `plain` for the other libraries and the archives, and `tools` for the commands.

use crate::plan::{Library, Program};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The daemon's package and binary.
pub const DAEMON: &str = "evensongd";

/// What cargo built: file name to path.
pub type Built = BTreeMap<String, PathBuf>;

/// The profile that optimizes without LTO.
const PLAIN: &str = "plain";
const RELEASE: &str = "release";
const TOOLS: &str = "tools";

/// Builds the daemon, the libraries and the commands.
pub fn everything(root: &Path, libraries: &[Library], programs: &[Program]) -> Result<Built, String> {
    let packages =
        |busy| libraries.iter().filter(move |library| library.is_busy() == busy).map(|library| &*library.package);
    std::thread::scope(|scope| {
        let builds = [
            scope.spawn(|| run(&mut cargo(root, "build", RELEASE, packages(true).chain([DAEMON])))),
            scope.spawn(|| run(&mut cargo(root, "build", TOOLS, programs.iter().map(|program| &*program.name)))),
            scope.spawn(|| {
                let mut built = run(&mut cargo(root, "build", PLAIN, packages(false)))?;
                for library in libraries.iter().filter(|library| library.archive.is_some()) {
                    built.extend([archive(root, library)?]);
                }
                Ok(built)
            }),
        ];
        let mut built = Built::new();
        for build in builds {
            built.extend(build.join().map_err(|_| "a build thread panicked")??);
        }
        Ok(built)
    })
}

/// Builds an archive, without symbol versions. Returns its name and the path of a copy without the standard library's
/// debug information and bitcode, which make up most of it.
fn archive(root: &Path, library: &Library) -> Result<(String, PathBuf), String> {
    let mut command = cargo(root, "rustc", PLAIN, [&*library.package]);
    let mut built = run(command.args(["--lib", "--crate-type", "staticlib", "--features", "unversioned"]))?;
    let name = format!("lib{}.a", library.stem);
    let full = built.remove(&name).ok_or_else(|| format!("cargo did not build {name}"))?;
    let (partial, stripped) = (full.with_extension("partial.a"), full.with_extension("stripped.a"));
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    if modified(&stripped) <= modified(&full) {
        let options = ["--strip-debug", "--remove-section=.llvmbc", "--remove-section=.llvmcmd"];
        let status = Command::new("objcopy").args(options).args([&full, &partial]).status();
        if !status.map_err(|e| format!("objcopy: {e}; install binutils"))?.success() {
            return Err(format!("objcopy could not strip {}", full.display()));
        }
        std::fs::rename(&partial, &stripped).map_err(|e| format!("{}: {e}", stripped.display()))?;
    }
    Ok((name, stripped))
}

/// A cargo command. The release build is a long serial chain, so the two beside it yield to it.
pub fn cargo<'a>(root: &Path, verb: &str, profile: &str, packages: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = Command::new("nice");
    command.args(["-n", if matches!(profile, PLAIN | TOOLS) { "10" } else { "0" }]);
    command.arg(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args([verb, "--profile", profile]).args(packages.into_iter().flat_map(|package| ["-p", package]));
    // Concurrent progress bars would overwrite each other.
    command.current_dir(root).env("CARGO_TERM_PROGRESS_WHEN", "never");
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
