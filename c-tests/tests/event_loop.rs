//! The daemon's event loop never blocks, and no permitted use of a service delays the token for long.
//!
//! The tests run the workloads of `c/lab/heavy.c`, and require every loop iteration to take less than a tenth of the
//! token timeout.

use std::path::PathBuf;
use std::time::Duration;

use c_tests::compile::{compile_as, source, Against};
use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Lab, Node};
use c_tests::stage;

/// corosync's default token timeout.
const TOKEN_MS: u32 = 3000;
/// The margin for `c_tests::timed`, which repeats a failed test if the host stalled this long. It is a third of the
/// longest permitted iteration.
const STALL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(300);
const QUORUM: &str = "quorum {\n provider: corosync_votequorum\n}";

/// Asserts that the longest iteration since the last call took less than a tenth of the token timeout. Then resets that
/// statistic through `stats.clear.schedmiss`, which clears it too. `during` names the workload in the output.
#[track_caller]
fn assert_responsive(node: &Node, during: &str) {
    let longest = node.stat("stats.loop.longest_iteration_us");
    println!("{during}: {longest} µs on node {}", node.number());
    assert!((1..u64::from(TOKEN_MS) * 100).contains(&longest), "{during}: {longest} µs\n{}", node.log());
    node.tool("corosync-cmapctl -m stats -s stats.clear.schedmiss u8 1");
}

/// Creates `count` veth pairs that have nothing to do with the cluster.
fn add_interfaces(node: &Node, count: usize) {
    node.shell(&format!("seq {count} | sed 's/.*/link add t& up type veth peer name u&/' | ip -batch -"));
}

/// Among other faults, this guards against readers of a large checkpoint making their node lose the token, and against
/// interface events blocking the event loop.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_no_iteration_takes_a_tenth_of_the_token_timeout() {
    c_tests::timed(STALL, || {
        heavy_use(
            "vector delete ckpt msg evt retained lck cpg evs evs-short evs-medium cmap trackers connections",
            "delete",
        );
        for transport in ["knet", "udpu"] {
            interface_events_while_the_kernel_holds_its_lock(transport);
        }
    });
}

#[test]
#[ignore = "takes a minute: make verify"]
fn timed_iterations_stay_short_with_the_most_checkpoint_sections() {
    c_tests::timed(STALL, || {
        heavy_use("sections list", "delete");
    });
}

#[test]
#[ignore = "takes a minute: make verify"]
fn timed_iterations_stay_short_when_a_full_window_goes_to_the_most_readers() {
    c_tests::timed(STALL, || {
        heavy_use("evs-window", "lck");
    });
}

#[test]
#[ignore = "takes a minute: make verify"]
fn timed_iterations_stay_short_when_full_queues_and_channels_merge() {
    c_tests::timed(STALL, || {
        let Some(lab) = Lab::new(2) else { return };
        lab.configure(Config::default().knet().token(TOKEN_MS).realtime().section(QUORUM));
        let heavy = compile_heavy();
        lab.cut(1, 2);
        lab.start(&[1, 2], Evensong);
        let mut sides = [1, 2].map(|number| lab.node(number).client(&heavy).arg("merge").timeout(TIMEOUT).spawn());
        for (side, node) in sides.iter_mut().zip(lab.nodes()) {
            assert_eq!(side.line_within(TIMEOUT).as_deref(), Some("full"));
            assert_responsive(node, "filling");
        }
        lab.heal();
        for side in sides {
            side.finish().expect_success();
        }
        lab.nodes().iter().for_each(|node| assert_responsive(node, "merge"));
    });
}

fn compile_heavy() -> PathBuf {
    compile_as(&source("lab/heavy.c"), "heavy", |cc| {
        Against::Staged.arguments(&stage::usr(), cc);
        cc.args(["-lSaCkpt", "-lSaEvt", "-lSaLck", "-lSaMsg"]);
    })
}

/// Runs the workloads named in `before`, restarts node 2 so that it receives the state of the SA Forum services, and
/// runs the workloads named in `after`.
fn heavy_use(before: &str, after: &str) {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().knet().token(TOKEN_MS).realtime().section(QUORUM));
    let heavy = compile_heavy();
    let run = |name| {
        lab.node(1).client(&heavy).arg(name).timeout(TIMEOUT).run().expect_success();
        lab.nodes().iter().for_each(|node| assert_responsive(node, name));
    };
    let ring = lab.form(&[Evensong; 2]);
    before.split(' ').for_each(run);
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    // A checkpoint from one of the workloads still exists, because its retention time has not expired. The restarted
    // node therefore gets it by state transfer.
    lab.node(2).stop();
    lab.node(2).restart();
    lab.wait_for_ring(&[1, 2]);
    lab.node(2).client(&heavy).arg("lck").run().expect_success();
    lab.nodes().iter().for_each(|node| assert_responsive(node, "state transfer"));
    after.split(' ').for_each(run);
}

fn interface_events_while_the_kernel_holds_its_lock(transport: &str) {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().transport(transport).token(TOKEN_MS).realtime());
    let shim = compile_as(&source("lab/slow_netlink.c"), "preload", |cc| _ = cc.args(["-shared", "-fPIC", "-ldl"]));
    let node = lab.node(2);
    lab.node(1).start(Evensong);
    node.launch_program(Evensong, node.program(Evensong.path()).env("LD_PRELOAD", &shim));
    node.ready();
    let ring = lab.wait_for_ring(&[1, 2]);
    // While /run/rtnl exists, the shim blocks the daemon's netlink requests, as if the kernel's RTNL lock were held.
    node.shell("touch /run/rtnl; ip link add one up type veth peer name other; sleep 0.5");
    assert_responsive(node, "an interface event");
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);

    // The notifications overflow the paused daemon's netlink socket, so the one about the removal of its address is
    // lost. The daemon can learn of the removal only by a netlink request, which waits until /run/rtnl is gone.
    node.pause();
    add_interfaces(node, 100);
    node.shell("ip address flush dev eth0");
    node.resume();
    // The daemon must answer a client while that request is blocked.
    node.tool("corosync-cmapctl -g totem.version");
    let fault = "is not on any interface that is up";
    assert!(!node.log().contains(fault) && !node.log().contains("interface is down"), "{}", node.log());
    node.shell("rm /run/rtnl");
    node.wait_for_log(if transport == "knet" { fault } else { "The network interface is down" });
}

#[test]
fn unrelated_interfaces_start_no_mtu_search() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().knet().token(TOKEN_MS));
    // Wait for the carrier of each node's own interface first. The kernel reports it up to a second late, and that
    // report, unlike one about an unrelated interface, does start an MTU search.
    let has_carrier = |node: &Node| node.shell("ip link show eth0").contains("state UP");
    lab.wait_until("the interfaces are up", || lab.nodes().iter().all(has_carrier));
    lab.form(&[Evensong; 2]);
    lab.wait_for_links();
    let node = lab.node(1);
    // The probe counter that is compared below includes the replies to the peer's probes, so the MTU search must have
    // ended on both nodes.
    let mtus = || [node.stat("stats.knet.node2.link0.mtu"), lab.node(2).stat("stats.knet.node1.link0.mtu")];
    lab.wait_until("both searches have ended", || mtus().iter().all(|mtu| *mtu > 1400));
    // Synchronization and the health summaries send large frames, and the first ping after a large frame is accompanied
    // by an MTU probe. Wait until those probes are over.
    let record = |(at, of)| lab.node(at).tool(&format!("corosync-cmapctl -m stats -g stats.health.nodes.{of}"));
    let has_summary = |pair| record(pair).contains(r#""version":""#);
    lab.wait_until("the summaries have arrived", || [(1, 2), (2, 1)].into_iter().all(has_summary));
    let pings =
        || [(1, 2), (2, 1)].map(|(at, to)| lab.node(at).stat(&format!("stats.knet.node{to}.link0.tx_ping_packets")));
    let before = pings();
    lab.wait_until("two more pings", || pings().iter().zip(before).all(|(now, before)| *now >= before + 2));
    let probes = node.stat("stats.knet.node2.link0.tx_pmtu_packets");
    add_interfaces(node, 5);
    node.shell("for n in 1 2 3 4 5; do ip link set u$n up; sleep 0.1; ip link set u$n down; done");
    assert_eq!(node.stat("stats.knet.node2.link0.tx_pmtu_packets"), probes);
}
