//! Replicas on real daemons that receive updates throughout a test, and the checks of what their applications see.
//!
//! An acknowledged update survives, and later updates have greater stamps, unless a loss is reported. Equal versions
//! mean equal states. `faults` has the tests.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use c_tests::lab::Lab;
use evensong_client::{Error, OnLoss, Replica, ReplicaOptions, Stamp, Version, Wait};

use crate::ledger::{Callback, Contents, Ledger, Trap};
use crate::linearizability::End;
use crate::on;

pub type Saved = (Contents, Version);

pub struct History<'a> {
    pub lab: &'a Lab,
    pub trap: Trap,
    records: &'a Records,
}

/// The part of a history that the writing threads share.
#[derive(Default)]
struct Records {
    replicas: Mutex<BTreeMap<usize, Arc<Replica<Ledger>>>>,
    losses: Arc<AtomicU32>,
    counter: AtomicU32,
    acknowledged: Mutex<Vec<Acknowledged>>,
    /// Every state that a replica has handed out with a version.
    states: Mutex<BTreeMap<String, Contents>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Acknowledged {
    value: u32,
    stamp: Stamp,
    /// The number of losses that were reported before the call.
    losses: u32,
}

impl History<'_> {
    /// Starts replicas on `nodes`, and runs `faults` while a thread for each of the lab's nodes makes updates.
    pub fn record(lab: &Lab, nodes: &[usize], faults: impl FnOnce(&History<'_>)) {
        let records = &Records::default();
        let history = &History { lab, trap: Trap::default(), records };
        nodes.iter().for_each(|node| history.start(*node, None));
        assert_eq!(history.lost(nodes), 0);
        let is_over = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            let _end = End(is_over);
            for node in 1..=lab.nodes().len() {
                scope.spawn(move || {
                    while !is_over.load(Ordering::Relaxed) {
                        records.write(node);
                        std::thread::sleep(Duration::from_millis(20));
                    }
                });
            }
            faults(history);
        });
    }

    pub fn replica(&self, node: usize) -> Option<Arc<Replica<Ledger>>> {
        self.records.replica(node)
    }

    /// The number of losses that have been reported.
    pub fn losses(&self) -> u32 {
        self.records.losses()
    }

    pub fn start(&self, node: usize, saved: Option<Saved>) {
        let (losses, trap) = (Arc::clone(&self.records.losses), self.trap.clone());
        let options = ReplicaOptions::new(move |_| {
            losses.fetch_add(1, Ordering::SeqCst);
            trap.pass(Callback::OnLoss);
            OnLoss::Continue
        });
        let (contents, options) = match saved {
            Some((contents, version)) => (contents, options.resume(version)),
            None => (Contents::default(), options),
        };
        let (ledger, options) = (Ledger { contents, trap: self.trap.clone() }, options.timeout(Duration::from_secs(2)));
        let replica = Replica::join_with(&on(self.lab, node), "ledger", ledger, options).expect("a replica");
        self.records.replicas.lock().expect("no panic").insert(node, Arc::new(replica));
    }

    /// Ends a replica, and returns its state unless the replica refuses to hand it out after a panic.
    pub fn end(&self, node: usize) -> Option<Saved> {
        let replica = self.records.replicas.lock().expect("no panic").remove(&node).expect("a replica");
        self.lab.wait_until("its calls end", || Arc::strong_count(&replica) == 1);
        match self.records.save(&replica) {
            Err(Error::Stopped("its state has panicked")) => None,
            saved => Some(saved.expect("the state is not locked")),
        }
    }

    /// Ends the replicas on these nodes, and then starts new ones without a state.
    pub fn restart(&self, nodes: &[usize]) {
        nodes.iter().for_each(|node| drop(self.end(*node)));
        nodes.iter().for_each(|node| self.start(*node, None));
    }

    /// Waits until these nodes accept updates, and returns how many acknowledged updates have been lost since the last
    /// call. Asserts that a loss was reported after each of those updates began.
    pub fn lost(&self, nodes: &[usize]) -> usize {
        nodes.iter().for_each(|node| self.lab.wait_until("an update", || self.records.write(*node)));
        let mut lost = self.records.acknowledged.lock().expect("no panic").clone();
        let mut read = Err(Error::Timeout);
        self.lab.wait_until("a read", || {
            read = self.replica(nodes[0]).expect("a replica").read(|ledger| ledger.contents.values.clone());
            read.is_ok()
        });
        let values = read.expect("the read succeeded");
        lost.retain(|update| !values.contains(&update.value));
        assert!(lost.iter().all(|update| self.losses() > update.losses), "silently lost: {lost:?}");
        self.records.acknowledged.lock().expect("no panic").retain(|update| !lost.contains(update));
        lost.len()
    }
}

impl Records {
    fn replica(&self, node: usize) -> Option<Arc<Replica<Ledger>>> {
        self.replicas.lock().expect("no panic").get(&node).cloned()
    }

    fn losses(&self) -> u32 {
        self.losses.load(Ordering::SeqCst)
    }

    fn save(&self, replica: &Replica<Ledger>) -> Result<Saved, Error> {
        let (contents, version) = replica.read_with_version(|it, version| (it.contents.clone(), version.clone()))?;
        let text = version.to_string();
        let known = self.states.lock().expect("no panic").entry(text.clone()).or_insert(contents.clone()).clone();
        assert_eq!(known, contents, "two states have the version {text}");
        Ok((contents, text.parse().expect("a version")))
    }

    /// Makes one update, and returns whether it has succeeded.
    fn write(&self, node: usize) -> bool {
        let Some(replica) = self.replica(node) else { return false };
        let earlier = self.acknowledged.lock().expect("no panic").last().copied();
        let (value, losses) = (self.counter.fetch_add(1, Ordering::SeqCst), self.losses());
        let Ok(stamp) = replica.update(&value.to_le_bytes()) else { return false };
        let has_fallen = earlier.is_some_and(|earlier| stamp <= earlier.stamp && self.losses() == earlier.losses);
        assert!(!has_fallen, "the token {stamp} silently follows {earlier:?}");
        self.acknowledged.lock().expect("no panic").push(Acknowledged { value, stamp, losses });
        match self.save(&replica) {
            // Since the update, the test may have made the state panic, or locked it to stop the replica.
            Ok(_) | Err(Error::Stopped("its state has panicked") | Error::Unavailable(Wait::State)) => true,
            Err(error) => panic!("cannot read the state: {error}"),
        }
    }
}
