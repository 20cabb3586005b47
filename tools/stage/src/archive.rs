//! Converts the static library that cargo builds beside a shared library into the one that is installed.
//!
//! Both come from the same objects. The conversion removes the symbol versions, which only the dynamic linker
//! understands, and the standard library's debug information and bitcode, which make up most of the archive.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use crate::build::Built;
use crate::plan::Library;

/// Replaces the archive of `library` in `built` with the converted copy.
pub fn prepare(library: &Library, built: &mut Built) -> Result<(), String> {
    let [name, shared] = ["a", "so"].map(|extension| format!("lib{}.{extension}", library.stem));
    let [full, shared] = [&name, &shared].map(|name| built.get(name).ok_or(format!("cargo did not build {name}")));
    let (full, shared) = (full?, shared?);
    let converted = convert(full, "converted.a", |objcopy| {
        let symbols = binutils(Command::new("nm").args(["--dynamic", "--defined-only", "--portability"]).arg(shared))?;
        objcopy.args(["--remove-section=.llvmbc", "--remove-section=.llvmcmd"]);
        objcopy.args(symbols.lines().filter_map(|line| unversion(line.split(' ').next()?)));
        Ok(())
    })?;
    built.insert(name, converted);
    Ok(())
}

/// Replaces a program in `built` with a copy without debug information.
pub fn strip(name: &str, built: &mut Built) -> Result<(), String> {
    let stripped = convert(built.get(name).ok_or(format!("cargo did not build {name}"))?, "stripped", |_| Ok(()))?;
    built.insert(name.to_owned(), stripped);
    Ok(())
}

/// Returns the path of a copy of `full` without debug information. objcopy makes it, with any further `options`, unless
/// an existing copy is newer than `full`.
fn convert(
    full: &Path,
    extension: &str,
    options: impl FnOnce(&mut Command) -> Result<(), String>,
) -> Result<PathBuf, String> {
    let (partial, converted) = (full.with_extension("partial"), full.with_extension(extension));
    if modified(&converted) <= modified(full) {
        let mut objcopy = Command::new("objcopy");
        options(objcopy.arg("--strip-debug"))?;
        binutils(objcopy.args([full, &partial]))?;
        std::fs::rename(&partial, &converted).map_err(|e| format!("{}: {e}", converted.display()))?;
    }
    Ok(converted)
}

/// The objcopy option that renames a default version (`name@@VERSION`) to `name`, or removes any other version
/// (`name@VERSION`). `None` for a symbol without a version.
fn unversion(symbol: &str) -> Option<String> {
    let (name, version) = symbol.split_once('@')?;
    Some(if version.starts_with('@') {
        format!("--redefine-sym={symbol}={name}")
    } else {
        format!("--strip-symbol={symbol}")
    })
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|metadata| metadata.modified()).ok()
}

/// Runs a tool of binutils and returns its output.
fn binutils(command: &mut Command) -> Result<String, String> {
    let tool = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|e| format!("{tool}: {e}; install binutils"))?;
    if !output.status.success() {
        return Err(format!("{tool}: {}", String::from_utf8_lossy(&output.stderr).trim_end()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
