//! A simulated machine: its daemon, its clock, its persistent state and its packet queues.

pub mod neighbours;
pub mod offload;
pub mod stack;

use std::collections::VecDeque;

use bytes::Bytes;
use evensong_core::config::{Inherited, QuorumMemory};
use evensong_core::input::Input;
use evensong_core::marks::Marks;
use evensong_core::output::Output;
use evensong_core::run::Run;
use evensong_core::time::Instant;
use evensong_proto::ids::NodeId;

use self::stack::Stack;
use crate::check::Checker;
use crate::contract::Libknet;
use crate::faults::Trap;
use crate::knet::Endpoint;
use crate::network;
use crate::options::{Options, Profile};
use crate::quorum_device::Device;
use crate::recorder::Recorder;
use crate::sentinel::Sentinel;
use crate::shaper::{Shaper, Side};

/// The default size of the socket receive buffer, in bytes. Packets that do not fit are dropped.
pub const INBOX: usize = 2 << 20;
/// The longest interval between two checks of whether a paused daemon has resumed.
const POLL_INTERVAL: u64 = 100_000_000;
/// A time that is never reached.
pub const NEVER: u64 = u64::MAX;

/// A host's clock, which has an arbitrary offset and drifts.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// Its reading at the start of the run, in nanoseconds.
    pub offset: u64,
    /// How many parts per million it gains.
    pub gains: i64,
}

impl Clock {
    fn gained(self, time: u64) -> i64 {
        (i128::from(time) * i128::from(self.gains) / 1_000_000) as i64
    }

    /// Its reading at a simulated time.
    pub fn local(self, time: u64) -> u64 {
        (self.offset + time).wrapping_add_signed(self.gained(time))
    }

    /// The first simulated time at which it reads at least `local`.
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

/// A running daemon.
#[derive(Debug)]
pub struct Daemon {
    /// The node.
    pub node: Recorder,
    /// Its transport, in a run over knet.
    pub knet: Option<Endpoint>,
    /// The model of libknet's links, in a run in which all hosts emulate corosync over knet.
    pub libknet: Option<Libknet>,
    /// The client of its quorum device.
    pub device: Option<Device>,
    /// Its [sentinel](crate::sentinel) process.
    pub sentinel: Sentinel,
    /// The marks of its node, as the simulator last read them.
    pub marks: Marks,
    /// When the next tick comes.
    pub tick_at: u64,
    /// The index of each client among all clients of the run. The entry for connection id N is at position N - 1.
    pub clients: Vec<u32>,
    /// Clients that wait for space in the node's send queue.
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
    /// The daemon's incarnation. It increases at every start and exit, which invalidates the events of earlier daemons.
    pub life: u32,
    /// Its daemon.
    pub daemon: Option<Box<Daemon>>,
    /// The version of its configuration file, or 0 if the file sets no version.
    pub config_version: u64,
    /// The `failure_timeout_ms` in its file, if that differs from the other hosts'.
    pub failure_timeout: Option<u32>,
    /// Whether a scenario has changed its file since the daemon read it.
    pub is_file_edited: bool,
    /// The ring sequence number on its disk.
    pub stored: u64,
    /// The highest expected votes on its disk.
    pub votes: u32,
    /// The quorum memory on its disk.
    pub quorum_memory: Option<QuorumMemory>,
    /// Its clock.
    pub clock: Clock,
    /// Until when the daemon is paused or busy.
    pub busy_until: u64,
    /// When the last pause of the daemon began.
    pub paused_at: u64,
    /// When the last pause ends, or ended.
    pub paused_until: Option<u64>,
    /// The beginning and the end of each earlier pause of the present daemon.
    pub earlier_pauses: Vec<(u64, u64)>,
    /// Until when the whole host, including the sentinel, is paused.
    pub frozen_until: u64,
    /// When a daemon last ended.
    pub ended_at: Option<u64>,
    /// When the host last lost power under a running daemon.
    pub lost_power_at: Option<u64>,
    /// The record of promises in the run directory, and the host's clock reading when it was stored.
    pub saved_promises: Option<(Instant, Inherited)>,
    /// The time that its daemon needs per received frame, in nanoseconds.
    pub slow: u64,
    /// Whether the host emulates corosync, and so neither sends nor receives evensong's protocol extensions.
    pub plain: bool,
    /// Whether the host emulates an old evensong release, such as 0.1.0, which announces no capabilities, and has
    /// neither backpressure nor fast membership.
    pub incapable: bool,
    /// The frames in its socket receive buffer.
    pub inbox: VecDeque<Bytes>,
    /// The total size of the frames in `inbox`.
    pub inbox_bytes: usize,
    /// Frames dropped because the receive buffer was full.
    pub overruns: u64,
    /// Its network stack, if a script models that. [`Host::stack`] keeps it in step with the daemon.
    pub(crate) stack: Option<Box<Stack>>,
    /// Its link to the switch.
    pub uplink: Shaper,
    /// The switch port that leads to it.
    pub port: Shaper,
    /// Frames that the daemon had not yet sent when it was paused. They are lost if it crashes.
    pub outbox: VecDeque<(NodeId, Bytes)>,
    /// Whether an event is scheduled that lets the daemon process its inbox and outbox.
    pub run_due: bool,
    /// A fault that waits for a certain output of its daemon.
    pub trap: Option<Trap>,
    /// Whether its daemon is certain to be restarted. Otherwise it may stay down for the rest of the run.
    pub returns: bool,
    /// The process id that its next client gets.
    pub next_pid: u32,
}

impl Host {
    /// Takes the daemon's next input from the receive buffer. As with the kernel's GRO, consecutive frames of equal
    /// size form one batch, which may end with a shorter frame. A slow daemon, or one that uses knet, reads single
    /// frames.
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

    /// Its network stack, if a script models that.
    pub fn stack(&mut self) -> Option<&mut Stack> {
        let stack = self.stack.as_deref_mut()?;
        stack.follow(self.life);
        Some(stack)
    }

    /// When a token that waits in the gate of its stack must be checked again.
    pub(crate) fn gate_deadline(&mut self) -> Option<Instant> {
        self.stack()?.rules.gate.deadline()
    }

    /// Whether the host has lost power, and has not started again.
    pub(crate) fn is_off(&self) -> bool {
        self.daemon.is_none() && self.lost_power_at.is_some() && self.lost_power_at == self.ended_at
    }

    /// A machine that was never started.
    pub fn new(id: NodeId, clock: Clock, slow: u64) -> Host {
        Host {
            id,
            life: 0,
            daemon: None,
            config_version: 0,
            failure_timeout: None,
            is_file_edited: false,
            stored: 0,
            votes: 0,
            quorum_memory: None,
            clock,
            busy_until: 0,
            paused_at: 0,
            paused_until: None,
            earlier_pauses: Vec::new(),
            frozen_until: 0,
            ended_at: None,
            lost_power_at: None,
            saved_promises: None,
            slow,
            plain: false,
            incapable: false,
            inbox: VecDeque::new(),
            inbox_bytes: 0,
            overruns: 0,
            stack: None,
            uplink: Shaper::default(),
            port: Shaper::default(),
            outbox: VecDeque::new(),
            run_due: false,
            trap: None,
            returns: true,
            next_pid: 100,
        }
    }

    /// Whether the host emulates neither corosync nor an old release, and so supports all of evensong's extensions.
    pub fn is_capable(&self) -> bool {
        !self.plain && !self.incapable
    }

    /// Keeps a record for the next daemon, and shows a quorum memory to the `checker`.
    pub fn store(&mut self, record: Output, checker: &mut Checker, now: u64) {
        match record {
            Output::StorePromises(promises) => self.saved_promises = Some((Instant(self.clock.local(now)), *promises)),
            Output::StoreQuorumMemory(memory) => {
                checker.on_quorum_memory(&memory);
                self.quorum_memory = Some(*memory);
            }
            Output::StoreExpectedVotes { votes } => self.votes = votes,
            _ => unreachable!("only records are stored"),
        }
    }

    /// Removes from a sent or received frame the extensions that the emulated daemon would not support.
    pub fn strip_extensions(&self, frame: Bytes) -> Bytes {
        match (self.plain, self.incapable) {
            (true, _) => network::without_extensions(frame),
            (false, true) => network::without_capabilities(frame),
            (false, false) => frame,
        }
    }

    /// Like [`Host::strip_extensions`], for a sent frame. There is one exception, in the profile `saf`: when a stand-in
    /// for corosync retransmits an evensong node's capability announcement, the announcement stays intact. The SA Forum
    /// services need all members to read the same announcements.
    pub fn strip_sent_extensions(&self, frame: Bytes, options: &Options) -> Bytes {
        let frame = self.strip_extensions(frame);
        if !self.plain || options.profile != Profile::Saf {
            return frame;
        }
        network::with_announcement_restored(frame, |id| {
            options.corosync_hosts().iter().all(|at| options.ids[*at] != id)
        })
    }

    /// The queue of its uplink or of its switch port.
    pub fn shaper(&mut self, side: Side) -> &mut Shaper {
        match side {
            Side::Uplink => &mut self.uplink,
            Side::Port => &mut self.port,
        }
    }

    /// When to check again whether the daemon can run. A pause needs polling, because it is cut short if the fault
    /// phase ends.
    pub fn next_poll(&self, now: u64) -> u64 {
        self.busy_until.clamp(now, now + POLL_INTERVAL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instant_is_the_inverse_of_local() {
        for gains in [-20_000, -1, 0, 1, 20_000] {
            let clock = Clock { offset: 12_345, gains };
            for time in [0, 1, 999, 1_000_000, 123_456_789_012] {
                let local = clock.local(time);
                let found = clock.instant(local);
                assert!(found <= time && clock.local(found) >= local, "drift {gains} ppm, time {time}");
                assert!(found == 0 || clock.local(found - 1) < local);
            }
        }
    }
}
