//! Rings on slow links, behind shallow or fair queues, with small socket buffers, and on paths that drop large
//! packets or GSO batches.
//!
//! The tests count token losses, rings and dropped packets. Throughput and latency belong to the benchmark.

mod host_queue;
mod mtu;
mod offload;
mod queues;
mod relay;
mod slow_links;

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Group, Lab, RingId};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A formed ring with a group member on each node.
struct Cluster {
    group: Group,
    lab: Lab,
    ring: RingId,
    /// The number of messages sent in all bursts so far.
    sent: u64,
}

impl Cluster {
    fn form(engines: &[Engine], config: Config) -> Option<Cluster> {
        if !engines.iter().all(|engine| engine.is_available()) {
            return None;
        }
        let lab = Lab::new(engines.len())?;
        lab.configure(config);
        lab.form(engines);
        Some(Cluster::join(lab))
    }

    fn join(lab: Lab) -> Cluster {
        let nodes: Vec<usize> = (1..=lab.nodes().len()).collect();
        let ring = lab.wait_for_ring(&nodes);
        Cluster { group: Group::join(&lab, "bulk", &nodes), lab, ring, sent: 0 }
    }

    fn nodes(&self) -> Vec<usize> {
        (1..=self.lab.nodes().len()).collect()
    }

    fn logs(&self) -> String {
        self.lab.nodes().iter().map(|node| format!("node {}:\n{}", node.number(), node.log())).collect()
    }

    fn wait_until(&mut self, what: &str, mut done: impl FnMut(&mut Cluster) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !done(self) {
            assert!(Instant::now() < deadline, "timed out waiting for {what}\n{}", self.logs());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Each node in `senders` sends `count` messages at once. All must arrive without a token loss.
    fn burst(&mut self, senders: &[usize], count: u64, size: usize) {
        for node in senders {
            // The command `answer N` makes a member send N messages immediately (see `c/lab/member.c`).
            self.group.say(node - 1, &format!("size {size}\nanswer {count}"));
            self.sent += count;
        }
        self.wait_until("the burst", |cluster| {
            assert_eq!(cluster.lab.token_losses(), 0, "token lost\n{}", cluster.logs());
            cluster.nodes().iter().all(|node| cluster.group.stream(node - 1).count() >= cluster.sent)
        });
    }

    /// Asserts that all members saw one message order, that the membership has not changed since the ring formed, and
    /// that no node logged an MTU warning.
    fn assert_undisturbed(&mut self) {
        self.group.check();
        assert_eq!(self.lab.wait_for_ring(&self.nodes()), self.ring, "{}", self.logs());
        assert!(!self.logs().contains("netmtu"), "{}", self.logs());
    }
}

/// Repeats the tests of `queues` and `slow_links`, and the one of random loss, over knet. The other tests of `mtu` are
/// not repeated, because knet discovers the path MTU. They have their own counterparts in the `knet` tests.
#[test]
fn again_over_knet() {
    c_tests::lab::rerun_over_knet(&["queues::", "slow_links::", "random_loss"]);
}
