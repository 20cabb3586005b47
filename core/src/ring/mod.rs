//! The ring: who is a member, in which order messages are delivered, what everyone is told
//! when the membership changes.
//!
//! Follows the single-ring Totem protocol of Amir, Moser, Melliar-Smith, Agarwal and Ciarfella (1995) with the frames,
//! timers and rules of corosync 3.1 (`docs/PROTOCOL.md` lists where and why it differs from either). One file for each
//! step: `gather` agrees on members, `commit` takes their agreement around, `recovery` brings those who come from the same
//! old ring to the same messages, `install` changes over, `visit` is the regular token's work, `operational` receives,
//! delivers, and is the ring of one, whose token never leaves the node.
//!
//! The ring knows nothing of what messages mean: those that stay on the node pass through as
//! values of type `M`, those for the wire as bytes. Configuration changes come out between the
//! messages, in their place in the order.

mod apart;
mod backoff;
mod commit;
mod confchg;
mod congestion;
mod flow;
mod forming;
mod frame_size;
mod gather;
mod install;
pub mod mutation;
mod notices;
pub mod number;
mod operational;
mod progress;
mod queue;
mod recovery;
mod rest;
mod settings;
mod sound;
mod stall;
mod timers;
mod visit;
mod vitals;
mod window;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::apart::Apart;
use self::backoff::Backoff;
use self::congestion::{Bounds, Congestion};
use self::flow::Flow;
use self::forming::Forming;
use self::frame_size::FrameSize;
use self::mutation::{Mutation, Switch};
use self::notices::{Leaves, RetransmitLog};
use self::operational::Content;
use self::queue::Queue;
use self::recovery::Recovery;
use self::stall::Stall;
use self::timers::{Timer, Timers};
pub use self::vitals::Vitals;
use self::window::{Entry, Window};
use crate::config::{payload_limit, NodeConfig, TotemConfig};
use crate::features::RingFeatures;
use crate::health::Disruptions;
use crate::output::{LogEvent, LogLevel, Output};
use crate::pack::{Assembler, Piece};
use crate::run::Run;
use crate::seq::Seq;
pub use crate::stats::RingCounters;
use crate::time::Instant;
use crate::wire::frame::{FrameHeader, FrameType, MCAST_HEADER};

/// What the outputs of the ring go into.
type Outputs = VecDeque<Output>;

/// Something that the ring hands up, in delivery order.
#[derive(Debug)]
pub enum Event<M> {
    /// A message that never left the node.
    Local {
        /// Its sender.
        origin: NodeId,
        /// The message.
        message: M,
    },
    /// A message out of frames; [`Ring::found`] says where it lies, until the next event.
    Delivery(Delivery),
    /// The configuration changed.
    Config(Arc<TotemConfchg>),
}

/// A message out of frames.
#[derive(Debug)]
pub struct Delivery {
    /// Its sender.
    pub origin: NodeId,
    /// The sender's byte order.
    pub order: Order,
    piece: Piece,
}

/// Frames of which the messages are being delivered.
#[derive(Debug)]
struct Opened {
    origin: NodeId,
    run: Run,
    /// The frame that is next.
    next: usize,
    /// Byte order of the one before, and whether it belongs to a change of membership.
    order: Order,
    of_change: bool,
}

/// What comes before anything else of the ring when a new one is installed.
#[derive(Debug)]
enum Pending<M> {
    /// A frame of the old ring.
    Frame(Entry<Content<M>>),
    /// A change of configuration.
    Config(Arc<TotemConfchg>),
    /// The old ring's messages are through; these nodes are gone.
    OldRingDone(Vec<NodeId>),
}

/// The states of the membership protocol.
#[derive(Debug)]
enum State<M> {
    /// Not started.
    Idle,
    /// Looking for agreement on who is there.
    Gather,
    /// The commit token goes around for these members.
    Commit(Vec<NodeId>),
    /// Messages of the old rings are exchanged.
    Recovery(Box<Recovery<M>>),
    /// Messages are ordered and delivered.
    Operational,
    /// Stopped.
    Left,
}

/// A node's part of the ring.
#[derive(Debug)]
pub struct Ring<M> {
    me: NodeId,
    config: TotemConfig,
    /// Whether other nodes are configured.
    has_peers: bool,
    honour_safe: bool,
    always_frame: bool,
    state: State<M>,
    /// The ring that this node is on or has agreed to.
    ring: RingId,
    /// Highest number of a ring that this node has heard of.
    seen_seq: u64,
    /// Members of the last configuration, sorted, and its ring: where `window` belongs.
    members: Vec<NodeId>,
    member_ring: RingId,
    forming: Forming,
    apart: Apart,
    stall: Stall,
    backoff: Backoff,
    /// When this node last sent a join.
    said_at: Instant,
    flow: Flow,
    window: Window<Content<M>>,
    /// Messages that wait for the token, and those that go first while a change of membership
    /// is worked off.
    regular: Queue,
    change: Queue,
    /// Whether a change of membership is being worked off: for sending, and for receiving.
    syncing: bool,
    /// Until then strangers are not looked at while the change is worked off.
    settles_by: Instant,
    receives_change: bool,
    /// Parts of messages, by sender: ordinary ones and those about a change.
    assemblers: BTreeMap<NodeId, Assembler>,
    change_assemblers: BTreeMap<NodeId, Assembler>,
    /// Frames this node ever sent.
    sent: u32,
    features: RingFeatures,
    frame_size: FrameSize,
    /// A reader on some node is blocking its senders.
    backpressure: bool,
    /// The next token is to be delayed for a slow reader.
    throttle: bool,
    /// Bytes of the receive and send buffers of this node's sockets.
    socket_buffers: (u32, u32),
    congestion: Congestion,
    timers: Timers,
    pending: VecDeque<Pending<M>>,
    /// Frames whose turn has come.
    opened: Option<Opened>,
    /// When this node last did anything, to notice that it was stopped meanwhile.
    awake: Instant,
    /// Join messages of this moment may be old: the node was stopped.
    dozed: Option<Instant>,
    chance: u64,
    rules: Switch,
    counters: RingCounters,
    retransmit_log: RetransmitLog,
    leaves: Leaves,
    disruptions: Disruptions,
}

impl<M> Ring<M> {
    /// A ring that waits for [`Ring::start`].
    pub fn new(config: &NodeConfig) -> Ring<M> {
        let stored = Some(config.last_ring_seq).filter(|seq| number::may_be_stored(*seq));
        // The original counts one start as a change of the number.
        let last = stored.unwrap_or(0) + 1;
        let ring = RingId { rep: config.node, seq: last };
        Ring {
            me: config.node,
            config: config.totem,
            has_peers: config.has_peers(),
            honour_safe: config.honour_safe,
            always_frame: config.always_frame,
            state: State::Idle,
            ring,
            seen_seq: last,
            members: Vec::new(),
            member_ring: ring,
            forming: Forming::default(),
            apart: Apart::default(),
            stall: Stall::default(),
            backoff: Backoff::default(),
            said_at: Instant(0),
            flow: Flow::new(Seq(0)),
            window: Window::default(),
            regular: Queue::new(payload_limit(config)),
            change: Queue::new(payload_limit(config)),
            syncing: true,
            settles_by: Instant(0),
            receives_change: true,
            assemblers: BTreeMap::new(),
            change_assemblers: BTreeMap::new(),
            sent: 0,
            features: RingFeatures::default(),
            frame_size: FrameSize { configured: config.frame_size, datagram: None },
            backpressure: false,
            throttle: false,
            socket_buffers: (u32::MAX, u32::MAX),
            congestion: Congestion::new(Bounds::configured(config)),
            timers: Timers::default(),
            pending: VecDeque::new(),
            opened: None,
            awake: Instant(0),
            dozed: None,
            chance: config.seed ^ u64::from(config.node.0) ^ 0x9e37_79b9_7f4a_7c15,
            rules: Switch::default(),
            counters: RingCounters::default(),
            retransmit_log: RetransmitLog::default(),
            leaves: Leaves::default(),
            disruptions: Disruptions::default(),
        }
    }

    /// Looks for others; a node that is alone forms a ring by itself at once.
    pub fn start(&mut self, now: Instant, outputs: &mut Outputs) {
        if matches!(self.state, State::Idle) {
            self.awake = now;
            self.enter_gather(now, outputs);
        }
    }

    /// Leaves the ring for good, and says so.
    pub fn stop(&mut self, outputs: &mut Outputs) {
        if self.has_peers && !matches!(self.state, State::Idle | State::Left) {
            self.send_leave(outputs);
        }
        self.timers.stop_all();
        self.state = State::Left;
    }

    /// A frame arrived.
    pub fn packet(&mut self, frame: Bytes, now: Instant, outputs: &mut Outputs) {
        if matches!(self.state, State::Idle | State::Left) {
            return;
        }
        self.stay_awake(now);
        if self.frame(frame, now, outputs).is_none() {
            self.counters.bad_frames += 1;
        }
    }

    /// Several frames arrived: the same as each by itself.
    pub fn packets(&mut self, run: &Run, now: Instant, outputs: &mut Outputs) {
        let mut at = 0;
        while at < run.len() {
            let taken = self.take_run(run, at, now, outputs);
            if taken == 0 {
                self.packet(run.bytes().slice_ref(run.frame(at)), now, outputs);
            }
            at += taken.max(1);
        }
    }

    /// Leads a frame to where it is handled; `None` if it makes no sense.
    fn frame(&mut self, bytes: Bytes, now: Instant, outputs: &mut Outputs) -> Option<()> {
        use crate::wire::{commit::CommitToken, frame, hearing::Surroundings, token::Token};
        let header = FrameHeader::decode(&bytes).ok()?;
        let order = header.order;
        if header.kind == FrameType::Mcast {
            return self.on_mcast(bytes, header, now, outputs);
        }
        let frame = &bytes[..];
        match header.kind {
            FrameType::Mcast => {}
            FrameType::Token => self.on_token(Token::decode(frame, order).ok()?, now, outputs),
            FrameType::Join => self.on_join_frame(frame, header, now, outputs)?,
            FrameType::CommitToken => self.on_commit(CommitToken::decode(frame, order).ok()?, now, outputs),
            FrameType::MergeDetect => {
                let found = frame::decode_merge_detect(frame, order).ok()?;
                if !self.backoff.ignores(found.0, frame.len() >= self.full_frame(), now) {
                    self.on_merge_detect(found, Surroundings::decode(frame, order).as_ref(), now, outputs);
                }
            }
            FrameType::HoldCancel => {
                let ring = frame::decode_hold_cancel(frame, order).ok()?;
                match frame::decode_progress(frame, order) {
                    Some(report) => self.on_progress(header.node, ring, report, now),
                    None => self.on_hold_cancel(ring, now, outputs),
                }
            }
        }
        Some(())
    }

    /// Size of a full data frame.
    fn full_frame(&self) -> usize {
        self.change.limit() + MCAST_HEADER
    }

    /// Time has passed.
    pub fn tick(&mut self, now: Instant, outputs: &mut Outputs) {
        self.stay_awake(now);
        while let Some(timer) = self.timers.expired(now) {
            match timer {
                Timer::Token => self.on_token_loss("token timeout", now, outputs),
                Timer::Heartbeat => self.on_token_loss("heartbeat timeout", now, outputs),
                Timer::TokenRetransmit => self.resend_token(now, outputs),
                Timer::Hold => self.on_hold_timer(now, outputs),
                Timer::Pace | Timer::Throttle => {
                    self.throttle &= timer == Timer::Pace;
                    if let Some(token) = self.stall.deferred.take() {
                        self.on_token(token, now, outputs);
                    }
                }
                Timer::MergeDetect => self.look_for_others(now, outputs),
                Timer::Probe => self.probe(now, outputs),
                Timer::Join => self.on_join_timer(now, outputs),
                Timer::Consensus => self.on_consensus_timeout(now, outputs),
            }
        }
    }

    /// Notices that the node was stopped for a while: what is read then may be old.
    fn stay_awake(&mut self, now: Instant) {
        if now.since(self.awake).0 > self.config.token.0 / 2 {
            self.dozed = Some(now);
        }
        self.awake = now;
    }

    /// When [`Ring::tick`] is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.next()
    }

    /// Whether the node is on a ring or on its way to one: what is sent gets its place.
    #[inline]
    pub fn is_started(&self) -> bool {
        !matches!(self.state, State::Idle | State::Left)
    }

    /// Whether messages are being ordered.
    #[inline]
    pub fn is_operational(&self) -> bool {
        matches!(self.state, State::Operational)
    }

    /// Whether messages of clients can be taken now.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.takes_messages() && self.regular.has_room()
    }

    /// Whether the ring takes messages of clients at all: not during synchronization.
    #[inline]
    pub fn takes_messages(&self) -> bool {
        (!self.syncing || !self.rules.on(Mutation::HoldBack)) && self.is_started()
    }

    /// Whether a rule is in effect; only the simulator's self-test switches one off.
    #[inline]
    pub fn obeys(&self, rule: Mutation) -> bool {
        self.rules.on(rule)
    }

    /// Whether a change of membership is being worked off.
    pub fn is_changing(&self) -> bool {
        self.syncing
    }

    /// Whether the node is alone on its ring, the change to it worked off.
    #[inline]
    fn is_alone(&self) -> bool {
        self.members.len() == 1 && self.is_operational()
    }

    /// Whether the token is here, and stays for the moment.
    pub fn has_token(&self) -> bool {
        self.is_alone() || self.flow.held.is_some() && !self.flow.rest.lingers()
    }

    /// Whether new messages cannot leave at once but soon: the token is on its way, or waits here for a burst.
    pub fn awaits_token(&self) -> bool {
        self.is_operational() && self.members.len() > 1 && !self.has_token() && !self.flow.idle
    }

    /// Whether messages have to be put into frames.
    #[inline]
    pub fn builds_frames(&self) -> bool {
        self.always_frame || self.syncing || !self.is_alone()
    }

    /// Highest number given to a frame of the ring; 0 while there is none.
    pub fn seq(&self) -> Seq {
        self.window.high()
    }

    /// What happened on the network.
    pub fn counters(&self) -> RingCounters {
        self.counters
    }

    /// Payloads that wait for the token, and how many more there is room for.
    pub fn waiting(&self) -> (usize, usize) {
        (self.regular.len() + self.change.len(), self.regular.room())
    }

    /// Members of the last configuration.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// The change of membership is worked off: ordinary messages go out again.
    pub fn sync_done(&mut self) {
        self.syncing = false;
        self.receives_change = false;
    }

    /// Sends a message that nobody else needs; it would take `len` bytes on the wire.
    #[inline]
    pub fn mcast_local(&mut self, message: M, len: u64, safe: bool) {
        debug_assert!(!self.builds_frames());
        self.number_local(message, len, safe && self.honour_safe);
    }

    /// Sends a message, given in parts that are laid one behind the other.
    pub fn mcast(&mut self, parts: &[&[u8]], safe: bool, now: Instant, outputs: &mut Outputs) {
        self.regular.push(parts, safe && self.honour_safe);
        if !self.syncing {
            self.wake_holder(now, outputs);
        }
    }

    /// Sends a message of which `fill` writes the `len` bytes behind its head, a part at a time.
    pub fn mcast_filled(
        &mut self,
        head: &[u8],
        len: usize,
        fill: &mut dyn FnMut(&mut [u8]),
        safe: bool,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        self.regular.push_filled(head, len, fill, safe && self.honour_safe);
        if !self.syncing {
            self.wake_holder(now, outputs);
        }
    }

    /// Sends a message that belongs to the change of membership which is worked off.
    pub fn mcast_change(&mut self, parts: &[&[u8]], now: Instant, outputs: &mut Outputs) {
        self.change.push(parts, false);
        self.wake_holder(now, outputs);
    }

    /// A number that cannot be told beforehand, below `bound`.
    fn chance(&mut self, bound: u64) -> u64 {
        self.chance ^= self.chance << 13;
        self.chance ^= self.chance >> 7;
        self.chance ^= self.chance << 17;
        self.chance % bound.max(1)
    }

    fn log(outputs: &mut Outputs, level: LogLevel, text: String) {
        outputs.push_back(Output::Log(Box::new(LogEvent { level, subsystem: "TOTEM", text })));
    }

    fn send(outputs: &mut Outputs, to: NodeId, frames: impl Into<Run>) {
        outputs.push_back(Output::Send { to, frames: Box::new(frames.into()) });
    }

    /// Restates all invariants.
    pub fn check(&self) {
        self.window.check();
        assert!(self.members.is_sorted());
        assert!(self.ring.seq <= self.seen_seq || matches!(self.state, State::Idle));
        match &self.state {
            State::Operational => {
                assert!(self.members.contains(&self.me), "a node is on its own ring");
                assert_eq!(self.ring, self.member_ring);
                assert_eq!(self.flow.is_reset(), self.members.len() == 1);
            }
            State::Recovery(recovery) => recovery.check(self.me),
            State::Gather => self.forming.check(),
            State::Commit(members) => assert!(members.contains(&self.me)),
            State::Idle | State::Left => {}
        }
    }
}

#[cfg(test)]
mod tests;
