//! The loop's part about other nodes: frames in, and what the transport wants done.

use std::time::{Duration, Instant};

use evensong_core::flow::ends_with_token;
use evensong_core::input::Input;
use evensong_core::run::Run;

use super::{ship, EventLoop, Surroundings};
use crate::effects::Effects;
use crate::health::Sign;
use crate::ipc::{Now, Submitted};
use crate::log::flight::{Traffic, Way};
use crate::net::{Event, OffloadGuard, Outbox, Transport};
use crate::stats;

/// Most reads from the sockets in one turn; clients wait meanwhile.
const READS_PER_TURN: usize = 4;

/// Time for delivering received frames to many local clients before the timers get their turn.
const RECEIVE_BUDGET: Duration = Duration::from_millis(50);

/// Most turns of clients before the token is taken: others wait for it.
const TURNS_PER_TOKEN: usize = 64;

/// A poll that found nothing for the transport spares it a read for this long. A sleep ends at once if more has come.
const QUIET_FOR: Duration = Duration::from_micros(20);

/// The transport, and what came from it that the node has not seen yet.
#[derive(Debug)]
pub struct Network {
    /// The transport.
    pub net: Box<dyn Transport>,
    offload: OffloadGuard,
    runs: Vec<Run>,
    /// More had come when they were read.
    more: bool,
    /// When a poll last found only clients ready.
    pub quiet_at: Option<Instant>,
    /// What the flight recorder counts, of frames that came and of those that went.
    arrived: Traffic,
    gone: Traffic,
}

impl Network {
    /// Nothing heard so far.
    pub fn new(net: Box<dyn Transport>) -> Network {
        let (arrived, gone) = (Traffic::default(), Traffic::default());
        Network { net, offload: OffloadGuard::default(), runs: Vec::new(), more: false, quiet_at: None, arrived, gone }
    }

    /// Sends what is in the box and empties it.
    pub fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        for (to, run) in outbox.runs() {
            run.frames().for_each(|frame| self.gone.note(Way::Out(*to), frame));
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

    /// How long the transport can do without being called.
    pub fn wait(&self, now: Instant) -> Option<Duration> {
        self.net.deadline().map(|deadline| deadline.saturating_duration_since(now))
    }
}

impl<S: Surroundings> EventLoop<S> {
    /// Feeds the node with what other nodes sent; whether there was anything.
    pub(super) fn hear(&mut self) -> bool {
        let (mut heard, mut start, mut late) = (false, None, false);
        for read in 0..READS_PER_TURN {
            // What came meanwhile is found in the next turn.
            let more = read == 0 || self.network.as_ref().is_some_and(|network| network.more);
            if late || !more || !self.anything_heard() {
                break;
            }
            heard = true;
            let now = self.now();
            let Some(network) = &mut self.network else { break };
            let (mut runs, start) = (std::mem::take(&mut network.runs), *start.get_or_insert(now.system));
            let mut pending = runs.drain(..);
            for run in &mut pending {
                if let Some(network) = &mut self.network {
                    run.frames().for_each(|frame| network.arrived.note(Way::In, frame));
                }
                if let Some((node, sign)) = Sign::of(run.frame(0)) {
                    self.outputs.health.on_sign(node, sign, now.system);
                }
                if ends_with_token(&run) {
                    self.fill_up(now);
                }
                self.node.handle(Input::Packets { run }, now.core);
                let (network, around) = (&mut self.network, &mut self.around);
                let send = |effects: &mut Effects| ship(effects, network, around);
                self.outputs.route_sending(&mut self.node, &mut self.ipc, Submitted::default(), send);
                late = self.ipc.is_over_budget() && start.elapsed() >= RECEIVE_BUDGET;
                if late {
                    break;
                }
            }
            let rest: Vec<Run> = pending.collect();
            runs.extend(rest);
            // Other nodes wait for the token; local clients are rung after it is on its way.
            self.settle();
            if let Some(network) = &mut self.network {
                network.runs = runs;
            }
        }
        if heard {
            self.ipc.clients.flush();
        }
        heard
    }

    /// The token is here: what clients have written by now goes with it, as far as one visit takes it.
    fn fill_up(&mut self, now: Now) {
        for _ in 0..TURNS_PER_TOKEN {
            // One pass in any case: a full queue still takes light senders.
            if !self.serve_active(now) || !self.node.has_room() {
                break;
            }
        }
    }

    /// Whether frames are there to be taken.
    pub(super) fn anything_heard(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        if network.runs.is_empty() && network.quiet_at.is_none_or(|at| at.elapsed() >= QUIET_FOR) {
            network.quiet_at = None;
            network.net.set_members(self.node.members());
            network.receive();
        }
        !network.runs.is_empty()
    }

    /// Lets the transport see to what is not frames.
    pub(super) fn attend(&mut self) {
        if let Some(network) = &mut self.network {
            network.net.handle_ready(Instant::now());
        }
    }

    /// Lets the transport do what is due, and writes what it has to say.
    pub(super) fn network_clock(&mut self) {
        let Some(network) = &mut self.network else { return };
        if network.net.deadline().is_some() {
            network.net.tick(Instant::now());
        }
        while let Some(event) = self.network.as_mut().and_then(Network::poll_event) {
            // Every change of a key, an address or a socket comes with an event.
            self.outdate_sentinel();
            match event {
                Event::Log { level, subsystem, text } => self.around.log(level, subsystem, &text),
                Event::Foreign { node, protocol } => {
                    self.input(Input::Map(vec![stats::foreign_protocol(node, protocol)]))
                }
                Event::Fault(reason) => self.input(Input::Map(vec![stats::network_fault(reason)])),
                Event::DatagramPayload(bytes) => self.input(Input::DatagramPayload(bytes)),
                Event::Crypto(phase) => self.input(Input::Crypto(phase)),
                Event::SessionCipher(name) => self.input(Input::Map(vec![stats::session_cipher(name)])),
                Event::Links(links) => {
                    // Sockets are bound when a link comes up.
                    if let Some(buffers) = self.network.as_ref().and_then(|network| network.net.socket_buffers()) {
                        let [receive, send] =
                            [buffers.receive, buffers.send].map(|bytes| u32::try_from(bytes).unwrap_or(u32::MAX));
                        self.input(Input::SocketBuffers { receive, send });
                    }
                    self.outputs.health.on_links(&links, Instant::now());
                    self.input(Input::Links(links));
                }
            }
            self.ipc.clients.flush();
        }
    }
}
