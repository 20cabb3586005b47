//! Rolling changes to this build and back, with default timers and priority: only the node that restarts ever leaves.

use std::path::PathBuf;
use std::time::Duration;

use c_tests::lab::{Config, Engine, Group, Lab, Node};
use c_tests::observer::Observer;

const ALL: [usize; 3] = [1, 2, 3];
/// How long each mix of daemons runs: longer than the short failure timeout.
const DWELL: Duration = Duration::from_secs(2);
/// Longer than the default failure timeout of three nodes, 8.03 s.
const FINAL_DWELL: Duration = Duration::from_secs(9);

/// A running node, and the nodes that were restarted since its own start.
struct Witness {
    observer: Observer,
    member: usize,
    restarted: Vec<usize>,
}

impl Witness {
    /// Joins the group once the node is in the ring: corosync can omit a join from the views of a merge.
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

/// A node gets `upgraded` as its file together with this build, and keeps it on the way back.
fn roll(config: &Config, upgraded: &Config, launch_old: &impl Fn(&Node)) {
    let Some(lab) = Lab::new(ALL.len()) else { return };
    lab.configure(config.clone());
    lab.nodes().iter().for_each(launch_old);
    let mut group = Group::join(&lab, "rolling", &[]);
    let mut witnesses = ALL.map(|number| Witness::new(&lab, lab.node(number), &mut group));
    converge(&lab, &mut group, &mut witnesses, DWELL);
    // The representative is first on the way there and last on the way back.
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
            // Leases begin with the last old daemon's exit, and end with the first one's return.
            converge(&lab, &mut group, &mut witnesses, if number == 3 { FINAL_DWELL } else { DWELL });
        }
    }
    group.settle(&witnesses.map(|witness| witness.member));
    group.check();
}

/// With the default failure timeout and with 1 s, side by side.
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
#[ignore = "takes a minute: make test-slow"]
fn from_corosync_and_back() {
    if Engine::Corosync.is_here() {
        roll_both(encrypted_knet(), |node| node.launch(Engine::Corosync));
    }
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn from_a_release_and_back() {
    let tree = PathBuf::from(std::env::var_os("EVENSONG_RELEASE_TREE").expect("`make test-upgrade` sets it"));
    // Release 0.1.0 has no knet.
    let config = if tree.join("core/src/knet").exists() { encrypted_knet() } else { Config::default() };
    roll_both(config, |node| node.launch_installation(&tree.join("target/stage/usr")));
}
