//! Tests booth, which grants a ticket to only one of several clusters at a time. boothd links no corosync library; it
//! talks to pacemaker, which does.

use c_tests::compile::{compile_as, source};
use c_tests::lab::Engine;

use crate::pacemaker::pacemaker;
use crate::{await_output, cluster, installed, program, quorum, serve};

/// Two sites and an arbitrator. The second site does not run, but the first and the arbitrator are a majority.
const CONFIG: &str = "transport = UDP
port = 9929
site = 10.88.0.1
site = 10.88.0.2
arbitrator = 10.88.0.3
ticket = \"leave\"
  expire = 60
  timeout = 1
";
const RULE: &str = r#"<rsc_ticket id="r1" rsc="d1" ticket="leave" loss-policy="stop"/>"#;

#[test]
fn a_resource_runs_where_booth_grants_its_ticket() {
    if !installed(&["boothd", "booth", "pacemakerd", "crm_mon"]) {
        return;
    }
    let Some(lab) = cluster(Engine::Evensong, 3, 1, quorum("")) else { return };
    // Without this preloaded library, boothd would wait forever for its own address on newer kernels.
    let addresses = compile_as(&source("lab/addresses.c"), "shared", |command| _ = command.args(["-shared", "-fPIC"]));
    let booth = |what: &str| format!("env LD_PRELOAD={} {what} -c /run/booth.conf", addresses.display());
    let _pacemaker = pacemaker(&lab, &[1], RULE);
    let _booths = [1, 3].map(|number| {
        lab.node(number).write("/run/booth.conf", CONFIG);
        serve(&lab, number, &booth("boothd daemon -S"))
    });
    await_output(&lab, 1, &booth("booth list"), &["ticket: leave, leader: NONE"]);
    let state = "crm_mon -1 --inactive";
    await_output(&lab, 1, state, &["Online: [ node1 ]", "d1 (ocf:pacemaker:Dummy): Stopped"]);
    program(&lab, 1, &format!("{} leave", booth("booth grant -F"))).run().expect_success();
    await_output(&lab, 1, state, &["d1 (ocf:pacemaker:Dummy): Started node1"]);
    program(&lab, 1, &format!("{} leave", booth("booth revoke"))).run().expect_success();
    await_output(&lab, 1, state, &["d1 (ocf:pacemaker:Dummy): Stopped"]);
}
