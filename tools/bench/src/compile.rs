//! Compiles the C benchmark programs, each with its headers and libraries.
//!
//! The clients are linked against evensong's libraries from `make stage`, except `plainloop`, which uses corosync's.
//! The sonames are the same, so `LD_LIBRARY_PATH` selects the implementation at run time.

use std::fs;
use std::path::{Path, PathBuf};

use evensong_lab::compile::{optimizing_compiler, try_run};

/// The headers and libraries that a program is compiled with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Headers<'a> {
    /// Evensong's, under this prefix.
    Staged(&'a Path),
    /// Those of the installed corosync.
    System,
    /// Neither evensong's nor corosync's. The program is compiled with these additional options.
    None(&'a [&'a str]),
}

/// The builds of evsbench for older APIs: program name, value of `GENERATION`, header directory and library.
pub const OLD_EVS: [(&str, u32, &str, &str); 2] =
    [("evsbench-2005", 2005, "openais-2005", "libevs.so.1"), ("evsbench-0.80", 80, "openais-0.80", "libevs.so.2")];

/// The build of evsbench that speaks the IPC protocol of the statically linked clients of 2005.
pub const STATIC_EVS: &str = "evsbench-static";

/// The program that needs libevensong_replica.
pub const REPLICA: &str = "replicabench";

/// The program that needs all libraries of corosync 3.
pub const CALLS: &str = "callbench";

/// The benchmark's client for the Rust crate and for etcd.
pub const RUST_CLIENT: &str = "evensong-updatebench";

/// Builds [`RUST_CLIENT`] with optimization. That can take minutes, which no estimate includes, so cargo shows its
/// progress.
pub fn rust_client() -> Result<PathBuf, String> {
    let mut cargo = std::process::Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--release", "-p", env!("CARGO_PKG_NAME"), "--bin", RUST_CLIENT]);
    let status = cargo.current_dir(env!("CARGO_MANIFEST_DIR")).status();
    if !status.map_err(|e| format!("cargo: {e}"))?.success() {
        return Err(format!("cargo could not build {RUST_CLIENT}; see its errors above"));
    }
    Ok(std::env::current_exe().map_err(|e| e.to_string())?.with_file_name("../release").join(RUST_CLIENT))
}

/// Compiles `<sources>/<name>.c` into `<into>/<name>`. The names in `OLD_EVS` and `STATIC_EVS` have no source file of
/// their own; they are built from `evsbench.c`.
pub fn program(sources: &Path, name: &str, into: &Path, headers: Headers) -> Result<PathBuf, String> {
    let old = OLD_EVS.iter().find(|old| old.0 == name).or((name == STATIC_EVS).then_some(&OLD_EVS[0]));
    let source = sources.join(format!("{}.c", if old.is_some() { "evsbench" } else { name }));
    let output = into.join(name);
    fs::create_dir_all(into).map_err(|e| format!("{}: {e}", into.display()))?;
    let mut command = optimizing_compiler()?;
    command.arg("-o").arg(&output).arg(&source).arg("-Wl,--as-needed").arg("-I").arg(sources);
    match (headers, old) {
        (Headers::Staged(usr), Some((_, number, headers, library))) => {
            command.arg(format!("-DGENERATION={number}")).args((name == STATIC_EVS).then_some("-DSTATIC"));
            command.arg("-I").arg(usr.join("include/evensong/legacy").join(headers));
            command.arg("-I").arg(usr.join("include")).arg("-L").arg(usr.join("lib")).arg(format!("-l:{library}"));
        }
        (Headers::Staged(usr), None) => {
            command.arg("-I").arg(usr.join("include")).arg("-L").arg(usr.join("lib"));
            command.args(["-lcpg", "-levs", "-lcorosync_common"]);
            if name == REPLICA {
                command.arg("-levensong_replica");
            }
            if name == CALLS {
                command.args(["-lcmap", "-lcfg", "-lquorum", "-lvotequorum"]);
            }
        }
        (Headers::None(options), _) => {
            command.args(options);
        }
        (Headers::System, _) => {
            evensong_lab::decoys::lift(&mut command);
            command.args(["-lcpg", "-lcorosync_common"]);
        }
    }
    command.args(["-lpthread", "-lm"]);
    try_run(command, &source).map(|()| output)
}
