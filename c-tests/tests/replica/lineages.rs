//! A directory belongs to one lineage: it cannot replace the state of another cluster, and it stays valid when its own
//! cluster gets another name or other addresses.

use std::fs;
use std::path::Path;

use c_tests::lab::{address, link_address, Config, Engine, Lab};
use c_tests::Daemon;
use evensong_types::cs_error_t;

use crate::files::exchange;
use crate::store::*;
use crate::{cluster, config, ALL};

const CONFIG_FILE: &str = "/etc/corosync/corosync.conf";

/// Gives node 1 the directory of a trial cluster, with row 99 in a later history. Returns that history.
pub fn bring_trial_directory(directories: &Directories) -> u64 {
    let trial = directories.beside("trial");
    let daemon = Daemon::start();
    let mut store = Store::ready(alone(&daemon, &trial));
    store.add([99]);
    let history = store.number("history");
    store.stop();
    exchange(&directories.of(1), &trial, &directories.beside("replaced"));
    history
}

/// The replica stops, and names both histories and the way to follow the group.
#[track_caller]
pub fn expect_foreign(mut store: Store, histories: [u64; 2]) {
    let status = store.await_stop();
    for history in histories {
        status.expect_words(&format!("history {history} "));
    }
    status.expect_words("rename the directory and start the replica again");
    store.stop();
}

/// The rows that a directory of node 1 has in a cluster of its own.
pub fn rows_in(directory: &Path) -> Vec<u64> {
    let daemon = Daemon::start();
    let mut store = Store::ready(alone(&daemon, directory));
    assert_eq!(store.number("directory"), DIRECTORY_INTACT);
    store.rows()
}

#[test]
fn a_directory_from_a_trial_cluster_is_refused_and_keeps_its_rows() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [first, mut second, mut third] = Store::group(ALL.map(program));
    second.add(1..=100);
    first.stop();
    let foreign = bring_trial_directory(&directories);

    expect_foreign(Store::start(program(1)), [foreign, second.number("history")]);
    third.add([101]);
    for store in [&mut second, &mut third] {
        assert_eq!(store.rows(), Vec::from_iter(1..=101));
        assert_eq!(store.number("losses"), STARTS_EMPTY);
    }

    let renamed = directories.beside("renamed");
    fs::rename(directories.of(1), &renamed).expect("a directory");
    expect_no_loss(&mut [Store::ready(program(1))], &Vec::from_iter(1..=101));
    assert_eq!(rows_in(&renamed), [99]);
}

#[test]
fn two_lineages_wait_until_one_has_a_majority() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let mut stores = Store::group(ALL.map(program));
    stores[1].add([1, 2]);
    let own = stores[1].number("history");
    drop(stores);
    let foreign = bring_trial_directory(&directories);

    let [first, mut second] = [1, 2].map(|node| Store::start(program(node)));
    let status = second.await_status("waiting", WAIT_LINEAGES);
    for history in [own, foreign] {
        status.expect_words(&history.to_string());
    }
    assert!(second.ask("add 3").starts_with(&error(cs_error_t::CS_ERR_TRY_AGAIN)));

    let third = Store::ready(program(3));
    expect_foreign(first, [foreign, own]);
    second.run("ready");
    expect_no_loss(&mut [second, third], &[1, 2]);
}

fn reload_first(lab: &Lab, config: &Config) {
    lab.configure_node(1, config);
    lab.node(1).tool("corosync-cfgtool -R");
}

#[test]
fn an_isolated_node_that_has_shrunk_its_nodelist_is_refused_when_it_returns() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, mut second, mut third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    first.add([1]);
    lab.split(&[&[1], &[2, 3]]);
    lab.wait_for_ring(&[1]);
    lab.wait_for_ring(&[2, 3]);
    second.await_status("members", 2);
    second.run("ready");
    second.add([2]);

    reload_first(&lab, &config().members(&[1]));
    first.await_status("losses", STARTS_EMPTY | RESTARTS);
    first.run("ready");
    first.add([99]);
    let histories = [first.number("history"), second.number("history")];
    reload_first(&lab, &config());
    lab.heal();
    lab.wait_for_ring(&ALL);

    expect_foreign(first, histories);
    for store in [&mut second, &mut third] {
        store.run("ready");
        assert_eq!(store.rows(), [1, 2]);
        assert_eq!(store.number("losses"), STARTS_EMPTY);
    }
    assert_eq!(rows_in(&directories.of(1)), [1, 99]);
}

/// Starts or restarts all daemons with this configuration file.
fn restart_with(lab: &Lab, text: &str) {
    for node in lab.nodes() {
        node.kill();
        node.write(CONFIG_FILE, text);
    }
    lab.start(&ALL, Engine::Evensong);
}

#[test]
fn a_renamed_cluster_keeps_its_rows() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let start = || Store::group(ALL.map(|node| directories.program(&lab, node)));
    start()[0].add([1, 2]);

    let text = fs::read_to_string(lab.node(1).path(CONFIG_FILE)).expect("a file");
    restart_with(&lab, &text.replace("cluster_name: lab", "cluster_name: renamed"));
    lab.wait_for_ring(&ALL);
    assert!(lab.node(1).tool("corosync-cmapctl -g totem.cluster_name").contains("renamed"));
    expect_no_loss(&mut start(), &[1, 2]);
}

/// The file without its `nodeid` keys, so that each id is derived from an address.
fn without_ids(config: &Config) -> String {
    let text = config.text(ALL.len());
    Vec::from_iter(text.split_inclusive('\n').filter(|line| !line.contains("nodeid"))).concat()
}

/// Moves each node of a configuration file to its address in the lab's second network.
fn renumbered(mut text: String) -> String {
    for node in ALL {
        text = text.replace(&address(node), &link_address(node, 1));
    }
    text
}

#[test]
fn after_a_change_of_all_addresses_the_advised_node_ids_bring_the_rows_back() {
    let Some(lab) = Lab::new(3) else { return };
    // This creates the second network.
    lab.configure(config().links(&[0, 1]));
    let mut udpu = config().transport("udpu");
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    restart_with(&lab, &without_ids(&udpu));
    Store::group(ALL.map(program))[0].add([1, 2]);

    restart_with(&lab, &renumbered(without_ids(&udpu)));
    for node in ALL {
        let answer = program(node).run().stdout;
        assert!(answer.starts_with(&error(cs_error_t::CS_ERR_ACCESS)), "{answer}");
        assert!(answer.contains("keep the directory"), "{answer}");
        let (_, advice) = answer.split_once("set `nodeid: ").unwrap_or_else(|| panic!("no advice: {answer}"));
        let (id, _) = advice.split_once('`').expect("the end of the setting");
        udpu = udpu.id(node, id.parse().expect("a node id"));
    }

    restart_with(&lab, &renumbered(udpu.text(ALL.len())));
    expect_no_loss(&mut Store::group(ALL.map(program)), &[1, 2]);
}
