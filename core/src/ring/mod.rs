//! The Totem single-ring protocol (Amir, Moser, Melliar-Smith, Agarwal and Ciarfella, 1995), with the frames, timers
//! and rules of corosync 3.1. `docs/reference/QUIRKS.md` lists the differences from corosync.
//!
//! Evensong follows corosync where that departs from the paper. Consensus compares the lists in the joins, without a
//! separate vote. In recovery, any member that has a frame may retransmit it. The paper's *obligation set*, the senders
//! whose messages are still delivered after a gap, is simply the members from the same old ring.
//!
//! [`Ring`] only routes events between its parts:
//!
//! | part | decides |
//! |---|---|
//! | `Membership` | which ring to form, and when that is safe; the other parts follow its `Transition` |
//! | `FailureDetector` | when the ring has failed, and why |
//! | `Ordering` | which sequence number a frame gets, which frames to retransmit, and when to deliver them |
//! | `Outbox` | which queued messages may leave; client messages wait while the services synchronize |
//! | `SendPolicy` | how many queued frames a visit sends, with the help of a congestion `Controller` |
//! | `Deferral` | whether an arriving token waits before its visit, to slow the ring down |
//! | `TokenHold` | whether the token stays at this node after its visit |
//! | `TokenSender` | when the token is retransmitted |
//!
//! A timer belongs to the part that decides what its expiry means. A new part with a timer must appear in both
//! `Ring::next_deadline` and `Ring::on_timer`.
//!
//! This file routes frames, timers and messages, and `visit` the token. A *visit* is one stay of the token at a node.
//! `hold` explains when the token is held or resting, `deferral` when it is throttled, and `send_policy` explains light
//! and heavy senders. `visit` defines the terms of ordering, such as *aru* and *stable*.
//!
//! Messages are opaque: values of type `M` on a ring of one, where they never leave the node, and bytes otherwise.

mod confirmation;
mod congestion;
mod deferral;
mod detector;
mod env;
mod frame_size;
mod hold;
mod membership;
pub mod mutation;
mod notices;
pub mod number;
mod ordering;
mod outbox;
mod overlap;
mod queue;
mod rate_limit;
mod relay;
mod send_policy;
mod terms;
mod timer;
mod token_sender;
mod visit;

use std::ops::Range;

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{NodeId, RingId};

use self::confirmation::Confirmation;
use self::deferral::Deferral;
pub use self::detector::is_overdue;
use self::detector::FailureDetector;
use self::env::{log_any, Call, Env, Outputs};
use self::hold::{Afterwards, TokenHold};
pub use self::membership::SyncWait;
use self::membership::{Membership, Transition};
use self::mutation::Mutation;
use self::notices::RetransmitLog;
use self::ordering::Ordering;
pub use self::ordering::{Delivery, Event};
use self::outbox::Outbox;
use self::send_policy::SendPolicy;
use self::token_sender::{Activity, TokenSender};
use self::visit::Visit;
use crate::config::{payload_limit, NodeConfig};
use crate::debug::{GatherReason, Topics};
use crate::features::RingFeatures;
use crate::frames::Found;
use crate::health::Fault;
use crate::marks::HardState;
use crate::output::LogLevel;
use crate::pack::{check_mcast, frames_for};
use crate::run::Run;
use crate::seq::Seq;
pub use crate::stats::RingCounters;
use crate::stats::WindowStats;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::acknowledgement::{is_acknowledgement, Acknowledgement};
use crate::wire::bundle;
use crate::wire::commit::CommitToken;
use crate::wire::frame::{self, FrameHeader, FrameType, Mcast, ORDINARY, RECOVERY, RELAYED};
use crate::wire::note::is_note;
use crate::wire::status::is_status;
use crate::wire::token::Token;

/// A node's part of the ring.
#[derive(Debug)]
pub struct Ring<M> {
    env: Env,
    membership: Membership,
    detector: FailureDetector,
    ordering: Ordering<M>,
    outbox: Outbox,
    policy: SendPolicy,
    deferral: Deferral,
    hold: TokenHold,
    sender: TokenSender,
    retransmit_log: RetransmitLog,
    confirmation: Confirmation,
    bad_frames: u64,
}

/// A frame that cannot be decoded.
struct Malformed;

impl From<DecodeError> for Malformed {
    fn from(_: DecodeError) -> Malformed {
        Malformed
    }
}

/// Life cycle and configuration.
impl<M> Ring<M> {
    /// A ring that waits for [`Ring::start`].
    pub fn new(config: &NodeConfig) -> Ring<M> {
        let env = Env::new(config);
        Ring {
            membership: Membership::new(config),
            detector: FailureDetector::default(),
            ordering: Ordering::new(&env),
            outbox: Outbox::new(payload_limit(config)),
            policy: SendPolicy::new(config.frame_size, &env),
            deferral: Deferral::default(),
            hold: TokenHold::default(),
            sender: TokenSender::default(),
            retransmit_log: RetransmitLog::default(),
            confirmation: Confirmation::default(),
            bad_frames: 0,
            env,
        }
    }

    /// Forms a ring of one and looks for other nodes.
    pub fn start(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        self.detector.start(now);
        self.with_membership(outputs, Membership::start);
    }

    /// Sends the leave message and stops permanently.
    pub fn stop(&mut self, outputs: &mut Outputs) {
        self.membership.leave(&self.env, outputs);
        self.stop_token();
    }

    /// Ends an operational ring whose service synchronization has timed out, and forms a new one.
    pub fn form_new_ring(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        self.with_membership(outputs, |membership, call| membership.re_form(GatherReason::SyncTimeout, call));
    }

    /// Like [`Ring::form_new_ring`], for a reason other than a fault of the ring.
    pub fn form_planned_ring(&mut self, now: Instant, outputs: &mut Outputs) {
        if self.membership.is_operational() {
            self.membership.disruptions_mut().plan();
            self.env.now = now;
            self.with_membership(outputs, |membership, call| membership.re_form(GatherReason::Requested, call));
        }
    }

    /// Applies a new configuration with the same node id.
    pub fn reconfigure(&mut self, config: &NodeConfig, now: Instant) {
        // Timeouts also follow the size of the nodelist, and such a change is not worth a new ring.
        let operator_chose_timeouts = self.env.reconfigure(config, now);
        self.membership.reconfigure(operator_chose_timeouts, &self.env);
        self.detector.reconfigure(&self.env);
        self.hold.reconfigure(&self.env);
        self.policy.frame_size.configured = config.frame_size;
        self.apply_frame_size();
    }

    /// Sets the topics of the debug log that are on.
    pub fn set_debug(&mut self, topics: Topics) {
        self.env.debug = topics;
        self.membership.reset_explained();
    }

    /// Sets the largest frame that the transport sends in one datagram.
    pub fn set_datagram_payload(&mut self, bytes: u32) {
        self.policy.frame_size.datagram = Some(bytes);
        self.apply_frame_size();
    }

    /// Sets the socket buffer sizes that the kernel granted, in bytes. Other nodes learn of them with the next ring.
    pub fn set_socket_buffers(&mut self, receive: u32, send: u32) {
        self.policy.socket_buffers = (receive, send);
        self.apply_bounds();
    }

    /// Applies the negotiated features.
    pub fn set_features(&mut self, features: RingFeatures) {
        let had_all_evensong = self.env.features.all_evensong;
        self.env.features = features;
        // Over a transport that fragments frames, their size depends on whether corosync is among the members.
        let changes_frame_size = had_all_evensong != features.all_evensong && self.policy.frame_size.datagram.is_some();
        if changes_frame_size {
            self.apply_frame_size();
        } else {
            self.apply_bounds();
        }
        self.outbox.set_fills(features.all_evensong);
    }

    /// Derives the limits of flow control again, and sizes the queues by them.
    fn apply_bounds(&mut self) {
        self.policy.configure(&self.env);
        self.size_queues();
    }

    /// Like [`Ring::apply_bounds`], after a change that also affects the size of new frames.
    fn apply_frame_size(&mut self) {
        self.policy.configure(&self.env);
        self.outbox.set_limit(self.policy.payload_limit());
        self.size_queues();
    }

    fn size_queues(&mut self) {
        self.ordering.forwarder.limit = self.outbox.full_frame();
        let target = self.policy.queued_share(self.outbox.regular.limit(), &self.env);
        self.outbox.regular.set_target(target);
    }

    /// Rewrites the queued messages for new members that cannot read their format. That includes a partly sent message
    /// which [`Ring::set_features`] has queued again from its start.
    pub fn rewrite_queued(&mut self, rewrite: impl Fn(&mut Vec<u8>)) {
        self.outbox.regular.repack(rewrite);
    }

    /// Service synchronization has ended. The sending of client messages resumes, unless a newer ring has been
    /// installed.
    pub fn sync_done(&mut self) {
        self.ordering.reassembler.end_sync();
        if self.ordering.is_installing() {
            self.outbox.start_sync();
        } else {
            self.outbox.end_sync();
            self.membership.on_synchronized(&self.env);
        }
    }

    /// Disables a rule of the protocol.
    #[cfg(feature = "mutation")]
    pub fn switch_off(&mut self, rule: Mutation) {
        self.env.rules.switch_off(rule);
    }

    /// Makes this node the simulator's model of a corosync node. Call it before the start.
    #[cfg(feature = "simulated")]
    pub fn emulate_corosync(&mut self) {
        self.policy.selector = |_, _| Box::new(congestion::fixed::FixedWindow);
        for rule in Mutation::NOT_IN_COROSYNC {
            self.env.rules.switch_off(rule);
        }
    }

    /// Makes the model of corosync retransmit a lost token as late as corosync does.
    #[cfg(feature = "simulated")]
    pub fn retransmit_slowly(&mut self) {
        self.env.rules.switch_off(Mutation::QuickRetransmit);
    }

    /// Starts the sequence numbers of every ring at `start` instead of at 0. All nodes must call this before they
    /// start.
    #[cfg(feature = "simulated")]
    pub fn number_from(&mut self, start: Seq) {
        self.env.rules.start_at(start);
        self.ordering = Ordering::new(&self.env);
    }
}

/// Frames, timers and membership changes.
impl<M> Ring<M> {
    /// Handles a batch of received frames.
    pub fn packets(&mut self, run: &Run, now: Instant, outputs: &mut Outputs) {
        if !self.is_started() {
            return;
        }
        self.env.now = now;
        self.detector.on_input(&self.env);
        let mut at = 0;
        while at < run.len() {
            // Most frames of a flood take the fast path, which stores many at once.
            if let Some(taken) = self.ordering.receive_run(run, at, self.membership.view(), &self.env, outputs) {
                self.detector.on_heartbeat(&self.env);
                self.on_newest_frame(self.ordering.last_sender(), self.ordering.high(), outputs);
                at += taken;
                continue;
            }
            let frame = run.bytes().slice_ref(run.frame(at));
            if self.on_frame(frame, outputs).is_err() {
                self.bad_frames += 1;
            }
            at += 1;
        }
        self.ordering.send_acknowledgements(self.membership.view().ring, &self.env, outputs);
    }

    /// Passes one received frame to the part that owns it. Membership decodes joins, merge-detects and statuses, and
    /// counts the malformed ones itself.
    fn on_frame(&mut self, bytes: Bytes, outputs: &mut Outputs) -> Result<(), Malformed> {
        let header = FrameHeader::decode(&bytes)?;
        let order = header.order;
        match header.kind {
            FrameType::Mcast => self.on_mcast(bytes, header, outputs)?,
            FrameType::Token => {
                let token = Token::decode(&bytes, order)?;
                self.on_token(token, outputs);
            }
            FrameType::Join => {
                self.with_membership(outputs, |membership, call| membership.on_join(&bytes, order, call));
            }
            FrameType::MergeDetect => {
                self.with_membership(outputs, |membership, call| membership.on_merge_detect(&bytes, order, call));
            }
            FrameType::CommitToken => {
                let token = CommitToken::decode(&bytes, order)?;
                self.with_membership(outputs, |membership, call| membership.on_commit_token(token, call));
            }
            FrameType::HoldCancel => self.on_cancel_or_extension(&bytes, order, outputs)?,
        }
        Ok(())
    }

    /// Handles an arriving token. Its visit begins now, unless the token is dropped or deferred.
    fn on_token(&mut self, token: Token, outputs: &mut Outputs) {
        if !self.membership.expects_token(token.ring) {
            return;
        }
        if self.obeys(Mutation::TokenCopies) && self.sender.is_duplicate(token.token_seq) {
            self.hold.on_duplicate(token.seq, &self.env);
            return;
        }
        let view = self.membership.view();
        if !self.ordering.is_valid(&token, view.members) {
            self.bad_frames += 1;
            return;
        }
        let may_throttle = view.operational && self.takes_messages();
        let Some(token) = self.deferral.admit(token, may_throttle, view.members.len(), &self.env) else {
            // The token is back, so the copy that this node has sent needs no retransmission.
            self.sender.stop();
            return;
        };
        if let Err(failure) = self.visit().run(token, outputs) {
            self.with_membership(outputs, |membership, call| membership.on_suspicion(failure, call));
        }
    }

    /// Lends the parts to a visit of the token.
    #[inline]
    fn visit(&mut self) -> Visit<'_, M> {
        Visit {
            env: &self.env,
            membership: &mut self.membership,
            detector: &mut self.detector,
            ordering: &mut self.ordering,
            outbox: &mut self.outbox,
            policy: &mut self.policy,
            deferral: &mut self.deferral,
            hold: &mut self.hold,
            sender: &mut self.sender,
            confirmation: &mut self.confirmation,
            retransmit_log: &mut self.retransmit_log,
        }
    }

    /// Evensong's own frames have the type of a hold cancel, so that corosync ignores bundles and statuses. The node
    /// handles notes itself.
    fn on_cancel_or_extension(&mut self, bytes: &Bytes, order: Order, outputs: &mut Outputs) -> Result<(), Malformed> {
        if bundle::is_bundle(bytes) {
            for frame in bundle::decode(bytes, order).ok_or(Malformed)? {
                self.on_frame(frame, outputs)?;
            }
        } else if is_acknowledgement(bytes) {
            let acknowledgement = Acknowledgement::decode(bytes)?;
            self.ordering.on_acknowledgement(acknowledgement, self.membership.view(), &self.env, outputs);
        } else if is_status(bytes) {
            self.with_membership(outputs, |membership, call| membership.on_status(bytes, call));
        } else if !is_note(bytes) {
            let ring = frame::decode_hold_cancel(bytes, order)?;
            self.on_hold_cancel(ring, outputs);
        }
        Ok(())
    }

    fn on_mcast(&mut self, frame: Bytes, header: FrameHeader, outputs: &mut Outputs) -> Result<(), Malformed> {
        let mcast = Mcast::decode(&frame, header.order)?;
        check_mcast(&frame)?;
        self.detector.on_heartbeat(&self.env);

        // This node's own frame arrives only as a retransmission by another member, so some member had lost it. A frame
        // from node id 0 is treated in the same way.
        let view = self.membership.view();
        if mcast.from == self.env.me || mcast.from == NodeId(0) {
            if mcast.ring == view.ring {
                self.policy.on_lost(mcast.seq);
                self.ordering.on_repaired(mcast.seq);
            }
            return Ok(());
        }
        if ![ORDINARY, RECOVERY, RELAYED].contains(&header.encapsulated) {
            return Err(Malformed);
        }
        if !self.membership.accepts_frames(mcast.ring, &self.env) {
            self.with_membership(outputs, |membership, call| membership.on_foreign_frame(mcast.from, mcast.ring, call));
            return Ok(());
        }
        if !view.members.contains(&mcast.from) {
            return Ok(());
        }

        self.ordering.receive(mcast, frame, view, &self.env, outputs);
        if self.ordering.high() == mcast.seq && self.is_operational() {
            self.on_newest_frame(mcast.from, mcast.seq, outputs);
        }
        Ok(())
    }

    /// Another member has sent frames up to `seq`. If the token may be resting there, it is not late yet. This node
    /// needs it for its own messages, to request a frame that it misses, and for whatever else delays its deliveries.
    #[inline]
    fn on_newest_frame(&mut self, sender: NodeId, seq: Seq, outputs: &mut Outputs) {
        let may_rest_there = self.hold.on_frames(sender, seq, self.env.now);
        if !may_rest_there {
            return;
        }
        let mut needs_token = self.outbox.has_sendable();
        if self.env.features.sender_hold {
            self.sender.postpone(hold::latest_return(self.policy.base_rotation(), &self.env));
            needs_token |= self.ordering.has_new_gap();
            needs_token |= self.hold.delays_delivery(|| self.ordering.reach().deliverable, self.env.now);
        }
        if needs_token {
            self.end_rest_elsewhere(outputs);
        }
    }

    /// When [`Ring::tick`] is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        let token = self.detector.next_timer().min(self.sender.next_timer());
        let waiting_token = self.hold.next_timer().min(self.deferral.next_timer());
        token.min(waiting_token).min(self.membership.next_timer()).deadline()
    }

    /// Handles the expired timers, earliest first.
    pub fn tick(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        self.detector.on_input(&self.env);
        log_any(outputs, LogLevel::Warning, self.detector.take_warning(&self.env));
        while let Some(due) = self.next_deadline() {
            if due > now {
                break;
            }
            self.on_timer(due, outputs);
        }
    }

    /// Finds the part whose timer expires at `due`, and acts on that timer.
    fn on_timer(&mut self, due: Instant, outputs: &mut Outputs) {
        if let Some(suspicion) = self.detector.poll(due) {
            self.with_membership(outputs, |membership, call| membership.on_suspicion(suspicion, call));
        } else if self.sender.expire(due) {
            self.retransmit_token(outputs);
        } else if self.hold.poll(due) {
            // With an empty queue, the expected message has not come, and the wait for it is over.
            let afterwards = if self.outbox.regular.is_empty() { Afterwards::Forward } else { Afterwards::MayRest };
            self.visit().resume(afterwards, outputs);
        } else if let Some(token) = self.deferral.poll(due) {
            self.on_token(token, outputs);
        } else {
            self.with_membership(outputs, |membership, call| membership.on_timer(due, call));
        }
    }

    fn retransmit_token(&mut self, outputs: &mut Outputs) {
        let activity = self.activity();
        let pace = |successor, since| self.membership.pace(successor, since, self.env.now);
        let has_retransmitted = self.sender.on_timer(pace, activity, &self.env, outputs);
        if has_retransmitted && self.is_operational() {
            let ring = self.membership.view().ring;
            self.hold.repeat_cancel(self.outbox.has_sendable(), ring, &self.env, outputs);
        }
    }

    /// Passes an input to the membership protocol, and applies any resulting transition to the other parts.
    fn with_membership(
        &mut self,
        outputs: &mut Outputs,
        input: impl FnOnce(&mut Membership, &mut Call<'_>) -> Option<Transition>,
    ) {
        let mut call = Call {
            env: &self.env,
            outputs,
            entry: self.ordering.commit_entry(),
            high: self.ordering.newest(),
            stalled: self.detector.stalled_member(),
            resumed: self.detector.has_resumed(self.env.now),
            syncing: self.outbox.is_syncing(),
            installing: self.ordering.is_installing(),
            full_frame: self.outbox.full_frame(),
        };
        if let Some(transition) = input(&mut self.membership, &mut call) {
            self.follow(transition, outputs);
        }
    }

    fn follow(&mut self, transition: Transition, outputs: &mut Outputs) {
        let has_new_terms = self.env.set_terms(self.membership.terms());
        if has_new_terms {
            self.apply_bounds();
        }
        match transition {
            Transition::Gather => self.stop_token(),
            Transition::AwaitToken => self.detector.await_token(&self.env),
            Transition::Commit(token) => {
                self.prepare_ring(token.addrs.len());
                self.forward_commit_token(token, outputs);
            }
            Transition::Recovery(token, entries) => {
                self.ordering.start_recovery(&entries, &self.env);
                self.membership.marks.enter_if(HardState::RecoveryWithCopies, self.ordering.has_copies());
                self.forward_commit_token(token, outputs);
            }
            Transition::CreateToken => {
                let token = self.ordering.create_token(self.membership.view().ring, &self.env);
                self.detector.await_token(&self.env);
                self.visit().forward_token(&token, outputs);
            }
            Transition::Singleton(changes) => {
                self.prepare_ring(1);
                self.ordering.install(*changes, &self.env);
                self.outbox.start_sync();
                self.outbox.start_draining();
            }
        }
    }

    fn stop_token(&mut self) {
        self.detector.stop();
        self.sender.stop();
        self.deferral.reset();
        self.hold.reset(&self.env);
        self.ordering.stop(&self.env);
    }

    fn prepare_ring(&mut self, members: usize) {
        self.stop_token();
        self.env.forget_announced_features();
        self.sender.reset(members, &self.env);
        self.policy.reset(members, &self.env);
        self.apply_bounds();
    }

    fn forward_commit_token(&mut self, token: CommitToken, outputs: &mut Outputs) {
        self.detector.await_token(&self.env);
        self.sender.forward_commit(token, self.activity(), &self.env, outputs);
    }
}

/// Getting the token for queued messages.
impl<M> Ring<M> {
    /// Another member has asked for the token of this `ring`.
    fn on_hold_cancel(&mut self, ring: RingId, outputs: &mut Outputs) {
        let view = self.membership.view();
        if ring != view.ring || !view.operational {
            return;
        }
        // Do not reset the retransmit backoff for every cancel: two nodes would keep resetting each other's backoff.
        let resets_backoff = self.hold.on_cancel(ring, &self.env);
        if resets_backoff {
            self.sender.hasten(self.activity(), &self.env);
        }
        self.visit().resume(Afterwards::Forward, outputs);
    }

    /// A message was queued: sends it if the token waits here, or asks for a token that may be waiting elsewhere.
    #[inline]
    fn request_token(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        let sends_now = self.hold.on_message(|| self.outbox.regular.has_room(), now);
        if sends_now {
            self.visit().resume(Afterwards::MayRest, outputs);
        } else if self.hold.may_be_held(self.sender.has_retransmitted(), &self.env) && self.has_peers() {
            self.hold.cancel_hold(self.membership.view().ring, &self.env, outputs);
            self.sender.hasten(self.activity(), &self.env);
        } else {
            self.end_rest_elsewhere(outputs);
        }
    }

    /// Asks the last sender for the token, unless the token already shows that member this node's backlog.
    #[inline]
    fn end_rest_elsewhere(&mut self, outputs: &mut Outputs) {
        let Some(sender) = self.hold.unasked_sender(&self.env) else { return };
        if self.policy.backlog() == 0 && self.sends_regular() {
            self.hold.ask(sender, self.membership.view().ring, &self.env, outputs);
        }
    }

    fn activity(&self) -> Activity {
        Activity::of(self.hold.is_idle(), self.policy.is_loaded())
    }

    /// Whether client messages may leave: the ring is operational, and its services have synchronized.
    fn sends_regular(&self) -> bool {
        self.is_operational() && !self.outbox.is_syncing()
    }

    /// Whether the ring is operational and has other members.
    fn has_peers(&self) -> bool {
        self.is_operational() && self.members().len() > 1
    }
}

/// Sending and delivering messages.
impl<M> Ring<M> {
    /// Requests or cancels a delay of the next token: the last resort against senders that ignore backpressure.
    pub fn throttle_token(&mut self, on: bool, now: Instant) {
        self.deferral.set_throttle(on, now);
    }

    /// Whether the token waits here because of [`Ring::throttle_token`].
    pub fn is_token_throttled(&self) -> bool {
        self.deferral.is_throttled()
    }

    /// Sets whether a slow client on any node is blocking the senders of its groups.
    pub fn set_backpressure(&mut self, active: bool) {
        self.policy.backpressure = active;
    }

    /// A light local sender has queued a message. `shared_queue`: a heavy local sender is active too.
    pub fn on_light_message(&mut self, shared_queue: bool, now: Instant) {
        self.policy.on_light_message(shared_queue, now);
    }

    /// Sends the concatenation of `parts`.
    pub fn mcast(&mut self, parts: &[&[u8]], safe: bool, now: Instant, outputs: &mut Outputs) {
        self.outbox.regular.push(parts, safe && self.env.honour_safe);
        if !self.outbox.is_syncing() {
            self.request_token(now, outputs);
        }
    }

    /// Sends `head` and `len` further bytes, which `fill` writes a part at a time.
    pub fn mcast_filled(
        &mut self,
        head: &[u8],
        len: usize,
        fill: &mut dyn FnMut(&mut [u8]),
        safe: bool,
        now: Instant,
        outputs: &mut Outputs,
    ) {
        self.outbox.regular.push_filled(head, len, fill, safe && self.env.honour_safe);
        if !self.outbox.is_syncing() {
            self.request_token(now, outputs);
        }
    }

    /// Sends a message of service synchronization.
    pub fn mcast_sync(&mut self, parts: &[&[u8]], now: Instant, outputs: &mut Outputs) {
        self.outbox.push_sync(parts);
        self.request_token(now, outputs);
    }

    /// Orders a message that stays on this node and would take `len` bytes on the wire.
    #[inline]
    pub fn mcast_local(&mut self, message: M, len: u64, safe: bool) {
        debug_assert!(!self.builds_frames());
        self.number_queued();
        let frames = frames_for(len, self.outbox.regular.limit());
        self.ordering.number_local(message, frames, safe && self.env.honour_safe, &self.env);
    }

    /// On a ring of one, assigns sequence numbers to a message of `len` bytes that the caller delivers itself. Returns
    /// false, and assigns none, if other messages must be delivered first.
    #[inline]
    pub fn number_next(&mut self, len: u64) -> bool {
        if !self.outbox.is_empty() {
            return false;
        }
        let frames = frames_for(len, self.outbox.regular.limit());
        self.ordering.pass_through(frames)
    }

    /// On a ring of one, which has no token, assigns sequence numbers to the queued messages.
    #[inline]
    fn number_queued(&mut self) {
        if self.members().len() == 1 && !self.outbox.is_empty() {
            self.ordering.number_queued(&mut self.outbox, self.membership.view().ring, &self.env);
        }
    }

    /// The next event, in order.
    #[inline]
    pub fn poll_event(&mut self) -> Option<Event<M>> {
        if self.ordering.has_pending() {
            if let Some(event) = self.ordering.poll_pending() {
                if matches!(event, Event::Config(_)) && self.members().len() == 1 {
                    // A ring of one synchronizes at once. Synchronization messages left over from the previous ring
                    // would therefore be delivered after that, and be mistaken for client messages.
                    self.outbox.sync.clear();
                }
                return Some(event);
            }
        }
        if !self.is_operational() {
            return None;
        }
        if let Some(event) = self.ordering.poll_window() {
            return Some(event);
        }
        // On a ring of one, queued messages are numbered only after the earlier ones are delivered. Until then they
        // occupy the send queue, which applies backpressure to the clients.
        self.outbox.on_all_delivered();
        self.number_queued();
        self.ordering.poll_window()
    }

    /// Postpones the remaining events until [`Ring::resume_delivery`]. Returns false if the caller must take them now.
    ///
    /// A ring of one cannot pause its own messages, because they may still be in the sending client's shared memory.
    /// The exception is a new ring of one that still synchronizes, or delivers the messages queued before it formed.
    pub fn pause_delivery(&mut self, now: Instant) -> bool {
        let can_pause = self.members().len() > 1 || self.outbox.is_draining();
        if can_pause {
            self.deferral.set_delivered(Some(self.ordering.delivered()), now);
        } else {
            self.resume_delivery(now);
        }
        can_pause
    }

    /// The caller has taken all events that it had postponed.
    pub fn resume_delivery(&mut self, now: Instant) {
        self.deferral.set_delivered(None, now);
    }

    /// The bytes of the message that was delivered last.
    #[inline]
    pub fn message_bytes(&self, delivery: &Delivery) -> Option<Found<'_>> {
        self.ordering.reassembler.found(delivery)
    }

    /// Passes the remaining complete messages of the frame being delivered to `take`, until it returns false.
    #[inline]
    pub fn take_whole_messages(&mut self, take: impl FnMut(&Bytes, Range<usize>) -> bool) {
        self.ordering.reassembler.take_whole(take);
    }
}

/// Queries, and access to the parts.
impl<M> Ring<M> {
    /// Returns true if the node is either on a ring or forming one.
    #[inline]
    pub fn is_started(&self) -> bool {
        self.membership.is_started()
    }

    /// Whether messages are being ordered.
    #[inline]
    pub fn is_operational(&self) -> bool {
        self.membership.is_operational()
    }

    /// Whether services are synchronizing after a membership change.
    pub fn is_synchronizing(&self) -> bool {
        self.outbox.is_syncing()
    }

    /// Returns true if the latest configuration change or any message before it has yet to be delivered.
    pub fn is_installing(&self) -> bool {
        self.ordering.is_installing()
    }

    /// Whether the ring takes client messages at all: not during synchronization.
    #[inline]
    pub fn takes_messages(&self) -> bool {
        let is_held_back = self.outbox.is_syncing() && self.obeys(Mutation::HoldBack);
        !is_held_back && self.is_started()
    }

    /// Whether the ring takes client messages and its send queue has free space.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.takes_messages() && self.outbox.regular.has_room()
    }

    /// The topics of the debug log that are on.
    #[inline]
    pub fn debug(&self) -> Topics {
        self.env.debug
    }

    /// Whether a rule is in effect. A `Mutation` names a rule that the simulator can disable, to test its own checks.
    #[inline]
    pub fn obeys(&self, rule: Mutation) -> bool {
        self.env.rules.on(rule)
    }

    /// Whether a new message would leave at once: the token is here, and does not wait for the rest of a burst.
    pub fn sends_at_once(&self) -> bool {
        self.membership.is_singleton() || self.hold.sends_at_once()
    }

    /// Whether new messages will leave soon but not at once: the token is on its way, or waits here for more messages.
    pub fn awaits_token(&self) -> bool {
        self.has_peers() && !self.hold.sends_at_once() && !self.hold.is_idle()
    }

    /// Whether messages have to be put into frames.
    #[inline]
    pub fn builds_frames(&self) -> bool {
        self.env.always_frame || self.outbox.is_draining() || !self.membership.is_singleton()
    }

    /// Members of the last configuration.
    #[inline]
    pub fn members(&self) -> &[NodeId] {
        self.membership.members()
    }

    /// The sequence number of the ring's newest frame; 0 before the first one.
    pub fn seq(&self) -> Seq {
        self.ordering.high()
    }

    /// How many copies of old frames the running recovery has sent so far, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn copies_sent(&self) -> u32 {
        self.ordering.newest_copy().map_or(0, |seq| seq.distance_from(self.env.rules.start()))
    }

    /// A value that changes with every visit that sends new frames: the number of frames that this node has originated.
    /// It also changes whenever messages are sent with a resting token.
    #[inline]
    pub fn originated_count(&self) -> Seq {
        Seq(self.ordering.originated())
    }

    /// Passes each queued message, other than those of service synchronization, to `inspect`.
    pub fn for_each_queued(&mut self, inspect: impl FnMut(&[u8])) {
        self.outbox.regular.visit_messages(inspect);
    }

    /// Makes [`Ring::is_confirmed`] wait for the messages that are queued now.
    #[inline]
    pub fn await_confirmation(&mut self) {
        self.confirmation.request();
    }

    /// Whether all members are known to have the messages that were queued at the last [`Ring::await_confirmation`].
    pub fn is_confirmed(&self) -> bool {
        self.confirmation.is_complete(&self.outbox, &self.ordering, &self.env)
    }

    /// The number of frame payloads that wait for the token, and how many more the clients may add.
    pub fn waiting(&self) -> (usize, usize) {
        (self.outbox.len(), self.outbox.regular.room())
    }

    /// Bytes that one visit may send.
    pub fn visit_bytes(&self) -> usize {
        let payload = self.outbox.regular.limit();
        self.policy.queued_share(payload, &self.env) as usize * payload
    }

    /// The most frames per rotation that this node accepts on a ring of evensong nodes.
    pub fn receive_window(&self) -> u32 {
        self.policy.receive_window(&self.env)
    }

    /// The timeout that a rotation must stay below.
    pub fn rotation_limit(&self) -> Span {
        self.env.rotation_limit()
    }

    /// The window in use.
    pub fn window_stats(&self) -> WindowStats {
        self.policy.stats(self.members().len(), &self.env)
    }

    /// The last token visit at which all members had every frame, or more frames than before. On a ring of one, it is
    /// `now`. Returns `None` during a membership change and the service synchronization that follows it.
    #[inline]
    pub fn progress(&self, now: Instant) -> Option<Instant> {
        if !self.sends_regular() {
            return None;
        }
        if self.membership.is_singleton() {
            return Some(now);
        }
        Some(self.detector.progress_at())
    }

    /// What keeps the ring itself from delivering. A wait for service synchronization is not reported here.
    pub fn fault(&self, now: Instant) -> Option<Fault> {
        self.detector.fault(self.membership.fault(self.env.me, now), self.has_peers(), &self.env, now)
    }

    /// Whether the ring is known to wait for a member, even if the token is not overdue yet.
    pub fn awaits_member(&self, now: Instant) -> bool {
        self.detector.stalled_member().is_some() || self.membership.awaits_member(now)
    }

    /// The membership protocol, for its reports.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Stores the quorum rule, which also says whether the clients have been told that this node has quorum.
    pub fn set_quorum_rule(&mut self, rule: QuorumRule) {
        self.membership.set_rule(rule, &self.env);
    }

    /// The membership protocol, for passing it the state of synchronization.
    pub fn membership_mut(&mut self) -> &mut Membership {
        &mut self.membership
    }

    /// The protocol's counters.
    pub fn counters(&self) -> RingCounters {
        let membership = self.membership.counters();
        let ordering = self.ordering.counters();
        RingCounters {
            bad_frames: self.bad_frames + membership.bad_frames + ordering.bad_frames,
            resent: ordering.resent,
            asked: ordering.asked,
            token_resent: self.sender.retransmissions(),
            ..membership
        }
    }

    /// Asserts the invariants of all parts.
    pub fn check(&self) {
        let view = self.membership.view();
        let regular_token = self.membership.expects_token(view.ring);
        self.membership.check(&self.env);
        self.detector.check(regular_token || self.membership.is_committing());
        self.ordering.check(regular_token && !view.operational);
        self.policy.check(&self.env);
        self.deferral.check(regular_token);
        self.hold.check(regular_token);
        assert!(!view.operational || self.sender.has_sent() == regular_token);
        self.outbox.check();
    }
}

#[cfg(test)]
mod tests;
