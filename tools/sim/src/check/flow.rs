//! Checks flow control (`docs/concepts/FLOW-CONTROL.md`) from the view of the [workload](crate::workload) programs:
//! senders make progress, backlogs stay bounded, and no reader is disconnected without cause.
//!
//! A reader's *backlog* is its unread messages in the daemon. Above the soft limit, its node announces a *hold*, which
//! blocks the group's heavy senders on all nodes. A *light* sender stays within a small allowance and is not blocked.
//! A reader is disconnected above the hard limit, or if it reads nothing for the reader timeout while it blocks
//! senders.

use evensong_core::config::ReaderLimits;
use evensong_core::submit::Wait;

use super::{wrong, Checked, Property};
use crate::clients::State;
use crate::host::Host;
use crate::options::Options;
use crate::workload::Program;
use crate::world::World;

/// Nanoseconds between two audits.
pub const AUDIT_EVERY: u64 = 10_000_000;

/// The documented rate of a light sender's allowance, in bytes per second.
const LIGHT_RATE: u64 = 100_000;
/// The lower bound of that allowance's burst size, in bytes.
const LIGHT_BURST_MIN: u64 = 256 * 1024;

/// The history of one sender.
#[derive(Clone, Copy, Debug, Default)]
struct Watch {
    /// When it last had nothing to send, or a valid reason to wait.
    excused: u64,
    /// When a reader of its group was last over the soft limit. The time is also reset while the sender is exempt from
    /// the checks.
    over_limit_at: u64,
    /// Its counts of sent messages and of received bytes when it was first seen blocked after its latest message.
    blocked_at: Option<(u64, u64)>,
}

/// Audits a run periodically.
#[derive(Debug, Default)]
pub struct Auditor {
    /// The number of configurations at the latest audit that found all running nodes in one ring.
    formed: Option<usize>,
    /// How long a sender may make no progress unless it has a valid reason to wait, in nanoseconds.
    progress_timeout: u64,
    /// How long the retransmission of the frames that a cut has dropped may stop all senders, in nanoseconds.
    repair_time: u64,
    /// A wait that begins before this time, shortly after a cut, may last `repair_time` longer.
    repaired_at: u64,
    watches: Vec<Watch>,
}

impl Auditor {
    /// Computes the progress timeout: a sender may go without progress for one second, plus the time to transmit two
    /// messages of every sender.
    pub fn new(options: &Options) -> Auditor {
        let sizes = || options.programs.iter().filter(|spec| spec.rate > 0).map(|spec| u64::from(spec.size));
        let bytes = 2 * sizes().count() as u64 * sizes().max().unwrap_or(0);
        let nodes = options.ids.len() as u64;
        let on_link = options.shapes.iter().map(|reshape| reshape.shape.time_for(bytes * (nodes - 1))).max();
        let frames = bytes / u64::from(options.frame_size.min(1500));
        // 17 is corosync's default `max_messages`, the number of frames per token visit.
        let rotations = frames / u64::from(options.totem.max_messages.unwrap_or(17).min(17));
        let on_ring = frames * options.slow + rotations * nodes * (options.link.delay + options.link.jitter);
        // The data sent per token visit is limited so that the ring survives a drop to 10 Mbit/s. On a slower link,
        // senders also wait until the largest visit, by default 1000 frames, has reached every peer.
        let collapses = options.shapes.iter().filter(|reshape| reshape.at > 0 && reshape.shape.mbit < 10);
        let visit = 1000 * u64::from(options.frame_size) * (nodes - 1);
        let draining = collapses.map(|reshape| reshape.shape.time_for(visit)).max();
        let progress_timeout = 1_000_000_000 + on_link.unwrap_or(0) + on_ring + draining.unwrap_or(0);
        // A lost frame is requested in one rotation and retransmitted in the next. With corosync's defaults, a rotation
        // carries up to 50 frames.
        let rotation = 50 * u64::from(options.frame_size.min(1500)) * (nodes - 1);
        let initial = options.shapes.iter().filter(|reshape| reshape.at == 0);
        let repair_time = initial.map(|reshape| reshape.shape.time_for(2 * rotation)).max().unwrap_or(0);
        let watches = vec![Watch::default(); options.programs.len()];
        Auditor { formed: None, progress_timeout, repair_time, repaired_at: 0, watches }
    }

    /// Checks the membership, all backlogs and all senders.
    pub fn audit(&mut self, world: &World) -> Checked {
        let (missing, configs) = (world.missing_ring(), world.checker.configs.len());
        if world.options.steady && self.formed.is_some_and(|formed| formed != configs || missing.is_some()) {
            let text = missing.unwrap_or_else(|| "a new ring has formed".to_owned());
            return wrong(Property::StableMembership, format!("membership changed under load without a fault: {text}"));
        }
        if missing.is_none() {
            self.formed = Some(configs);
        }
        if !world.network.is_whole() {
            self.repaired_at = world.now + self.repair_time;
        }
        let disturbed = missing.is_some()
            || !world.network.is_whole()
            || world.hosts.iter().any(|host| host.busy_until > world.now + host.slow)
            || may_hold_token(world);
        for (program, watch) in world.workload.programs.iter().zip(&mut self.watches) {
            check_backlog(world, program)?;
            let level = program.unread.level();
            // A sender's own unread messages block it once its backlog and its messages in flight reach the hard limit.
            // It must then read first, so it is exempt from the checks below.
            let must_read = level.own > 0 && level.backlog + level.in_flight >= world.options.readers.hard;
            if must_read || !is_member(world, program) {
                *watch = Watch { excused: world.now, over_limit_at: world.now, blocked_at: None };
                continue;
            }
            if disturbed {
                (watch.excused, watch.over_limit_at) = (world.now, world.now);
            }
            check_light(world, program)?;
            let follows_cut = watch.excused.max(program.returned_at) < self.repaired_at;
            let repair = if follows_cut { self.repair_time } else { 0 };
            watch.check_progress(world, program, self.progress_timeout + repair)?;
            watch.check_overtaking(world, program)?;
        }
        Ok(())
    }
}

impl Watch {
    /// Checks that the sender's messages keep coming back to it, and that it is blocked only while a reader of its
    /// group is over the soft limit. Such a reader excuses the wait for as long as it keeps reading.
    fn check_progress(&mut self, world: &World, sender: &Program, progress_timeout: u64) -> Checked {
        for reader in group_of(world, sender).filter(|reader| world.hosts[reader.spec.host].is_capable()) {
            if is_member(world, reader) && world.now - reader.over_at <= AUDIT_EVERY {
                self.over_limit_at = world.now;
                self.excused = self.excused.max(reader.read_at).max(reader.under_at);
            }
        }
        if sender.wait.is_none() && sender.unread.level().in_flight == 0 {
            self.excused = world.now;
        }
        if sender.wait == Some(Wait::Blocked) && world.now - self.over_limit_at > progress_timeout {
            return wrong(Property::LateRelease, format!("{sender} is blocked, but no reader is over its limit"));
        }
        let since = self.excused.max(sender.returned_at);
        // A stalled reader may block the sender for the reader timeout. The messages that announce and release the hold
        // take time too, and one extra `progress_timeout` covers both.
        let stalled = if self.over_limit_at > since { world.options.readers.timeout.0 + progress_timeout } else { 0 };
        if world.now - since > progress_timeout + stalled {
            let (ms, wait) = ((world.now - since) / 1_000_000, sender.wait);
            return wrong(Property::Starvation, format!("{sender} has made no progress for {ms} ms ({wait:?})"));
        }
        Ok(())
    }

    /// A slow reader must not block one sender while others go on.
    fn check_overtaking(&mut self, world: &World, sender: &Program) -> Checked {
        let (stats, limits) = (&sender.stats, &world.options.readers);
        self.blocked_at.take_if(|(sent, _)| *sent != stats.sent);
        if sender.wait != Some(Wait::Blocked) {
            return Ok(());
        }
        let passed = stats.received - self.blocked_at.get_or_insert((stats.sent, stats.received)).1;
        if passed > limits.hard + 3 * limits.slack {
            return wrong(
                Property::Starvation,
                format!("{sender} was blocked while its group received {passed} bytes"),
            );
        }
        Ok(())
    }
}

fn is_member(world: &World, program: &Program) -> bool {
    program.connection(world).is_some_and(|client| world.clients[client].state == State::Member)
}

fn group_of<'a>(world: &'a World, program: &Program) -> impl Iterator<Item = &'a Program> {
    let group = (program.spec.group, program.spec.evs);
    world.workload.programs.iter().filter(move |other| (other.spec.group, other.spec.evs) == group)
}

/// Whether a node may be delaying the token to slow the senders on a corosync node, which ignores holds. The check
/// assumes so once a reader's backlog exceeds half of the hard limit.
fn may_hold_token(world: &World) -> bool {
    let near =
        |program: &Program| is_member(world, program) && program.unread.foreign() > world.options.readers.hard / 2;
    world.hosts.iter().any(|host| !host.is_capable()) && world.workload.programs.iter().any(near)
}

/// Checks that backpressure has never blocked a very light sender. Such a sender uses at most a tenth of the light
/// rate, counting 300 bytes of overhead per message. The rate is that low because after an outage a sender sends all
/// its overdue messages at once, and that burst must fit into its allowance.
fn check_light(world: &World, sender: &Program) -> Checked {
    let (size, stats) = (u64::from(sender.spec.size), &sender.stats);
    let light = sender.spec.rate.saturating_mul(size + 300) <= LIGHT_RATE / 10;
    // The sender's own messages, if it does not read them, may fill its backlog to the hard limit and block it.
    let blocks_itself = stats.peak_backlog + stats.sent * size >= world.options.readers.hard;
    if light && stats.blocked && !blocks_itself {
        return wrong(Property::Backpressure, format!("{sender} was blocked, although its low rate exempts it"));
    }
    Ok(())
}

/// The most bytes that a sender's allowance can have let it send despite a hold.
fn allowed_bytes(world: &World, sender: &Program) -> u64 {
    let ReaderLimits { soft, hard, .. } = world.options.readers;
    let (size, burst) = (u64::from(sender.spec.size), ((hard - soft) / 64).max(LIGHT_BURST_MIN));
    let earned = world.now.saturating_sub(sender.spec.start) / (1_000_000_000 / LIGHT_RATE);
    if size > burst {
        return 0;
    }
    (sender.stats.sent * size).min(burst + earned)
}

/// Checks the bound on a reader's backlog from other senders. If all senders obey holds, it must stay near the soft
/// limit, plus what light senders add. Otherwise it must stay near the hard limit. The reader's own unread messages are
/// counted separately, and must stay near the hard limit.
fn check_backlog(world: &World, reader: &Program) -> Checked {
    let capable = |program: &Program| world.hosts[program.spec.host].is_capable();
    let ReaderLimits { soft, hard, slack, .. } = world.options.readers;
    // Only a run with a steady membership counts, because after a merge senders learn of a hold only with the new
    // ring's first messages.
    let holds_are_effective =
        world.options.steady && group_of(world, reader).all(|other| other.spec.rate == 0 || capable(other));
    // A sender that is itself a reader over the soft limit may send despite a hold, until it reaches the hard limit.
    let exempt = |other: &Program| other.spec.rate > 0 && other.stats.peak_backlog > soft;
    let light: u64 = group_of(world, reader).map(|sender| allowed_bytes(world, sender)).sum();
    let limit = match holds_are_effective {
        true if group_of(world, reader).any(exempt) => hard + slack + light.min(slack),
        true => (soft + slack + light).min(hard + 2 * slack),
        false => hard + 2 * slack,
    };
    let (foreign, own) = (reader.stats.peak_backlog, reader.unread.level().own);
    if capable(reader) && (foreign > limit || own > hard + slack) {
        let text = format!("{reader} has a backlog of {foreign} bytes from others (limit {limit}) and {own} own bytes");
        // The promise is that a reader beyond the hard limit is disconnected. The peak can be higher, because the ring
        // delivers all messages at once that have waited behind a safe one.
        let is_kept_beyond_limit = is_member(world, reader) && reader.unread.foreign() > hard + 2 * slack;
        let is_bounded = !is_kept_beyond_limit && own <= hard + slack;
        return wrong(if is_bounded { Property::Overshoot } else { Property::BoundedBacklog }, text);
    }
    Ok(())
}

/// The backlog from which a reader may be blocking senders: the soft limit less its hysteresis.
pub fn blocking_backlog(limits: &ReaderLimits) -> u64 {
    limits.soft - limits.soft / 16
}

/// Checks that a node had reason to disconnect a client. Clients outside the workload read immediately, so they must
/// never be disconnected.
pub fn check_disconnect(
    program: Option<&Program>,
    host: &Host,
    limits: &ReaderLimits,
    now: u64,
    reason: &str,
) -> Checked {
    let Some(program) = program else {
        return wrong(Property::Disconnect, format!("a client without unread events was disconnected: {reason}"));
    };
    let (backlog, stalled) = (program.unread.foreign(), now - program.read_at.max(program.under_at));
    if backlog > limits.hard || (backlog > blocking_backlog(limits) && stalled >= limits.timeout.0) {
        return Ok(());
    }
    let ms = stalled / 1_000_000;
    let text = format!("{program} was disconnected with a backlog of {backlog} bytes, stalled for {ms} ms: {reason}");
    // A reader on a paused host reads nothing either, although it may catch up just before the daemon decides.
    let was_paused = host.paused_until.is_some_and(|until| now < until + limits.timeout.0);
    wrong(if was_paused { Property::PausedReader } else { Property::Disconnect }, text)
}

/// Once every reader has caught up or is gone, no node that obeys holds may know of one. The other nodes may keep a
/// stale hold, because a release is not sent to a ring in which no peer obeys it.
pub fn check_released(world: &World) -> Checked {
    let mut obeying = world.hosts.iter().filter(|host| host.is_capable());
    match obeying.find(|host| host.daemon.as_ref().is_some_and(|daemon| daemon.node.has_holds())) {
        Some(host) => wrong(Property::Backpressure, format!("node {} blocks senders, but no reader lags", host.id.0)),
        None => Ok(()),
    }
}
