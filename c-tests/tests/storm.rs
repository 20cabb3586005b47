//! Storms: long runs of random faults on three nodes, about one every two seconds.
//!
//! A round injects a few faults and then repairs everything. The nodes must then form one stable ring and report the
//! same members, votes and groups. Members of cpg and evs send throughout, and their deliveries are compared: a member
//! that stayed in its group must have missed no message. No daemon may exit by itself. The memory of one daemon, the
//! "survivor", may grow only a little after a warm-up.
//!
//! `make test` runs a fixed number of rounds beside other tests, so it does not check how fast a ring forms; the
//! simulator does. `make soak` has the machine to itself and sets `EVENSONG_STORM_SECONDS=1800`. A storm then lasts
//! half an hour, and each ring must form within `SETTLE`, or twice that in the storm of partitions. Set `EVENSONG_SEED`
//! for a different sequence of faults.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use c_tests::dice::{seed, Dice};
use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::stage;
use serde_json::Value;

/// The time in which a ring must form: the token and consensus timeouts, plus three seconds for everything else. The
/// storm of partitions allows twice this time.
const SETTLE: Duration = Duration::from_millis(1000 + 1200 + 3000);
/// The time limit for forming a ring, instead of `SETTLE`, on a machine that may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The number of rounds without `EVENSONG_STORM_SECONDS`.
const ROUNDS: usize = 4;
/// How long a ring must last to count as stable.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The limit on a daemon's resident memory, in KiB. It covers the ring buffers of two clients and what a membership
/// change needs.
const RESIDENT_MAX: u64 = 100 << 10;
/// How much the survivor's private memory may grow after the warm-up, in KiB.
const GROWTH_MAX: u64 = 8 << 10;
/// The number of rounds in which buffers grow to their working size. A storm that ends within them, as in `make test`,
/// does not check `GROWTH_MAX`.
const WARM_UP_ROUNDS: usize = 10;
const NODES: [usize; 3] = [1, 2, 3];

/// Daemons crash, stop cleanly, pause and restart, often immediately. Users of corosync reported that a paused or
/// restarted node took minutes to rejoin.
#[test]
fn a_storm_of_restarts_ends_in_one_ring_each_time() {
    storm("restarts", 32, SETTLE, Storm::restarts);
}

/// Links are cut and healed, interfaces go down and up, and sometimes a daemon crashes. Users of corosync reported
/// assertion failures when the network recovered.
#[test]
fn a_storm_of_partitions_ends_in_one_ring_each_time() {
    storm("partitions", 36, 2 * SETTLE, Storm::partitions);
}

/// Runs rounds of faults, each followed by a repair and a check. `inject` causes one fault and returns its description.
/// `settle` limits the time from a repair to a ring, but only if `EVENSONG_STORM_SECONDS` is set.
/// `stream` gives each storm its own sequence of faults for one seed.
fn storm(name: &'static str, stream: u64, settle: Duration, inject: fn(&mut Storm) -> String) {
    let seconds: Option<u64> = std::env::var("EVENSONG_STORM_SECONDS").ok().and_then(|text| text.parse().ok());
    let Some(mut storm) = Storm::new(name, stream, seed(1)) else { return };
    let end = seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds));
    let limit = if end.is_some() { settle } else { TIMEOUT };
    while end.map_or(storm.took.len() < ROUNDS, |end| Instant::now() < end) {
        for _ in 0..=storm.dice.below(5) {
            let what = inject(&mut storm);
            storm.say(&what);
            storm.faults += 1;
            std::thread::sleep(Duration::from_millis(storm.dice.below(3000) as u64));
            storm.assert_daemons_run();
        }
        storm.repair_and_check(limit);
    }
    storm.summarize();
}

struct Storm {
    name: &'static str,
    lab: Lab,
    dice: Dice,
    began: Instant,
    /// The cpg group and the evs group. Each node has one member in each group, and these two have the same member
    /// number.
    groups: [Group; 2],
    /// The numbers of the members whose daemon is still running.
    present: Vec<usize>,
    paused: BTreeSet<usize>,
    /// The node whose memory growth is checked. The storm of partitions never kills its daemon; the storm of restarts
    /// may.
    survivor: usize,
    faults: usize,
    messages: u64,
    /// For each round, the time from the repair until one ring had formed.
    took: Vec<Duration>,
    /// The survivor's private memory after each round, in KiB.
    private: Vec<u64>,
}

impl Storm {
    fn new(name: &'static str, stream: u64, seed: u64) -> Option<Storm> {
        let lab = Lab::new(3)?;
        let mut dice = Dice(seed << 8 | stream);
        let transport = *dice.of(&["udpu", "udp"]);
        let survivor = *dice.of(&NODES);
        let quorum = "quorum {\n  provider: corosync_votequorum\n}";
        lab.configure(Config::default().transport(transport).totem("token_coefficient: 0").section(quorum));
        lab.form(&[Engine::Evensong; 3]);
        let mut groups = [Group::join(&lab, "storm", &NODES), Group::join_evs(&lab, &NODES)];
        let present = vec![0, 1, 2];
        talk(&mut groups, &present);
        let storm = Storm {
            name,
            lab,
            dice,
            began: Instant::now(),
            groups,
            present,
            paused: BTreeSet::new(),
            survivor,
            faults: 0,
            messages: 0,
            took: Vec::new(),
            private: Vec::new(),
        };
        storm.say(&format!("EVENSONG_SEED={seed}, {transport}, the daemon of node {survivor} survives partitions"));
        Some(storm)
    }

    /// Prints a line with the storm's name, because both storms may run at once.
    fn say(&self, what: &str) {
        println!("{:10} {:8.3} {what}", self.name, self.began.elapsed().as_secs_f64());
    }

    /// Whether a node's daemon has been started and not ended since. It may be paused.
    fn is_up(&self, number: usize) -> bool {
        self.present.iter().any(|member| self.groups[0].node(*member) == number)
    }

    fn start(&mut self, number: usize) {
        let node = self.lab.node(number);
        node.launch(Engine::Evensong);
        let added = self.groups.each_mut().map(|group| group.add(node));
        self.present.push(added[0]);
        talk(&mut self.groups, &added[..1]);
    }

    fn end(&mut self, number: usize, orderly: bool) {
        let node = self.lab.node(number);
        match orderly {
            true => assert!(node.stop().0.success(), "node {number}:\n{}", node.log()),
            false => node.kill(),
        }
        // End the node's members. One that had not connected yet would otherwise connect to the next daemon.
        let on_it = |member: &usize| self.groups[0].node(*member) == number;
        let (gone, present): (Vec<usize>, Vec<usize>) = self.present.iter().partition(|member| on_it(member));
        self.present = present;
        for group in &mut self.groups {
            gone.iter().for_each(|member| _ = group.end(*member));
        }
        self.paused.remove(&number);
    }

    fn restarts(&mut self) -> String {
        let number = *self.dice.of(&NODES);
        let what = match (self.is_up(number), self.paused.contains(&number), self.dice.below(4)) {
            (false, ..) => {
                self.start(number);
                "starts"
            }
            (_, true, 0 | 1) => {
                self.lab.node(number).resume();
                self.paused.remove(&number);
                "resumes"
            }
            (_, _, 0) => {
                self.end(number, false);
                "is killed"
            }
            (_, false, 1) => {
                self.lab.node(number).pause();
                self.paused.insert(number);
                "is paused"
            }
            (_, false, 2) => {
                self.end(number, true);
                "stops"
            }
            _ => {
                self.end(number, false);
                self.start(number);
                "is killed and starts at once"
            }
        };
        format!("node {number} {what}")
    }

    fn partitions(&mut self) -> String {
        let at = self.dice.below(3);
        let [one, other, third] = [0, 1, 2].map(|n| NODES[(at + n) % 3]);
        match self.dice.below(7) {
            0 => {
                self.lab.cut(one, other);
                format!("nodes {one} and {other} are cut off from each other")
            }
            1 => {
                self.lab.cut_one_way(one, other);
                format!("node {other} receives nothing from node {one}")
            }
            2 => {
                self.lab.split(&[&[one], &[other, third]]);
                format!("node {one} is alone")
            }
            3 => {
                self.lab.heal();
                "all links are healed".to_owned()
            }
            4 => {
                self.lab.unplug(one);
                format!("the interface of node {one} is down")
            }
            5 => {
                self.lab.plug(one);
                format!("the interface of node {one} is up")
            }
            _ => {
                let number = if one == self.survivor { other } else { one };
                self.end(number, false);
                self.start(number);
                format!("node {number} is killed and starts at once")
            }
        }
    }

    fn assert_daemons_run(&self) {
        for node in self.lab.nodes().iter().filter(|node| self.is_up(node.number())) {
            assert!(node.is_running(), "the daemon of node {} ended by itself:\n{}", node.number(), node.log());
        }
    }

    /// Repairs every fault. Then checks that the cluster recovers completely and that no message was lost.
    fn repair_and_check(&mut self, limit: Duration) {
        self.lab.heal();
        NODES.iter().for_each(|number| self.lab.plug(*number));
        let repaired = Instant::now();
        std::mem::take(&mut self.paused).iter().for_each(|number| self.lab.node(*number).resume());
        for number in NODES {
            if !self.is_up(number) {
                self.start(number);
            }
        }
        let took = self.await_stable_ring(repaired, limit);
        self.await_agreement(repaired + limit);
        for group in &mut self.groups {
            group.settle(&self.present);
            group.check();
            self.messages += group.forget();
        }
        self.assert_daemons_run();
        let resident = NODES.map(|number| self.lab.node(number).resident_kib());
        self.say(&format!("one ring after {took:?}, {resident:?} KiB"));
        assert!(resident.iter().all(|kib| *kib < RESIDENT_MAX), "{resident:?} KiB");
        self.took.push(took);
        self.private.push(self.lab.node(self.survivor).private_kib());
        talk(&mut self.groups, &self.present);
    }

    /// Waits for a stable ring of all nodes, and returns how long after the repair it formed.
    fn await_stable_ring(&mut self, repaired: Instant, limit: Duration) -> Duration {
        let mut last = None;
        loop {
            let now = Instant::now();
            let rings = self.groups.each_mut().map(|group| group.ring(&self.present));
            let ring = rings[0].filter(|_| rings[0] == rings[1]);
            match (ring, last) {
                (Some(ring), Some((same, since))) if ring == same => {
                    if now - since > STABLE_AFTER {
                        return since - repaired;
                    }
                }
                _ => last = ring.map(|ring| (ring, now)),
            }
            let late = last.map_or(now, |(_, since)| since) - repaired > limit;
            if late {
                self.assert_daemons_run();
                let logs = self.lab.nodes().iter().map(|node| format!("node {}:\n{}", node.number(), node.log()));
                panic!("no lasting ring within {limit:?}: {rings:?}\n{}", logs.collect::<String>());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits until all nodes report the same state, with three ring members, three votes and three members of the cpg
    /// group.
    fn await_agreement(&self, deadline: Instant) {
        let evensong = stage::usr().join("bin/evensong");
        loop {
            let ask = |number| self.lab.node(number).program(&evensong).args(["status", "--json"]).spawn();
            let states = NODES.map(ask).map(|asked| cluster_state(&asked.finish().stdout));
            let expected = ["true true true", "3", "3"].map(str::to_owned);
            if states.iter().all(|one| one.1 == expected && *one == states[0]) {
                return;
            }
            assert!(Instant::now() < deadline, "the nodes do not agree:\n{states:#?}");
        }
    }

    fn summarize(&mut self) {
        self.took.sort_unstable();
        let (rounds, private) = (self.took.len(), &self.private);
        let (faults, messages, median, most) =
            (self.faults, self.messages, self.took[rounds / 2], self.took[rounds - 1]);
        self.say(&format!("{rounds} rounds, {faults} faults, {messages} messages compared"));
        self.say(&format!("one ring after {median:?} (median), {most:?} at most"));
        if let (Some(warm), Some(last)) = (private.get(WARM_UP_ROUNDS), private.last()) {
            self.say(&format!(
                "node {}: {warm} KiB of private memory after {WARM_UP_ROUNDS} rounds, {last} KiB at the end",
                self.survivor
            ));
            assert!(*last < warm + GROWTH_MAX, "{private:?} KiB");
        }
    }
}

/// Makes the members send messages of all sizes at a low rate. The cpg members also send a burst immediately, and
/// another after each configuration change. Many messages are thus in flight during a fault, and little CPU time is
/// used in between.
fn talk(groups: &mut [Group; 2], members: &[usize]) {
    groups.iter_mut().zip([30, 3]).for_each(|(group, rate)| group.talk(members, rate, 0));
    members.iter().for_each(|member| groups[0].say(*member, "answer 100"));
}

/// Extracts two parts from `evensong status --json`. The first is the ring id and the groups. The second is each node's
/// member flag, the total votes, and the size of the storm's group.
fn cluster_state(shown: &str) -> ([Value; 2], [String; 3]) {
    let shown: Value = serde_json::from_str(shown).expect("JSON");
    let nodes = shown["nodes"].as_array().into_iter().flatten();
    let members: Vec<String> = nodes.map(|node| node["member"].to_string()).collect();
    let groups = shown["groups"].as_array().into_iter().flatten();
    let group = groups.filter(|group| group["name"] == "storm").flat_map(|group| group["members"].as_array()).flatten();
    let counts = [members.join(" "), shown["quorum"]["total_votes"].to_string(), group.count().to_string()];
    ([shown["ring"]["id"].clone(), shown["groups"].clone()], counts)
}
