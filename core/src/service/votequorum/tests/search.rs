//! An exhaustive breadth-first search over the states of the real votequorum service. It checks that the members of a
//! ring agree on quorum, and that two rings are quorate only under a documented exception.
//! It also checks that a majority gets quorum without `wait_for_all`, that a quorate ring never loses quorum by gaining
//! members, and that the stored memory holds back no ring that the memory of a running node would let through.
//!
//! The steps are new rings, interrupted synchronizations, restarts, reloads and operator commands. A node restarts with
//! its stored memory, without the last write as after a power cut, or without any memory.
//!
//! A step, such as forming a ring, changes only a subset of the nodes, and the others stay in their old ring. The sides
//! of a partition thus move in separate steps, and the search covers every order of those steps. A step's result
//! depends only on the nodes in its subset, so the search caches it, and stores each distinct node state only once.
//! Node states are identified by a 64-bit hash, so a collision would hide a state from the search.
//!
//! The search has two gaps. Its members always report in the order of their ids, whereas the simulator varies that
//! order. And it has no mixed rings, which `c-tests/tests/quorum` runs with real corosync.

#![allow(clippy::disallowed_types, reason = "the hash tables are never iterated")]

mod model;
mod setups;

use std::collections::{BTreeSet, HashMap, HashSet};

use self::model::{Action, Exception, Host, Runner, Side};
use self::setups::Setup;

const NODES_MAX: usize = 6;

/// A set of nodes; bit 0 is node 1.
type Set = u8;
/// For each node, an index into `Search::hosts`.
type State = [u32; NODES_MAX];
/// An action and the nodes that it involves.
type Step = (Action, Set);

fn indexes(set: Set) -> impl Iterator<Item = usize> + Clone {
    (0..NODES_MAX).filter(move |at| set >> at & 1 == 1)
}

fn name(set: Set) -> String {
    indexes(set).map(|at| (at + 1).to_string()).collect()
}

/// The state of the nodes in `set` alone. All other nodes get `u32::MAX`.
fn project(state: State, set: Set) -> State {
    std::array::from_fn(|at| if set >> at & 1 == 1 { state[at] } else { u32::MAX })
}

/// What the search checks in each state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Checks {
    Rings,
    /// Also `Search::check_restarts`, which takes several times as long.
    WithRestarts,
}

struct Search<'a> {
    checks: Checks,
    setup: &'a Setup,
    runner: Runner<'a>,
    /// The distinct node states found so far.
    hosts: Vec<Host>,
    /// The index in `hosts` for each fingerprint.
    numbers: HashMap<u64, u32>,
    /// The cached result of each action on the nodes that it involves.
    steps: HashMap<(Action, State), State>,
    /// The cached result of each way to form a ring; `None` if that ring is not quorate.
    sides: HashMap<(Action, State), Option<Side>>,
    /// The state and the step from which each state was first reached, for the trace of a failure.
    parents: HashMap<State, Option<(State, Step)>>,
    exceptions: BTreeSet<Exception>,
}

impl<'a> Search<'a> {
    fn new(setup: &'a Setup, checks: Checks) -> Search<'a> {
        let (hosts, numbers, steps, sides, parents, exceptions) = Default::default();
        Search { checks, setup, runner: Runner::new(setup), hosts, numbers, steps, sides, parents, exceptions }
    }

    fn intern(&mut self, hosts: Vec<Host>) -> State {
        let mut state = [u32::MAX; NODES_MAX];
        for host in hosts {
            let at = host.index();
            state[at] = *self.numbers.entry(host.fingerprint()).or_insert_with(|| {
                self.hosts.push(host);
                self.hosts.len() as u32 - 1
            });
        }
        state
    }

    fn members(&self, state: State, set: Set) -> impl Iterator<Item = &Host> + Clone {
        indexes(set).map(move |at| &self.hosts[state[at] as usize])
    }

    fn failure(&self, mut state: State, description: &str) -> String {
        let mut trace = vec![description.to_owned()];
        while let Some((parent, (action, set))) = self.parents[&state] {
            trace.push(format!("{action:?} {}", name(set)));
            state = parent;
        }
        trace.reverse();
        format!("{} nodes, {}: {}", self.setup.nodes, self.setup.name, trace.join("; "))
    }

    fn execute(&mut self, state: State, (action, set): Step) -> Result<Vec<Host>, String> {
        let mut hosts: Vec<Host> = self.members(state, set).cloned().collect();
        if self.runner.run(action, &mut hosts) {
            Ok(hosts)
        } else {
            Err(self.failure(state, &format!("{action:?} {}: the members disagree", name(set))))
        }
    }

    fn successor(&mut self, state: State, step: Step) -> Result<State, String> {
        let key = (step.0, project(state, step.1));
        let changed = match self.steps.get(&key) {
            Some(changed) => *changed,
            None => {
                let hosts = self.execute(state, step)?;
                let changed = self.intern(hosts);
                self.steps.insert(key, changed);
                changed
            }
        };
        Ok(std::array::from_fn(|at| if changed[at] == u32::MAX { state[at] } else { changed[at] }))
    }

    /// The rings that are synchronized and that no member has left.
    fn rings(&self, state: State) -> Vec<Set> {
        let mut rings = BTreeSet::new();
        for ring in self.members(state, self.setup.all()).filter_map(Host::ring) {
            if self.members(state, ring.1).all(|member| member.ring() == Some(ring)) {
                rings.insert(ring.1);
            }
        }
        rings.into_iter().collect()
    }

    /// Checks that no two rings without a common member are quorate, unless an exception applies. This covers the rings
    /// that exist in the state, and every ring that could form next.
    fn check(&mut self, state: State) -> Result<(), String> {
        let standing = self.rings(state).into_iter().filter_map(|set| Side::of(self.members(state, set)));
        let mut sides: Vec<Side> = standing.collect();
        let standing = sides.len();
        for set in 1..=self.setup.all() {
            for action in self.setup.ways_to_form() {
                let key = (*action, project(state, set));
                let side = match self.sides.get(&key) {
                    Some(side) => *side,
                    None => {
                        let side = Side::of(self.execute(state, (*action, set))?.iter());
                        self.sides.insert(key, side);
                        side
                    }
                };
                // Never granting quorum would also be safe, so check that the rings that must be quorate are. If an
                // existing ring is quorate without the device's vote, a ring that contains all its members must be
                // quorate too (`grows`). The check applies only while all nodes pass `Host::is_ordinary`.
                let grows = || sides[..standing].iter().any(|side| side.members & !set == 0 && !side.has_device);
                if side.is_none()
                    && (self.setup.must_be_quorate(set) || grows())
                    && self.members(state, self.setup.all()).all(Host::is_ordinary)
                {
                    return Err(self.failure(state, &format!("{action:?} {} is not quorate", name(set))));
                }
                sides.extend(side);
            }
        }
        for (at, one) in sides.iter().enumerate() {
            // A quorum device votes for only one ring at a time, so two rings that both have its vote cannot coexist.
            let is_rival = |other: &&Side| one.members & other.members == 0 && !(one.has_device && other.has_device);
            for other in sides[..at].iter().filter(is_rival) {
                let Some(exception) = one.exception.or(other.exception) else {
                    let description = format!("{} and {} are both quorate", name(one.members), name(other.members));
                    return Err(self.failure(state, &description));
                };
                self.exceptions.insert(exception);
            }
        }
        if self.checks == Checks::WithRestarts && self.setup.files[0].needs_memory() {
            self.check_restarts(state)?;
        }
        Ok(())
    }

    /// Checks that the stored memory denies quorum only where the memory of a running node does. If a ring is not
    /// quorate after some of its members have restarted, it is also not quorate if those members have only been alone
    /// instead, or if they have lost their memory.
    fn check_restarts(&mut self, state: State) -> Result<(), String> {
        for ring in 1..=self.setup.all() {
            for restarted in (1..=ring).filter(|part| part & !ring == 0) {
                let mut is_quorate_after = |action| {
                    let mut next = state;
                    for at in indexes(restarted) {
                        next = self.successor(next, (action, 1 << at))?;
                    }
                    next = self.successor(next, (Action::Form, ring))?;
                    Ok::<bool, String>(Side::of(self.members(next, ring)).is_some())
                };
                if is_quorate_after(Action::Restart)? {
                    continue;
                }
                if is_quorate_after(Action::Form)? && is_quorate_after(Action::LoseMemory)? {
                    let description = format!("the memory of {} holds back {}", name(restarted), name(ring));
                    return Err(self.failure(state, &description));
                }
            }
        }
        Ok(())
    }

    /// Visits every state within `depth` steps of a cold start or of the complete ring.
    fn explore(&mut self, depth: usize, interruptions: bool) -> Result<(), String> {
        let hosts = (0..self.setup.nodes).map(|at| self.runner.first_start(at)).collect();
        let cold = self.intern(hosts);
        self.parents.insert(cold, None);
        let join = (Action::Form, self.setup.all());
        let whole = self.successor(cold, join)?;
        self.parents.insert(whole, Some((cold, join)));
        let mut frontier = vec![whole, cold];
        let mut visited: HashSet<State> = frontier.iter().copied().collect();
        frontier.iter().try_for_each(|state| self.check(*state))?;
        for _ in 0..depth {
            for state in std::mem::take(&mut frontier) {
                for step in self.setup.steps(&self.rings(state), interruptions) {
                    let next = self.successor(state, step)?;
                    if !visited.insert(next) {
                        continue;
                    }
                    frontier.push(next);
                    if let std::collections::hash_map::Entry::Vacant(entry) = self.parents.entry(next) {
                        entry.insert(Some((state, step)));
                        self.check(next)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Searches every setup whose name contains `filter`. Each bound has three numbers: the nodes, the search depth with
/// all kinds of step, and the depth without the steps that interrupt synchronization.
///
/// Returns the exceptions that led to two quorate rings.
fn search(bounds: &[[usize; 3]], filter: &str, checks: Checks) -> BTreeSet<Exception> {
    let (mut failures, mut exceptions) = (0, BTreeSet::new());
    for &[nodes, depth, plain_depth] in bounds {
        assert!((2..=NODES_MAX).contains(&nodes), "the search takes 2 to {NODES_MAX} nodes, not {nodes}");
        let (mut setups, mut states) = (0, 0);
        for setup in setups::all(nodes).iter().filter(|setup| setup.name.contains(filter)) {
            let mut search = Search::new(setup, checks);
            let plain = search.explore(plain_depth, false);
            // Interruptions multiply the states of a larger cluster, which leaves no time for the costlier check.
            if nodes > 3 {
                search.checks = Checks::Rings;
            }
            if let Err(trace) = plain.and_then(|()| search.explore(depth, true)) {
                println!("{trace}");
                failures += 1;
            }
            (setups, states) = (setups + 1, states + search.parents.len());
            exceptions.extend(search.exceptions);
        }
        assert!(setups > 0, "no setup of {nodes} nodes matches {filter:?}");
        println!("{nodes} nodes, depth {depth} ({plain_depth} uninterrupted): {setups} setups, {states} states");
    }
    println!("documented exceptions reached: {exceptions:?}");
    assert_eq!(failures, 0, "some setups violate an invariant; their traces are printed above");
    exceptions
}

/// The two invariants are that a ring's members agree, and that two rings are quorate only under an exception. A search
/// could pass without having checked that claim, so this test also checks that the search reaches some exceptions.
#[test]
fn small_clusters_keep_both_invariants() {
    let reached = search(&[[2, 2, 2], [3, 1, 1]], "", Checks::WithRestarts);
    // This shows that the search can detect two quorate rings.
    for exception in [Exception::TwoNode, Exception::Operator, Exception::UncountedNodes] {
        assert!(reached.contains(&exception), "the search did not reach the exception {exception:?}");
    }
}

#[test]
fn larger_clusters_keep_both_invariants() {
    search(&[[4, 0, 1], [5, 0, 0], [6, 0, 0]], "", Checks::Rings);
}

/// A second quorate ring takes a move of the tie-breaker and a restart, and then a ring of the restarted node with one
/// that has missed the move. The exception applies only after a restart that has lost the memory or its last change.
#[test]
fn a_moved_tie_breaker_is_forgotten_only_with_the_stored_memory() {
    let reached = search(&[[4, 0, 2]], "highest", Checks::Rings);
    assert_eq!(reached, BTreeSet::from([Exception::ForgottenPrimary]));
}

#[test]
#[ignore = "takes minutes: make quorum-search"]
fn deep_search() {
    const USAGE: &str = "QUORUM_DEPTHS must be a list of NODES:DEPTH:UNINTERRUPTED_DEPTH";
    let parse = |bound: &str| {
        let numbers: Vec<usize> = bound.split(':').map(|number| number.parse().expect(USAGE)).collect();
        numbers.try_into().expect(USAGE)
    };
    let bounds: Vec<[usize; 3]> = std::env::var("QUORUM_DEPTHS").expect(USAGE).split(' ').map(parse).collect();
    search(&bounds, &std::env::var("QUORUM_SETUP").unwrap_or_default(), Checks::WithRestarts);
}
