//! Relaying: a sender behind a slow link sends bulk data only to its successor, and each member forwards it to the
//! next. A ring does not relay if one of its members cannot take part.

use std::time::Duration;

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, DEEP_QUEUE};
use nix::sys::signal::Signal;

use crate::Cluster;

const SIZE: usize = 20_000;

fn shaped(engines: &[Engine], config: Config) -> Option<Cluster> {
    let cluster = Cluster::form(engines, config.token(3000))?;
    cluster.nodes().iter().for_each(|node| cluster.lab.uplink(*node).shape(30, DEEP_QUEUE));
    Some(cluster)
}

/// Node 2 sends a burst. Returns the ratio of the packets that it sent to those that its successor, node 3, sent.
fn sender_over_successor(cluster: &mut Cluster, count: u64) -> f64 {
    cluster.burst(&[2], count, SIZE);
    cluster.assert_undisturbed();
    let [sender, successor] = [2, 3].map(|node| cluster.lab.uplink(node).stats().sent as f64);
    sender / successor
}

/// This is a `timed_` test, because its result depends on the other load of the host: that load affects the rates that
/// the sender measures, and the sender uses those rates to decide whether to relay.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_sender_behind_a_slow_link_sends_one_copy() {
    c_tests::timed(Duration::from_millis(100), || {
        for config in [Config::default().transport("udpu"), Config::default().knet().crypto("aes256", "sha256")] {
            let Some(mut cluster) = shaped(&[Evensong; 4], config) else { return };
            let ratio = sender_over_successor(&mut cluster, 200);
            assert!(ratio < 1.5, "{ratio}");
        }
    });
}

#[test]
fn nothing_is_relayed_beside_corosync_or_when_it_is_switched_off() {
    let udpu = Config::default().transport("udpu");
    for (first, config) in [(Corosync, udpu.clone()), (Evensong, udpu.section("evensong {\nrelay: no\n}"))] {
        let Some(mut cluster) = shaped(&[first, Evensong, Evensong], config) else { return };
        cluster.lab.disable_gso();
        cluster.group.talk(&[1], -1, SIZE);
        cluster.group.wait_for_messages(&[0, 1, 2], 60);
        assert!(!relays(&cluster));
    }
}

fn relays(cluster: &Cluster) -> bool {
    cluster.lab.node(2).tool("corosync-cmapctl -m stats stats.window.relayed").contains("(u8) = 1")
}

#[test]
fn the_successors_of_a_killed_member_recover_the_frames_that_it_did_not_relay() {
    let Some(mut cluster) = shaped(&[Evensong; 5], Config::default().knet()) else { return };
    cluster.group.talk(&[1], 120, SIZE);
    cluster.wait_until("relaying", |cluster| relays(cluster));
    cluster.lab.node(3).signal(Signal::SIGKILL);
    cluster.group.kill(2);
    cluster.group.wait_for_members(&[0, 1, 3, 4]);
    cluster.wait_until("relaying on the next ring", |cluster| relays(cluster));
    cluster.group.settle(&[0, 1, 3, 4]);
    cluster.group.check();
}
