//! Compiles the C and C++ test programs, with the compiler that the cc crate finds and with all warnings as errors.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::OnceLock;
use std::time::SystemTime;

use crate::{decoys, stage};

/// The libraries that corosync also has.
const LIBRARIES: &[&str] = &["-lcpg", "-lcmap", "-lcfg", "-lsam", "-lquorum", "-lvotequorum", "-lcorosync_common"];

/// The headers and libraries that a program is compiled with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Against {
    /// evensong's shared libraries, from the staged tree (`make stage`).
    Staged,
    /// evensong's static libraries.
    Archives,
    /// The system's packages (Debian's libcpg-dev and the like). They do not include libevs.
    System,
}

impl Against {
    fn dir(self) -> &'static str {
        match self {
            Against::Staged => "staged",
            Against::Archives => "archives",
            Against::System => "system",
        }
    }

    /// Adds the compiler arguments; `usr` is the staged tree, which `System` does not use.
    pub fn arguments(self, usr: &Path, command: &mut Command) {
        match self {
            Against::Staged => {
                command.arg("-I").arg(usr.join("include")).arg("-L").arg(usr.join("lib"));
                command.args(["-Wl,--as-needed", "-levs"]).args(LIBRARIES).arg("-lpthread");
            }
            Against::Archives => {
                command.arg("-I").arg(usr.join("include")).arg("-L").arg(usr.join("lib"));
                command.args(["-Wl,-Bstatic", "-levs"]).args(LIBRARIES).arg("-Wl,-Bdynamic");
                command.args(["-lutil", "-lrt", "-lpthread", "-lm", "-ldl"]);
            }
            Against::System => {
                decoys::lift(command);
                command.arg("-Wl,--as-needed").args(LIBRARIES).args(["-lqb", "-lpthread"]);
            }
        }
    }
}

/// The C compiler, or with `cpp` the C++ compiler, with the options that the cc crate gives it for this target. The
/// compiler finds decoys (see `decoys.rs`) in place of the files of an installed corosync.
pub fn compiler(cpp: bool) -> Command {
    // The result is cached: detecting the compiler takes six processes, which is more work than most compilations here.
    static TOOLS: [OnceLock<cc::Tool>; 2] = [OnceLock::new(), OnceLock::new()];
    let for_tests = || detect(cc::Build::new().opt_level(1).debug(true).cpp(cpp)).unwrap_or_else(|why| panic!("{why}"));
    guarded(TOOLS[usize::from(cpp)].get_or_init(for_tests))
}

/// As `compiler`, with `-O2`, for C programs whose speed is measured.
pub fn optimizing_compiler() -> Result<Command, String> {
    detect(cc::Build::new().opt_level(2).debug(false)).map(|tool| guarded(&tool))
}

fn detect(build: &mut cc::Build) -> Result<cc::Tool, String> {
    let target = env!("EVENSONG_TARGET");
    build.target(target).host(target).warnings(true).cargo_metadata(false).out_dir(stage::scratch());
    build.try_get_compiler().map_err(|e| format!("no C compiler: {e}"))
}

fn guarded(tool: &cc::Tool) -> Command {
    let mut command = tool.to_command();
    decoys::guard(&mut command);
    command
}

/// Compiles one C or C++ file into a program of the same name, unless that program is up to date. Headers in the
/// source's directory are found. Panics with the compiler's messages if it does not compile.
pub fn compile(source: &Path, against: Against) -> PathBuf {
    compile_as(source, against.dir(), |command| against.arguments(&stage::usr(), command))
}

/// As [`compile()`], with the caller's compiler arguments. The program goes below `dir` in the tests' scratch
/// directory, so each set of arguments needs its own `dir`.
pub fn compile_as(source: &Path, dir: &str, arguments: impl Fn(&mut Command)) -> PathBuf {
    let dir = stage::scratch().join(dir);
    let family = source.parent().and_then(Path::file_name).unwrap_or(OsStr::new(""));
    let name = source.file_stem().unwrap_or_else(|| panic!("{}: not a C file", source.display()));
    let dir = dir.join(family);
    let output = dir.join(name);
    if is_fresh(&output, source) {
        return output;
    }
    fs::create_dir_all(&dir).unwrap_or_else(|e| panic!("{}: {e}", dir.display()));
    // Another test may compile the same source at the same time, so each writes its own file and renames it.
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let own = dir.join(format!("{}.{}.{number}", name.to_string_lossy(), std::process::id()));
    let cpp = is_cpp(source);
    let mut command = compiler(cpp);
    command.arg(if cpp { "-std=gnu++17" } else { "-std=gnu11" });
    command.args(["-Wall", "-Wextra", "-Werror", "-o"]).arg(&own).arg(source);
    arguments(&mut command);
    run(command, source);
    fs::rename(&own, &output).unwrap_or_else(|e| panic!("{}: {e}", output.display()));
    output
}

/// Runs a compiler; panics with its messages when it fails.
pub fn run(command: Command, what: &Path) {
    try_run(command, what).unwrap_or_else(|why| panic!("{why}"));
}

/// Runs a compiler. The error has its command line and its messages.
pub fn try_run(mut command: Command, what: &Path) -> Result<(), String> {
    let done = command.output().map_err(|e| format!("{:?}: {e}", command.get_program()))?;
    if done.status.success() {
        return Ok(());
    }
    Err(format!(
        "{} does not compile:\n{:?} {:?}\n{}",
        what.display(),
        command.get_program(),
        command.get_args().collect::<Vec<_>>(),
        String::from_utf8_lossy(&done.stderr)
    ))
}

/// Whether the program is newer than all its possible inputs: every file in the source's directory and in
/// `c-tests/c/behaviour`, and the staged libraries and corosync headers.
fn is_fresh(output: &Path, source: &Path) -> bool {
    let Some(made) = modified(output) else { return false };
    let source_parent = source.parent().map(Path::to_owned).unwrap_or_default();
    let newer = |dir: &Path| {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        entries.filter_map(|entry| modified(&entry.path())).any(|time| time >= made)
    };
    !newer(&source_parent)
        && !newer(&source_dir("behaviour"))
        && !newer(&stage::lib())
        && !newer(&stage::include().join("corosync"))
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).ok()?.modified().ok()
}

fn is_cpp(source: &Path) -> bool {
    source.extension() == Some(OsStr::new("cc"))
}

/// The C and C++ files of a directory below `c-tests/c`, in order of their names.
pub fn sources(dir: &str) -> Vec<PathBuf> {
    sources_in(&source_dir(dir))
}

/// As `sources`, for any directory.
pub fn sources_in(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap_or_else(|e| panic!("{}: {e}", dir.display()));
    let mut sources: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    sources.retain(|path| path.extension() == Some(OsStr::new("c")) || is_cpp(path));
    sources.sort();
    sources
}

fn source_dir(name: &str) -> PathBuf {
    stage::root().join("c-tests/c").join(name)
}

/// The path of a C file below `c-tests/c`. If a `.cc` file has the same stem, returns that file instead.
pub fn source(name: &str) -> PathBuf {
    let source = stage::root().join("c-tests/c").join(name);
    let cpp = source.with_extension("cc");
    if cpp.exists() {
        cpp
    } else {
        source
    }
}
