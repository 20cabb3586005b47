//! Runs pacemaker on three nodes: a resource moves when its node fails, stops without quorum, and starts again when
//! quorum returns.

use c_tests::lab::{Engine, Lab};
use c_tests::Running;

use crate::{assert_evensong_libraries, await_output, cluster, installed, quorum, serve, shown};

/// The initial pacemaker configuration. It lowers `dc-deadtime`, since pacemaker would otherwise wait 20 s for an
/// existing designated controller (DC).
const CIB: &str = r#"<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
<configuration><crm_config><cluster_property_set id="options">
<nvpair id="o1" name="stonith-enabled" value="false"/>
<nvpair id="o2" name="no-quorum-policy" value="stop"/>
<nvpair id="o3" name="dc-deadtime" value="3s"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="d1" class="ocf" provider="pacemaker" type="Dummy">
<operations><op id="d1-monitor" name="monitor" interval="10s"/></operations></primitive>
</resources><constraints/></configuration><status/></cib>
"#;
const ALL: &str = "Online: [ node1 node2 node3 ]";

/// Starts pacemaker on these nodes, with these constraints.
pub fn pacemaker(lab: &Lab, numbers: &[usize], constraints: &str) -> Vec<Running> {
    let cib = CIB.replace("<constraints/>", &format!("<constraints>{constraints}</constraints>"));
    numbers.iter().map(|number| start_with(lab, *number, &cib, "pacemakerd")).collect()
}

/// Installs a CIB on a node, and runs the command that starts pacemaker.
pub fn start_with(lab: &Lab, number: usize, cib: &str, command: &str) -> Running {
    let file = "/var/lib/pacemaker/cib/cib.xml";
    lab.node(number).write(file, cib);
    lab.node(number).shell(&format!("chown hacluster:haclient {file}; chmod 600 {file}"));
    serve(lab, number, command)
}

/// The node on which the resource runs, according to node `number`.
pub fn resource_node(lab: &Lab, number: usize) -> Option<usize> {
    let text = shown(lab, number, "crm_resource -r d1 -W");
    text.split("running on: node").nth(1)?.split(' ').next()?.parse().ok()
}

#[test]
fn a_resource_runs_moves_and_stops_without_quorum() {
    if !installed(&["pacemakerd", "crm_mon", "crm_resource"]) {
        return;
    }
    let Some(lab) = cluster(Engine::Evensong, 3, 3, quorum("")) else { return };
    let _running = pacemaker(&lab, &[1, 2, 3], "");
    await_output(
        &lab,
        1,
        "crm_mon -1",
        &["Current DC: node", "partition with quorum", ALL, "d1 (ocf:pacemaker:Dummy): Started node"],
    );
    (1..=3).for_each(|number| assert_evensong_libraries(&lab, number));
    assert_eq!(shown(&lab, 2, "crm_node -l"), "1 node1 member 2 node2 member 3 node3 member");
    assert_eq!(shown(&lab, 2, "crm_node -p"), "node1 node2 node3");
    assert_eq!(shown(&lab, 2, "crm_node -q"), "1");
    assert!(
        shown(&lab, 2, "/usr/sbin/corosync-cfgtool -H").contains("Could not shutdown (error = 10)"),
        "pacemaker must veto the shutdown"
    );

    let first = resource_node(&lab, 1).expect("the resource runs");
    let (other, third) = (first % 3 + 1, (first + 1) % 3 + 1);
    lab.node(first).kill();
    await_output(
        &lab,
        other,
        "crm_mon -1",
        &[&format!("OFFLINE: [ node{first} ]"), "d1 (ocf:pacemaker:Dummy): Started node"],
    );
    assert_ne!(resource_node(&lab, other), Some(first));
    assert_eq!(shown(&lab, other, "crm_node -q"), "1");
    lab.node(first).restart();
    await_output(&lab, other, "crm_mon -1", &[ALL, "d1 (ocf:pacemaker:Dummy): Started node"]);
    await_output(&lab, first, "crm_mon -1", &[ALL]);

    lab.split(&[&[1], &[2], &[3]]);
    for number in [first, other, third] {
        await_output(
            &lab,
            number,
            "crm_mon -1 --inactive",
            &["partition WITHOUT quorum", "d1 (ocf:pacemaker:Dummy): Stopped"],
        );
        assert_eq!(shown(&lab, number, "crm_node -q"), "0");
    }
    lab.heal();
    await_output(&lab, 3, "crm_mon -1", &["partition with quorum", ALL, "d1 (ocf:pacemaker:Dummy): Started node"]);
    assert_eq!(shown(&lab, 3, "crm_node -q"), "1");
}
