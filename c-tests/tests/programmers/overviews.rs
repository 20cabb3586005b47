//! The installed overview and initialization pages give a newcomer what a first program needs.

use std::fs;

use c_tests::{compile, stage, Against, Daemon};

fn page(name: &str) -> String {
    fs::read_to_string(stage::usr().join(format!("share/man/man3/{name}.3"))).expect("the page")
}

#[test]
fn the_programs_in_the_overviews_compile_and_run() {
    let (daemon, directory) = (Daemon::start(), stage::scratch().join("overviews"));
    fs::create_dir_all(&directory).expect("a directory");
    for (name, output) in
        [("evs_overview", "node 1: hello"), ("sam_overview", "instance 1: step 2\ninstance 2: step 3")]
    {
        let page = page(name);
        let (roff, _) = page.split_once(".EX\n").and_then(|(_, rest)| rest.split_once(".EE\n")).expect("an example");
        let code = roff.replace(r"\&", "").replace(r"\-", "-").replace(r"\(aq", "'").replace(r"\e", r"\");
        let source = directory.join(format!("{name}.c"));
        fs::write(&source, code).expect("a file");
        let done = daemon.client(&compile(&source, Against::Staged)).run();
        assert!(done.expect_success().stdout.contains(output), "{name}: {}", done.stdout);
    }
}

#[test]
fn the_pages_explain_why_a_connection_fails() {
    let corosync =
        ["cpg", "evs", "cmap", "corosync_cfg", "quorum", "votequorum", "sam"].map(|name| (name, "_initialize"));
    let saf = ["saCkpt", "saClm", "saEvt", "saLck", "saMsg"].map(|name| (name, "Initialize"));
    for (prefix, initialize) in corosync.into_iter().chain(saf) {
        for name in [format!("{prefix}_overview"), format!("{prefix}{initialize}")] {
            for fact in ["EVENSONG_RUN_DIR", evensong_proto::DEFAULT_RUN_DIR, "uidgid", "ERR_NO_MEMORY"] {
                assert!(page(&name).contains(fact), "{name} does not mention {fact}");
            }
        }
    }
}
