//! Runs a [`Plan`] with one bad node, and has the membership contract judge what the clients saw.

use std::time::Duration;

use evensong_contract::{History, Incident};
use evensong_proto::{Guarantee, Request};

use super::{incident, NodeFault, Plan, Replays};
use crate::check::membership::Service;
use crate::check::{Property, Wrong};
use crate::contract::Witness;
use crate::host::NEVER;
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
    /// What the contract allows the fault; `None` before the first ring, or if it promises nothing beyond safety.
    pub incident: Option<Incident>,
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
        world.witness = Some(Witness::new(world.hosts.len(), world.options.quorum != Rule::None));
        let next_replay = if plan.replay_every > 0 { 0 } else { NEVER };
        let healthy: Vec<usize> = (0..world.hosts.len()).filter(|host| plan.is_healthy(*host)).collect();
        let sender = healthy.first().copied().unwrap_or(plan.bad);
        let mut trial = Trial { world, plan, sender, next_message: NEVER, unsent: 0, next_replay, incident: None };
        trial.run_for(MILLI);
        trial.wait_for_ring()?;
        if let Some(host) = plan.restarted {
            trial.world.crash(host);
            trial.run_for(plan.after);
            trial.world.start(host);
            trial.wait_for_ring()?;
        }
        let world = &mut *trial.world;
        world.witness.iter_mut().for_each(|witness| witness.begin(world.now));
        trial.incident = incident::of(&plan, world, sender);
        let stay_together = trial.incident.as_ref().is_some_and(|incident| !incident.spared.is_empty());
        world.membership.service = stay_together.then(|| Service::new(&healthy));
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
        self.judge()?;
        // Send some messages, because the token retransmit timeout adapts to the recovered path only in busy rotations.
        for _ in 0..WARM_UP {
            self.send();
            self.world.run_until(self.world.now + 4 * POLL);
        }
        Ok(())
    }

    /// Applies the contract's checks to the time since the ring has formed.
    fn judge(&mut self) -> Result<(), Outcome> {
        let witness = self.world.witness.take().expect("the trial must have a witness");
        let Some(mut incident) = self.incident.take() else { return Ok(()) };
        incident.period.end = witness.time(self.world.now);
        // A gap shows only to within the interval of the messages.
        incident.gap += Duration::from_nanos(self.plan.message_every);
        incident.longest_gap += Duration::from_nanos(self.plan.message_every);
        let history = History { records: witness.finish().0, ..History::default() };
        let violations = incident.check(&history);
        let Some(worst) = violations.into_iter().min_by_key(|violation| violation.severity) else { return Ok(()) };
        let property = Property::Contract(worst.property, worst.severity);
        Err(Outcome::Wrong(Box::new(Wrong { property, text: worst.text })))
    }

    fn wait_for_ring(&mut self) -> Result<(), Outcome> {
        let start = self.world.now;
        loop {
            let world = &*self.world;
            if let Some(wrong) = &world.wrong {
                return Err(Outcome::Wrong(wrong.clone()));
            }
            let waits = world.membership.service.as_ref().is_some_and(|service| service.stall(world.now) > POLL);
            let is_late = world.now > start + run::bound(world).0 + self.probation();
            match world.missing_ring() {
                Some(text) if is_late => return Err(Outcome::Stuck(text)),
                // A message never reaches the healthy nodes that were apart when it was sent. The contract's checks
                // find that, and they also find a ring that still delivers nothing.
                None if is_late || !waits => return Ok(()),
                _ => {}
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
