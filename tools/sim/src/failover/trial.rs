//! Runs a [`Plan`] with one bad node, and enables the checks that apply to its fault: whether a node may be removed,
//! and how long delivery among the healthy nodes may stop.

use std::time::Duration;

use evensong_contract::{Bounds, Cause};
use evensong_proto::ids::NodeId;
use evensong_proto::{Guarantee, Request};

use super::{Direction, NodeFault, Plan, Replays};
use crate::check::membership::{bounds, Containment, GapLimit, Service};
use crate::host::NEVER;
use crate::nanos;
use crate::payload::NUMBERED;
use crate::quorum_options::Rule;
use crate::run::{self, Outcome};
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// The interval at which the sender retries, and at which the trial checks whether the ring has all nodes.
const POLL: u64 = 25 * MILLI;
/// Time for a membership change, once the failure is known.
const CHANGE: u64 = 500 * MILLI;
/// The number of messages sent after the fault, before the promptness check.
const WARM_UP: usize = 8;

/// A plan that is being run. It advances the simulated time.
#[derive(Debug)]
pub struct Trial<'a> {
    /// The simulated cluster.
    pub world: &'a mut World,
    plan: Plan,
    sender: usize,
    next_message: u64,
    /// Messages that the sender's node has not accepted yet.
    unsent: u64,
    next_replay: u64,
}

impl<'a> Trial<'a> {
    /// Runs the plan in a newly created `world`, until the ring has all nodes again.
    pub fn play(world: &'a mut World, plan: Plan) -> Result<(), Outcome> {
        let mut trial = Trial::prepare(world, plan)?;
        trial.inject();
        trial.recover()
    }

    /// Lets the ring of a new world form, and arms the checkers.
    pub fn prepare(world: &'a mut World, plan: Plan) -> Result<Trial<'a>, Outcome> {
        let bounds = bounds(&world.options, &world.totem).expect("the profile must have fast membership");
        let next_replay = if plan.replay_every > 0 { 0 } else { NEVER };
        let healthy: Vec<usize> = (0..world.hosts.len()).filter(|host| plan.is_healthy(*host)).collect();
        let sender = healthy.first().copied().unwrap_or(plan.bad);
        let mut trial = Trial { world, plan, sender, next_message: NEVER, unsent: 0, next_replay };
        trial.run_for(MILLI);
        trial.wait_for_ring()?;
        if let Some(host) = plan.restarted {
            trial.world.crash(host);
            trial.run_for(plan.after);
            trial.world.start(host);
            trial.wait_for_ring()?;
        }
        let world = &mut *trial.world;
        // Containment is checked only if the healthy nodes are a majority, and not if the whole network fails. Nor is
        // it checked with randomly drawn quorum options, because the healthy nodes may then depend on the bad one's
        // votes.
        let is_majority = 2 * (world.hosts.len() - 1 - usize::from(plan.second.is_some())) > world.hosts.len();
        let is_contained = is_majority && !matches!(world.options.quorum, Rule::Drawn(_));
        let is_contained = is_contained && plan.fault != NodeFault::Blackout;
        // The removal of a second node can leave the bad one with a single broken path. The ring may then remove either
        // end of that path, including the healthy one.
        let is_ambiguous = matches!(plan.fault, NodeFault::Partial { .. }) && plan.second.is_some();
        if is_contained && !is_ambiguous {
            let limit = plan.second.is_none().then(|| gap_limit(plan.fault, bounds));
            world.membership.containment = Some(Containment::new(&world.checker, healthy.clone(), limit));
            world.membership.service = Some(Service::new(&healthy));
        }
        if is_survived(&plan, bounds, outvotes_the_rest(world, plan.bad)) {
            world.membership.forbid_removals(&world.checker);
        }
        trial.next_message = trial.world.now;
        trial.run_for(plan.after);
        Ok(trial)
    }

    /// Starts the fault, runs for its duration, and ends it. An intermittent fault begins and ends once in each period.
    pub fn inject(&mut self) {
        let Plan { bad, fault, lasts, second, .. } = self.plan;
        if let Some((host, trap)) = second {
            self.world.set_trap(host, trap);
        }
        let (end, (off, on)) = (self.world.now + lasts, fault.period().unwrap_or((lasts, 0)));
        while self.world.now < end && self.world.wrong.is_none() {
            let off = off.min(end - self.world.now);
            fault.begin(self.world, bad, off);
            self.run_for(off);
            fault.end(self.world, bad);
            self.run_for(on.min(end - self.world.now));
        }
    }

    /// Ends all faults and waits for the ring of all nodes.
    /// The limit of that wait allows for a timeout that began during the fault and is still running.
    pub fn recover(mut self) -> Result<(), Outcome> {
        if self.plan.second.is_some() {
            self.run_for(self.world.options.outage);
        }
        self.world.end_faults();
        let latency = if let NodeFault::Latency(most, _) = self.plan.fault { most } else { 0 };
        self.run_for(latency + CHANGE);
        self.wait_for_ring()?;
        self.world.membership.service = None;
        // Send some messages, because the token retransmit timeout adapts to the recovered path only in busy rotations.
        for _ in 0..WARM_UP {
            self.send();
            self.world.run_until(self.world.now + 4 * POLL);
        }
        Ok(())
    }

    fn wait_for_ring(&mut self) -> Result<(), Outcome> {
        let start = self.world.now;
        loop {
            let world = &*self.world;
            if let Some(wrong) = &world.wrong {
                return Err(Outcome::Wrong(wrong.clone()));
            }
            let waits = world.membership.service.as_ref().is_some_and(|service| service.stall(world.now) > POLL);
            let Some(text) = world.missing_ring().or(waits.then(|| "message delivery is stalled".to_owned())) else {
                return Ok(());
            };
            if world.now > start + run::bound(world).0 + self.probation() {
                return Err(Outcome::Stuck(text));
            }
            self.run_for(POLL);
        }
    }

    /// The wait for readmission (probation) that [`run::bound`] does not cover. That bound counts only removals, but an
    /// abandoned merge also puts the bad node on probation, and re-forms the ring without it.
    fn probation(&self) -> u64 {
        let World { checker, hosts, .. } = &*self.world;
        let (healthy, bad) = (hosts[self.sender].id, hosts[self.plan.bad].id);
        let mut rings = checker.configs.iter().filter(|it| !it.transitional && it.members.len() > 1);
        let was_left_out = rings.any(|it| it.members.contains(&healthy) && !it.members.contains(&bad));
        run::probation(self.world) * u64::from(was_left_out && checker.most_removals() == 0)
    }

    /// Advances the simulation, while sending messages and replaying frames as planned.
    pub fn run_for(&mut self, time: u64) {
        let end = self.world.now + time;
        while self.world.now < end && self.world.wrong.is_none() {
            let retry = if self.unsent > 0 { self.world.now + POLL } else { NEVER };
            self.world.run_until(end.min(retry).min(self.next_message).min(self.next_replay));
            let now = self.world.now;
            if now >= self.next_replay {
                self.next_replay = now + Replays::replay(self.world, self.plan.replay_every);
            }
            if now >= self.next_message {
                self.world.membership.service.iter_mut().for_each(|service| service.offer(now));
                self.next_message += self.plan.message_every;
                self.unsent += 1;
            }
            while self.unsent > 0 && self.send() {
                self.unsent -= 1;
            }
        }
    }

    /// Sends a message from the sender's observer; false if its node does not accept one now.
    fn send(&mut self) -> bool {
        let world = &mut *self.world;
        let host = &world.hosts[self.sender];
        if host.busy_until > world.now || !host.daemon.as_ref().is_some_and(|daemon| daemon.node.has_room()) {
            return false;
        }
        let (client, before) = (world.checker.views[self.sender].observer, world.checker.messages.len());
        if let Some(service) = &mut world.membership.service {
            service.sender = client;
        }
        let request = |payload| Request::EvsMcastJoined { guarantee: Guarantee::Agreed, payload };
        world.put(client as usize, NUMBERED as u32, world.clients[client as usize].groups, false, request);
        world.checker.messages.len() > before
    }
}

/// Whether a host has more votes than all others together.
fn outvotes_the_rest(world: &World, host: usize) -> bool {
    let mut ids: Vec<NodeId> = world.hosts.iter().map(|host| host.id).collect();
    ids.sort_unstable();
    let nodes = world.options.quorum.options(&ids, 0).nodes;
    let own: u32 = nodes.iter().filter(|it| it.node == world.hosts[host].id).map(|it| it.votes).sum();
    2 * own > nodes.iter().map(|it| it.votes).sum()
}

/// True if all nodes must stay in the ring under this plan. That is so if it has no fault apart from replays, or if its
/// only fault is a short silence or stall.
///
/// `alone` is whether the bad node has quorum by its own votes. If such a daemon hangs, it could remove the others when
/// it resumes. The others therefore leave its ring after the timeout for a silent node, and do not wait for the longer
/// stall limit.
fn is_survived(plan: &Plan, bounds: Bounds, alone: bool) -> bool {
    let limit = match plan.fault {
        NodeFault::None => NEVER,
        NodeFault::Cut(_) | NodeFault::Partial { .. } | NodeFault::Freeze | NodeFault::Blackout => {
            nanos(bounds.survived(Cause::Silence))
        }
        NodeFault::Stall if alone => nanos(bounds.survived(Cause::Silence)),
        NodeFault::Stall => nanos(bounds.survived(Cause::Hang)),
        _ => 0,
    };
    plan.second.is_none() && plan.lasts < limit
}

/// The contract's bound on the gap that a fault causes.
fn gap_limit(fault: NodeFault, mut bounds: Bounds) -> GapLimit {
    if let NodeFault::Latency(most, direction) = fault {
        bounds.rotation += Duration::from_nanos(most) * if direction == Direction::Both { 2 } else { 1 };
    }
    let cause = match fault {
        NodeFault::Crash => Cause::Crash,
        NodeFault::Stall | NodeFault::Overload { .. } => Cause::Hang,
        _ => Cause::Silence,
    };
    GapLimit { bounds, cause, is_loss: matches!(fault, NodeFault::Loss(..) | NodeFault::PeriodicLoss { .. }) }
}
