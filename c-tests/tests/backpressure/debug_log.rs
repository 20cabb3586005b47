//! What the debug log says about flow control.

use c_tests::lab::Engine::Evensong;

use crate::client::{group, Api};
use crate::{defaults, limits, ring, NEVER};

#[test]
fn the_debug_log_names_the_slow_reader_and_the_blocked_sender() {
    let Some(lab) = ring(&[Evensong; 2], defaults().debug().section(&limits(1, 64, NEVER))) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "bulk", [1, 2]);
    let sending = sender.state().pid;
    let reading = reader.run("stall").pid;
    sender.flood(1000, 60_000);

    let starts = format!("Flow control starts for group \"bulk\": process {reading} on node 2 reads too slowly");
    lab.node(2).wait_for_log(&format!("{starts}, and has a backlog of"));
    lab.node(1).wait_for_log(&starts);
    lab.node(1).wait_for_log(&format!(
        "Process {sending} is blocked from sending by the backlog of process {reading} on node 2"
    ));

    reader.run("read 0");
    lab.node(1).wait_for_log(&format!("process {reading} on node 2 no longer blocks it"));
    lab.node(1).wait_for_log(&format!("Process {sending} may send again after"));
}
