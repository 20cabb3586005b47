//! A machine with a daemon on it: its clock, what it has stored, what waits for it.

use std::collections::VecDeque;

use bytes::Bytes;
use evensong_core::config::Inherited;
use evensong_core::input::Input;
use evensong_core::run::Run;
use evensong_core::time::Instant;
use evensong_proto::ids::NodeId;

use crate::contract::Libknet;
use crate::faults::Trap;
use crate::knet::Endpoint;
use crate::network;
use crate::options::{Options, Profile};
use crate::quorum_device::Device;
use crate::recorder::Recorder;
use crate::sentinel::Sentinel;
use crate::shaper::{Shaper, Side};

/// Bytes that wait for a daemon that does not look; what comes on top is lost.
pub const INBOX: usize = 2 << 20;
/// Longest time between two looks at a daemon that stands still.
const LOOK: u64 = 100_000_000;
/// No instant.
pub const NEVER: u64 = u64::MAX;

/// A clock that starts anywhere and does not go at the right speed.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// What it shows at the beginning, in nanoseconds.
    pub offset: u64,
    /// How many parts per million it gains.
    pub gains: i64,
}

impl Clock {
    fn gained(self, time: u64) -> i64 {
        (i128::from(time) * i128::from(self.gains) / 1_000_000) as i64
    }

    /// What it shows.
    pub fn local(self, time: u64) -> u64 {
        (self.offset + time).wrapping_add_signed(self.gained(time))
    }

    /// The first instant at which it shows `local` or more.
    pub fn instant(self, local: u64) -> u64 {
        let shown = local.saturating_sub(self.offset);
        let mut time = (u128::from(shown) * 1_000_000 / (1_000_000 + self.gains) as u128) as u64;
        while self.local(time) < local {
            time += 1;
        }
        while time > 0 && self.local(time - 1) >= local {
            time -= 1;
        }
        time
    }
}

/// A daemon that runs.
#[derive(Debug)]
pub struct Daemon {
    /// The node.
    pub node: Recorder,
    /// Its transport, in a run over knet.
    pub knet: Option<Endpoint>,
    /// Its links, if it stands in for corosync over knet in a reference run.
    pub libknet: Option<Libknet>,
    /// The client of its quorum device.
    pub device: Option<Device>,
    /// Its sentinel.
    pub sentinel: Sentinel,
    /// When the next tick comes.
    pub tick_at: u64,
    /// Clients, by their number on this node less one: their numbers in the run.
    pub clients: Vec<u32>,
    /// Clients that wait for room.
    pub waiting: Vec<usize>,
}

impl Daemon {
    /// The next deadline of the node or its transport.
    pub fn deadline(&self) -> Option<Instant> {
        let transport = self.knet.as_ref().and_then(Endpoint::deadline);
        self.node.next_deadline().into_iter().chain(transport).min()
    }
}

/// A machine.
#[derive(Debug)]
pub struct Host {
    /// Its node id.
    pub id: NodeId,
    /// How often its daemon was started.
    pub life: u32,
    /// Its daemon.
    pub daemon: Option<Box<Daemon>>,
    /// Version of its configuration file; 0: none.
    pub config_version: u64,
    /// Ring number on its disk.
    pub stored: u64,
    /// Most expected votes on its disk.
    pub votes: u32,
    /// Its clock.
    pub clock: Clock,
    /// Until when the daemon does nothing.
    pub busy_until: u64,
    /// When the last pause of the daemon began.
    pub paused_at: u64,
    /// When it ends, or ended.
    pub paused_until: Option<u64>,
    /// Until when the sentinel does nothing either.
    pub frozen_until: u64,
    /// When a daemon last ended.
    pub ended_at: Option<u64>,
    /// The record of promises that it left, if it stopped in order, and its clock then.
    pub bequest: Option<(Instant, Inherited)>,
    /// What an input costs it, in nanoseconds.
    pub slow: u64,
    /// It stands in for a node of the original: says and hears only what that would.
    pub plain: bool,
    /// It announces itself as evensong without the backpressure capability, like release 0.1.0.
    pub incapable: bool,
    /// Frames that wait.
    pub inbox: VecDeque<Bytes>,
    /// Their bytes.
    pub inbox_bytes: usize,
    /// Frames dropped because the receive buffer was full.
    pub overruns: u64,
    /// Its link to the switch.
    pub uplink: Shaper,
    /// The switch port that leads to it.
    pub port: Shaper,
    /// Frames that the daemon had still to send when it stopped doing anything. They die with it.
    pub outbox: VecDeque<(NodeId, Bytes)>,
    /// It is known when the daemon looks at what waits.
    pub run_due: bool,
    /// What is set for it.
    pub trap: Option<Trap>,
    /// It is to be started again; not so if it stays down for good.
    pub returns: bool,
    /// The process id that its next client gets.
    pub next_pid: u32,
}

impl Host {
    /// What the daemon reads next of the frames that wait. As from a kernel, those of one size come in
    /// one piece, with a shorter one at the end; a slow daemon is one that works on them one by one.
    pub fn read(&mut self) -> Option<Input> {
        let first = self.inbox.pop_front()?;
        let stride = first.len();
        let mut bytes = first.to_vec();
        let coalesces = self.slow == 0 && self.endpoint().is_none() && self.libknet().is_none();
        while coalesces && bytes.len().is_multiple_of(stride.max(1)) {
            match self.inbox.front().filter(|next| !next.is_empty() && next.len() <= stride) {
                Some(next) => bytes.extend_from_slice(next),
                None => break,
            }
            self.inbox.pop_front();
        }
        self.inbox_bytes -= bytes.len();
        if bytes.len() == stride {
            return Some(Input::Packet { bytes: first });
        }
        Some(Input::Packets { run: Run::new(bytes.into(), stride) })
    }

    /// The knet transport of its daemon.
    pub fn endpoint(&mut self) -> Option<&mut Endpoint> {
        self.daemon.as_mut()?.knet.as_mut()
    }

    /// The libknet links of its daemon.
    pub fn libknet(&mut self) -> Option<&mut Libknet> {
        self.daemon.as_mut()?.libknet.as_mut()
    }

    /// A machine that was never started.
    pub fn new(id: NodeId, clock: Clock, slow: u64) -> Host {
        Host {
            id,
            life: 0,
            daemon: None,
            config_version: 0,
            stored: 0,
            votes: 0,
            clock,
            busy_until: 0,
            paused_at: 0,
            paused_until: None,
            frozen_until: 0,
            ended_at: None,
            bequest: None,
            slow,
            plain: false,
            incapable: false,
            inbox: VecDeque::new(),
            inbox_bytes: 0,
            overruns: 0,
            uplink: Shaper::default(),
            port: Shaper::default(),
            outbox: VecDeque::new(),
            run_due: false,
            trap: None,
            returns: true,
            next_pid: 100,
        }
    }

    /// Whether it has flow control and fast membership.
    pub fn is_capable(&self) -> bool {
        !self.plain && !self.incapable
    }

    /// A frame that it sends or receives, without what the daemon that it emulates would not know.
    pub fn disguise(&self, frame: Bytes) -> Bytes {
        match (self.plain, self.incapable) {
            (true, _) => network::disguised(frame),
            (false, true) => network::without_capabilities(frame),
            (false, false) => frame,
        }
    }

    /// The same for a frame that it sends. The SA Forum services rely on all members reading the same announcements.
    pub fn disguise_sent(&self, frame: Bytes, options: &Options) -> Bytes {
        let frame = self.disguise(frame);
        if !self.plain || options.profile != Profile::Saf {
            return frame;
        }
        network::restored(frame, |id| options.corosync_hosts().iter().all(|at| options.ids[*at] != id))
    }

    /// One direction of its link.
    pub fn shaper(&mut self, side: Side) -> &mut Shaper {
        match side {
            Side::Uplink => &mut self.uplink,
            Side::Port => &mut self.port,
        }
    }

    /// When to look again whether the daemon does something: a pause may end early, with the faults.
    pub fn next_look(&self, now: u64) -> u64 {
        self.busy_until.clamp(now, now + LOOK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_and_what_the_clock_shows_agree() {
        for gains in [-20_000, -1, 0, 1, 20_000] {
            let clock = Clock { offset: 12_345, gains };
            for time in [0, 1, 999, 1_000_000, 123_456_789_012] {
                let local = clock.local(time);
                let found = clock.instant(local);
                assert!(found <= time && clock.local(found) >= local, "{gains} {time}");
                assert!(found == 0 || clock.local(found - 1) < local);
            }
        }
    }
}
