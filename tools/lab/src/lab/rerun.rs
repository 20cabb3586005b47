//! Repeats lab tests that were written for udp and udpu, with encrypted knet as the transport.
//!
//! To do so by hand, set `EVENSONG_LAB_KNET=1`. Also pass `--skip over_knet`, because the tests with that name set the
//! variable themselves.

use std::time::Duration;

use super::Config;
use crate::process::Program;

/// If this variable is 1, every lab uses encrypted knet, whatever its configuration says.
const OVER_KNET: &str = "EVENSONG_LAB_KNET";

/// Whether every lab of this process uses knet.
pub fn is_rerun() -> bool {
    std::env::var_os(OVER_KNET).is_some_and(|value| value == "1")
}

pub(super) fn adapt(config: Config) -> Config {
    match is_rerun() {
        true => config.knet().crypto("aes256", "sha256"),
        false => config,
    }
}

/// Repeats, over knet, those tests of this executable whose names contain one of `filters`.
pub fn rerun_over_knet(filters: &[&str]) {
    assert!(!is_rerun(), "with {OVER_KNET}=1, pass `--skip over_knet`");
    // An update of the staged tree must not count towards the timeout.
    crate::stage::usr();
    let tests = Program::new(std::env::current_exe().expect("the test's path")).args(filters).env(OVER_KNET, "1");
    let done = tests.timeout(Duration::from_secs(600)).run();
    let output = format!("{}{}", done.stdout, done.stderr);
    assert!(done.code() == Some(0), "{output}");
    for filter in filters {
        assert!(done.stdout.contains(filter), "no test matches {filter}:\n{output}");
    }
}
