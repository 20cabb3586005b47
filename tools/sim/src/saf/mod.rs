//! The profile `saf`, in which clients ("programs") use the SA Forum checkpoint, event, lock and message services
//! during crashes, partitions and merges.

mod check;
mod program;

use evensong_core::input::Input;
use evensong_core::output::Output;
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::ClientId;
use evensong_proto::saf::Event as SafEvent;
use evensong_proto::{ReplyBody, Request, Service, Status};

use self::check::Observations;
use self::program::{Program, Situation};
use crate::check::{wrong, Checked, Checker, Property};
use crate::faults::Kind;
use crate::options::{Options, Profile};
use crate::queue::Event;
use crate::quorum_options::Rule;
use crate::rng::Rng;
use crate::submission::Requests;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// The client id of the first program, above those of cpg and evs clients and far below the quorum device's.
const FIRST: u32 = 1 << 24;

/// The faults of the profile `membership` or `mixed`, with little other traffic.
pub fn draw(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 30);
    let nodes = nodes.or(Some(rng.pick(&[2, 3, 3, 4, 5])));
    let mut options = Options::draw(seed, rng.pick(&[Profile::Membership, Profile::Mixed]), nodes);
    options.profile = Profile::Saf;
    options.events_max = 60_000;
    // Most outages last long enough for each side to form its own ring, and for the programs to make calls there.
    (options.totem.token, options.totem.token_coefficient) = (Some(200), Some(0));
    (options.fault_every, options.outage) = (rng.pick(&[400, 1200]) * MILLI, 2000 * MILLI);
    options.faults.extend([Kind::Partition, Kind::Partition, Kind::Isolate, Kind::Isolate, Kind::Crash]);
    (options.late_start, options.store) = (0, options.store.min(20 * MILLI));
    // With a slower token, fewer of the run's `events_max` events are token hops, and more are left for the programs.
    options.link.delay = options.link.delay.max(MILLI);
    options.totem.seqno_unchanged_const = Some(3);
    (options.load.think, options.load.burst) = (200 * MILLI, 2);
    if rng.one_in(3) {
        options.quorum = Rule::None;
    }
    options
}

/// The programs of a run.
#[derive(Debug, Default)]
pub struct Programs {
    all: Vec<Program>,
    seen: Observations,
    /// `(host, configuration)` for each configuration in which the host had quorum at some time.
    quorate: Vec<(usize, Option<usize>)>,
}

impl Programs {
    /// Starts the programs of a new daemon. A host that emulates corosync or an old release has none.
    pub fn start(world: &mut World, host: usize) {
        if world.options.profile == Profile::Saf && world.hosts[host].is_capable() {
            (0..2).for_each(|_| Programs::spawn(world, host));
        }
    }

    fn spawn(world: &mut World, host: usize) {
        let program = world.saf.all.len();
        world.saf.all.push(Program::new(program, host, world.hosts[host].life, &world.options));
        world.feed(host, Input::Connect { client: client(program), service: Service::Saf, pid: 1 });
        world.queue.push(world.now + MILLI, Event::Saf { program });
    }

    /// Lets a program act.
    pub fn run(world: &mut World, index: usize) {
        let program = &mut world.saf.all[index];
        let (at, life) = (program.host, program.life);
        let host = &world.hosts[at];
        let Some(daemon) = host.daemon.as_ref().filter(|_| host.life == life) else { return };
        let is_running = host.busy_until <= world.now;
        if is_running && !world.quiet && program.rng.one_in(600) {
            program.exited = true;
            world.saf.seen.release(index);
            world.feed(at, Input::Disconnect { client: client(index) });
            return Programs::spawn(world, at);
        }
        world.queue.push(world.now + program.rng.around(20 * MILLI), Event::Saf { program: index });
        if !is_running {
            return;
        }
        if let Some(digest) = (!world.quiet && program.rng.one_in(8)).then(|| daemon.node.saf_digest()).flatten() {
            world.wrong = world.saf.seen.replica(host.id, digest).err();
        }
        for request in program.act(world.quiet, &mut world.saf.seen) {
            let request = Request::Control(Box::new(request.into()));
            // A program counts an event as published as soon as it submits the request. The request must therefore not
            // be deferred, so it is exempt from flow control.
            world.submit(at, client(index), &Requests::One(request), None, false);
        }
    }

    /// Checks and records a host's quorum notification.
    pub fn on_verdict(&mut self, host: usize, event: &ControlEvent, checker: &mut Checker) -> Checked {
        checker.on_quorum(host, event)?;
        if !self.all.is_empty() && checker.is_quorate(host) {
            self.quorate.push((host, checker.views[host].config));
        }
        Ok(())
    }

    /// The program that an output is for.
    pub fn recipient(output: &Output) -> Option<usize> {
        let (Output::Reply { client, .. } | Output::ControlEvent { to: client, .. }) = output else { return None };
        (FIRST..2 * FIRST).contains(&client.0).then(|| (client.0 - FIRST) as usize)
    }

    /// Gives a program its reply or event.
    pub fn deliver(&mut self, index: usize, output: Output, checker: &Checker, quorum: Rule) -> Checked {
        let program = &mut self.all[index];
        let Output::Reply { reply, .. } = output else {
            let pending = ControlEvent::Saf(SafEvent::EventsPending);
            program.has_events |= matches!(output, Output::ControlEvent { event, .. } if *event == pending);
            return Ok(());
        };
        let answer = match reply.body {
            ReplyBody::Control(answer) => match *answer {
                ControlAnswer::Saf(answer) => Some(answer),
                other => panic!("a SAF client received a reply from another service: {other:?}"),
            },
            _ => None,
        };
        let (host, config) = (program.host, checker.views[program.host].config);
        let quorate = quorum == Rule::None || checker.is_quorate(host) || self.quorate.contains(&(host, config));
        let status = Status::from_code(reply.error).expect("a cs_error_t value");
        program.on_reply(status, answer, Situation { config, quorate }, &mut self.seen)
    }

    /// Waits until all calls have returned and the replicas are equal, and then checks the order of the events.
    pub fn finish(world: &mut World) -> Checked {
        if world.saf.all.is_empty() {
            return Ok(());
        }
        let end = world.now + 30_000 * MILLI;
        while Programs::check_settled(world).is_err() && world.now < end && world.wrong.is_none() {
            world.run_until(world.now + 100 * MILLI);
        }
        world.wrong.clone().map_or(Ok(()), Err)?;
        Programs::check_settled(world)?;
        world.saf.seen.check_event_order()
    }

    fn check_settled(world: &World) -> Checked {
        let runs = |program: &&Program| {
            let host = &world.hosts[program.host];
            !program.exited && host.daemon.is_some() && host.life == program.life
        };
        if let Some(text) = world.saf.all.iter().filter(runs).find_map(Program::missing) {
            return wrong(Property::Liveness, text);
        }
        let daemons = world.hosts.iter().filter(|host| host.is_capable()).filter_map(|host| host.daemon.as_ref());
        let digests: Vec<_> = daemons.map(|daemon| daemon.node.saf_digest()).collect();
        if digests.iter().any(|digest| digest.is_none() || *digest != digests[0]) {
            return wrong(Property::ReplicaEquality, format!("the final replicas differ: {digests:x?}"));
        }
        Ok(())
    }
}

fn client(program: usize) -> ClientId {
    ClientId(FIRST + program as u32)
}
