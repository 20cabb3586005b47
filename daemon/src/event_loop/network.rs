//! The loop's part about other nodes: frames in, and what the transport wants done.

use std::time::{Duration, Instant};

use bytes::Bytes;
use evensong_core::input::Input;
use evensong_core::run::Run;
use evensong_core::wire::frame::{FrameHeader, FrameType};
use evensong_shm::Body;

use super::{ship, EventLoop, Surroundings};
use crate::effects::Effects;
use crate::ipc::Now;
use crate::log::flight::{Traffic, Way};
use crate::net::{Event, Outbox, Transport};
use crate::stats;

/// Most reads from the sockets in one turn; clients wait meanwhile.
const READS_PER_TURN: usize = 4;

/// Most turns of clients before the token is taken: others wait for it.
const TURNS_PER_TOKEN: usize = 64;

/// The transport, and what came from it that the node has not seen yet.
#[derive(Debug)]
pub struct Network {
    /// The transport.
    pub net: Box<dyn Transport>,
    runs: Vec<Run>,
    /// More had come when they were read.
    more: bool,
    /// The token, while it waits for a member that lags, and since when.
    token: Option<(Bytes, Instant)>,
    /// What the flight recorder counts, of frames that came and of those that went.
    arrived: Traffic,
    gone: Traffic,
}

impl Network {
    /// Nothing heard so far.
    pub fn new(net: Box<dyn Transport>) -> Network {
        let (arrived, gone) = (Traffic::default(), Traffic::default());
        Network { net, runs: Vec::new(), more: false, token: None, arrived, gone }
    }

    /// Sends what is in the box and empties it.
    pub fn send(&mut self, outbox: &mut Outbox) {
        for (to, run) in outbox.runs() {
            run.frames().for_each(|frame| self.gone.note(Way::Out(*to), frame));
        }
        self.net.send(outbox);
    }

    /// Whether the token waits here for a member.
    pub fn keeps_token(&self) -> bool {
        self.token.is_some()
    }

    /// How long the transport can do without being called.
    pub fn wait(&self, now: Instant) -> Option<Duration> {
        self.net.deadline().map(|deadline| deadline.saturating_duration_since(now))
    }
}

impl<S: Surroundings> EventLoop<S> {
    /// Feeds the node with what other nodes sent; whether there was anything.
    pub(super) fn hear(&mut self) -> bool {
        self.release_token();
        let mut heard = false;
        for read in 0..READS_PER_TURN {
            // What came meanwhile is found in the next turn.
            let more = read == 0 || self.network.as_ref().is_some_and(|network| network.more);
            if !more || !self.anything_heard() {
                break;
            }
            heard = true;
            let now = self.now();
            let Some(network) = &mut self.network else { break };
            let mut runs = std::mem::take(&mut network.runs);
            runs.iter().flat_map(Run::frames).for_each(|frame| network.arrived.note(Way::In, frame));
            for run in runs.drain(..) {
                if ends_with_token(&run) {
                    self.fill_up(now);
                }
                let Some(run) = self.without_token(run, now.system) else { continue };
                self.node.handle(Input::Packets { run }, now.core);
                let (network, around) = (&mut self.network, &mut self.around);
                let send = |effects: &mut Effects| ship(effects, network, around);
                self.outputs.route_sending(&mut self.node, &mut self.ipc, Body::of_slice(&[]), send);
            }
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
            if !self.node.has_place_in_visit() || !self.serve_active(now) {
                break;
            }
        }
    }

    /// Puts the token aside if a member needs a pause; what else there is. It ends a run, if it is
    /// not alone.
    fn without_token(&mut self, run: Run, now: Instant) -> Option<Run> {
        let last = run.len() - 1;
        if !ends_with_token(&run) || !self.ipc.holds_token(now) {
            return Some(run);
        }
        let Some(network) = &mut self.network else { return Some(run) };
        // Whoever sent it may send it again meanwhile.
        let since = network.token.take().map_or(now, |(_, since)| since);
        network.token = Some((run.bytes().slice_ref(run.frame(last)), since));
        (last > 0).then(|| run.part(0..last))
    }

    /// Takes the token up again when the pause is over.
    fn release_token(&mut self) {
        let Some(since) = self.network.as_ref().and_then(|network| Some(network.token.as_ref()?.1)) else { return };
        let longest = Duration::from_nanos(self.node.longest_pause().0);
        if since.elapsed() < longest && self.ipc.holds_token(Instant::now()) {
            return;
        }
        let token = self.network.as_mut().and_then(|network| network.token.take());
        if let Some((bytes, _)) = token {
            self.input(Input::Packet { bytes });
            self.ipc.clients.flush();
        }
    }

    /// Whether frames are there to be taken.
    pub(super) fn anything_heard(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        if network.runs.is_empty() {
            network.more = network.net.receive(&mut network.runs);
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
        while let Some(event) = self.network.as_mut().and_then(|network| network.net.poll_event()) {
            match event {
                Event::Log { level, subsystem, text } => self.around.log(level, subsystem, &text),
                Event::Foreign { node, protocol } => {
                    self.input(Input::Map(vec![stats::foreign_protocol(node, protocol)]))
                }
                Event::Fault(reason) => self.input(Input::Map(vec![stats::network_fault(reason)])),
                Event::Links(links) => self.input(Input::Links(links)),
            }
        }
    }
}

/// Whether the last frame is a token: it comes behind what was sent before it.
fn ends_with_token(run: &Run) -> bool {
    FrameHeader::decode(run.frame(run.len() - 1)).is_ok_and(|header| header.kind == FrameType::Token)
}
