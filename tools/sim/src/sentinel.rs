//! Simulates the sentinel, a helper process beside each daemon. It notifies the peers when its daemon has exited (an
//! "ended" frame) or when the daemon's event loop does not advance (a "stalled" frame).

use bytes::Bytes;
use evensong_core::output::SentinelOrders;

use crate::queue::Event;
use crate::world::World;

/// When the "ended" frame is sent, in nanoseconds after the exit. It is repeated in case of loss.
const ENDED_AFTER: [u64; 4] = [1_000_000, 3_000_000, 9_000_000, 21_000_000];
/// The number of status intervals (ticks) without an event loop iteration after which the daemon counts as stalled.
const STALL_TICKS: u64 = 8;

/// The state of one sentinel.
#[derive(Debug, Default)]
pub struct Sentinel {
    /// The peers, frames and interval that its daemon last gave it.
    pub orders: SentinelOrders,
    /// When it sends "stalled" next, if the daemon is still paused then.
    due: u64,
}

impl Sentinel {
    /// Pauses a host's daemon until `until`, and schedules the sentinel's first check unless the daemon was already
    /// paused.
    pub(crate) fn block(world: &mut World, at: usize, until: u64) {
        let (now, host) = (world.now, &mut world.hosts[at]);
        let was_running = host.paused_until.is_none_or(|until| until <= now);
        if let Some(resumed) = host.paused_until.filter(|resumed| *resumed <= now) {
            host.earlier_pauses.push((host.paused_at, resumed));
        }
        (host.busy_until, host.paused_until) = (until, Some(until));
        if was_running {
            host.paused_at = now;
            world.checker.on_pause(at);
            Sentinel::plan(world, at, STALL_TICKS);
        }
    }

    fn plan(world: &mut World, at: usize, ticks: u64) {
        let host = &mut world.hosts[at];
        let Some(sentinel) = host.daemon.as_mut().map(|daemon| &mut daemon.sentinel) else { return };
        if !sentinel.orders.peers.is_empty() {
            sentinel.due = world.now + ticks * sentinel.orders.tick.0;
            world.queue.push(sentinel.due, Event::Sentinel { host: at, life: host.life });
        }
    }

    /// Reports a daemon that is still paused, unless the whole host is paused, and schedules the next check.
    pub(crate) fn watch(world: &mut World, at: usize) {
        let (now, host) = (world.now, &world.hosts[at]);
        let Some(sentinel) = host.daemon.as_ref().map(|daemon| &daemon.sentinel) else { return };
        if sentinel.due != now || host.paused_until <= Some(now) {
            return;
        }
        if now >= host.frozen_until {
            Sentinel::send(world, at, &sentinel.orders.stalled.clone(), &[0]);
        }
        Sentinel::plan(world, at, 1);
    }

    /// Reports the exit of a host's daemon, unless the whole host is paused.
    pub(crate) fn on_exit(world: &mut World, at: usize) {
        let host = &world.hosts[at];
        let Some(daemon) = host.daemon.as_ref().filter(|_| world.now >= host.frozen_until) else { return };
        let frame = daemon.sentinel.orders.ended.clone();
        Sentinel::send(world, at, &frame, &ENDED_AFTER);
    }

    fn send(world: &mut World, at: usize, frame: &Bytes, delays: &[u64]) {
        let peers = world.hosts[at].daemon.as_ref().map_or(Vec::new(), |daemon| daemon.sentinel.orders.peers.clone());
        for peer in peers {
            let to = world.host_of(peer).filter(|to| world.lists[at][*to] && world.lists[*to][at]);
            let Some(to) = to else { continue };
            world.replays.record(Some(to), frame);
            let packets = match world.hosts[at].endpoint() {
                Some(endpoint) => endpoint.seal_detached(frame),
                None => vec![frame.clone()],
            };
            for delay in delays {
                for packet in &packets {
                    world.queue.push(world.now + delay, Event::Emit { from: at, to, packet: packet.clone() });
                }
            }
        }
    }
}
