//! Runs the leader election example (`ipc/client/examples/election.rs`) on real daemons.
//!
//! Each leader has a fencing token, a pair of a history number and a position. It has nothing to do with the Totem
//! token. A later leader must have a greater token.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use c_tests::lab::Lab;
use c_tests::Running;
use nix::sys::signal::Signal;

use crate::{cluster, TIMEOUT};

const ALL: [usize; 3] = [1, 2, 3];

/// The candidate processes, and the leader that they have reported for each token.
struct Election<'a> {
    lab: &'a Lab,
    candidates: BTreeMap<usize, Running>,
    leaders: BTreeMap<(u64, u64), usize>,
    /// The token in each node's latest line. A node has no entry if that line names no leader.
    reported: BTreeMap<usize, (u64, u64)>,
}

impl<'a> Election<'a> {
    fn new(lab: &'a Lab) -> Election<'a> {
        let mut election =
            Election { lab, candidates: BTreeMap::new(), leaders: BTreeMap::new(), reported: BTreeMap::new() };
        ALL.into_iter().for_each(|node| election.start(node));
        election
    }

    fn start(&mut self, node: usize) {
        self.candidates.remove(&node);
        self.reported.remove(&node);
        let program = self.lab.node(node).client(env!("CARGO_BIN_EXE_example-election"));
        self.candidates.insert(node, program.timeout(10 * TIMEOUT).spawn());
    }

    fn listen(&mut self) {
        for (node, candidate) in &mut self.candidates {
            while let Some(line) = candidate.line_within(Duration::ZERO) {
                self.reported.remove(node);
                let Some((prefix, token)) = line.split_once(" with token ") else { continue };
                let number = |text: &str| text.parse::<u64>().expect("a number");
                // The line starts with `I lead`, or with the leader's replica id, whose fifth word is its node id.
                let leader = prefix.split(' ').nth(4).map_or(*node, |id| number(id) as usize);
                let token = token.split_once('.').map(|(history, at)| (number(history), number(at))).expect("a token");
                assert_eq!(
                    *self.leaders.entry(token).or_insert(leader),
                    leader,
                    "two leaders with the token {token:?}"
                );
                self.reported.insert(*node, token);
            }
        }
    }

    /// Waits until these nodes agree on a leader among them whose token is at least `least`. Returns the leader's node
    /// and its token.
    fn agree(&mut self, nodes: &[usize], least: (u64, u64)) -> (usize, (u64, u64)) {
        let start = Instant::now();
        loop {
            self.listen();
            let first = self.reported.get(&nodes[0]).copied().filter(|token| *token >= least);
            let common = first.filter(|token| nodes.iter().all(|node| self.reported.get(node) == Some(token)));
            if let Some(token) = common.filter(|token| nodes.contains(&self.leaders[token])) {
                return (self.leaders[&token], token);
            }
            assert!(start.elapsed() < TIMEOUT, "{nodes:?} have reported {:?}\n{}", self.reported, self.lab.log_tails());
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

fn others(node: usize) -> Vec<usize> {
    ALL.into_iter().filter(|other| *other != node).collect()
}

/// The smallest token that is greater than this one.
fn above((history, position): (u64, u64)) -> (u64, u64) {
    (history, position + 1)
}

/// Guards against a replicated lock outliving its holder.
#[test]
fn each_new_leader_has_a_greater_token() {
    let Some(lab) = cluster() else { return };
    let mut election = Election::new(&lab);
    let (leader, token) = election.agree(&ALL, (0, 0));

    println!("the leader's node dies");
    lab.node(leader).signal_all(Signal::SIGKILL);
    let (_, token) = election.agree(&others(leader), above(token));
    lab.node(leader).restart();
    election.start(leader);
    let (leader, token) = election.agree(&ALL, token);

    println!("the leader is cut off");
    lab.split(&[&[leader], &others(leader)]);
    let (_, token) = election.agree(&others(leader), above(token));
    lab.heal();
    let (leader, token) = election.agree(&ALL, token);

    println!("the leader is stopped during a change of the ring");
    assert!(election.candidates.get_mut(&leader).is_some_and(|it| it.signal(Signal::SIGSTOP)));
    lab.node(leader).tool("corosync-cmapctl -s runtime.force_gather str yes");
    let (_, token) = election.agree(&others(leader), above(token));
    assert!(election.candidates.get_mut(&leader).is_some_and(|it| it.signal(Signal::SIGCONT)));
    let (leader, token) = election.agree(&ALL, token);

    println!("the others start over while the leader is cut off");
    lab.split(&[&[leader], &others(leader)]);
    let (_, token) = election.agree(&others(leader), above(token));
    others(leader).into_iter().for_each(|node| election.start(node));
    let (_, token) = election.agree(&others(leader), above(token));
    lab.heal();
    let (_, token) = election.agree(&ALL, token);

    println!("all start over");
    election.candidates.clear();
    ALL.into_iter().for_each(|node| election.start(node));
    election.agree(&ALL, above(token));
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_new_leader_follows_a_crashed_daemon_within_half_a_second() {
    c_tests::stall::timed(Duration::from_millis(200), || {
        let Some(lab) = cluster() else { return };
        let mut election = Election::new(&lab);
        let ((leader, token), start) = (election.agree(&ALL, (0, 0)), Instant::now());
        lab.node(leader).signal(Signal::SIGKILL);
        election.agree(&others(leader), above(token));
        println!("a new leader after {:?}", start.elapsed());
        assert!(start.elapsed() < Duration::from_millis(500), "{:?}", start.elapsed());
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stopped_leader_is_replaced_within_13_seconds_and_learns_of_it() {
    c_tests::stall::timed(Duration::from_secs(1), || {
        let Some(lab) = cluster() else { return };
        let mut election = Election::new(&lab);
        let ((leader, token), start) = (election.agree(&ALL, (0, 0)), Instant::now());
        assert!(election.candidates.get_mut(&leader).is_some_and(|it| it.signal(Signal::SIGSTOP)));
        let successor = election.agree(&others(leader), above(token));
        println!("a new leader after {:?}", start.elapsed());
        assert!((9..13).contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
        assert!(election.candidates.get_mut(&leader).is_some_and(|it| it.signal(Signal::SIGCONT)));
        assert_eq!(election.agree(&ALL, token), successor);
    });
}
