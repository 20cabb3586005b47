//! Storms: three nodes on which something fails every other second, for as long as one likes (cases B32 and B36).
//!
//! A round is a few faults, then all is mended. Then there must be one
//! ring, which lasts; every node must tell the same of nodes, votes and groups. Members of cpg and evs talk all the
//! while, and what they got is compared: those who stayed have missed nothing. No daemon ends by itself, and the
//! memory of one that lives through it all does not grow.
//!
//! `make test` runs a fixed number of rounds beside other tests, and leaves the bound on a ring's formation to the
//! simulator. `make soak` has the machine to itself: with `EVENSONG_STORM_SECONDS=1800`, a storm lasts for half an hour, and
//! each ring must form within the time that follows from the timeouts. `EVENSONG_SEED=7` draws other faults.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use c_tests::dice::{seed, Dice};
use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::stage;
use serde_json::Value;

/// Token timeout and consensus, and three seconds for all the rest.
const SETTLE: Duration = Duration::from_millis(1000 + 1200 + 3000);
/// The limit instead of `SETTLE` on a machine that may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The length of a storm without `EVENSONG_STORM_SECONDS`.
const ROUNDS: usize = 4;
/// As long as a ring must stand to be the one.
const LASTS: Duration = Duration::from_secs(1);
/// What a daemon may hold, in KiB: two clients with their rings, and what a change of membership needs.
const RESIDENT_MAX: u64 = 100 << 10;
/// How much more memory of its own it may have in the end than after the first rounds.
const GROWTH_MAX: u64 = 8 << 10;
/// Rounds in which buffers find their size.
const WARM: usize = 10;
const NODES: [usize; 3] = [1, 2, 3];

/// Daemons die, stop in order, stand still, and return, often at once.
#[test]
fn case_b32_a_storm_of_restarts_ends_in_one_ring_each_time() {
    storm(32, SETTLE, Storm::restarts);
}

/// Wires are cut and healed, interfaces go down and up, and now and then a daemon dies.
#[test]
fn case_b36_a_storm_of_partitions_ends_in_one_ring_each_time() {
    storm(36, 2 * SETTLE, Storm::partitions);
}

/// Rounds of faults, each followed by a check.
fn storm(case: u64, settle: Duration, strike: fn(&mut Storm) -> String) {
    let seconds: Option<u64> = std::env::var("EVENSONG_STORM_SECONDS").ok().and_then(|text| text.parse().ok());
    let Some(mut storm) = Storm::new(case, seed(1)) else { return };
    let end = seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds));
    let limit = if end.is_some() { settle } else { TIMEOUT };
    while end.map_or(storm.took.len() < ROUNDS, |end| Instant::now() < end) {
        for _ in 0..=storm.dice.below(5) {
            let what = strike(&mut storm);
            storm.say(&what);
            storm.faults += 1;
            std::thread::sleep(Duration::from_millis(storm.dice.below(3000) as u64));
            storm.nobody_fell();
        }
        storm.calm(limit);
    }
    storm.sum_up();
}

struct Storm {
    case: u64,
    lab: Lab,
    dice: Dice,
    began: Instant,
    /// Members of cpg and of evs; a node's have the same number in both groups.
    groups: [Group; 2],
    /// Numbers of those whose daemon was not killed.
    present: Vec<usize>,
    paused: BTreeSet<usize>,
    /// The node whose daemon no partition storm kills.
    survivor: usize,
    faults: usize,
    messages: u64,
    /// How long it took each time until there was one ring.
    took: Vec<Duration>,
    /// Memory of the survivor's own in KiB, after each round.
    private: Vec<u64>,
}

impl Storm {
    fn new(case: u64, seed: u64) -> Option<Storm> {
        let lab = Lab::new(3)?;
        let mut dice = Dice(seed << 8 | case);
        let transport = *dice.of(&["udpu", "udp"]);
        let survivor = *dice.of(&NODES);
        let quorum = "quorum {\n  provider: corosync_votequorum\n}";
        lab.configure(Config::default().transport(transport).totem("token_coefficient: 0").section(quorum));
        lab.form(&[Engine::Evensong; 3]);
        let mut groups = [Group::join(&lab, "storm", &NODES), Group::join_evs(&lab, &NODES)];
        let present = vec![0, 1, 2];
        talk(&mut groups, &present);
        let storm = Storm {
            case,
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

    /// Both storms may rage at once, so each line says which it is of.
    fn say(&self, what: &str) {
        println!("B{} {:8.3} {what}", self.case, self.began.elapsed().as_secs_f64());
    }

    /// Whether a daemon is there, paused or not.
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
        // Members that had not found it yet would meet the next one.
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
                "goes on"
            }
            (_, _, 0) => {
                self.end(number, false);
                "is killed"
            }
            (_, false, 1) => {
                self.lab.node(number).pause();
                self.paused.insert(number);
                "stands still"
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
                format!("nodes {one} and {other} do not hear each other")
            }
            1 => {
                self.lab.cut_one_way(one, other);
                format!("node {other} does not hear node {one}")
            }
            2 => {
                self.lab.split(&[&[one], &[other, third]]);
                format!("node {one} is alone")
            }
            3 => {
                self.lab.heal();
                "no wire is cut".to_owned()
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

    fn nobody_fell(&self) {
        for node in self.lab.nodes().iter().filter(|node| self.is_up(node.number())) {
            assert!(node.is_running(), "the daemon of node {} ended by itself:\n{}", node.number(), node.log());
        }
    }

    /// Mends everything. All must be as if nothing had been, and nothing may have been lost.
    fn calm(&mut self, limit: Duration) {
        self.lab.heal();
        NODES.iter().for_each(|number| self.lab.plug(*number));
        let mended = Instant::now();
        std::mem::take(&mut self.paused).iter().for_each(|number| self.lab.node(*number).resume());
        for number in NODES {
            if !self.is_up(number) {
                self.start(number);
            }
        }
        let took = self.one_ring(mended, limit);
        self.one_story(mended + limit);
        for group in &mut self.groups {
            group.settle(&self.present);
            group.check();
            self.messages += group.forget();
        }
        self.nobody_fell();
        let resident = NODES.map(|number| self.lab.node(number).resident_kib());
        self.say(&format!("one ring after {took:?}, {resident:?} KiB"));
        assert!(resident.iter().all(|kib| *kib < RESIDENT_MAX), "{resident:?} KiB");
        self.took.push(took);
        self.private.push(self.lab.node(self.survivor).private_kib());
        talk(&mut self.groups, &self.present);
    }

    /// Waits for a ring of all that lasts; how long it took until it was there.
    fn one_ring(&mut self, mended: Instant, limit: Duration) -> Duration {
        let mut last = None;
        loop {
            let now = Instant::now();
            let rings = self.groups.each_mut().map(|group| group.ring(&self.present));
            let ring = rings[0].filter(|_| rings[0] == rings[1]);
            match (ring, last) {
                (Some(ring), Some((same, since))) if ring == same => {
                    if now - since > LASTS {
                        return since - mended;
                    }
                }
                _ => last = ring.map(|ring| (ring, now)),
            }
            let late = last.map_or(now, |(_, since)| since) - mended > limit;
            if late {
                self.nobody_fell();
                let logs = self.lab.nodes().iter().map(|node| format!("node {}:\n{}", node.number(), node.log()));
                panic!("no lasting ring within {limit:?}: {rings:?}\n{}", logs.collect::<String>());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits until all nodes say the same about the cluster, and the right thing.
    fn one_story(&self, deadline: Instant) {
        let evensong = stage::usr().join("bin/evensong");
        loop {
            let ask = |number| self.lab.node(number).program(&evensong).args(["status", "--json"]).spawn();
            let told = NODES.map(ask).map(|asked| story(&asked.finish().stdout));
            let whole = ["true true true", "3", "3"].map(str::to_owned);
            if told.iter().all(|one| one.1 == whole && *one == told[0]) {
                return;
            }
            assert!(Instant::now() < deadline, "the nodes do not agree:\n{told:#?}");
        }
    }

    fn sum_up(&mut self) {
        self.took.sort_unstable();
        let (rounds, private) = (self.took.len(), &self.private);
        let (faults, messages, median, most) =
            (self.faults, self.messages, self.took[rounds / 2], self.took[rounds - 1]);
        self.say(&format!("{rounds} rounds, {faults} faults, {messages} messages compared"));
        self.say(&format!("one ring after {median:?} in the middle, {most:?} at most"));
        if let (Some(warm), Some(last)) = (private.get(WARM), private.last()) {
            self.say(&format!(
                "node {}: {warm} KiB of its own after {WARM} rounds, {last} KiB in the end",
                self.survivor
            ));
            assert!(*last < warm + GROWTH_MAX, "{private:?} KiB");
        }
    }
}

/// Messages of all sizes: a few all the time, and from members of cpg a burst now and after each change of the
/// group. So much is under way when something fails, and little processor time goes by in between.
fn talk(groups: &mut [Group; 2], members: &[usize]) {
    groups.iter_mut().zip([30, 3]).for_each(|(group, rate)| group.talk(members, rate, 0));
    members.iter().for_each(|member| groups[0].say(*member, "answer 100"));
}

/// The ring and the groups as a node tells of them; which nodes are members, votes, and members of the storm's group.
fn story(shown: &str) -> ([Value; 2], [String; 3]) {
    let shown: Value = serde_json::from_str(shown).expect("JSON");
    let nodes = shown["nodes"].as_array().into_iter().flatten();
    let members: Vec<String> = nodes.map(|node| node["member"].to_string()).collect();
    let groups = shown["groups"].as_array().into_iter().flatten();
    let group = groups.filter(|group| group["name"] == "storm").flat_map(|group| group["members"].as_array()).flatten();
    let counts = [members.join(" "), shown["quorum"]["total_votes"].to_string(), group.count().to_string()];
    ([shown["ring"]["id"].clone(), shown["groups"].clone()], counts)
}
