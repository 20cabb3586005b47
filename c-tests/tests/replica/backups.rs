//! An operator's commands on a replica's files: `evensong replica backup`, `inspect`, `restore` and `recover`.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{chown, MetadataExt};
use std::path::{Path, PathBuf};

use c_tests::lab::{Engine, Lab};
use c_tests::{stage, Daemon, Finished, Program};
use evensong_client::Map;
use nix::sys::signal::Signal;
use serde_json::{json, Value};

use crate::operation::await_group;
use crate::store::*;
use crate::{cluster, config, numbers, on, ALL, TIMEOUT};

/// The command with its paths, and without a daemon.
fn replica(verb: &str, paths: &[&Path]) -> Program {
    Program::new(stage::usr().join("bin/evensong")).args(["replica", verb]).args(paths).timeout(TIMEOUT)
}

/// The command for a backup, as a client of the replica's daemon.
fn backup_command(evensong: Program, directory: &Path, file: &Path) -> Program {
    evensong.args(["replica", "backup"]).args([directory, file]).timeout(2 * TIMEOUT)
}

/// The command `evensong` for a single daemon.
fn evensong(daemon: &Daemon) -> Program {
    daemon.client(&stage::usr().join("bin/evensong"))
}

/// Takes a backup that the running replica confirms.
#[track_caller]
fn backup(evensong: Program, directory: &Path, file: &Path) {
    assert_eq!(backup_command(evensong, directory, file).run().expect_success().stderr, "");
}

/// The command has written a valid `file`, and has said why that may lack updates.
#[track_caller]
fn expect_doubt(done: &Finished, file: &Path, words: &str) {
    assert!(done.code() == Some(3) && done.stderr.contains("may lack updates"), "{done:?}");
    assert!(done.stderr.contains(words), "{done:?}");
    assert!(inspect(file)["damage"].is_null());
}

/// Takes a backup of a stopped replica.
#[track_caller]
pub fn backup_stopped(directory: &Path, file: &Path) {
    expect_doubt(&replica("backup", &[directory, file]).run(), file, "no replica runs");
}

pub fn restore(file: &Path, directory: &Path, node: u64) -> Finished {
    replica("restore", &[file, directory]).args(["--yes", "--node", &node.to_string()]).run()
}

/// The output of `inspect`, which must match the schema.
fn inspect(path: &Path) -> Value {
    let done = replica("inspect", &[path]).arg("--json").run();
    let value: Value = serde_json::from_str(&done.stdout).unwrap_or_else(|_| panic!("{done:?}"));
    assert_eq!(done.code(), Some(if value["damage"].is_null() { 0 } else { 3 }), "{done:?}");
    let printed = Program::new(stage::usr().join("bin/evensong")).arg("schema").run();
    let mut schema: Value = serde_json::from_str(&printed.stdout).expect("JSON");
    schema["$ref"] = json!("#/$defs/inspection");
    assert!(jsonschema::is_valid(&schema, &value), "{value}");
    value
}

/// The numbers of a stamp or a rank in the output of `inspect`.
fn dotted(path: &Path, field: &str) -> Vec<u64> {
    let inspection = inspect(path);
    let text = inspection["state"][field].as_str().unwrap_or_else(|| panic!("{inspection}"));
    text.split('.').map(|number| number.parse().expect("a number")).collect()
}

fn node_of(path: &Path) -> u64 {
    inspect(path)["node"].as_u64().expect("a node")
}

fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        files.insert(path.clone(), fs::read(path).unwrap_or_default());
    }
    files
}

#[track_caller]
fn expect_refusal(done: &Finished, words: &str) {
    assert!(done.code() == Some(1) && done.stderr.contains(words), "{done:?}");
}

/// A recovered group needs quorum again once it has a majority, and quorum can follow the ring by the failure timeout.
fn await_quorum(lab: &Lab, nodes: &[usize]) {
    lab.wait_for_ring(nodes);
    lab.wait_until("quorum", || nodes.iter().all(|node| on(lab, *node).quorum().expect("a daemon").quorate));
}

/// Starts a replica whose directory has updates that its group lacks. It must stop, and keep them.
fn expect_to_stop_and_keep(lab: &Lab, directories: &Directories, node: usize) {
    let before = dotted(&directories.of(node), "log_end");
    let mut store = Store::start(directories.program(lab, node));
    let answer = store.ask("ready");
    assert!(answer.contains("has stopped"), "{answer}");
    store.stop();
    assert_eq!(dotted(&directories.of(node), "log_end"), before);
}

#[test]
fn a_group_under_load_is_backed_up_destroyed_and_restored_and_an_unwiped_directory_stops() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let file = directories.beside("backup");
    let mut stores = Store::group(ALL.map(program));
    stores[1].run("write 100000");
    stores[0].add(1..=5);
    backup(lab.node(1).client("evensong"), &directories.of(1), &file);
    stores[0].add([6]);
    stores[1].rest();
    for store in stores {
        store.stop();
    }
    let last_stamp = dotted(&directories.of(1), "log_end");
    let unwiped = directories.beside("unwiped");
    fs::rename(directories.of(3), &unwiped).expect("a directory");
    for node in [1, 2] {
        fs::remove_dir_all(directories.of(node)).expect("a directory");
    }

    // The backup of node 1 goes to node 2, whose id comes from its daemon.
    let command = lab.node(2).client("evensong").args(["replica", "restore", "--yes"]);
    let done = command.arg(&file).arg(directories.of(2)).run();
    assert!(done.expect_success().stdout.contains("Absent nodes must stay off"), "{done:?}");
    let [mut first, mut second, mut third] = Store::group(ALL.map(program));
    third.add([7]);
    assert_eq!(first.rows(), [1, 2, 3, 4, 5, 7]);
    third.stop();
    assert!(dotted(&directories.of(3), "applied") > last_stamp);

    fs::remove_dir_all(directories.of(3)).expect("a directory");
    fs::rename(unwiped, directories.of(3)).expect("a directory");
    expect_to_stop_and_keep(&lab, &directories, 3);
    second.add([8]);
    assert_eq!(first.rows(), [1, 2, 3, 4, 5, 7, 8]);
}

#[test]
fn a_backup_is_restored_on_all_nodes() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let file = directories.beside("backup");
    let mut stores = Store::group(ALL.map(program));
    // No further entry makes the replica record this one as applied.
    stores[2].add([1]);
    backup(lab.node(3).client("evensong"), &directories.of(3), &file);
    stores[2].add([2]);
    drop(stores);
    for node in ALL {
        fs::remove_dir_all(directories.of(node)).expect("a directory");
        restore(&file, &directories.of(node), node as u64).expect_success();
    }
    let mut stores = Store::group(ALL.map(program));
    stores[0].add([3]);
    for store in &mut stores {
        assert_eq!(store.rows(), [1, 3]);
    }
}

#[test]
fn a_backup_waits_for_a_stalled_replica_or_says_that_it_may_lack_updates() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let command = |file: &Path| backup_command(lab.node(3).client("evensong"), &directories.of(3), file);
    let [mut first, second, mut third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    // The directory now looks like that of an idle group, and goes on doing so.
    backup(lab.node(3).client("evensong"), &directories.of(3), &directories.beside("idle"));
    assert!(third.0.signal(Signal::SIGSTOP));
    first.add([1]);
    // The status follows a call's result, so it shows the update only after a further call.
    first.rows();
    let (history, position) = first.status().stamp();

    let impatient = directories.beside("impatient");
    expect_doubt(&command(&impatient).args(["--timeout", "0.2"]).run(), &impatient, "within 0.2 s");
    let patient = directories.beside("patient");
    let running = command(&patient).spawn();
    let map = Map::configuration(&on(&lab, 3)).expect("a daemon");
    lab.wait_until("the backup has asked", || map.get("config.replica_barrier").expect("a daemon").is_some());
    assert!(third.0.signal(Signal::SIGCONT));
    assert_eq!(running.finish().expect_success().stderr, "");
    assert!(dotted(&patient, "applied") >= vec![history, position]);

    let foreign = directories.beside("foreign");
    let done = backup_command(lab.node(1).client("evensong"), &directories.of(3), &foreign).run();
    expect_doubt(&done, &foreign, "belongs to node 3, and the daemon to node 1");
    first.stop();
    second.stop();
    third.await_status("waiting", WAIT_MORE_REPLICAS);
    let alone = directories.beside("alone");
    expect_doubt(&command(&alone).run(), &alone, "more than half of the nodes");
}

#[test]
fn a_backup_is_restored_and_recovered_on_the_last_node_and_the_lost_nodes_are_removed() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let directory = directories.of(1);
    let file = directories.beside("backup");
    let mut stores = Store::group(ALL.map(|node| directories.program(&lab, node)));
    stores[1].add([1]);
    backup(lab.node(2).client("evensong"), &directories.of(2), &file);
    drop(stores);
    for node in [2, 3] {
        lab.node(node).kill();
    }
    lab.wait_for_ring(&[1]);
    fs::remove_dir_all(&directory).expect("a directory");

    assert!(restore(&file, &directory, 1).expect_success().stdout.contains("evensong replica recover"));
    assert_eq!(inspect(&directory)["state"]["pending"], "restore");
    replica("recover", &[&directory]).arg("--yes").run().expect_success();
    assert_eq!(inspect(&directory)["state"]["pending"], "recovery");
    let mut first = Store::ready(directories.program(&lab, 1));
    first.add([2]);
    assert!(inspect(&directory)["state"]["pending"].is_null());
    await_group(&lab, 1, "two learners", |group| group["problem"].to_string().contains("have caught up: 2"));

    lab.reload(config().members(&[1]));
    await_group(&lab, 1, "its health", |group| group["expected"] == json!([1]) && group["problem"].is_null());
    lab.wait_until("the cluster is healthy", || lab.node(1).client("evensong").arg("status").run().code() == Some(0));
    first.add([3]);
    assert_eq!(first.rows(), [1, 2, 3]);
}

#[test]
fn without_a_nodelist_a_survivor_is_recovered_and_the_others_return() {
    let Some(lab) = Lab::new(3) else { return };
    let config = config().transport("udp").interface(0, "bindnetaddr: 10.88.0.0");
    for node in lab.nodes() {
        let text = config.clone().totem(&format!("nodeid: {}", node.number())).text(3);
        let (text, _) = text.split_once("nodelist {").expect("a nodelist");
        node.write("/etc/corosync/corosync.conf", text.replace("quorum {", "quorum {\n  expected_votes: 3"));
    }
    lab.form(&[Engine::Evensong; 3]);
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let mut stores = Store::group(ALL.map(program));
    stores[0].add([1]);
    for store in stores {
        store.stop();
    }
    for node in [2, 3] {
        lab.node(node).kill();
        fs::remove_dir_all(directories.of(node)).expect("a directory");
    }
    lab.wait_for_ring(&[1]);
    replica("recover", &[&directories.of(1)]).arg("--yes").run().expect_success();
    Store::ready(program(1)).stop();
    let mut first = Store::ready(program(1));
    first.add([2]);

    first.run("write 1000");
    lab.start(&[2, 3], Engine::Evensong);
    await_quorum(&lab, &ALL);
    let [mut second, mut third] = Store::group([2, 3].map(program));
    await_group(&lab, 2, "three voters", |group| group["voters"] == json!(ALL));
    // The change of the voters needs the survivor until it is committed.
    second.rows();
    first.rest();
    first.stop();
    second.add([3]);
    assert_eq!(third.rows(), [1, 2, 3]);
}

#[test]
fn one_of_three_nodes_is_recovered_and_the_others_return() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [mut first, mut second, mut third] = Store::group(ALL.map(program));
    third.run("write 1000");
    first.add([1]);
    second.rows();
    second.stop();
    first.add([2]);
    third.rest();
    // Node 1 survives without row 3, which the nodes 2 and 3 commit. Node 2 later returns as it was before.
    drop(first);
    let earlier = directories.beside("earlier");
    Program::new("cp").arg("-a").arg(directories.of(2)).arg(&earlier).run().expect_success();
    let second = Store::ready(program(2));
    third.add([3]);
    second.stop();
    third.stop();
    fs::remove_dir_all(directories.of(2)).expect("a directory");
    fs::rename(earlier, directories.of(2)).expect("a directory");
    for node in [2, 3] {
        lab.node(node).kill();
    }
    lab.wait_for_ring(&[1]);
    assert!(dotted(&directories.of(1), "rank") > dotted(&directories.of(2), "rank"));

    let done = replica("recover", &[&directories.of(1)]).arg("--yes").run();
    assert!(done.expect_success().stdout.contains("Absent nodes must stay off"), "{done:?}");
    let mut first = Store::ready(program(1));
    first.add([4]);
    assert_eq!(first.rows(), [1, 2, 4]);
    assert!(dotted(&directories.of(1), "log_end") > dotted(&directories.of(3), "log_end"));

    first.run("write 1000");
    lab.start(&[2], Engine::Evensong);
    await_quorum(&lab, &[1, 2]);
    let mut second = Store::ready(program(2));
    assert_eq!(second.rows(), [1, 2, 4]);
    lab.start(&[3], Engine::Evensong);
    lab.wait_for_ring(&ALL);
    expect_to_stop_and_keep(&lab, &directories, 3);
    fs::remove_dir_all(directories.of(3)).expect("a directory");
    let mut third = Store::ready(program(3));
    third.add([5]);
    first.rest();

    // The group has three voters again, so it goes on without the survivor.
    first.stop();
    second.add([6]);
    assert_eq!(third.rows(), [1, 2, 4, 5, 6]);
}

#[test]
fn each_backup_during_compactions_has_the_updates_that_have_succeeded_before_it() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let mut store = Store::ready(alone(&daemon, &directory));
    store.run("write 100000");
    let mut backups = Vec::new();
    while backups.len() < 5 || store.number("snapshots") < 5 {
        let row = backups.len() as u64 + 1;
        store.add([row]);
        let file = daemon.dir().join(format!("backup{row}"));
        backup(evensong(&daemon), &directory, &file);
        backups.push((row, file));
    }
    store.rest();
    store.stop();
    let node = node_of(&directory);
    for (row, file) in backups {
        assert_eq!(fs::metadata(&file).expect("a file").mode() & 0o777, 0o600);
        fs::remove_dir_all(&directory).expect("a directory");
        restore(&file, &directory, node).expect_success();
        let mut store = Store::ready(alone(&daemon, &directory));
        assert_eq!(store.rows(), Vec::from_iter(1..=row));
        store.stop();
    }
}

#[test]
fn a_fencing_token_after_a_restore_exceeds_those_after_the_backup() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("election");
    let file = daemon.dir().join("backup");
    let campaign = || {
        let mut candidate = Store::start(alone(&daemon, &directory).arg("-e"));
        let token = numbers(&candidate.ask("campaign"));
        candidate.stop();
        token
    };
    campaign();
    backup_stopped(&directory, &file);
    campaign();
    let last_token = campaign();
    fs::remove_dir_all(&directory).expect("a directory");
    restore(&file, &directory, node_of(&file)).expect_success();
    assert!(campaign() > last_token);
}

/// A stopped replica's directory with one row, and its backup.
fn directory_and_backup(daemon: &Daemon) -> (PathBuf, PathBuf) {
    let directory = daemon.dir().join("store");
    let file = daemon.dir().join("backup");
    let mut store = Store::ready(alone(daemon, &directory));
    store.add([1]);
    store.stop();
    backup_stopped(&directory, &file);
    (directory, file)
}

#[test]
fn a_refused_command_changes_nothing() {
    let daemon = Daemon::start();
    let (directory, file) = directory_and_backup(&daemon);
    let before = files(&directory);
    let mut bytes = fs::read(&file).expect("a backup");
    let new = daemon.dir().join("new");

    expect_refusal(&replica("backup", &[&directory, &file]).run(), "exists: choose another name");
    assert_eq!(fs::read(&file).expect("a backup"), bytes);
    expect_refusal(&replica("backup", &[&directory, &directory.join("backup")]).run(), "is inside the directory");
    expect_refusal(&replica("recover", &[&directory]).run(), "add --yes");
    expect_refusal(&replica("restore", &[&file, &new]).args(["--node", "1"]).run(), "add --yes");
    expect_refusal(&restore(&file, &directory, 1), "has files of a replica");
    expect_refusal(&restore(&directory.join("identity"), &new, 1), "no backup of a replica");
    expect_refusal(&replica("inspect", &[daemon.dir()]).run(), "no files of a replica");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&file, bytes).expect("a file");
    expect_refusal(&restore(&file, &new, 1), "the backup is damaged");
    assert!(inspect(&file)["damage"].is_string());
    assert!(!new.exists());
    assert_eq!(files(&directory), before);

    let mut store = Store::ready(alone(&daemon, &directory));
    expect_refusal(&replica("recover", &[&directory]).arg("--yes").run(), "in use by a replica");
    assert_eq!(store.rows(), [1]);
}

#[test]
fn damage_is_shown_in_a_directory_and_in_the_copy_that_a_start_sets_aside() {
    let daemon = Daemon::start();
    let (directory, _) = directory_and_backup(&daemon);
    fs::write(directory.join("snapshot-0000000000000001"), "").expect("a file");
    let before = files(&directory);
    let damage = json!("snapshot-0000000000000001 does not match its checksum");
    assert_eq!(inspect(&directory)["damage"], damage);
    expect_refusal(&replica("backup", &[&directory, &daemon.dir().join("new")]).run(), "is damaged");
    expect_refusal(&replica("recover", &[&directory]).arg("--yes").run(), "is damaged");
    assert_eq!(files(&directory), before);

    Store::start(alone(&daemon, &directory)).stop();
    assert_eq!(inspect(&directory)["copies"], json!(["damaged-1"]));
    assert_eq!(inspect(&directory.join("damaged-1"))["damage"], damage);
}

#[test]
fn root_restores_and_recovers_for_the_owner_of_the_directory() {
    const OWNER: (u32, u32) = (1234, 2345);
    let daemon = Daemon::start();
    let (_, file) = directory_and_backup(&daemon);
    let parent = daemon.dir().join("parent");
    let existing = daemon.dir().join("existing");
    for directory in [&parent, &existing] {
        fs::create_dir(directory).expect("a directory");
        if chown(directory, Some(OWNER.0), Some(OWNER.1)).is_err() {
            return c_tests::skipped("only root can create files for another user");
        }
    }
    for directory in [parent.join("new"), existing] {
        restore(&file, &directory, 1).expect_success();
        replica("recover", &[&directory]).arg("--yes").run().expect_success();
        for path in files(&directory).keys().chain([&directory]) {
            let metadata = fs::metadata(path).expect("a file");
            assert_eq!((metadata.uid(), metadata.gid()), OWNER, "{path:?}");
        }
    }
}
