//! Rolling upgrades from corosync or an earlier release to this build, and back, with default timers and priority. Only
//! the node that restarts may ever leave the ring.

use std::path::PathBuf;
use std::time::Duration;

use c_tests::lab::{Config, Engine, Group, Lab, Node};
use c_tests::observer::Observer;

const ALL: [usize; 3] = [1, 2, 3];
/// How long each mix of daemons runs. It is longer than the failure timeout of 1 s that `roll_both` sets for one run.
const DWELL: Duration = Duration::from_secs(2);
/// Replaces `DWELL` after each restart of node 3. It is longer than the default failure timeout of three nodes, 8.03 s.
const FINAL_DWELL: Duration = Duration::from_secs(9);

/// The clients that observe one running node.
struct Witness {
    observer: Observer,
    /// The number of this node's member in the cpg group.
    member: usize,
    /// The nodes that were restarted since this node's own start, in order.
    restarted: Vec<usize>,
}

impl Witness {
    /// Starts the clients. The member joins its group only once the node is in the ring, because corosync can omit a
    /// join from the configuration changes of a merge.
    fn new(lab: &Lab, node: &Node, group: &mut Group) -> Witness {
        node.ready();
        let mut observer = Observer::start(node);
        lab.wait_until("the node is in the ring", || observer.history().has_members(&ALL));
        Witness { observer, member: group.add(node), restarted: Vec::new() }
    }

    fn check(&mut self, lab: &Lab) {
        assert!(self.observer.is_running(), "a client lost its daemon\n{}", lab.log_tails());
        let history = self.observer.history();
        let removed = Vec::from_iter(history.removals().map(|(node, _)| node));
        let kept_quorum = history.views.iter().skip_while(|view| !view.quorate).all(|view| view.quorate);
        assert!(removed == self.restarted && kept_quorum, "{:?}\n{}", history.views, lab.log_tails());
    }
}

/// Waits until all nodes are one ring, and lets them exchange messages for a while.
fn converge(lab: &Lab, group: &mut Group, witnesses: &mut [Witness], dwell: Duration) {
    let members = Vec::from_iter(witnesses.iter().map(|witness| witness.member));
    group.wait_for_members(&members);
    group.talk(&members, 50, 200);
    std::thread::sleep(dwell);
    witnesses.iter_mut().for_each(|witness| witness.check(lab));
}

/// Upgrades the nodes one by one and downgrades them again. A node gets the configuration `upgraded` along with this
/// build, and keeps it after the downgrade.
fn roll(config: &Config, upgraded: &Config, launch_old: &impl Fn(&Node)) {
    let Some(lab) = Lab::new(ALL.len()) else { return };
    lab.configure(config.clone());
    lab.nodes().iter().for_each(launch_old);
    let mut group = Group::join(&lab, "rolling", &[]);
    let mut witnesses = ALL.map(|number| Witness::new(&lab, lab.node(number), &mut group));
    converge(&lab, &mut group, &mut witnesses, DWELL);
    // The representative is upgraded first and downgraded last.
    for (forward, order) in [(true, ALL), (false, [3, 2, 1])] {
        for number in order {
            let node = lab.node(number);
            assert!(node.stop().0.success(), "{}", node.log());
            witnesses.iter_mut().for_each(|witness| witness.restarted.push(number));
            if forward {
                lab.configure_node(number, upgraded);
                node.launch(Engine::Evensong);
            } else {
                launch_old(node);
            }
            witnesses[number - 1] = Witness::new(&lab, node, &mut group);
            // The ring uses membership leases only while all nodes run this build. Node 3 is the last to be upgraded
            // and the first to be downgraded, so its restarts switch them on and off.
            converge(&lab, &mut group, &mut witnesses, if number == 3 { FINAL_DWELL } else { DWELL });
        }
    }
    group.settle(&witnesses.map(|witness| witness.member));
    group.check();
}

/// Runs `roll` twice in parallel: with the default failure timeout, and with one of 1 s.
fn roll_both(config: Config, launch_old: impl Fn(&Node) + Sync) {
    let config = config.token(3000).realtime().section("quorum {\n  provider: corosync_votequorum\n}");
    let short = config.clone().section("evensong {\n  failure_timeout_ms: 1000\n}");
    std::thread::scope(|scope| {
        scope.spawn(|| roll(&config, &short, &launch_old));
        roll(&config, &config, &launch_old);
    });
}

fn encrypted_knet() -> Config {
    Config::default().transport("knet").crypto("aes256", "sha256")
}

#[test]
#[ignore = "takes a minute: make test-stack"]
fn from_corosync_and_back() {
    if Engine::Corosync.is_available() {
        roll_both(encrypted_knet(), |node| node.launch(Engine::Corosync));
    }
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn from_a_release_and_back() {
    let tree = PathBuf::from(std::env::var_os("EVENSONG_RELEASE_TREE").expect("`make test-upgrade` sets it"));
    roll_both(encrypted_knet(), |node| node.launch_installation(&tree.join("target/stage/usr")));
}
