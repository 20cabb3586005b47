//! Builds the shared libraries for 32-bit x86 on an x86-64 host.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build::{self, rustc_path, Built};
use crate::plan::{self, Generations, Library};

const TARGET: &str = "i686-unknown-linux-gnu";

/// The libraries to build; there are no 32-bit archives.
pub fn libraries(root: &Path, generations: Generations) -> Result<Vec<Library>, String> {
    Ok(plan::libraries(root, generations)?.into_iter().map(|library| Library { archive: None, ..library }).collect())
}

/// Builds the libraries in a target directory of their own, `target/i686`.
pub fn build(root: &Path, libraries: &[Library]) -> Result<Built, String> {
    if !cfg!(target_arch = "x86_64") {
        return Err("the 32-bit libraries need an x86-64 host; on a 32-bit host, run make".to_owned());
    }
    let mut cargo = build::cargo(root, "quick", libraries.iter().map(|library| &*library.package));
    cargo.args(["--target", TARGET, "--target-dir", "target/i686"]);
    if let Some(sources) = std_sources()? {
        // Cargo has no stable option to build the standard library, or to name its sources.
        cargo.arg("-Zbuild-std").env("RUSTC_BOOTSTRAP", "1").env("__CARGO_TESTS_ONLY_SRC_ROOT", sources);
    }
    // Symbol versions need lld, and rustc uses its own copy only for the host target. So add that copy to `PATH`.
    let mut path = env::var_os("PATH").unwrap_or_default();
    path.push(":");
    path.push(rustc_path("target-libdir")?.join("../bin/gcc-ld"));
    Ok(build::run(cargo.env("PATH", path))?.0)
}

/// The sources from which the standard library must be built; `None` if the toolchain has the target. Unless
/// `RUST_SRC_PATH` is set, this first tries to add a missing target with rustup.
fn std_sources() -> Result<Option<PathBuf>, String> {
    let rustlib = rustc_path("sysroot")?.join("lib/rustlib");
    let has_target = || rustlib.join(TARGET).join("lib").is_dir();
    if has_target() {
        return Ok(None);
    }
    let given = env::var_os("RUST_SRC_PATH").filter(|path| !path.is_empty());
    let add_target = || Command::new("rustup").args(["target", "add", TARGET]).status().is_ok() && has_target();
    if given.is_none() && add_target() {
        return Ok(None);
    }
    let sources = given.map_or_else(|| rustlib.join("src/rust/library"), PathBuf::from);
    match sources.canonicalize() {
        Ok(sources) if sources.join("std/Cargo.toml").exists() => Ok(Some(sources)),
        _ => Err(format!(
            "Rust's standard library for {TARGET} is not installed, and its sources are not in {}: run \
             `rustup target add {TARGET}`, or set RUST_SRC_PATH to the `library` directory of this compiler's rust-src",
            sources.display()
        )),
    }
}
