//! The operator's part in a key rotation: new key files, and the reloads that read them.

use evensong_core::input::{Input, Reload};
use evensong_core::knet::Overhead;
use evensong_proto::ids::ClientId;
use evensong_proto::{cfg, Request, Service};

use super::SimKey;
use crate::nodelist::READS_WITHIN;
use crate::queue::Event;
use crate::rng::Rng;
use crate::submission::Requests;
use crate::world::World;

/// The connection of `corosync-cfgtool -R`. The simulated tool disconnects without waiting for its reply.
const CFGTOOL: ClientId = ClientId(u32::MAX - 1);

/// A step of a rollout on one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyEvent {
    /// The latest key arrives in the host's file.
    Write,
    /// SIGHUP: only this daemon reloads.
    Signal,
    /// `corosync-cfgtool -R`: all members of its ring reload.
    Request,
    /// The daemon with this incarnation has read its files in response to such a request.
    Read(u32),
}

/// The key file of each host.
#[derive(Debug)]
pub struct Rollout {
    files: Vec<SimKey>,
    latest: SimKey,
    generated: u32,
    /// When the last planned step is due.
    ends_at: u64,
    rng: Rng,
}

impl Rollout {
    pub(super) fn new(overhead: Overhead, hosts: usize, seed: u64) -> Rollout {
        let latest = SimKey::new(0, overhead);
        Rollout { files: vec![latest; hosts], latest, generated: 0, ends_at: 0, rng: Rng::new(seed, 23) }
    }

    /// The key in a host's file.
    pub fn file(&self, host: usize) -> SimKey {
        self.files[host]
    }

    /// The key that all hosts are to get.
    pub fn latest(&self) -> SimKey {
        self.latest
    }

    /// When the last planned step is due.
    pub fn ends_at(&self) -> u64 {
        self.ends_at
    }

    /// Creates a key that no host has yet.
    pub fn generate(&mut self, overhead: Overhead) {
        self.generated += 1;
        self.latest = SimKey::new(self.generated, overhead);
    }

    /// Updates all files, and requests one reload.
    pub(super) fn all_at_once(&mut self, world: &mut World) {
        self.files.fill(self.latest);
        world.queue.push(world.now, Event::Key { host: self.rng.index(self.files.len()), event: KeyEvent::Request });
    }

    /// Each host updates its file and reloads, at most `gap` nanoseconds after the one before.
    pub(super) fn one_by_one(&mut self, world: &mut World, gap: u64) {
        let (mut hosts, mut at): (Vec<usize>, _) = ((0..self.files.len()).collect(), world.now);
        self.rng.shuffle(&mut hosts);
        for host in hosts {
            for event in [KeyEvent::Write, self.rng.pick(&[KeyEvent::Signal, KeyEvent::Request])] {
                world.queue.push(at, Event::Key { host, event });
            }
            self.ends_at = self.ends_at.max(at);
            at += self.rng.below(gap);
        }
    }

    /// Describes a node that still sends with or accepts an older key; `None` if the rotation is complete.
    pub fn unfinished(&self, world: &World) -> Option<String> {
        world.hosts.iter().find_map(|host| {
            let keys = host.daemon.as_ref()?.knet.as_ref()?.keys();
            let done = *keys.active() == self.latest && keys.deadline().is_none();
            (!done).then(|| format!("node {} has {keys:?} instead of only {:?}", host.id.0, self.latest))
        })
    }

    /// Schedules the reading of the files after a node has requested a reload.
    pub(crate) fn on_reload(world: &mut World, host: usize) {
        let Some(knet) = &mut world.knet else { return };
        let at = world.now + knet.rollout.rng.below(READS_WITHIN);
        world.queue.push(at, Event::Key { host, event: KeyEvent::Read(world.hosts[host].life) });
    }

    /// Carries out a step of a rollout, even if the run's period of faults has ended.
    pub fn run(world: &mut World, host: usize, event: KeyEvent) {
        let Some(knet) = &mut world.knet else { return };
        match event {
            KeyEvent::Write => knet.rollout.files[host] = knet.rollout.latest,
            _ if world.hosts[host].busy_until > world.now => {
                world.queue.push(world.hosts[host].next_poll(world.now), Event::Key { host, event });
            }
            KeyEvent::Signal => world.reread(host),
            KeyEvent::Request => {
                let request = Request::Control(Box::new(cfg::Request::Reload.into()));
                world.feed(host, Input::Connect { client: CFGTOOL, service: Service::Cfg, pid: 3 });
                world.submit(host, CFGTOOL, &Requests::One(request), None, false);
                world.feed(host, Input::Disconnect { client: CFGTOOL });
            }
            KeyEvent::Read(life) if life == world.hosts[host].life => {
                world.reread(host);
                let reload = Reload { config: world.config_of(host), edits: Vec::new() };
                world.feed(host, Input::Reloaded(Some(Box::new(reload))));
            }
            KeyEvent::Read(_) => {}
        }
    }
}
