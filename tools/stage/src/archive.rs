//! Converts the static library that cargo builds beside a shared library into the one that is installed.
//!
//! Cargo's archive holds the whole standard library with global symbols, which clash with those of another Rust archive
//! in the same program. The conversion therefore links the code that the library uses into one object, in which only the
//! C functions are global. It also removes the symbol versions, which only the dynamic linker understands, and debug
//! information and bitcode.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use crate::build::Built;
use crate::plan::Library;

/// The shared library whose functions other shared libraries export too. Only its own archive may define them, or two
/// archives could not be linked together.
const COMMON: &str = "libevensong_corosync_common4.so";

/// Replaces the archive of `library` in `built` with the converted copy.
pub fn prepare(library: &Library, built: &mut Built) -> Result<(), String> {
    let [name, shared] = ["a", "so"].map(|extension| format!("lib{}.{extension}", library.stem));
    let full = artifact(built, &name)?;
    let converted = convert(full, "linked.a", |archive| {
        let mut symbols = exports(artifact(built, &shared)?)?;
        if shared != COMMON {
            let common = exports(artifact(built, COMMON)?)?;
            symbols.retain(|symbol| !common.contains(symbol));
        }
        let object = full.with_extension("o");
        link(full, &symbols, &object)?;
        binutils(Command::new("ar").arg("rcsD").args([archive, &object])).map(drop)
    })?;
    built.insert(name, converted);
    Ok(())
}

/// Replaces a program in `built` with a copy without debug information.
pub fn strip(name: &str, built: &mut Built) -> Result<(), String> {
    let full = artifact(built, name)?;
    let stripped = convert(full, "stripped", |copy| {
        binutils(Command::new("objcopy").arg("--strip-debug").args([full, copy])).map(drop)
    })?;
    built.insert(name.to_owned(), stripped);
    Ok(())
}

fn artifact<'a>(built: &'a Built, name: &str) -> Result<&'a Path, String> {
    built.get(name).map(PathBuf::as_path).ok_or(format!("cargo did not build {name}"))
}

/// The symbols that a shared library exports, with their versions.
fn exports(shared: &Path) -> Result<Vec<String>, String> {
    let listing = binutils(Command::new("nm").args(["--dynamic", "--defined-only", "--portability"]).arg(shared))?;
    Ok(listing.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect())
}

/// Links what `symbols` need of `archive` into `object`, and makes all other symbols local. A cross build names its
/// linker in `LD`.
fn link(archive: &Path, symbols: &[String], object: &Path) -> Result<(), String> {
    let mut ld = Command::new(std::env::var_os("LD").unwrap_or_else(|| "ld".into()));
    // A program keeps only one section group of each name, so local symbols must not remain in groups.
    ld.args(["--relocatable", "--force-group-allocation", "--gc-sections", "--strip-debug"]);
    ld.args(symbols.iter().map(|symbol| format!("--undefined={symbol}")));
    binutils(ld.arg("-o").args([object, archive]))?;

    let names = symbols.iter().filter_map(|symbol| symbol.split('@').next());
    let mut objcopy = Command::new("objcopy");
    objcopy.arg("--remove-section=.llvm*");
    objcopy.args(symbols.iter().filter_map(|symbol| unversion(symbol)));
    objcopy.args(names.map(|name| format!("--keep-global-symbol={name}")));
    binutils(objcopy.arg(object)).map(drop)
}

/// Returns the path of a converted copy of `full`. `write` creates it, unless an existing copy is newer than `full`.
fn convert(full: &Path, extension: &str, write: impl FnOnce(&Path) -> Result<(), String>) -> Result<PathBuf, String> {
    let (partial, converted) = (full.with_extension("partial"), full.with_extension(extension));
    if modified(&converted) <= modified(full) {
        // `ar` would add to the file that an interrupted run has left.
        crate::put::remove(&partial)?;
        write(&partial)?;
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
