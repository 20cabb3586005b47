//! Restarts most or all replicas on real daemons. An acknowledged update must survive, or the application must be
//! notified of the loss.

use std::sync::mpsc;

use c_tests::lab::{Config, Engine, Lab};
use evensong_client::{Daemon, Error, Loss, OnLoss, Replica, ReplicaOptions, Version, Wait};

use crate::replicas::Journal;
use crate::{cluster, on, TIMEOUT};

pub const ALL: [usize; 3] = [1, 2, 3];

type Saved = (Vec<u8>, Version);

/// A replica, and the losses that it reports.
struct Service {
    replica: Replica<Journal>,
    losses: mpsc::Receiver<Loss>,
}

impl Service {
    fn start(lab: &Lab, node: usize, saved: Option<Saved>, rule: fn(&Loss) -> OnLoss) -> Service {
        let (sender, losses) = mpsc::channel();
        let options = ReplicaOptions::new(move |loss| sender.send(loss.clone()).map_or(OnLoss::Stop, |()| rule(loss)));
        Service { replica: resume(&on(lab, node), saved, options), losses }
    }

    fn fresh(lab: &Lab, node: usize) -> Service {
        Service::start(lab, node, None, |_| OnLoss::Continue)
    }

    fn contents(&self) -> Vec<u8> {
        assert_eq!(self.replica.wait_until_ready(TIMEOUT), Ok(()));
        self.replica.read(|journal| journal.bytes.clone()).expect("a majority")
    }

    fn write(&self, bytes: &[u8]) {
        assert_eq!(self.replica.wait_until_ready(TIMEOUT), Ok(()));
        self.replica.update(bytes).expect("a majority");
    }

    fn reported_losses(&self) -> Vec<Loss> {
        self.losses.try_iter().collect()
    }

    fn awaits(&self, lab: &Lab, wait: &Wait) {
        lab.wait_until(&wait.to_string(), || self.replica.status().waiting.as_ref() == Some(wait));
    }
}

fn resume(daemon: &Daemon, saved: Option<Saved>, options: ReplicaOptions) -> Replica<Journal> {
    let (initial, options) = match saved {
        Some((bytes, version)) => (Journal::with(bytes), options.resume(version)),
        None => (Journal::default(), options),
    };
    Replica::join_with(daemon, "journal", initial, options).expect("a replica")
}

fn save(replica: &Replica<Journal>) -> Saved {
    let saved = replica.read_with_version(|journal, version| (journal.bytes.clone(), version.to_string()));
    let (bytes, version) = saved.expect("the state is not locked");
    (bytes, version.parse().expect("a version"))
}

/// Three replicas that hold one update.
fn written(lab: &Lab, rule: fn(&Loss) -> OnLoss) -> [Service; 3] {
    let services = ALL.map(|node| Service::start(lab, node, None, rule));
    services[0].write(b"first");
    assert_eq!(services.each_ref().map(Service::contents), [b"first"; 3]);
    services.iter().for_each(|service| drop(service.reported_losses()));
    services
}

/// Cuts a node off, waits for both rings, and returns the other nodes.
pub fn isolate(lab: &Lab, node: usize) -> Vec<usize> {
    let others = Vec::from_iter(ALL.into_iter().filter(|other| *other != node));
    lab.split(&[&[node], &others]);
    [&[node][..], &others].into_iter().for_each(|ring| _ = lab.wait_for_ring(ring));
    others
}

/// Restarts daemons without their state files, like containers without a volume, so that their ring sequence numbers
/// start over.
pub fn wipe(lab: &Lab, nodes: &[usize]) {
    nodes.iter().for_each(|node| lab.node(*node).kill());
    for node in nodes {
        lab.node(*node).shell("rm -f /var/lib/corosync/ringid_* /var/lib/evensong/ringid_*");
        lab.node(*node).restart();
    }
    lab.wait_for_ring(nodes);
}

/// A configuration file of corosync 1, without a nodelist and without a quorum provider. In the arguments, `;`
/// separates lines.
fn old_file(node: usize, totem: &str, interface: &str, rest: &str) -> String {
    format!(
        "totem {{;version: 2;token: 1000;secauth: off;nodeid: {node};{totem};\
         interface {{;ringnumber: 0;bindnetaddr: 10.88.0.0;mcastport: 5405;{interface};}};}};{rest};\
         logging {{;to_stderr: yes;to_syslog: no;}};system {{;sched_rr: no;}};evensong {{;failure_timeout_ms: 1000;}};"
    )
    .replace(';', "\n")
}

/// Three nodes whose files list the cluster in `member` sections instead of a nodelist.
pub fn cluster_with_members() -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(Config::default());
    let members = ALL.map(|number| format!("member {{;memberaddr: 10.88.0.{number};}}")).join(";");
    for node in ALL {
        lab.node(node).write("/etc/corosync/corosync.conf", old_file(node, "transport: udpu", &members, ""));
    }
    lab.form(&[Engine::Evensong; 3]);
    Some(lab)
}

/// Without a nodelist, each side of a partition could otherwise take itself for a majority of the replicas.
#[test]
fn a_member_list_counts_as_the_cluster() {
    let Some(lab) = cluster_with_members() else { return };
    let [first, second, _third] = written(&lab, |_| OnLoss::Continue);
    isolate(&lab, 1);
    let too_few = Wait::MoreReplicas { present: 1, nodes: 3 };
    first.awaits(&lab, &too_few);
    assert_eq!(first.replica.update(b" minority"), Err(Error::Unavailable(too_few)));
    second.write(b" majority");
    lab.heal();
    assert_eq!((first.contents(), first.reported_losses()), (b"first majority".to_vec(), vec![]));
}

#[test]
fn a_multicast_configuration_must_give_the_cluster_size() {
    let Some(lab) = Lab::new(1) else { return };
    let join = |rest: &str| {
        lab.node(1).write("/etc/corosync/corosync.conf", old_file(1, "", "mcastaddr: 226.94.1.1", rest));
        lab.node(1).start(Engine::Evensong);
        Replica::join_with(&on(&lab, 1), "journal", Journal::default(), ReplicaOptions::new(|_| OnLoss::Continue))
    };
    let error = join("").expect_err("the size is unknown");
    assert!(error == Error::UnknownSize && error.to_string().contains("quorum.expected_votes"));
    let replica = join("quorum {;expected_votes: 3;}").expect("a replica");
    assert_eq!(replica.update(b"alone"), Err(Error::Unavailable(Wait::MoreReplicas { present: 1, nodes: 3 })));
}

#[test]
fn starting_empty_is_reported_can_be_refused_and_replaces_no_update() {
    let Some(lab) = cluster() else { return };
    let [first, second, third] = written(&lab, |_| OnLoss::Continue);
    lab.node(3).pause();
    lab.wait_for_ring(&[1, 2]);
    drop(first);
    let first = Service::start(&lab, 1, None, |_| OnLoss::Stop);
    let error = first.replica.update(b"early").expect_err("node 3 may know more");
    assert_eq!(error, Error::Unavailable(Wait::AbsentNodes(vec![3])));
    assert!(["node 3", "do not restart"].iter().all(|words| error.to_string().contains(words)), "{error}");

    drop(second);
    let second = Service::fresh(&lab, 2);
    let empty = Loss::StartsEmpty { absent: 1 };
    assert_eq!(first.replica.wait_until_ready(TIMEOUT), Err(Error::Lost(Box::new(empty.clone()))));
    let first = Service::fresh(&lab, 1);
    assert_eq!((first.contents(), first.replica.status().loss), (vec![], Some(empty)));
    lab.node(3).resume();
    lab.wait_until("the old state", || second.replica.read(|journal| journal.bytes == b"first") == Ok(true));
    assert_eq!((third.contents(), third.reported_losses()), (b"first".to_vec(), vec![]));
}

#[test]
fn the_newest_saved_copy_wins() {
    let Some(lab) = cluster() else { return };
    let services = written(&lab, |_| OnLoss::Continue);
    let [oldest, middle, newest] = services.each_ref().map(|service| {
        service.write(b"+");
        save(&service.replica)
    });
    let from = newest.1.clone();
    drop(services);
    wipe(&lab, &ALL);
    let start = |node, saved| Service::start(&lab, node, Some(saved), |_| OnLoss::Continue);
    let (first, _second) = (start(1, oldest), start(2, middle));
    first.awaits(&lab, &Wait::AbsentNodes(vec![3]));
    let _third = start(3, newest);
    assert_eq!(
        (first.contents(), first.reported_losses()),
        (b"first+++".to_vec(), vec![Loss::Restarts { from, absent: 0 }])
    );
}

/// Guards against an older state replacing an acknowledged update after the daemons have lost their ring sequence
/// numbers.
#[test]
fn the_later_history_wins_and_the_other_side_can_keep_its_state() {
    let Some(lab) = cluster() else { return };
    let keeps = |loss: &Loss| if matches!(loss, Loss::Discards { .. }) { OnLoss::Stop } else { OnLoss::Continue };
    let [first, second, third] = written(&lab, keeps);
    // Raise the ring sequence number, so that the old update gets a higher one than the wiped nodes will have.
    for _ in 0..3 {
        let ring = on(&lab, 1).ring().expect("a ring");
        lab.node(1).tool("corosync-cmapctl -s runtime.force_gather str yes");
        lab.wait_until("a later ring", || on(&lab, 3).ring().is_ok_and(|now| now.id > ring.id));
    }
    third.write(b" old");
    let others = isolate(&lab, 3);
    drop((first, second));
    wipe(&lab, &others);
    let (first, _second) = (Service::fresh(&lab, 1), Service::fresh(&lab, 2));
    first.write(b"new");
    lab.heal();
    let error = third.replica.wait_until_ready(TIMEOUT);
    assert!(matches!(&error, Err(Error::Lost(loss)) if matches!(**loss, Loss::Discards { .. })), "{error:?}");
    assert_eq!((first.contents(), save(&third.replica).0), (b"new".to_vec(), b"first old".to_vec()));
}
