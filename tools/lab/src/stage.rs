//! Paths in the staged tree: the installation that `make stage` creates in `target/stage/usr`.
//!
//! Tests use it as a user would use an installation, and never use cargo's build output directly.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The Makefile sets this variable to 1, because its targets run `make stage` first. The whole run then uses that
/// build, whatever its profile, even if a file is edited meanwhile.
pub const STAGED: &str = "EVENSONG_STAGED";

/// The source tree.
pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.canonicalize().unwrap_or(root)
}

/// `target/stage/usr`. The first call of a process brings it up to date, which can take minutes. Panics if that fails.
pub fn usr() -> PathBuf {
    static UPDATE: OnceLock<Result<(), String>> = OnceLock::new();
    if let Err(why) = UPDATE.get_or_init(update) {
        panic!("the staged tree is missing or stale, and `make stage` failed: {why}");
    }
    root().join("target/stage/usr")
}

/// Runs `make stage`, unless the staged tree was made from the present sources.
fn update() -> Result<(), String> {
    if std::env::var_os(STAGED).is_some_and(|value| value == "1") || is_up_to_date() {
        return Ok(());
    }
    // The tests of other processes may need the tree too. One builds it, and the others wait.
    let path: PathBuf = root().join("target/stage.lock");
    let lock = fs::create_dir_all(root().join("target")).and_then(|()| File::create(&path));
    let _lock: File =
        lock.and_then(|file| file.lock().map(|()| file)).map_err(|e| format!("{}: {e}", path.display()))?;
    if is_up_to_date() {
        return Ok(());
    }
    crate::note("running `make stage`, because the staged tree is missing or stale");
    let mut make = Command::new("make");
    make.args(["stage", "GENERATIONS=all", "CARGO_PROFILE=release"]).current_dir(root()).env_remove("MAKEFLAGS");
    let done = make.output().map_err(|e| format!("make: {e}"))?;
    done.status.success().then_some(()).ok_or_else(|| String::from_utf8_lossy(&done.stderr).into_owned())
}

fn is_up_to_date() -> bool {
    let mut tool = Command::new(root().join("target/stage/evensong-stage"));
    tool.arg("is-staged").current_dir(root()).output().is_ok_and(|done| done.status.success())
}

/// The shared objects and archives.
pub fn lib() -> PathBuf {
    usr().join("lib")
}

/// The headers.
pub fn include() -> PathBuf {
    usr().join("include")
}

/// The daemon.
pub fn daemon() -> PathBuf {
    usr().join("sbin/evensongd")
}

/// The directory for programs that tests compile. It is below `target`, so that `make clean` removes it.
pub fn scratch() -> PathBuf {
    root().join("target/c-tests")
}
