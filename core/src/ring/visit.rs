//! A *visit*: what a node does between the arrival of the regular token and its departure.
//!
//! The token's *aru* ("all received up to") is the highest sequence number up to which the members that it has passed
//! have every frame. A frame is *stable* once all members are known to have it. With fast membership, the token also
//! renews each member's *lease*: the others' promise not to form a quorate ring without it for a while.
//!
//! [`Visit::run`] runs nine phases. Each depends on an earlier one, so none of them can move:
//!
//! | phase | why it comes here |
//! |---|---|
//! | 1. measure the rotation | The token's counters still describe the last rotation, and no frame of this visit exists. |
//! | 2. exchange feedback | The feedback follows from the measurement, and sets the window, the route and the overlap for phase 4. |
//! | 3. acknowledge | The token's aru shows which frames are stable. Those need no retransmission, and no longer count against the window. |
//! | 4. send | Only now is it known how much may be sent, and which requests are still open. |
//! | 5. report in the token | This node's aru must include the frames that it has just sent. |
//! | 6. check the progress | Only the updated aru shows who lags. A failure ends the ring, and with it the visit. |
//! | 7. renew the leases | Forwarding the token is a promise to keep the members, so a node that has failed phase 6 must not make it. |
//! | 8. finish a recovery | Phases 3 to 7 still act on the ring in recovery, and phase 9 must already see the installed one. |
//! | 9. release the token | Whether the token may wait here depends on everything above. If visits overlap, it overtakes the new frames of phase 4 (see `overlap`). |
//!
//! A token that waits here after its visit (see `hold`) still lets the node send. [`Visit::resume`] then only sends
//! new frames, updates the aru, and releases the token again. No rotation has passed, so nothing else has changed.

use std::ops::Range;

use super::confirmation::Confirmation;
use super::congestion::Sent;
use super::deferral::Deferral;
use super::detector::{self, FailureDetector, OwnPart, Suspicion};
use super::env::{log_any, Env, Outputs};
use super::hold::{Afterwards, Arrival, TokenHold, VisitSummary};
use super::membership::{Membership, VisitResult};
use super::notices::{self, RetransmitLog};
use super::ordering::Ordering;
use super::outbox::Outbox;
use super::overlap;
use super::send_policy::SendPolicy;
use super::token_sender::{Activity, TokenSender};
use crate::output::LogLevel;
use crate::seq::Seq;
use crate::time::Span;
use crate::wire::token::Token;

/// What the previous visit knew about the frames that the other members have.
#[derive(Clone, Copy, Debug)]
struct PreviousVisit {
    /// The aru with which the token arrived.
    aru: Seq,
    /// All members were known to have the frames up to here.
    stable: Seq,
}

/// The result of a visit's sending phase.
#[derive(Debug)]
struct Sending {
    /// The frames that were waiting for the token.
    backlog: u32,
    /// Whether they filled the queue, so that clients were blocked.
    was_full: bool,
    retransmitted: Sent,
    /// The positions of the new frames in the output queue.
    new_frames: Range<usize>,
}

/// The parts of the ring that a visit uses, borrowed for its duration.
pub struct Visit<'a, M> {
    pub env: &'a Env,
    pub membership: &'a mut Membership,
    pub detector: &'a mut FailureDetector,
    pub ordering: &'a mut Ordering<M>,
    pub outbox: &'a mut Outbox,
    pub policy: &'a mut SendPolicy,
    pub deferral: &'a mut Deferral,
    pub hold: &'a mut TokenHold,
    pub sender: &'a mut TokenSender,
    pub confirmation: &'a mut Confirmation,
    pub retransmit_log: &'a mut RetransmitLog,
}

impl<M> Visit<'_, M> {
    /// Runs the phases of a visit. The head of this file gives the reason for their order.
    ///
    /// # Errors
    /// The failure that ends the ring. The token then goes no further.
    pub fn run(&mut self, mut token: Token, outputs: &mut Outputs) -> Result<(), Suspicion> {
        self.measure_rotation(&mut token, outputs);
        self.exchange_feedback(&mut token);
        let previous = self.acknowledge(&token);
        let sending = self.send_frames(&mut token, outputs);
        self.report_in_token(&mut token, sending.backlog);
        if let Some(failure) = self.check_progress(&token, previous.aru, outputs) {
            return Err(failure);
        }
        self.renew_leases(&mut token, outputs);
        self.finish_recovery(&mut token, outputs);
        self.release_token(token, previous.stable, sending, outputs);
        Ok(())
    }

    /// Phase 1: tells each part about the rotation that the token has just completed.
    fn measure_rotation(&mut self, token: &mut Token, outputs: &mut Outputs) {
        let env = self.env;
        log_any(outputs, LogLevel::Notice, self.retransmit_log.line(&token.rtr, env.now));

        let arrival = self.hold.on_token(token);
        // The first token of a ring has completed no rotation.
        let elapsed = self.sender.on_token(token.token_seq, self.hold.is_idle(), arrival.rested, env.now);
        if let Some(elapsed) = elapsed {
            log_any(outputs, LogLevel::Warning, notices::late_token(elapsed, &env.config));
        }
        self.adapt_status_requests(token, arrival);
        // A damaged counter would circulate for as long as the ring lasts, so it is corrected before its first use.
        self.policy.correct(token, arrival.new_frames, arrival.quiet_visits);
        self.measure_congestion(token, arrival, elapsed);
    }

    /// Membership sends its status requests more rarely on a path that limits its packet rate, and follows the load.
    fn adapt_status_requests(&mut self, token: &Token, arrival: Arrival) {
        if self.sender.is_limited() {
            self.membership.slow_down(self.env.now);
        }
        self.membership.set_idle(arrival.new_frames == 0 || token.relay, self.env);
    }

    /// Gives congestion control the loss, the time and the load of the rotation.
    fn measure_congestion(&mut self, token: &Token, arrival: Arrival, elapsed: Option<Span>) {
        let env = self.env;
        let position = self.policy.token_position(token, env);
        let loss = self.ordering.count_missing(token.seq, elapsed, position, env);
        let rotation = elapsed.map(|elapsed| self.hold.rotation(elapsed, arrival.rested, loss, env));
        self.policy.on_requests(token, self.ordering.stable());
        let if_loaded = self.policy.on_rotation(token, rotation, |frames| self.ordering.received(frames), env);

        // The token waits behind a load, so its retransmit timeout must allow for a loaded rotation.
        if let Some(loaded) = if_loaded {
            let is_clean = loaded.lossless && !self.hold.is_idle();
            self.sender.on_loaded_rotation(loaded.took - arrival.rested, is_clean);
        }
    }

    /// Phase 2: applies the other members' congestion feedback in the token, and adds that of this node.
    fn exchange_feedback(&mut self, token: &mut Token) {
        let env = self.env;
        let missing = self.ordering.missing(self.policy.token_position(token, env));
        self.policy.exchange_feedback(token, missing, self.membership.view(), env);
        if let Some((_, payload)) = self.policy.budget(env) {
            self.outbox.regular.resize(payload);
        }
    }

    /// Phase 3: learns from the token's aru which frames all members have. That releases waiting safe messages.
    fn acknowledge(&mut self, token: &Token) -> PreviousVisit {
        let stable = self.ordering.stable();
        let aru = self.ordering.on_aru(token.aru, self.env);
        self.confirmation.update(self.outbox, self.ordering, self.env);
        PreviousVisit { aru, stable }
    }

    /// Phase 4: answers the token's retransmit requests, and sends new frames with the rest of this node's allowance.
    fn send_frames(&mut self, token: &mut Token, outputs: &mut Outputs) -> Sending {
        let env = self.env;
        let view = self.membership.view();
        self.outbox.flush(self.policy.lookahead(env));
        let backlog = self.ordering.backlog(self.outbox);
        let was_full = !self.outbox.regular.has_room();
        let allowed = self.policy.allowance(token, backlog, view, env);

        // Retransmissions go first, because a missing frame blocks the delivery of all later ones.
        let limit = self.policy.retransmit_limit(allowed, self.outbox, env);
        let retransmitted = self.ordering.retransmit(token, limit, view, env, outputs);

        let start = self.flush_and_mark(token, outputs);
        self.send_new_frames(token, allowed, retransmitted, outputs);
        let end = self.flush_and_mark(token, outputs);
        Sending { backlog, was_full, retransmitted, new_frames: start..end }
    }

    /// Returns the position in `outputs` after all frames so far. An overlapping token overtakes exactly the new frames
    /// of its visit, so no frame may then stay behind in the forwarder's buffer.
    fn flush_and_mark(&mut self, token: &Token, outputs: &mut Outputs) -> usize {
        if token.overlaps {
            self.ordering.forwarder.flush(self.env, outputs);
        }
        outputs.len()
    }

    /// Sends new frames until the visit has `allowed` frames, the `earlier` ones included. Returns how many it sent.
    fn send_new_frames(&mut self, token: &mut Token, allowed: u32, earlier: Sent, outputs: &mut Outputs) -> u32 {
        let env = self.env;
        let view = self.membership.view();
        let unstable = token.seq.distance_from(self.ordering.stable());
        let mut limit = self.policy.remaining(allowed, earlier, unstable, env);
        if view.operational {
            limit = self.outbox.end_at_message(limit);
        }

        let frames = limit.frames.min(self.outbox.backlog() as u32);
        if self.sends_regular() {
            // Clients that have filled the queue are taken to have as much again.
            let expected = if self.outbox.regular.has_room() { frames } else { limit.frames.min(2 * frames) };
            self.policy.resume_relaying(token, earlier.frames + expected, env);
        }
        let to = self.policy.destination(frames, self.outbox.is_syncing(), view, env);
        let new = self.ordering.originate(token, limit, to, self.outbox, env, outputs);
        self.policy.on_sent(token, earlier, new, self.sends_regular(), env);
        new.frames
    }

    /// Phase 5: puts this node's `backlog` and aru into the token, and sizes the send queue for the next visit.
    fn report_in_token(&mut self, token: &mut Token, backlog: u32) {
        let env = self.env;
        let queue_target = self.policy.end_visit(token, backlog, self.outbox.regular.limit(), env);
        self.outbox.regular.set_target(queue_target);
        self.hold.on_sent(self.policy.sent().frames, token, env);
        self.ordering.update_aru(token, env);
    }

    /// Phase 6: tells the failure detector whether the aru has advanced. Returns a failure that ends the ring.
    fn check_progress(&mut self, token: &Token, previous_aru: Seq, outputs: &mut Outputs) -> Option<Suspicion> {
        let env = self.env;
        if self.ordering.is_recovery_stuck(token) {
            return Some(Suspicion::StuckRecovery);
        }
        let lagging = detector::lagging_member(token, previous_aru);
        match self.detector.on_visit(lagging, env) {
            // A stall is only explained here. The ring goes on, because the missing frame may still get through.
            Some(Suspicion::Stalled(member)) => {
                let evidence = self.ordering.evidence(token.aru.next(), member, env.me);
                log_any(outputs, LogLevel::Warning, evidence.diagnosis(self.outbox.full_frame(), env.data_path));
                None
            }
            Some(failure) => Some(failure),
            None => self.detector.failure_to_send(|| OwnPart {
                is_only_source: self.ordering.is_only_source(env.me),
                is_spare: self.membership.is_spare(env.me),
            }),
        }
    }

    /// Phase 7: with fast membership, takes the other members' promises from the token, and adds this node's.
    fn renew_leases(&mut self, token: &mut Token, outputs: &mut Outputs) {
        let has_progressed = self.detector.progress_at() == self.env.now;
        let visit = VisitResult { reach: self.ordering.reach(), has_progressed, sent: self.policy.sent().frames };
        self.membership.on_visit(token, visit, self.env, outputs);
    }

    /// Phase 8: installs the new ring if this visit completes a recovery. The services then synchronize.
    fn finish_recovery(&mut self, token: &mut Token, outputs: &mut Outputs) {
        let env = self.env;
        let is_complete = self.ordering.advance_recovery(token, env);
        if !is_complete {
            return;
        }
        let changes = self.membership.finish_recovery(env, outputs);
        self.ordering.install(changes, env);
        self.outbox.start_sync();
        self.detector.on_progress(env.now);
        self.hold.on_install();
    }

    /// Phase 9: forwards the token, or lets it wait here for the next message.
    fn release_token(&mut self, mut token: Token, previous_stable: Seq, sending: Sending, outputs: &mut Outputs) {
        let env = self.env;
        let view = self.membership.view();
        token.token_seq = token.token_seq.next();
        self.deferral.pace(self.detector.is_stalled(), self.policy.sent().frames, view.members.len(), env);

        let summary = VisitSummary {
            was_stable: token.seq.is_up_to(previous_stable),
            has_repairs: sending.retransmitted.frames > 0 || !token.rtr.is_empty(),
            sends_regular: self.sends_regular(),
            is_settled: self.ordering.is_settled(&token),
            has_spare_share: self.policy.has_spare_share(self.outbox, env),
            has_unblocked: sending.was_full,
            others_wait: token.backlog != sending.backlog,
            rotation: self.policy.base_rotation(),
        };
        match self.hold.keep(token, summary, view, env) {
            Some(token) => {
                self.forward_token(&token, outputs);
                if token.overlaps {
                    overlap::send_token_first(outputs, sending.new_frames);
                }
            }
            None => self.keep_token(outputs),
        }
    }

    /// Sends the queued messages with the token, if it waits here. The token then goes on, unless it may rest again.
    pub fn resume(&mut self, mut afterwards: Afterwards, outputs: &mut Outputs) {
        let Some(mut token) = self.hold.take(self.env.now) else { return };

        self.outbox.flush(usize::MAX);
        self.policy.expire(self.env.now);
        let backlog = self.ordering.backlog(self.outbox);
        let allowed = self.policy.allowance(&token, backlog, self.membership.view(), self.env);
        let sent = self.send_new_frames(&mut token, allowed, self.policy.sent(), outputs);

        self.hold.on_sent(sent, &mut token, self.env);
        if sent > 0 {
            self.ordering.update_aru(&mut token, self.env);
        }

        // Both a further share of the window and a safe message without acknowledgements need another rotation.
        if !self.policy.has_spare_share(self.outbox, self.env) || self.ordering.awaits_safe() {
            afterwards = Afterwards::Forward;
        }
        match self.hold.keep_resting(token, afterwards, self.env) {
            Some(token) => self.forward_token(&token, outputs),
            None => self.keep_token(outputs),
        }
    }

    /// Sends the token to the successor, after the relayed frames that are still buffered.
    pub fn forward_token(&mut self, token: &Token, outputs: &mut Outputs) {
        self.ordering.forwarder.flush(self.env, outputs);
        let members = self.membership.view().members;
        let activity = Activity::of(self.hold.is_idle(), self.policy.is_loaded());
        self.sender.forward(token, members, activity, self.env, outputs);
    }

    /// The token waits here. The buffered frames must not wait with it, and no token is left to retransmit.
    fn keep_token(&mut self, outputs: &mut Outputs) {
        self.ordering.forwarder.flush(self.env, outputs);
        self.sender.stop();
    }

    /// Whether client messages may leave: the ring is operational, and its services have synchronized.
    fn sends_regular(&self) -> bool {
        self.membership.is_operational() && !self.outbox.is_syncing()
    }
}
