//! The quorum device: a votequorum client on each host, and an arbiter that votes for one ring at a time.

use evensong_core::input::Input;
use evensong_core::output::Output;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::votequorum::{self, Request};
use evensong_proto::{Service, Status};

use crate::queue::Event;
use crate::quorum_options::DEVICE_SYNC_TIMEOUT_MS;
use crate::rng::Rng;
use crate::world::World;

/// The connection of the device's client.
const DEVICE: ClientId = ClientId(u32::MAX);
const NAME: &[u8] = b"sim";
const MILLI: u64 = 1_000_000;
/// Longest interval between polls.
const POLL_INTERVAL: u64 = 100 * MILLI;

/// The next request of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Track,
    Register,
    MasterWins,
    Poll,
}

/// The device's client on one host.
#[derive(Debug)]
pub struct Device {
    stage: Stage,
    awaits_reply: bool,
    /// The id and members of the ring that votequorum last reported to the client.
    ring: (RingId, Vec<NodeId>),
    /// Whether the arbiter has chosen that ring.
    chosen: bool,
    hangs_until: u64,
    rng: Rng,
}

impl Device {
    /// Connects a client to a daemon that has just started, if its configuration has a device.
    pub fn start(world: &mut World, at: usize) {
        let config = world.config_of(at);
        let host = &mut world.hosts[at];
        let Some(daemon) = host.daemon.as_mut().filter(|_| config.quorum.device.is_some()) else { return };
        daemon.device = Some(Device {
            stage: Stage::Track,
            awaits_reply: false,
            ring: Default::default(),
            chosen: false,
            hangs_until: 0,
            rng: Rng::new(config.seed, 7),
        });
        world.queue.push(world.now, Event::Device { host: at, life: host.life });
        world.feed(at, Input::Connect { client: DEVICE, service: Service::Votequorum, pid: 2 });
    }

    /// The client on a host.
    fn of(world: &mut World, at: usize) -> Option<&mut Device> {
        world.hosts[at].daemon.as_mut()?.device.as_mut()
    }

    /// Whether a node's output is addressed to the client.
    pub fn receives(output: &Output) -> bool {
        matches!(output, Output::ControlEvent { to: DEVICE, .. } | Output::Reply { client: DEVICE, .. })
    }

    /// Passes such an output to the client on a host.
    pub fn on_output(world: &mut World, at: usize, output: &Output) {
        let device = Device::of(world, at).expect("the quorum device must be connected");
        match output {
            Output::ControlEvent { event, .. } => device.on_event(event),
            Output::Reply { reply, .. } => device.on_reply(Status::from_code(reply.error)),
            _ => {}
        }
    }

    /// Follows the membership.
    fn on_event(&mut self, event: &ControlEvent) {
        if let ControlEvent::Votequorum(votequorum::Event::Nodes { ring, members, .. }) = event {
            (self.ring, self.chosen) = ((*ring, members.clone()), false);
        }
    }

    /// Advances to the next request; one that failed is repeated.
    fn on_reply(&mut self, status: Option<Status>) {
        self.awaits_reply = false;
        if status == Some(Status::Ok) {
            self.stage = match self.stage {
                Stage::Track => Stage::Register,
                Stage::Register => Stage::MasterWins,
                Stage::MasterWins | Stage::Poll => Stage::Poll,
            };
        }
    }

    /// Sends the next request. While faults are injected, the client sometimes hangs, also beyond its timeouts.
    pub fn run(world: &mut World, at: usize) {
        let World { now, calm, .. } = *world;
        let (life, busy) = (world.hosts[at].life, world.hosts[at].busy_until > now);
        let (synced, interval) = (world.checker.views[at].synced, POLL_INTERVAL.min(world.totem.token.0 / 8));
        let Some(device) = Device::of(world, at) else { return };
        if calm {
            device.hangs_until = 0;
        } else if device.hangs_until <= now && device.rng.one_in(400) {
            device.hangs_until = now + device.rng.below(2 * u64::from(DEVICE_SYNC_TIMEOUT_MS) * MILLI);
        }
        let (stage, ring, next) = (device.stage, device.ring.clone(), now + device.rng.between(1, interval));
        let blocked = busy || device.awaits_reply || device.hangs_until > now || stage == Stage::Track && !synced;
        world.queue.push(next, Event::Device { host: at, life });
        if blocked {
            return;
        }
        let vote = match (stage, world.qnetd.as_mut()) {
            (Stage::Poll, Some(qnetd)) => qnetd.ask(at, &ring, now),
            (Stage::Poll, None) => Some(arbitrate(world, at, &ring)),
            _ => Some(false),
        };
        // The client does not poll while it waits for the arbiter.
        let Some(votes) = vote else { return };
        Device::of(world, at).expect("the daemon must be running").awaits_reply = true;
        let name = NAME.to_vec();
        let request = match stage {
            // Flag 2 is `CS_TRACK_CHANGES`. Its first notification reports the current ring.
            Stage::Track => Request::TrackStart { context: 0, flags: 2, lists: true },
            Stage::Register => Request::Register { name },
            Stage::MasterWins => Request::MasterWins { name, wins: world.options.quorum.master_wins() },
            Stage::Poll => Request::Poll { name, votes, ring: Some(ring.0) },
        };
        let request = evensong_proto::Request::Control(Box::new(request.into()));
        world.request(at, DEVICE, request);
    }
}

/// Whether a host's ring gets the vote. The first ring to ask keeps it until every client that got it has left that
/// ring.
fn arbitrate(world: &mut World, at: usize, ring: &(RingId, Vec<NodeId>)) -> bool {
    let mut devices = world.hosts.iter().filter_map(|host| host.daemon.as_ref()?.device.as_ref());
    let chosen = devices.all(|device| !device.chosen || device.ring == *ring);
    if let Some(device) = Device::of(world, at).filter(|_| chosen) {
        device.chosen = true;
        world.checker.on_device_vote(ring.clone());
    }
    chosen
}
