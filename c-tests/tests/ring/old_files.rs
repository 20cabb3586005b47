//! Rings from the configuration files of openais and corosync 1, which have no nodelist.

use c_tests::lab::{Config, Engine, Group, Lab};

use super::addresses::run;

const FILE: &str = "/etc/corosync/corosync.conf";
const ALL: [usize; 3] = [1, 2, 3];

/// A configuration in the old format, with these lines in `totem` and `interface`. In the arguments, `;` separates
/// lines.
fn old_file(totem: &str, interface: &str) -> String {
    format!(
        "compatibility: whitetank;totem {{;version: 2;token: 1000;{totem};\
         interface {{;ringnumber: 0;bindnetaddr: 10.88.0.0;mcastport: 5405;{interface};}};}};\
         quorum {{;provider: corosync_votequorum;expected_votes: 3;}};amf {{;mode: disabled;}};\
         logging {{;to_stderr: yes;to_syslog: no;}};system {{;sched_rr: no;}};"
    )
    .replace(';', "\n")
}

fn members() -> String {
    ALL.map(|number| format!("member {{;memberaddr: 10.88.0.{number};}}")).join(";")
}

/// Checks that all nodes deliver messages in one order across a reload and a restart, and that the commands name the
/// nodes.
fn exercise(lab: &Lab) {
    lab.wait_for_ring(&ALL);
    let mut group = Group::join(lab, "old", &ALL);
    group.talk(&[0, 1, 2], 300, 0);
    assert_eq!(run(lab.node(1), "corosync-cfgtool -R").0, Some(0), "{}", lab.node(1).log());
    group.wait_for_messages(&[0, 1, 2], 200);
    for command in ["corosync-quorumtool -s -i", "corosync-cfgtool -n", "evensong status"] {
        let (code, text) = run(lab.node(1), command);
        assert!(code == Some(0) && text.contains("10.88.0.3"), "{command}: {text}");
    }
    lab.node(2).kill();
    group.wait_for_members(&[0, 2]);
    let (code, text) = run(lab.node(1), "evensong status");
    assert!(code == Some(3) && text.contains("10.88.0.2"), "{text}");
    lab.node(2).restart();
    let present = [0, 2, group.add(lab.node(2))];
    group.wait_for_members(&present);
    group.settle(&present);
    group.check();
}

#[test]
fn multicast_nodes_find_each_other_and_take_ids_from_their_addresses() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(
        ALL.into_iter().fold(Config::default(), |config, number| config.id(number, 0x0a58_0000 + number as u32)),
    );
    let text = old_file("secauth: off", "mcastaddr: 226.94.1.1");
    lab.nodes().iter().for_each(|node| node.write(FILE, &text));
    lab.node(1).shell(&format!("mkdir -p /etc/ais && mv {FILE} /etc/ais/openais.conf"));
    lab.node(1).launch_executable(Engine::Evensong, &c_tests::stage::usr().join("sbin/aisexec"));
    lab.node(1).wait_for_log("Members[1]");
    assert_eq!(run(lab.node(1), "corosync-quorumtool -s").0, Some(2), "1 of 3 votes must not give quorum");
    lab.start(&[2, 3], Engine::Evensong);
    exercise(&lab);
}

#[test]
fn members_learn_each_others_ids_and_refuse_a_duplicate() {
    let Some(lab) = Lab::new(3) else { return };
    let start = |number: usize, id: u32| {
        lab.node(number).write(FILE, old_file(&format!("secauth: off;transport: udpu;nodeid: {id}"), &members()));
        lab.node(number).start(Engine::Evensong);
    };
    start(1, 1);
    start(2, 2);
    lab.wait_for_ring(&[1, 2]);
    start(3, 2);
    lab.node(1).wait_for_log("from 10.88.0.3: node id 2 is in use");
    lab.wait_for_ring(&[1, 2]);
    start(3, 3);
    exercise(&lab);
}

/// The daemon refuses an old file that asks for the old encryption. After `evensong config upgrade` has converted the
/// file, the nodes form an encrypted ring with corosync.
#[test]
fn a_refused_file_forms_an_encrypted_ring_with_corosync_after_the_upgrade() {
    let Some(lab) = Lab::new(3).filter(|_| Engine::Corosync.is_available()) else { return };
    for node in lab.nodes() {
        node.write("/etc/corosync/authkey", [7; 128]);
        node.shell("chmod 400 /etc/corosync/authkey");
        // The file does not set `secauth`. That option was on by default in openais and corosync 1, so the file asks
        // for the encryption of those releases.
        node.write("/run/old.conf", old_file("transport: udpu", &members()));
        let (code, text) = run(node, "evensongd -f -c /run/old.conf");
        assert!(code == Some(8) && text.contains("evensong config upgrade"), "{text}");
        assert_eq!(run(node, &format!("evensong config upgrade /run/old.conf > {FILE}")).0, Some(0));
        assert_eq!(run(node, "evensongd -t --strict"), (Some(0), String::new()));
    }
    lab.form(&[Engine::Evensong, Engine::Evensong, Engine::Corosync]);
    lab.node(1).wait_for_log("aes256/sha256");
}
