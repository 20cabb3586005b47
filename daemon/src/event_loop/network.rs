//! The part of the event loop that drives the transport: passes received frames to the node, and handles the
//! transport's timers and events. Frames are handled in runs: a `Run` is a buffer of consecutive frames of one size.

use std::time::{Duration, Instant};

use evensong_core::flow::ends_with_token;
use evensong_core::input::Input;
use evensong_core::run::Run;

use super::{send_outbox, Environment, EventLoop};
use crate::effects::Effects;
use crate::health::LivenessSign;
use crate::ipc::{Now, Submitted};
use crate::log::flight::{Direction, Traffic};
use crate::net::{Event, OffloadGuard, Outbox, Transport};
use crate::stats;

/// Most reads from the sockets in one iteration; clients wait meanwhile.
const READS_PER_TURN: usize = 4;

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
    runs: Vec<Run>,
    /// Whether the last read left more datagrams in the sockets.
    more: bool,
    /// The time of the last poll, if it found only clients ready. See `QUIET_FOR`.
    pub quiet_at: Option<Instant>,
    /// The flight recorder's counters for received frames.
    arrived: Traffic,
    /// The flight recorder's counters for sent frames.
    sent: Traffic,
}

impl Network {
    /// Wraps a transport.
    pub fn new(net: Box<dyn Transport>) -> Network {
        let (arrived, sent) = (Traffic::default(), Traffic::default());
        Network { net, offload: OffloadGuard::default(), runs: Vec::new(), more: false, quiet_at: None, arrived, sent }
    }

    /// Sends all frames in `outbox` and empties it.
    pub fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        for (to, run) in outbox.runs() {
            run.frames().for_each(|frame| self.sent.note(Direction::Out(*to), frame));
        }
        self.offload.send(outbox, Instant::now(), |part| {
            let batches = self.net.stats().runs;
            self.net.send(part);
            self.net.stats().runs > batches
        });
    }

    fn receive(&mut self) {
        self.more = self.net.receive(&mut self.runs);
        if !self.runs.is_empty() {
            let now = Instant::now();
            self.runs.iter().for_each(|run| self.offload.receive(run, now));
        }
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.net.poll_event().or_else(|| self.offload.poll_event())
    }

    /// The time until the transport's next timer.
    pub fn wait(&self, now: Instant) -> Option<Duration> {
        self.net.deadline().map(|deadline| deadline.saturating_duration_since(now))
    }
}

impl<S: Environment> EventLoop<S> {
    /// Passes received frames to the node. Returns whether there were any.
    pub(super) fn receive_frames(&mut self) -> bool {
        let (mut received_any, mut start, mut late) = (false, None, false);
        for read in 0..READS_PER_TURN {
            // Reads again only if the last read left datagrams behind. Datagrams that arrive later wait for the next
            // iteration.
            let more = read == 0 || self.network.as_ref().is_some_and(|network| network.more);
            if late || !more || !self.has_frames() {
                break;
            }
            received_any = true;
            let now = self.now();
            let Some(network) = &mut self.network else { break };
            let (mut runs, start) = (std::mem::take(&mut network.runs), *start.get_or_insert(now.system));
            let mut pending = runs.drain(..);
            for run in &mut pending {
                if let Some(network) = &mut self.network {
                    run.frames().for_each(|frame| network.arrived.note(Direction::In, frame));
                }
                if let Some((node, sign)) = LivenessSign::of(run.frame(0)) {
                    self.outputs.health.with(|health| health.on_sign(node, sign, now.system));
                }
                if ends_with_token(&run) {
                    self.serve_before_token(now);
                }
                self.node.handle(Input::Packets { run }, now.core);
                let (network, env) = (&mut self.network, &mut self.env);
                let send = |effects: &mut Effects| send_outbox(effects, network, env);
                self.outputs.route_sending(&mut self.node, &mut self.ipc, Submitted::default(), send);
                late = self.ipc.is_over_budget() && start.elapsed() >= RECEIVE_BUDGET;
                if late {
                    break;
                }
            }
            let rest: Vec<Run> = pending.collect();
            runs.extend(rest);
            // Other nodes wait for the token, so it is sent before local clients are woken.
            self.apply_effects();
            if let Some(network) = &mut self.network {
                network.runs = runs;
            }
        }
        if received_any {
            self.ipc.clients.flush();
        }
        received_any
    }

    /// Serves the clients just before a received token is processed, so that their latest messages leave with this
    /// token visit. Stops when a pass finds no work, or when the node's send queue is full.
    fn serve_before_token(&mut self, now: Now) {
        for _ in 0..PASSES_PER_TOKEN {
            // At least one pass runs, because a full queue still accepts messages from clients that send little.
            if !self.serve_active(now) || !self.node.has_room() {
                break;
            }
        }
    }

    /// Whether received frames are waiting. Reads the sockets if none are buffered, except during `QUIET_FOR`.
    pub(super) fn has_frames(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        if network.runs.is_empty() && network.quiet_at.is_none_or(|at| at.elapsed() >= QUIET_FOR) {
            network.quiet_at = None;
            network.net.set_members(self.node.members());
            network.receive();
        }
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
                Event::Log { level, subsystem, text } => self.env.log(level, subsystem, &text),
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
