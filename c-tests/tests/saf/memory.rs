//! A node with little memory survives what the clients of other nodes store.

use std::time::Duration;

use c_tests::compile::{compile_as, source, Against};
use c_tests::stage;

#[test]
fn a_large_checkpoint_ends_no_daemon() {
    let Some(lab) = crate::stable_cluster() else { return };
    let heavy = compile_as(&source("lab/heavy.c"), "heavy-saf", |cc| {
        Against::Staged.arguments(&stage::usr(), cc);
        cc.args(["-lSaCkpt", "-lSaEvt", "-lSaLck", "-lSaMsg"]);
    });
    let small = lab.node(3);
    // Limit the daemon's address space to its current size plus 50 MB.
    let limit = "$(awk '/VmSize/ { print $2 * 1024 + 50000000 }' /proc/$pid/status)";
    small.shell(&format!("pid=$(pidof evensongd); prlimit --pid $pid --as={limit}"));
    lab.node(1).client(&heavy).arg("ckpt").timeout(Duration::from_secs(120)).run().expect_success();
    assert!(small.is_running(), "{}", small.log());
    small.wait_for_log("Not enough memory for the SA Forum replica");
    lab.wait_for_ring(&[1, 2, 3]);
    let status = || lab.node(1).program(stage::usr().join("bin/evensong")).arg("status").run();
    lab.wait_until("another node's status names the withdrawal", || {
        let shown = status();
        shown.code() == Some(3) && shown.stdout.contains("The SA Forum services are off")
    });
    assert!(status().stdout.contains("Raise the daemon's memory limit"));
    // The new process does not have the limit.
    small.stop();
    small.restart();
    lab.wait_for_ring(&[1, 2, 3]);
    lab.wait_until("the withdrawal has ended", || {
        let shown = status().stdout;
        shown.contains("3 of 3 nodes online") && !shown.contains("The SA Forum services are off")
    });
}
