//! The elementary steps of the faults of the profile `hard`, and their effects.

use evensong_proto::{Guarantee, Request};

use super::Ambushes;
use crate::network::Link;
use crate::world::World;

/// Directions between hosts, as (from, to).
pub type Paths = Vec<(usize, usize)>;

/// How a daemon ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It is killed, and its sentinel reports that.
    Crash,
    /// It is shut down cleanly.
    Stop,
    /// Its host loses power.
    PowerCut,
}

/// Something that happens at a scheduled time. Hosts are given by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// An episode begins.
    Episode,
    /// A daemon ends.
    Exit(usize, Exit),
    /// A daemon starts, unless one runs.
    Start(usize),
    /// A daemon hangs for this time.
    Hang(usize, u64),
    /// A whole host pauses for this time.
    Freeze(usize, u64),
    /// These paths are cut.
    Cut(Paths),
    /// These paths are no longer cut.
    Heal(Paths),
    /// These paths lose this many of a million frames, beside the loss of the whole run.
    Loss(Paths, u32),
    /// These paths lose this many of a million long frames.
    LongLoss(Paths, u32),
    /// A client on this host sends this many messages, each of which fills most of a frame.
    Burst(usize, u64),
}

impl Step {
    /// Carries out the step, unless the faults have ended.
    pub(crate) fn take(self, world: &mut World) {
        if world.calm {
            return;
        }
        if world.trace.is_enabled() {
            world.note(&format!("step, with hosts by index: {self:?}"));
        }
        match self {
            Step::Episode => Ambushes::begin_episode(world),
            Step::Exit(host, Exit::Crash) => _ = world.crash(host),
            Step::Exit(host, Exit::Stop) => _ = world.stop(host),
            Step::Exit(host, Exit::PowerCut) => _ = world.power_off(host),
            Step::Start(host) => world.start(host),
            Step::Hang(host, lasts) => world.pause(host, lasts),
            Step::Freeze(host, lasts) => world.freeze(host, lasts),
            Step::Cut(paths) => paths.into_iter().for_each(|(from, to)| world.network.set_cut(from, to, true)),
            Step::Heal(paths) => paths.into_iter().for_each(|(from, to)| world.network.set_cut(from, to, false)),
            Step::Loss(paths, loss) => {
                let loss = loss.max(world.options.link.loss);
                change_links(world, paths, |link| link.loss = loss);
            }
            Step::LongLoss(paths, loss) => change_links(world, paths, |link| link.long_loss = loss),
            Step::Burst(host, count) => (0..count).for_each(|_| send_long_message(world, host)),
        }
    }
}

fn change_links(world: &mut World, paths: Paths, change: impl Fn(&mut Link)) {
    for (from, to) in paths {
        change(world.network.link_mut(from, to));
    }
}

/// Sends a message from the host's observer, if its daemon can take one now.
fn send_long_message(world: &mut World, at: usize) {
    let host = &world.hosts[at];
    let has_room = host.daemon.as_ref().is_some_and(|daemon| daemon.node.has_room());
    let is_ready = host.busy_until <= world.now && world.checker.views[at].synced;
    if !has_room || !is_ready {
        return;
    }
    let client = world.checker.views[at].observer as usize;
    let len = world.options.frame_size * 3 / 4;
    let is_safe = world.faults_rng.chance(world.options.load.safe);
    let guarantee = if is_safe { Guarantee::Safe } else { Guarantee::Agreed };
    let request = |payload| Request::EvsMcastJoined { guarantee, payload };
    world.put(client, len, world.clients[client].groups, is_safe, request);
}
