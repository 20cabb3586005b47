//! Links the public crate rust-corosync with evensong's libraries. The example from its documentation, and a client in
//! `c-tests/rust-corosync` that uses its whole API, must print the same on evensong and on corosync.

use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::lab::Engine;
use c_tests::{stage, Program};

use crate::{cluster, missing, quorum};

/// The timeout for cargo. Compiling these few crates takes a while on a busy machine.
const BUILD: Duration = Duration::from_secs(600);
/// The environment variable that gives `rust-corosync/example` the path of the extracted example.
const EXAMPLE: &str = "RUST_COROSYNC_EXAMPLE";

fn scratch() -> PathBuf {
    stage::scratch().join("rust-corosync")
}

/// The cargo subcommand `what`, in the workspace `c-tests/rust-corosync`.
fn cargo(what: &str) -> Program {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).join("rust-corosync/Cargo.toml");
    let line = Program::new(env!("CARGO")).args([what, "--locked", "--quiet", "--manifest-path"]).arg(manifest);
    let flags = format!("-L {}", stage::lib().display());
    line.env("CARGO_TARGET_DIR", scratch()).env("RUSTFLAGS", flags).timeout(BUILD)
}

/// Fetches the crate and its dependencies. If that fails, returns false after `missing` has reported the test as
/// skipped. With `EVENSONG_REQUIRE_LAB=1`, the test fails instead.
fn fetched() -> bool {
    let fetched = cargo("fetch").run();
    let succeeded = fetched.code() == Some(0);
    if !succeeded {
        missing(&format!("the crate rust-corosync cannot be fetched: {}", fetched.stderr.trim_end()));
    }
    succeeded
}

fn build(package: &str, example: &Path) -> PathBuf {
    let built = cargo("build").args(["--offline", "--package", package]).env(EXAMPLE, example).run();
    assert_eq!(built.code(), Some(0), "{}", built.stderr);
    scratch().join("debug").join(package)
}

/// Extracts the example from the crate's documentation: the lines of its first code block.
fn published() -> String {
    let metadata = cargo("metadata").args(["--offline", "--format-version", "1"]).run();
    let metadata: serde_json::Value = serde_json::from_str(&metadata.expect_success().stdout).expect("JSON");
    let packages = metadata["packages"].as_array().expect("a list");
    let example =
        packages.iter().find(|package| package["name"] == "rust-corosync-example").expect("the example package");
    let wanted = example["dependencies"][0]["req"].as_str().expect("a version").trim_start_matches(['^', '=']);
    let one = packages.iter().find(|package| package["name"] == "rust-corosync" && package["version"] == wanted);
    let manifest = one.and_then(|package| package["manifest_path"].as_str()).expect("the crate was fetched");
    let source = std::fs::read_to_string(Path::new(manifest).with_file_name("src/lib.rs")).expect("its sources");
    let text = source.lines().filter_map(|line| line.strip_prefix("//!"));
    let code = text.skip_while(|line| line.trim() != "```").skip(1).take_while(|line| line.trim() != "```");
    code.map(|line| format!("{line}\n")).collect()
}

/// The output of a program on an evensong node. If corosync is installed, asserts that the output there is the same.
fn printed(program: &Path) -> Option<String> {
    let run = |engine| {
        let lab = cluster(engine, 2, 2, quorum(""))?;
        let done = lab.node(1).client(program).run();
        // The lab's helper clients in the group `lab.ring` have exited, but the daemon may not have removed them yet.
        let lines = done.expect_success().stdout.split_inclusive('\n');
        Some(lines.filter(|line| !line.starts_with("lab.ring on ")).collect::<String>())
    };
    let output = run(Engine::Evensong)?;
    if Engine::Corosync.is_available() {
        assert_eq!(Some(&output), run(Engine::Corosync).as_ref());
    }
    Some(output)
}

#[test]
fn the_example_that_the_public_crate_publishes_runs() {
    if !fetched() {
        return;
    }
    let example = scratch().join("example.rs");
    std::fs::create_dir_all(scratch())
        .and_then(|()| std::fs::write(&example, published()))
        .expect("write access to the test's own files");
    let Some(text) = printed(&build("rust-corosync-example", &example)) else { return };
    assert!(text.starts_with("cmap initialized.\nGOT value 456 (Int32)\nITER: totem."), "{text}");
    assert!(!text.contains("Error"), "{text}");
}

#[test]
fn programs_of_the_public_crate_print_the_same_as_on_corosync() {
    if !fetched() {
        return;
    }
    let Some(text) = printed(&build("rust-corosync-client", Path::new(""))) else { return };
    assert!(text.contains("says hello") && text.contains("no shutdown, please"), "{text}");
}
