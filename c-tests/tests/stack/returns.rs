//! Runs pacemaker while nodes join or return. A ring that lacks quorum or a node for only a moment would make it stop a
//! resource or fence a healthy node.

use std::thread::sleep;
use std::time::Duration;

use c_tests::lab::{Engine, Lab};
use c_tests::scenario::{config, Injector};
use c_tests::Running;
use evensong_contract::{Action, Cluster, Paths, Quorum, Step};

use crate::pacemaker::start_with;
use crate::{await_output, cluster, installed, shown};

const RUNS: usize = 10;
/// How many pacemakers run at once, in all runs together.
const PACEMAKERS: usize = 15;
/// Longer than the failure timeout, and than pacemaker needs to react to a change.
const SETTLE: Duration = Duration::from_secs(12);
/// Pacemaker's log, which has a line for each action that it starts.
const LOG: &str = "/run/pacemaker-log/log";

/// The resource prefers node 1. The fencing device is stopped, so a request for fencing only shows in the log.
const CIB: &str = r#"<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config><cluster_property_set id="options">
<nvpair id="o1" name="stonith-enabled" value="FENCING"/>
<nvpair id="o2" name="dc-deadtime" value="3s"/>
<nvpair id="o3" name="startup-fencing" value="false"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="d1" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="m"><nvpair id="m1" name="requires" value="quorum"/></meta_attributes></primitive>
<primitive id="f1" class="stonith" type="fence_none">
<meta_attributes id="n"><nvpair id="n1" name="target-role" value="Stopped"/></meta_attributes></primitive>
</resources><constraints><rsc_location id="l" rsc="d1" node="node1" score="INFINITY"/></constraints>
</configuration><status/></cib>
"#;

struct Stack {
    pacemakers: Vec<Running>,
    lab: Lab,
    injector: Injector,
}

impl Stack {
    /// Pacemaker runs on the first `active` nodes, and the others only vote.
    fn start(layout: Cluster, active: usize, fencing: bool) -> Option<Stack> {
        let lab = cluster(Engine::Evensong, layout.nodes, layout.nodes, config(&layout))?;
        let cib = CIB.replace("FENCING", &fencing.to_string());
        let start = |number: usize| {
            lab.node(number).shell("mkdir -m 777 /run/pacemaker-log");
            start_with(&lab, number, &cib, &format!("env PCMK_logfile={LOG} pacemakerd"))
        };
        let pacemakers = Vec::from_iter((1..=active).map(start));
        await_output(&lab, 1, "crm_mon -1", &[&online(active), "Started node1"]);
        Some(Stack { pacemakers, lab, injector: Injector::new(&layout, Engine::Evensong) })
    }

    fn take(&mut self, action: Action, then_wait: Duration) {
        self.injector.take(&self.lab, &[Step { at: Duration::ZERO, action }]);
        sleep(then_wait);
    }

    fn logged(&self, node: usize, words: &str) -> usize {
        shown(&self.lab, node, &format!("cat {LOG}")).matches(words).count()
    }

    /// How often any node has asked for fencing.
    fn fencing_requests(&self) -> usize {
        (1..=self.pacemakers.len()).map(|node| self.logged(node, "Requesting fencing")).sum()
    }

    /// How often the resource has been started and stopped on node 1.
    fn operations(&self) -> [usize; 2] {
        ["start", "stop"].map(|action| self.logged(1, &format!("Result of {action} operation for d1")))
    }
}

/// The line of `crm_mon` if the first `active` nodes are online.
fn online(active: usize) -> String {
    format!("Online: [ {}]", String::from_iter((1..=active).map(|node| format!("node{node} "))))
}

fn repeat(layout: Cluster, active: usize, fencing: bool, run: fn(Stack)) {
    if !installed(&["pacemakerd", "crm_mon"]) {
        return;
    }
    for batch in [(); RUNS].chunks((PACEMAKERS / active).min(RUNS / 2)) {
        std::thread::scope(|scope| {
            batch.iter().for_each(|()| _ = scope.spawn(|| Stack::start(layout, active, fencing).map(run)))
        });
    }
}

#[test]
#[ignore = "takes two minutes: make test-stack"]
fn a_node_that_joins_a_survivor_stops_no_resource() {
    repeat(Cluster::new(3), 2, false, |mut stack| {
        stack.take(Action::PowerOff(3), Duration::ZERO);
        stack.take(Action::PowerOff(2), SETTLE);
        await_output(&stack.lab, 1, "crm_mon -1 --inactive", &["WITHOUT quorum", "Dummy): Stopped"]);
        stack.take(Action::Override { node: 1, votes: 1 }, Duration::ZERO);
        await_output(&stack.lab, 1, "crm_mon -1", &["partition with quorum", "Started node1"]);
        stack.take(Action::Start(2), SETTLE);
        stack.lab.wait_for_ring(&[1, 2]);
        assert_eq!(stack.operations(), [2, 1], "only the power failure may stop the resource");
    });
}

#[test]
#[ignore = "takes two minutes: make test-stack"]
fn a_node_that_boots_in_time_to_replace_a_failed_one_keeps_the_resource_running() {
    repeat(Cluster::new(3), 2, false, |mut stack| {
        stack.take(Action::PowerOff(3), SETTLE);
        stack.take(Action::PowerOff(2), Duration::from_secs(1));
        stack.take(Action::Start(3), SETTLE * 3 / 2);
        stack.lab.wait_for_ring(&[1, 3]);
        assert_eq!(stack.operations(), [1, 0]);
    });
}

#[test]
#[ignore = "takes two minutes: make test-stack"]
fn a_resumed_node_of_two_does_not_ask_for_fencing() {
    let layout = Cluster { quorum: Quorum { two_node: true, ..Quorum::default() }, ..Cluster::new(2) };
    repeat(layout, 2, true, |mut stack| {
        stack.take(Action::Pause(2), SETTLE);
        await_output(&stack.lab, 1, &format!("cat {LOG}"), &["Requesting fencing (reboot) of node node2"]);
        stack.take(Action::Resume(2), SETTLE);
        stack.lab.wait_for_ring(&[1, 2]);
        assert_eq!(stack.logged(2, "Requesting fencing (reboot) of node node1"), 0);
    });
}

#[test]
#[ignore = "takes four minutes: make test-stack"]
fn an_outage_of_the_switch_fences_nobody() {
    const NODES: usize = 5;
    repeat(Cluster::new(NODES), NODES, true, |mut stack| {
        let all = Cluster::new(NODES).all();
        stack.take(Action::Loss(100, Paths::between(all, all)), Duration::from_secs(14));
        await_output(&stack.lab, 1, "corosync-quorumtool -s", &["Quorate: No"]);
        stack.take(Action::Loss(0, Paths::between(all, all)), SETTLE);
        await_output(&stack.lab, 1, "crm_mon -1", &["partition with quorum", &online(NODES), "Started node1"]);
        assert_eq!(stack.fencing_requests(), 0, "{}", stack.lab.log_tails());
    });
}

#[test]
#[ignore = "takes two minutes: make test-stack"]
fn a_pause_of_all_machines_stops_no_resource() {
    repeat(Cluster::new(3), 3, true, |mut stack| {
        (1..=3).for_each(|node| stack.take(Action::Pause(node), Duration::ZERO));
        sleep(SETTLE);
        (1..=3).for_each(|node| stack.take(Action::Resume(node), Duration::from_secs(1)));
        sleep(SETTLE);
        await_output(&stack.lab, 1, "crm_mon -1", &["partition with quorum", &online(3), "Started node1"]);
        assert_eq!((stack.operations(), stack.fencing_requests()), ([1, 0], 0), "{}", stack.lab.log_tails());
    });
}

/// Nodes 2 and 3 share a datastore that stalls for longer than the failure timeout. Node 1 keeps running without quorum.
#[test]
#[ignore = "takes two minutes: make test-stack"]
fn a_pause_of_two_machines_of_three_fences_nobody() {
    repeat(Cluster::new(3), 3, true, |mut stack| {
        stack.take(Action::Pause(2), Duration::ZERO);
        stack.take(Action::Pause(3), SETTLE);
        stack.take(Action::Resume(2), Duration::from_secs(2));
        stack.take(Action::Resume(3), SETTLE);
        assert_eq!(stack.fencing_requests(), 0, "{}", stack.lab.log_tails());
        await_output(&stack.lab, 1, "crm_mon -1", &["partition with quorum", &online(3), "Started node1"]);
    });
}
