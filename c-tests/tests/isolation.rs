//! A test with a wrong search path fails instead of using the files of an installed corosync.
//!
//! The harness provides decoy files with corosync's names, which a search finds before the system's files
//! (`c_tests::decoys`). Using a decoy causes an error that contains `MARK`.

use std::path::{Path, PathBuf};

use c_tests::compile::{self, compile, source, Against};
use c_tests::decoys::MARK;
use c_tests::lab::{Engine, Lab};
use c_tests::{stage, Finished, Program};

/// The compiler's errors for a client of libcpg; `None` if it builds.
fn build_errors(cpp: bool, include: &Path, lib: &Path, options: &[&str]) -> Option<String> {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join(if cpp { "client.cc" } else { "client.c" });
    std::fs::write(&file, "#include <corosync/cpg.h>\nint main(void) { return cpg_finalize(0); }\n").expect("a file");
    let mut compiler = compile::compiler(cpp);
    compiler.arg(&file).arg("-o").arg(directory.path().join("client")).args(options);
    let done = compiler.arg("-I").arg(include).arg("-L").arg(lib).arg("-lcpg").output().expect("a compiler");
    (!done.status.success()).then(|| String::from_utf8_lossy(&done.stderr).into_owned())
}

#[track_caller]
fn assert_refused(done: &Finished) {
    assert!(done.code() != Some(0) && done.stderr.contains(MARK), "{done:?}");
}

fn wrong_directory() -> PathBuf {
    stage::usr().join("share")
}

#[test]
fn a_wrong_include_path_fails() {
    for cpp in [false, true] {
        assert_eq!(build_errors(cpp, &stage::include(), &stage::lib(), &[]), None);
        for wrong in [wrong_directory(), "/usr/include".into()] {
            let errors = build_errors(cpp, &wrong, &stage::lib(), &[]);
            assert!(errors.as_ref().is_some_and(|errors| errors.contains(MARK)), "{wrong:?}: {errors:?}");
        }
    }
}

#[test]
fn a_wrong_library_path_fails_in_the_linker() {
    for option in ["-pie", "-static"] {
        let errors = build_errors(false, &stage::include(), &wrong_directory(), &[option]);
        assert!(errors.as_ref().is_some_and(|errors| errors.contains(MARK)), "{option}: {errors:?}");
    }
}

#[test]
fn a_wrong_library_path_fails_in_the_loader() {
    let client = Program::new(compile(&source("harness/hello.c"), Against::Staged));
    assert_refused(&client.run());
    assert_refused(&client.clone().env_remove("LD_LIBRARY_PATH").run());
    for wrong in [wrong_directory(), format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH).into()] {
        assert_refused(&client.clone().env("LD_LIBRARY_PATH", wrong).run());
    }
}

#[test]
fn the_children_of_a_shell_find_no_file_of_corosync() {
    for line in
        ["corosync -v", "corosync-keygen -h", "pkg-config --libs libcpg", "echo '#include <corosync/cpg.h>' | cc -E -"]
    {
        assert_refused(&Program::new("sh").args(["-c", line]).run());
    }
}

#[test]
fn a_client_on_a_node_gets_the_commands_of_that_node_s_daemon() {
    let Some(lab) = Lab::new(1) else { return };
    let command = |engine| {
        lab.node(1).start(engine);
        PathBuf::from(lab.node(1).shell("command -v corosync-cmapctl").trim_end())
    };
    assert_eq!(command(Engine::Evensong), stage::usr().join("sbin/corosync-cmapctl"));
    if Engine::Corosync.is_available() {
        assert_eq!(command(Engine::Corosync), Engine::Corosync.path().with_file_name("corosync-cmapctl"));
    }
}
