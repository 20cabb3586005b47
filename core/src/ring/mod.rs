//! The Totem single-ring protocol (Amir, Moser, Melliar-Smith, Agarwal and Ciarfella, 1995), with the frames, timers
//! and rules of corosync 3.1. `docs/reference/TOTEM-DIFFERENCES.md` lists the differences from both.
//!
//! [`Ring`] only routes events between its parts, which `docs/internals/ARCHITECTURE.md` lists. A *visit* is one stay
//! of the token at a node. `hold` explains when the token is held or resting, `deferral` when it is throttled, and
//! `send_policy` explains light and heavy senders.
//!
//! Messages are opaque: values of type `M` on a ring of one, where they never leave the node, and bytes otherwise.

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

use std::ops::Range;

use bytes::Bytes;
use evensong_proto::ids::{NodeId, RingId};

use self::congestion::{Rotation, Sent};
use self::deferral::Deferral;
pub use self::detector::is_overdue;
use self::detector::{FailureDetector, Suspicion};
use self::env::{log_any, Call, Env, Outputs};
use self::hold::{TokenHold, Visit};
pub use self::membership::SyncWait;
use self::membership::{Membership, Transition};
use self::mutation::Mutation;
use self::notices::RetransmitLog;
use self::ordering::Ordering;
pub use self::ordering::{Delivery, Event};
use self::outbox::Outbox;
use self::send_policy::SendPolicy;
use self::token_sender::{Activity, TokenSender};
use crate::config::{payload_limit, NodeConfig};
use crate::features::RingFeatures;
use crate::frames::Found;
use crate::health::Fault;
use crate::output::LogLevel;
use crate::pack::{check_mcast, frames_for};
use crate::run::Run;
use crate::seq::Seq;
pub use crate::stats::RingCounters;
use crate::stats::WindowStats;
use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::bundle;
use crate::wire::commit::CommitToken;
use crate::wire::frame::{self, FrameHeader, FrameType, Mcast, ORDINARY, RECOVERY, RELAYED};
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
    awaits_confirmation: bool,
    bad_frames: u64,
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
            awaits_confirmation: false,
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

    /// Ends an operational ring and forms a new one.
    pub fn form_new_ring(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        self.with_membership(outputs, Membership::re_form);
    }

    /// Like [`Ring::form_new_ring`], for a reason other than a fault of the ring.
    pub fn form_planned_ring(&mut self, now: Instant, outputs: &mut Outputs) {
        if self.membership.is_operational() {
            self.membership.disruptions_mut().plan();
            self.form_new_ring(now, outputs);
        }
    }

    /// Applies a new configuration with the same node id.
    pub fn reconfigure(&mut self, config: &NodeConfig, now: Instant) {
        let chosen = self.env.reconfigure(config, now);
        self.membership.reconfigure(chosen, &self.env);
        self.membership.look_for_peers(&self.env);
        self.detector.reconfigure(&self.env);
        self.hold.reconfigure(&self.env);
        self.policy.frame_size.configured = config.frame_size;
        self.configure(true);
    }

    /// Sets the largest frame that the transport sends in one datagram.
    pub fn set_datagram_payload(&mut self, bytes: u32) {
        self.policy.frame_size.datagram = Some(bytes);
        self.configure(true);
    }

    /// Sets the socket buffer sizes that the kernel granted, in bytes. Other nodes learn of them with the next ring.
    pub fn set_socket_buffers(&mut self, receive: u32, send: u32) {
        self.policy.socket_buffers = (receive, send);
        self.configure(false);
    }

    /// Applies the negotiated features.
    pub fn set_features(&mut self, features: RingFeatures) {
        let changed = std::mem::replace(&mut self.env.features, features).all_evensong != features.all_evensong;
        let resize = changed && self.policy.frame_size.datagram.is_some();
        self.configure(resize);
        self.outbox.set_fills(features.all_evensong);
    }

    fn configure(&mut self, resize_frames: bool) {
        self.policy.configure(&self.env);
        if resize_frames {
            self.outbox.set_limit(self.policy.payload_limit());
        }
        self.ordering.forwarder.limit = self.outbox.full_frame();
        let queue = &mut self.outbox.regular;
        queue.set_target(self.policy.queued_share(queue.limit(), &self.env));
    }

    /// Rewrites the queued messages for new members that cannot read their format. That includes a partly sent message
    /// which [`Ring::set_features`] has queued again from its start.
    pub fn rewrite_queued(&mut self, rewrite: impl Fn(&mut Vec<u8>)) {
        self.outbox.regular.repack(rewrite);
    }

    /// Service synchronization has ended. The sending of client messages resumes, unless a newer ring has been
    /// installed.
    pub fn sync_done(&mut self) {
        self.outbox.syncing = self.ordering.is_installing();
        self.ordering.reassembler.end_sync();
        if !self.outbox.syncing {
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
        Mutation::NOT_IN_COROSYNC.into_iter().for_each(|rule| self.env.rules.switch_off(rule));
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
            if let Some(taken) = self.ordering.receive_run(run, at, self.membership.view(), &self.env, outputs) {
                self.detector.on_heartbeat(&self.env);
                self.on_frames(self.ordering.last_sender(), self.ordering.high(), outputs);
                at += taken;
            } else {
                self.bad_frames += u64::from(self.on_frame(run.bytes().slice_ref(run.frame(at)), outputs).is_none());
                at += 1;
            }
        }
    }

    /// Handles one received frame. Returns `None` if the frame is malformed, except for a join, a merge-detect or a
    /// status, which the membership code decodes.
    fn on_frame(&mut self, bytes: Bytes, outputs: &mut Outputs) -> Option<()> {
        let header @ FrameHeader { order, .. } = FrameHeader::decode(&bytes).ok()?;
        match header.kind {
            FrameType::Mcast => self.on_mcast(bytes, header, outputs)?,
            FrameType::Token => self.on_token(Token::decode(&bytes, order).ok()?, outputs),
            FrameType::Join => self.with_membership(outputs, |it, call| it.on_join(&bytes, order, call)),
            FrameType::MergeDetect => self.with_membership(outputs, |it, call| it.on_merge_detect(&bytes, order, call)),
            FrameType::CommitToken => {
                let token = CommitToken::decode(&bytes, order).ok()?;
                self.with_membership(outputs, |it, call| it.on_commit_token(token, call));
            }
            FrameType::HoldCancel if bundle::is_bundle(&bytes) => {
                bundle::decode(&bytes, order)?.into_iter().try_for_each(|frame| self.on_frame(frame, outputs))?
            }
            FrameType::HoldCancel if is_status(&bytes) => {
                self.with_membership(outputs, |it, call| it.on_status(&bytes, call))
            }
            FrameType::HoldCancel => {
                let (ring, view) = (frame::decode_hold_cancel(&bytes, order).ok()?, self.membership.view());
                if ring == view.ring && view.operational {
                    self.on_hold_cancel(ring, outputs);
                }
            }
        }
        Some(())
    }

    fn on_mcast(&mut self, frame: Bytes, header: FrameHeader, outputs: &mut Outputs) -> Option<()> {
        let mcast = Mcast::decode(&frame, header.order).ok()?;
        check_mcast(&frame).ok()?;
        self.detector.on_heartbeat(&self.env);
        let view = self.membership.view();
        if mcast.from == self.env.me || mcast.from == NodeId(0) {
            // This node's own frame: another member has retransmitted it, so some member had lost it. A frame from node
            // id 0 is treated in the same way.
            if mcast.ring == view.ring {
                self.policy.on_lost(mcast.seq);
                self.ordering.on_repaired(mcast.seq);
            }
        } else if ![ORDINARY, RECOVERY, RELAYED].contains(&header.encapsulated) {
            return None;
        } else if !self.membership.accepts_frames(mcast.ring, &self.env) {
            self.with_membership(outputs, |it, call| it.on_foreign_frame(mcast.from, mcast.ring, call));
        } else if view.members.contains(&mcast.from) {
            self.ordering.receive(mcast, frame, view, &self.env, outputs);
            if self.ordering.high() == mcast.seq && self.is_operational() {
                self.on_frames(mcast.from, mcast.seq, outputs);
            }
        }
        Some(())
    }

    /// Another member has sent frames up to `seq`. If the token may be resting there, it is not late yet. This node
    /// needs it for its own messages, and to request a frame that it misses.
    #[inline]
    fn on_frames(&mut self, sender: NodeId, seq: Seq, outputs: &mut Outputs) {
        if !self.hold.on_frames(sender, seq, self.env.now) {
            return;
        }
        if self.env.features.sender_hold {
            let rotation = self.policy.base_rotation();
            self.sender.postpone(self.env.now + hold::longest_rest(rotation, &self.env) + rotation);
        }
        if self.outbox.has_sendable() || self.env.features.sender_hold && self.ordering.has_new_gap() {
            self.end_rest_elsewhere(outputs);
        }
    }

    /// When [`Ring::tick`] is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        let token = self.detector.next_timer().min(self.sender.next_timer()).min(self.hold.next_timer());
        token.min(self.deferral.next_timer()).min(self.membership.next_timer()).deadline()
    }

    /// Handles the expired timers, earliest first.
    pub fn tick(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        self.detector.on_input(&self.env);
        log_any(outputs, LogLevel::Warning, self.detector.take_warning(&self.env));
        while let Some(due) = self.next_deadline().filter(|due| *due <= now) {
            if let Some(suspicion) = self.detector.poll(due) {
                self.with_membership(outputs, |it, call| it.on_suspicion(suspicion, call));
            } else if self.sender.expire(due) {
                let (activity, pace) =
                    (self.activity(), |successor, since| self.membership.pace(successor, since, now));
                if self.sender.on_timer(pace, activity, &self.env, outputs) && self.is_operational() {
                    let ring = self.membership.view().ring;
                    self.hold.repeat_cancel(self.outbox.has_sendable(), ring, &self.env, outputs);
                }
            } else if self.hold.poll(due) {
                self.send_with_held_token(!self.outbox.regular.is_empty(), outputs);
            } else if let Some(token) = self.deferral.poll(due) {
                self.on_token(token, outputs);
            } else {
                self.with_membership(outputs, |it, call| it.on_timer(due, call));
            }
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
            syncing: self.outbox.syncing,
            installing: self.ordering.is_installing(),
            full_frame: self.outbox.full_frame(),
        };
        if let Some(transition) = input(&mut self.membership, &mut call) {
            self.follow(transition, outputs);
        }
    }

    fn follow(&mut self, transition: Transition, outputs: &mut Outputs) {
        if self.env.set_terms(self.membership.terms()) {
            self.configure(false);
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
                self.forward_commit_token(token, outputs);
            }
            Transition::CreateToken => {
                let token = self.ordering.create_token(self.membership.view().ring, &self.env);
                self.detector.await_token(&self.env);
                self.end_visit(Some(token), outputs);
            }
            Transition::Singleton(changes) => {
                self.prepare_ring(1);
                self.ordering.install(*changes, &self.env);
                (self.outbox.syncing, self.outbox.draining) = (true, true);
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
        // The new members have not announced these features yet.
        self.env.features = RingFeatures {
            adaptive_window: None,
            relay: false,
            sender_hold: false,
            overlap: false,
            ..self.env.features
        };
        self.sender.reset(members == 1, &self.env);
        self.policy.reset(members, &self.env);
        self.configure(false);
    }

    fn forward_commit_token(&mut self, token: CommitToken, outputs: &mut Outputs) {
        self.detector.await_token(&self.env);
        self.sender.forward_commit(token, self.activity(), &self.env, outputs);
    }
}

/// The regular token, messages and queries.
impl<M> Ring<M> {
    fn on_token(&mut self, token: Token, outputs: &mut Outputs) {
        let view = self.membership.view();
        if !self.membership.expects_token(token.ring) {
            return;
        }
        if self.obeys(Mutation::TokenCopies) && self.sender.is_duplicate(token.token_seq) {
            return self.hold.on_duplicate(token.seq, &self.env);
        }
        if !self.ordering.is_valid(&token, view.members) {
            self.bad_frames += 1;
            return;
        }
        let may_throttle = view.operational && self.takes_messages();
        match self.deferral.admit(token, may_throttle, view.members.len(), &self.env) {
            Some(token) => self.visit(token, outputs),
            None => self.sender.stop(),
        }
    }

    /// Tells each part about the rotation that has just ended.
    fn observe_rotation(&mut self, token: &mut Token, outputs: &mut Outputs) {
        let env = &self.env;
        log_any(outputs, LogLevel::Notice, self.retransmit_log.line(&token.rtr, env.now));
        let (new, quiet) = self.hold.on_token(token.seq);
        let rested = self.hold.take_rested(token);
        let took = self.sender.on_token(token.token_seq, self.hold.is_idle(), rested, env.now);
        if self.sender.is_limited() {
            self.membership.slow_down(env.now);
        }
        log_any(outputs, LogLevel::Warning, took.and_then(|took| notices::late_token(took, &env.config)));
        self.membership.set_idle(new == 0 || token.relay, env);
        self.policy.correct(token, new, quiet);
        self.ordering.correct_flag(token, quiet);

        let overtakes = self.policy.may_have_overtaken(token, env);
        let loss = self.ordering.count_missing(token.seq, took, overtakes, env);
        let (own_hold, hold) = self.hold.last_hold(env);
        let took = took.map(|took| took - own_hold);
        let rotation = took.map(|took| Rotation { took, hold, rested: rested.min(took), loss, ..Rotation::default() });
        self.policy.on_requests(token, self.ordering.stable());
        let received = |frames| self.ordering.received(frames);
        if let Some((took, lossless)) = took.zip(self.policy.on_rotation(token, rotation, received, env)) {
            self.sender.on_loaded_rotation(took, lossless && !self.hold.is_idle());
        }
        self.policy.exchange_feedback(token, self.ordering.missing(overtakes), self.membership.view(), env);
        if let Some((_, payload)) = self.policy.budget(env) {
            self.outbox.regular.resize(payload);
        }
    }

    /// A token visit: retransmits, sends new frames, updates the token, and forwards or holds it.
    fn visit(&mut self, mut token: Token, outputs: &mut Outputs) {
        self.observe_rotation(&mut token, outputs);
        let (env, view) = (&self.env, self.membership.view());
        self.outbox.flush(2 * self.policy.share(env) as usize);
        let stable = self.ordering.stable();
        let last_aru = self.ordering.on_aru(token.aru, env);
        self.awaits_confirmation = !self.is_confirmed();
        let backlog = self.ordering.backlog(&self.outbox);
        let frames = self.policy.allowance(&token, backlog, view, env);
        // If client messages are waiting, retransmissions leave half of a byte budget to them.
        let budget = self.policy.budget(env).map_or(u64::MAX, |(bytes, _)| bytes);
        let limit = Sent { frames, bytes: if self.outbox.regular.is_empty() { budget } else { budget / 2 } };
        let resent = self.ordering.retransmit(&mut token, limit, view, env, outputs);
        // Relayed frames of earlier visits must stay ahead of the token. If it passed them again, they would seem lost.
        let first_new = self.mark_for_overlap(&token, outputs);
        self.send_new(&mut token, frames, resent, outputs);
        let new_outputs = self.mark_for_overlap(&token, outputs) - first_new;

        let (env, sent, queue) = (&self.env, self.policy.sent().frames, &mut self.outbox.regular);
        queue.set_target(self.policy.end_visit(&mut token, backlog, queue.limit(), env));
        self.hold.on_sent(sent, &mut token, env);
        self.ordering.update_aru(&mut token, env);
        let lagging = Some(token.aru_addr).filter(|member| *member != NodeId(0) && token.aru == last_aru);
        let suspicion = self.detector.on_visit(lagging, env);
        // A member that keeps missing a frame eventually leaves the ring. If this node sent that frame and no other
        // member has it, all of them would leave. So this node leaves just before, if the others are a majority.
        let may_leave = self.detector.is_near_failure() && self.membership.is_spare(env.me);
        match suspicion.or((may_leave && self.ordering.is_only_source(env.me)).then_some(Suspicion::FailedToSend)) {
            Some(Suspicion::Stalled(member)) => {
                let evidence = self.ordering.evidence(token.aru.next(), member, env.me);
                log_any(outputs, LogLevel::Warning, evidence.diagnosis(self.outbox.full_frame(), env.data_path));
            }
            Some(suspicion) => return self.with_membership(outputs, |it, call| it.on_suspicion(suspicion, call)),
            None => {}
        }
        let progress = self.detector.progress_at() == env.now;
        self.membership.on_visit(&mut token, self.ordering.reach(), progress, sent, env, outputs);
        token.token_seq = token.token_seq.next();
        if self.ordering.end_visit(&mut token, env) {
            self.ordering.install(self.membership.finish_recovery(env, outputs), env);
            self.outbox.syncing = true;
            self.detector.on_progress(env.now);
            self.hold.on_install();
        }

        let repairs = env.config.cancel_hold_on_retransmit && (resent.frames > 0 || !token.rtr.is_empty());
        // A resting token would make overlapping senders take turns again.
        let may_rest =
            env.features.all_evensong && !token.overlaps && self.sends_regular() && self.ordering.is_settled(&token);
        let visit = Visit {
            complete: token.seq.is_up_to(stable) && !repairs,
            may_rest: may_rest && self.policy.has_spare_share(&self.outbox, env),
            others_wait: token.backlog != backlog,
            rotation: self.policy.base_rotation(),
        };
        self.deferral.pace(self.detector.is_stalled(), sent, self.membership.view().members.len(), env);
        let token = self.hold.keep(token, visit, self.membership.view(), env);
        let overtakes = token.as_ref().is_some_and(|token| token.overlaps);
        self.end_visit(token, outputs);
        if overtakes {
            outputs.make_contiguous()[first_new..].rotate_left(new_outputs);
        }
    }

    /// The position in `outputs` behind all frames so far. While visits overlap, those include the buffered ones.
    fn mark_for_overlap(&mut self, token: &Token, outputs: &mut Outputs) -> usize {
        if token.overlaps {
            self.ordering.forwarder.flush(&self.env, outputs);
        }
        outputs.len()
    }

    /// Sends new frames until the visit has `allowed` frames, the `earlier` ones included. Returns how many it sent.
    fn send_new(&mut self, token: &mut Token, allowed: u32, earlier: Sent, outputs: &mut Outputs) -> u32 {
        let env = &self.env;
        let mut limit = self.policy.remaining(allowed, earlier, token.seq.distance_from(self.ordering.stable()), env);
        if limit.bytes != u64::MAX && self.is_operational() {
            limit = self.outbox.fit(limit.frames, limit.bytes).map_or(limit, |frames| Sent { frames, bytes: u64::MAX });
        }
        let frames = limit.frames.min(self.outbox.backlog() as u32);
        if self.sends_regular() {
            self.policy.resume_relaying(token, earlier.frames + frames, env);
        }
        let to = self.policy.destination(frames, self.outbox.syncing, self.membership.view(), env);
        let new = self.ordering.originate(token, limit, to, &mut self.outbox, env, outputs);
        self.policy.on_sent(token, earlier, new, self.sends_regular(), env);
        new.frames
    }

    /// Forwards the token unless it is held.
    fn end_visit(&mut self, token: Option<Token>, outputs: &mut Outputs) {
        let members = self.membership.view().members;
        self.ordering.forwarder.flush(&self.env, outputs);
        match token {
            Some(token) => self.sender.forward(&token, members, self.activity(), &self.env, outputs),
            None => self.sender.stop(),
        }
    }

    /// Continues the visit of a held or resting token. Afterwards the token is forwarded, except that it may rest if
    /// `may_continue` is true.
    fn send_with_held_token(&mut self, may_continue: bool, outputs: &mut Outputs) {
        let Some(mut token) = self.hold.take(self.env.now) else { return };
        self.outbox.flush(usize::MAX);
        self.policy.expire(self.env.now);
        let backlog = self.ordering.backlog(&self.outbox);
        let allowed = self.policy.allowance(&token, backlog, self.membership.view(), &self.env);
        let sent = self.send_new(&mut token, allowed, self.policy.sent(), outputs);
        self.hold.on_sent(sent, &mut token, &self.env);
        if sent > 0 {
            self.ordering.update_aru(&mut token, &self.env);
        }
        let may_rest =
            may_continue && self.policy.has_spare_share(&self.outbox, &self.env) && !self.ordering.awaits_safe();
        let token = self.hold.keep_resting(token, may_rest, &self.env);
        self.end_visit(token, outputs);
    }

    fn on_hold_cancel(&mut self, ring: RingId, outputs: &mut Outputs) {
        // Do not reset the retransmit backoff for every cancel: two nodes would keep resetting each other's backoff.
        if self.hold.on_cancel(ring, &self.env) {
            self.sender.hasten(self.activity(), &self.env);
        }
        self.send_with_held_token(false, outputs);
    }

    /// A message was queued: sends it if the token is held here, or cancels a hold elsewhere.
    #[inline]
    fn request_token(&mut self, now: Instant, outputs: &mut Outputs) {
        self.env.now = now;
        if self.hold.on_message(|| self.outbox.regular.has_room(), now) {
            self.send_with_held_token(true, outputs);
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
        let sender = self.hold.unasked_sender(&self.env);
        if let Some(sender) = sender.filter(|_| self.policy.backlog() == 0 && self.sends_regular()) {
            self.hold.ask(sender, self.membership.view().ring, &self.env, outputs);
        }
    }

    fn activity(&self) -> Activity {
        Activity::of(self.hold.is_idle(), self.policy.is_loaded())
    }

    fn sends_regular(&self) -> bool {
        self.is_operational() && !self.outbox.syncing
    }

    /// Whether the ring is operational and has other members.
    fn has_peers(&self) -> bool {
        self.is_operational() && self.members().len() > 1
    }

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
        if !self.outbox.syncing {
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
        if !self.outbox.syncing {
            self.request_token(now, outputs);
        }
    }

    /// Sends a message of service synchronization.
    pub fn mcast_sync(&mut self, parts: &[&[u8]], now: Instant, outputs: &mut Outputs) {
        self.outbox.sync.push(parts, false);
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
        self.outbox.is_empty() && self.ordering.pass_through(frames_for(len, self.outbox.regular.limit()))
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
        if let Some(event) = self.ordering.has_pending().then(|| self.ordering.poll_pending()).flatten() {
            if matches!(event, Event::Config(_)) && self.members().len() == 1 {
                // A ring of one synchronizes at once. Synchronization messages left over from the previous ring would
                // therefore be delivered after that, and be mistaken for client messages.
                self.outbox.sync.clear();
            }
            return Some(event);
        }
        if !self.is_operational() {
            return None;
        }
        // On a ring of one, queued messages are numbered only after the earlier ones are delivered. Until then they
        // occupy the send queue, which applies backpressure to the clients.
        self.ordering.poll_window().or_else(|| {
            self.outbox.draining &= self.outbox.syncing || !self.outbox.is_empty();
            self.number_queued();
            self.ordering.poll_window()
        })
    }

    /// The caller passes `on = true` to postpone the remaining events, and `on = false` once it has taken them all.
    /// Returns whether delivery is paused.
    ///
    /// A ring of one cannot pause its own messages, because they may still be in the sending client's shared memory.
    /// The exception is a new ring of one that still synchronizes, or delivers the messages queued before it formed.
    pub fn pause_delivery(&mut self, on: bool, now: Instant) -> bool {
        let paused = on && (self.members().len() > 1 || self.outbox.draining);
        self.deferral.set_delivered(paused.then(|| self.ordering.delivered()), now);
        paused
    }

    /// The bytes of the message that was delivered last.
    #[inline]
    pub fn found(&self, delivery: &Delivery) -> Option<Found<'_>> {
        self.ordering.reassembler.found(delivery)
    }

    /// Passes the remaining complete messages of the frame being delivered to `take`, until it returns false.
    #[inline]
    pub fn take_whole_messages(&mut self, take: impl FnMut(&Bytes, Range<usize>) -> bool) {
        self.ordering.reassembler.take_whole(take);
    }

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
        self.outbox.syncing
    }

    /// Returns true if the latest configuration change or any message before it has yet to be delivered.
    pub fn is_installing(&self) -> bool {
        self.ordering.is_installing()
    }

    /// Whether the ring takes client messages at all: not during synchronization.
    #[inline]
    pub fn takes_messages(&self) -> bool {
        (!self.outbox.syncing || !self.obeys(Mutation::HoldBack)) && self.is_started()
    }

    /// Whether the ring takes client messages and its send queue has free space.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.takes_messages() && self.outbox.regular.has_room()
    }

    /// Whether a rule is in effect; only the simulator disables any.
    #[inline]
    pub fn obeys(&self, rule: Mutation) -> bool {
        self.env.rules.on(rule)
    }

    /// Whether the token is here, so that a new message would leave at once.
    pub fn has_token(&self) -> bool {
        self.membership.is_singleton() || self.hold.has_token()
    }

    /// Whether new messages will leave soon but not at once: the token is on its way, or waits here for more messages.
    pub fn awaits_token(&self) -> bool {
        self.has_peers() && !self.hold.has_token() && !self.hold.is_idle()
    }

    /// Whether messages have to be put into frames.
    #[inline]
    pub fn builds_frames(&self) -> bool {
        self.env.always_frame || self.outbox.draining || !self.membership.is_singleton()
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

    /// Passes each queued message, other than those of service synchronization, to `visit`.
    pub fn visit_queued(&mut self, visit: impl FnMut(&[u8])) {
        self.outbox.regular.visit_messages(visit);
    }

    /// Makes [`Ring::is_confirmed`] wait for the messages that are queued now.
    #[inline]
    pub fn await_confirmation(&mut self) {
        self.awaits_confirmation = true;
    }

    /// Whether all members are known to have the messages that were queued at the last [`Ring::await_confirmation`].
    pub fn is_confirmed(&self) -> bool {
        !self.awaits_confirmation || self.outbox.regular.is_empty() && !self.ordering.has_unstable_from(self.env.me)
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

    /// The window in use.
    pub fn window_stats(&self) -> WindowStats {
        self.policy.stats(self.members().len() < 2, &self.env)
    }

    /// The last token visit at which all members had every frame, or more frames than before. On a ring of one, it is
    /// `now`. Returns `None` during a membership change and the service synchronization that follows it.
    #[inline]
    pub fn progress(&self, now: Instant) -> Option<Instant> {
        let visit = if self.membership.is_singleton() { now } else { self.detector.progress_at() };
        self.sends_regular().then_some(visit)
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
        let (membership, ordering) = (self.membership.counters(), self.ordering.counters());
        let (resent, asked, token_resent) = (ordering.resent, ordering.asked, self.sender.retransmissions());
        let bad_frames = self.bad_frames + membership.bad_frames + ordering.bad_frames;
        RingCounters { bad_frames, resent, asked, token_resent, ..membership }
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
        assert!(self.outbox.syncing || self.outbox.sync.is_empty(), "sync messages must not follow the last barrier");
    }
}

#[cfg(test)]
mod tests;
