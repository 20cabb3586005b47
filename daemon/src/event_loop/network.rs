//! The part of the event loop that drives the transport: passes received frames to the node, and handles the
//! transport's timers and events. Frames are handled in batches: a `Run` is a buffer of consecutive frames of one size.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use evensong_core::flow::ends_with_token;
use evensong_core::input::Input;
use evensong_core::run::Run;
use evensong_core::time::Instant as CoreInstant;
use evensong_core::transport::{OffloadGuard, RingLimits, TokenGate};

use super::{send_outbox, Environment, EventLoop};
use crate::effects::Effects;
use crate::health::LivenessSign;
use crate::ipc::{Now, Submitted};
use crate::log::flight::{trace, Direction, Traffic};
use crate::net::{Event, Outbox, Transport};
use crate::stats;

/// Most reads from the sockets in one iteration; clients wait meanwhile.
const READS_MAX: usize = 4;

/// How long an iteration may process received frames before it goes on to the timers. That work can take long if the
/// frames have many local recipients. The limit applies only once the IPC server has used up its own time for copying
/// events.
const RECEIVE_BUDGET: Duration = Duration::from_millis(50);

/// Most passes over the clients before a received token is processed. The other nodes are waiting for it.
const PASSES_PER_TOKEN: usize = 64;

/// After epoll has reported only clients as ready, the transport's sockets are not read for this long. Frames that
/// arrive meanwhile end the next sleep at once.
const QUIET_FOR: Duration = Duration::from_micros(20);

/// The transport, and the received frames that the node has not processed yet.
#[derive(Debug)]
pub struct Network {
    /// The transport.
    pub net: Box<dyn Transport>,
    offload: OffloadGuard,
    gate: TokenGate,
    /// The start of the clock of `offload` and `gate`. Unlike the node's clock, it stops while the host is suspended,
    /// as the host's queues do.
    epoch: Instant,
    runs: VecDeque<Run>,
    /// Whether the last read left more datagrams in the sockets.
    more: bool,
    /// The time of the last poll, if it found only clients ready. See `QUIET_FOR`.
    quiet_at: Option<Instant>,
    /// The flight recorder's counters for received frames.
    arrived: Traffic,
    /// The flight recorder's counters for sent frames.
    sent: Traffic,
}

impl Network {
    /// Wraps a transport.
    pub fn new(net: Box<dyn Transport>) -> Network {
        Network {
            net,
            offload: OffloadGuard::default(),
            gate: TokenGate::default(),
            epoch: Instant::now(),
            runs: VecDeque::new(),
            more: false,
            quiet_at: None,
            arrived: Traffic::default(),
            sent: Traffic::default(),
        }
    }

    fn now(&self) -> CoreInstant {
        CoreInstant(self.epoch.elapsed().as_nanos() as u64)
    }

    /// Sends all frames in `outbox` and empties it.
    pub fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        for (to, run) in outbox.runs() {
            for frame in run.frames() {
                self.sent.note(Direction::Out(*to), frame);
            }
            trace(Direction::Out(*to), run);
            self.gate.on_send(run);
        }
        let now = self.now();
        self.offload.send(outbox, now, |part| {
            let batches = self.net.stats().runs;
            self.net.send(part);
            self.net.stats().runs > batches
        });
    }

    fn receive(&mut self, limits: RingLimits) {
        // Both conversions keep the buffer.
        let mut runs = Vec::from(std::mem::take(&mut self.runs));
        self.more = self.net.receive(&mut runs);
        self.runs = VecDeque::from(runs);
        if self.runs.is_empty() {
            return;
        }
        let now = self.now();
        // Each batch moves from the front to the back, unless it is a token that must wait.
        for _ in 0..self.runs.len() {
            let Some(run) = self.runs.pop_front() else { break };
            self.offload.receive(&run, now);
            let admitted = self.gate.admit(run, limits, now, || self.net.unsent_bytes());
            self.runs.extend(admitted);
        }
    }

    /// Adds a token that waits for this host's send queue to the received frames, if its wait is over.
    fn release_token(&mut self) {
        if self.gate.deadline().is_some() {
            let now = self.now();
            let token = self.gate.release(now, || self.net.unsent_bytes());
            self.runs.extend(token);
        }
    }

    /// When a token that waits for this host's send queue must be checked again.
    pub fn token_deadline(&self) -> Option<Instant> {
        let deadline = self.gate.deadline()?;
        Some(self.epoch + Duration::from_nanos(deadline.0))
    }

    fn poll_event(&mut self) -> Option<Event> {
        if let Some(event) = self.net.poll_event() {
            return Some(event);
        }
        self.offload.poll_log().map(Event::Log)
    }

    /// When the transport's next timer is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.net.deadline()
    }

    /// Records whether a poll has just shown that the sockets are empty. See `QUIET_FOR`.
    pub fn set_quiet(&mut self, is_quiet: bool) {
        self.quiet_at = if is_quiet { Some(Instant::now()) } else { None };
    }

    fn is_quiet(&self) -> bool {
        self.quiet_at.is_some_and(|at| at.elapsed() < QUIET_FOR)
    }
}

impl<S: Environment> EventLoop<S> {
    /// Reads the sockets, and passes the frames to the node. Returns whether there were any.
    pub(super) fn receive_frames(&mut self) -> bool {
        let mut first_read = None;
        for _ in 0..READS_MAX {
            if !self.poll_frames() {
                break;
            }
            let now = self.now();
            let start = *first_read.get_or_insert(now.system);
            let is_in_time = self.handle_frames(start, now);
            // Datagrams that have arrived since the last read wait for the next iteration.
            let has_more = self.network.as_ref().is_some_and(|network| network.more);
            if !is_in_time || !has_more {
                break;
            }
        }
        let had_frames = first_read.is_some();
        if had_frames {
            self.ipc.clients.flush();
        }
        had_frames
    }

    /// Passes the buffered frames to the node. Returns false if the iteration has used up its [`RECEIVE_BUDGET`], which
    /// counts from `start`. The remaining frames then stay buffered.
    fn handle_frames(&mut self, start: Instant, now: Now) -> bool {
        let Some(network) = &mut self.network else { return true };
        let mut runs = std::mem::take(&mut network.runs);
        let mut is_in_time = true;
        while let Some(run) = runs.pop_front() {
            self.handle_run(run, now);
            if self.ipc.is_over_budget() && start.elapsed() >= RECEIVE_BUDGET {
                is_in_time = false;
                break;
            }
        }
        // Other nodes wait for the token, so it is sent before local clients are woken.
        self.apply_effects();
        if let Some(network) = &mut self.network {
            network.runs = runs;
        }
        is_in_time
    }

    /// Passes one batch of frames to the node, and routes the outputs.
    #[inline]
    fn handle_run(&mut self, run: Run, now: Now) {
        if let Some(network) = &mut self.network {
            for frame in run.frames() {
                network.arrived.note(Direction::In, frame);
            }
        }
        trace(Direction::In, &run);
        if let Some((node, sign)) = LivenessSign::of(run.frame(0)) {
            self.outputs.health.with(|health| health.on_sign(node, sign, now.system));
        }
        if ends_with_token(&run) {
            self.serve_before_token(now);
        }
        self.node.handle(Input::Packets { run }, now.core);
        let send = |effects: &mut Effects| send_outbox(effects, &mut self.network, &mut self.env);
        self.outputs.route_sending(&mut self.node, &mut self.ipc, Submitted::default(), send);
    }

    /// Serves the clients just before a received token is processed, so that their latest messages leave with this
    /// token visit. Stops when a pass finds no work or runs out of time, or when the node's send queue is full.
    fn serve_before_token(&mut self, now: Now) {
        for _ in 0..PASSES_PER_TOKEN {
            if self.active.is_pass_interrupted() {
                return;
            }
            // The pass comes before the check, because a full queue still accepts messages of clients that send little.
            let had_requests = self.serve_pass(0, now);
            if !had_requests || !self.node.has_room() {
                return;
            }
        }
    }

    /// Returns whether received frames are waiting. Reads the sockets if none are buffered, except during `QUIET_FOR`.
    pub(super) fn poll_frames(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        if network.runs.is_empty() && !network.is_quiet() {
            network.quiet_at = None;
            network.net.set_members(self.node.members());
            let limits = RingLimits { rotation_limit: self.node.rotation_limit(), members: self.node.token_hops() };
            network.receive(limits);
        }
        network.release_token();
        !network.runs.is_empty()
    }

    /// Lets the transport handle readiness other than incoming frames.
    pub(super) fn on_transport_ready(&mut self) {
        if let Some(network) = &mut self.network {
            network.net.handle_ready(Instant::now());
        }
    }

    /// Runs the transport's timers and handles its events.
    pub(super) fn tick_transport(&mut self) {
        let Some(network) = &mut self.network else { return };
        if network.net.deadline().is_some() {
            network.net.tick(Instant::now());
        }
        while let Some(event) = self.network.as_mut().and_then(Network::poll_event) {
            // The sentinel's datagrams depend on the transport's keys, addresses and sockets. Every change of these
            // comes with an event.
            self.outdate_sentinel();
            match event {
                Event::Log(event) => self.env.write_log(event),
                Event::Foreign { node, protocol } => {
                    self.input(Input::Map(vec![stats::foreign_protocol(node, protocol)]))
                }
                Event::Fault(reason) => self.input(Input::Map(vec![stats::network_fault(reason)])),
                Event::DatagramPayload(bytes) => self.input(Input::DatagramPayload(bytes)),
                Event::Crypto(phase) => self.input(Input::Crypto(phase)),
                Event::SessionCipher(name) => self.input(Input::Map(vec![stats::session_cipher(name)])),
                Event::Links(links) => {
                    // Sockets are bound when a link comes up, so their buffer sizes are reported now.
                    if let Some(buffers) = self.network.as_ref().and_then(|network| network.net.socket_buffers()) {
                        let [receive, send] =
                            [buffers.receive, buffers.send].map(|bytes| u32::try_from(bytes).unwrap_or(u32::MAX));
                        self.input(Input::SocketBuffers { receive, send });
                    }
                    self.outputs.health.with(|health| health.on_links(&links, Instant::now()));
                    self.input(Input::Links(links));
                }
            }
            self.ipc.clients.flush();
        }
    }
}
