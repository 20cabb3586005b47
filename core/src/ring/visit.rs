//! A visit of the regular token: what others miss is sent again, what waits gets its numbers,
//! the token learns what this node has and goes on.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::commit::next_of;
use super::congestion::{Load, Rotation, Sample};
use super::mutation::Mutation;
use super::operational::{guarantee, Content};
use super::stall::Evidence;
use super::timers::Timer;
use super::window::{live, Entry, WINDOW};
use super::{Outputs, Ring, State};
use crate::output::LogLevel;
use crate::pack::Batch;
use crate::run::Run;
use crate::seq::Seq;
use crate::stats::WindowStats;
use crate::time::{Instant, Span};
use crate::wire::frame::{self, Mcast, MCAST_HEADER, ORDINARY, RECOVERY};
use crate::wire::token::{Limit, Token, RTR_MAX};

/// Frames of a visit that heavy local senders leave to light ones.
const LIGHT_RESERVE: u32 = 3;
/// Full rotations that a retransmission may take after its request before new frames yield to it.
const REPAIR_ROTATIONS: u32 = 8;
/// corosync's default `netmtu` on udpu.
const UDPU_FRAME: u32 = 1500;

impl<M> Ring<M> {
    pub(super) fn on_token(&mut self, token: Token, now: Instant, outputs: &mut Outputs) {
        let expected = match &self.state {
            State::Recovery(_) => true,
            State::Operational => self.members.len() > 1,
            _ => false,
        };
        let is_copy = self.rules.on(Mutation::TokenCopies) && !self.flow.token_seq.is_before(token.token_seq);
        if !expected || token.ring != self.ring {
            return;
        }
        if is_copy {
            if self.rules.counts_copies() && token.seq == self.flow.last_seq {
                self.flow.unchanged = self.flow.unchanged.saturating_add(1);
            }
            return;
        }
        if token.rtr.len() > RTR_MAX || !self.is_sound(&token) {
            self.counters.bad_frames += 1;
            return;
        }
        if self.throttle && self.is_operational() && self.takes_messages() {
            // A retransmitted token does not extend the delay.
            if !self.is_token_throttled() {
                // All members together use at most half of the token timeout.
                self.timers.set(Timer::Throttle, now.after(Span(self.config.token.0 / 2 / self.members.len() as u64)));
            }
            self.stall.deferred = Some(token);
            self.timers.stop(Timer::TokenRetransmit);
            self.timers.stop(Timer::Pace);
            return;
        }
        if let Some(due) = self.stall.defers_until(now) {
            self.stall.deferred = Some(token);
            self.timers.stop(Timer::TokenRetransmit);
            self.timers.set(Timer::Pace, due);
            return;
        }
        self.stall.deferred = None;
        self.timers.stop(Timer::Throttle);
        if !token.rtr.is_empty() {
            if let Some(line) = self.retransmit_log.line(token.rtr.iter().map(|(_, seq)| *seq), now) {
                Self::log(outputs, LogLevel::Notice, line);
            }
        }
        self.flow.progress.on_token(self.config.token, now);
        self.visit(token, now, outputs);
    }

    /// Requests or cancels a delay of the next token: the last resort against senders that ignore backpressure.
    pub fn throttle_token(&mut self, on: bool, now: Instant) {
        self.throttle = on;
        if !on {
            self.timers.hasten(Timer::Throttle, now);
        }
    }

    /// Whether the token waits here because of [`Ring::throttle_token`].
    pub fn is_token_throttled(&self) -> bool {
        self.timers.runs(Timer::Throttle)
    }

    fn visit(&mut self, mut token: Token, now: Instant, outputs: &mut Outputs) {
        let took = self.flow.visited(now);
        self.warn_of_late_token(took, outputs);
        self.correct(&mut token);
        self.observe_rotation(&token, took, now);
        self.exchange_feedback(&mut token, now);
        self.note_idleness(&token, now);
        // A frame that cannot leave in this visit may still fill up.
        if self.regular.len() < 2 * self.share() as usize {
            self.regular.flush();
        }
        self.change.flush();
        let came_with = token.aru;
        let last_aru = std::mem::replace(&mut self.flow.last_aru, came_with);
        // Only what two rotations in a row confirm is known to be everywhere.
        let confirmed = came_with.is_before(last_aru) || !self.rules.on(Mutation::TwoRotations);
        let stable = if confirmed { came_with } else { last_aru };
        let known = live!(self).stable();
        match &mut self.state {
            State::Recovery(recovery) => {
                let mut window = std::mem::take(&mut recovery.window);
                window.set_stable(stable);
                self.unwrap_copies(&mut window);
                if let State::Recovery(recovery) = &mut self.state {
                    recovery.window = window;
                }
            }
            _ => self.window.set_stable(stable),
        }
        let waits = self.backlog();
        let mut allowed = self.allowance(&token, waits);
        let resent = self.send_again(&mut token, allowed, outputs);
        self.ask_for_missing(&mut token);
        let urgent = self.config.cancel_hold_on_retransmit && (resent > 0 || !token.rtr.is_empty());
        allowed = self.within_window(allowed - resent, token.seq);
        let mut late = Vec::new();
        let sent = resent + self.send_new(&mut token, allowed, &mut late, outputs);
        self.count_sent(&mut token, sent);
        token.backlog = token.backlog.wrapping_add(waits).wrapping_sub(self.flow.waited);
        self.flow.waited = waits;
        self.plan_next_visit(sent, now);
        if self.tell_aru(&mut token, last_aru, now) {
            Self::log(outputs, LogLevel::Error, self.cannot_receive_text());
            self.give_up_self(now, outputs);
            return;
        }
        self.watch_for_stall(&token, sent, now, outputs);
        self.flow.token_seq = token.token_seq;
        self.flow.asks = false;
        self.flow.rests_elsewhere = self.features.adaptive_window.is_some() && now < self.flow.contended_until;
        self.flow.rest.on_sent(sent, now);
        token.token_seq = token.token_seq.next();
        self.visit_in_recovery(&mut token, now, outputs);
        self.timers.set(Timer::Token, now.after(self.config.token));
        self.beat(now);
        // Not before everyone knows that all is everywhere: safe messages wait for that, and who lacks thousands of
        // frames gets a few in each rotation.
        let complete = token.seq.is_up_to(known);
        let represents = self.ring.rep == self.me;
        // The representative may have counted one visit more than others when it keeps the token: they must know by then,
        // to ask for it.
        let visits = self.flow.unchanged.saturating_add(u32::from(!represents));
        let quiet = visits > self.config.seqno_unchanged_const && self.is_operational();
        self.flow.idle = quiet && complete && !urgent;
        // The representative's count may be one ahead.
        self.flow.was_idle = self.flow.unchanged > 0 && visits >= self.config.seqno_unchanged_const;
        self.hold_or_pass(token, now, outputs);
        late.into_iter().for_each(|frames| Self::send(outputs, NodeId(0), frames));
    }

    /// Ends a visit. The token stays with the representative of an idle ring, or rests with the only sender.
    fn hold_or_pass(&mut self, token: Token, now: Instant, outputs: &mut Outputs) {
        let hold_until = if self.flow.idle && self.ring.rep == self.me {
            self.flow.rest.end();
            Some(now.after(self.config.hold))
        } else {
            self.begin_rest(&token, now)
        };
        if let Some(until) = hold_until {
            self.timers.stop(Timer::TokenRetransmit);
            self.timers.set(Timer::Hold, until);
            self.flow.held = Some(token);
        } else {
            self.pass_token(token, now, outputs);
        }
    }

    /// The recovery's part of a visit.
    fn visit_in_recovery(&mut self, token: &mut Token, now: Instant, outputs: &mut Outputs) {
        let State::Recovery(recovery) = &mut self.state else { return };
        if recovery.visit(token, self.rules) {
            if let State::Recovery(recovery) = std::mem::replace(&mut self.state, State::Gather) {
                self.install(*recovery, now, outputs);
            }
        }
    }

    fn warn_of_late_token(&mut self, took: Option<Span>, outputs: &mut Outputs) {
        let percent = u64::from(self.config.token_warning.min(100));
        let limit = Span(self.config.token.0 / 100 * percent);
        if let Some(took) = took.filter(|took| percent > 0 && *took > limit) {
            let ms = |span: Span| span.0 / 1_000_000;
            let text =
                format!("Token has not been received in {} ms (token timeout {} ms)", ms(took), ms(self.config.token));
            Self::log(outputs, LogLevel::Warning, text);
        }
    }

    fn note_idleness(&mut self, token: &Token, now: Instant) {
        if token.seq == self.flow.last_seq {
            self.flow.unchanged = self.flow.unchanged.saturating_add(1);
            if self.ring.rep == self.me && self.is_operational() && !self.timers.runs(Timer::MergeDetect) {
                self.timers.set(Timer::MergeDetect, now.after(self.config.merge));
            }
        } else {
            self.flow.unchanged = 0;
            self.flow.last_seq = token.seq;
            self.timers.stop(Timer::MergeDetect);
            self.timers.stop(Timer::Hold);
        }
    }

    /// Feeds the rotation that just ended to congestion control.
    fn observe_rotation(&mut self, token: &Token, took: Option<Span>, now: Instant) {
        let (window, share) = (live!(self), self.share());
        let since = std::mem::replace(&mut self.flow.arrived_seq, token.seq);
        let loss = self.flow.count_missing(window, token.seq);
        let runs = window.entries().rev().take_while(|entry| since.is_before(entry.first));
        let runs = runs.map(|entry| (entry.origin, entry.frames));
        let load = Load::of(self.me, token.seq.distance_from(since).min(WINDOW), runs, share);
        let lossless = since.is_up_to(token.aru);
        // The hold timer may fire a little late.
        let hold = Span(if self.flow.was_idle { self.config.hold.0 + self.config.hold.0 / 128 } else { 0 });
        let number = token.token_seq.0 / self.ring_members().len() as u32;
        let rotation = took.map(|took| Rotation { took, hold, number, load, loss });
        if let Some(rotation) = rotation {
            self.flow.carried(load, rotation.took, lossless, now);
            if self.congestion.budget().is_none() {
                self.congestion.on_rotation(rotation, now);
            }
        }
        let Some(budget) = self.congestion.budget_mut() else { return };
        token.rtr.iter().filter(|(ring, _)| *ring == self.ring).for_each(|(_, seq)| budget.on_lost(*seq));
        budget.on_stable(window.stable());
        if let Some(rotation) = rotation {
            let runs = window.entries().rev().take_while(|entry| since.is_before(entry.first));
            let runs = runs.map(|entry| (entry.origin, entry.content.size()));
            self.congestion.on_sample(rotation, Sample::of(self.me, runs, &rotation, lossless), now);
        }
        self.regular.resize(self.congestion.frame(self.share()) as usize - 2 * MCAST_HEADER);
    }

    /// Applies the other members' feedback in the token, and replaces this node's.
    fn exchange_feedback(&mut self, token: &mut Token, now: Instant) {
        if token.light != self.me && self.ring_members().contains(&token.light) {
            self.congestion.on_light_sender(now);
        } else {
            token.light =
                if self.flow.light_waits && self.features.adaptive_window.is_some() { self.me } else { NodeId(0) };
        }
        let own = self.congestion.overflow_limit().and_then(|bytes| u32::try_from(bytes).ok());
        let other = token.limit.filter(|limit| limit.node != self.me && self.ring_members().contains(&limit.node));
        let lowest =
            own.map(|bytes| Limit { node: self.me, bytes }).into_iter().chain(other).min_by_key(|limit| limit.bytes);
        self.congestion.set_limit(lowest.map(|limit| limit.bytes.into()));
        token.limit = lowest.filter(|_| self.features.adaptive_window.is_some());
    }

    /// Sizes the queue for the next visit, after this one sent `sent` frames.
    fn plan_next_visit(&mut self, sent: u32, now: Instant) {
        let share = self.share();
        self.flow.light_waits = false;
        self.flow.debt = (self.flow.debt + sent).saturating_sub(share).min(share.saturating_sub(1));
        let mut target = (share - self.flow.debt).min(self.queued_share());
        if now < self.flow.shared_queue_until {
            let extended = self.congestion.extended_share(self.flow.load.competitors + 1);
            target = target.min(extended - LIGHT_RESERVE.min(extended / 4));
        }
        self.regular.set_target(target);
    }

    /// This node's share of the window, in frames per visit.
    pub(super) fn share(&self) -> u32 {
        match self.features.adaptive_window {
            _ if self.rules.has_fixed_window() => self.config.max_messages,
            Some(_) if !self.rules.on(Mutation::Congestion) => self.config.adaptive_max.1,
            _ => self.congestion.share(self.flow.load.competitors + 1),
        }
    }

    /// The part of the share that the byte limit can use if frames are half full.
    pub(super) fn queued_share(&self) -> u32 {
        let frames = self.congestion.byte_limit().div_ceil(self.regular.limit() as u64 / 2);
        frames.min(self.share().into()) as u32
    }

    /// Bytes that one visit of the token may send.
    pub fn visit_bytes(&self) -> usize {
        self.queued_share() as usize * self.regular.limit()
    }

    /// The window in use. A node that is alone uses none, and reports its configuration.
    pub fn window_stats(&self) -> WindowStats {
        let (frames, visit_frames) = match self.members.len() {
            0 | 1 => (self.config.window_size, self.config.max_messages),
            _ => (self.congestion.window(), self.congestion.share(1)),
        };
        WindowStats { bytes: u64::from(frames) * self.congestion.frame(visit_frames), frames, visit_frames }
    }

    /// A light local sender has queued a message. `shared_queue`: a heavy local sender is active too.
    pub fn on_light_message(&mut self, shared_queue: bool, now: Instant) {
        if shared_queue || now < self.flow.contended_until {
            self.flow.light_waits = true;
            let until = self.congestion.on_light_sender(now);
            if shared_queue {
                self.flow.shared_queue_until = until;
            }
        }
    }

    /// Identifies the last visit that sent frames. Each message sent with a resting token counts as a visit.
    #[inline]
    pub fn last_visit(&self) -> Seq {
        Seq(self.sent)
    }

    /// Frames that wait for the token.
    fn backlog(&self) -> u32 {
        let waits = match &self.state {
            State::Recovery(recovery) => recovery.copies.len(),
            _ if self.syncing => self.change.len(),
            _ => self.regular.len() + self.change.len(),
        };
        u32::try_from(waits).unwrap_or(u32::MAX)
    }

    /// Frames that this visit may send, retransmissions included.
    fn allowance(&self, token: &Token, waits: u32) -> u32 {
        let mut allowed = self.share();
        let unused = self.config.window_size.saturating_sub(token.fcc);
        if self.rules.has_fixed_window() {
            return allowed.min(unused);
        }
        if self.congestion.is_probing() && self.is_operational() {
            return 1;
        }
        // A light sender's message is at the end of the queue.
        if self.flow.light_waits && waits <= self.congestion.extended_share(self.flow.load.competitors + 1) {
            allowed = allowed.max(waits);
        }
        if self.features.adaptive_window.is_some() {
            return allowed;
        }
        // Nodes with a fixed window take what is unused. If all n members do, each averages 1 / (n + 1) of it.
        let guaranteed = self.config.window_size / (self.ring_members().len() as u32 + 1);
        allowed.min(unused.max(guaranteed).max(1))
    }

    /// Replaces this node's part of the token's frame count.
    fn count_sent(&mut self, token: &mut Token, sent: u32) {
        let count = token.fcc.saturating_sub(self.flow.sent).saturating_add(sent);
        // corosync takes a count above its window for an unlimited window.
        token.fcc = if self.features.adaptive_window.is_some() {
            count
        } else {
            count.min(self.config.window_size.max(token.fcc))
        };
        self.flow.sent = sent;
        if self.backpressure && self.congestion.budget().is_some() && self.is_operational() && !self.syncing {
            // corosync ignores holds, but sends only what the count leaves of the window. It gets the bytes of a visit
            // on udpu, which holding the token can slow to a reader's pace. The next evensong node corrects the count.
            let frames = self.config.max_messages.saturating_mul(UDPU_FRAME).div_ceil(self.frame_size.configured);
            token.fcc = self.config.window_size.saturating_sub(frames);
        }
    }

    /// Limits new frames by those that some member still lacks.
    fn within_window(&self, allowed: u32, seq: Seq) -> u32 {
        let window = self.congestion.window();
        let under_way = seq.distance_from(live!(self).stable());
        let repairable = window.saturating_mul(self.config.miss_count_const.saturating_add(REPAIR_ROTATIONS));
        if under_way > WINDOW.saturating_sub(allowed).saturating_sub(window) {
            0
        } else if under_way > repairable && self.rules.on(Mutation::Congestion) && !self.rules.has_fixed_window() {
            allowed.div_ceil(4)
        } else {
            allowed
        }
    }

    /// Applies the budget, if any: the new frames that may be sent, and the bytes at which the visit ends before that.
    fn within_budget(&self, allowed: u32) -> (u32, u64) {
        let (limit, changes) = (self.congestion.byte_limit(), self.change.len() as u32);
        if self.congestion.budget().is_none() || changes >= allowed || self.syncing || !self.is_operational() {
            return (allowed, limit);
        }
        let left = limit.saturating_sub(self.flow.bytes);
        (changes + self.regular.visit(allowed - changes, left, self.full_frame()), u64::MAX)
    }

    /// Gives the next numbers to what waits, and sends it; the last frames may go behind the
    /// token. Returns how many frames.
    fn send_new(&mut self, token: &mut Token, allowed: u32, late: &mut Vec<Run>, outputs: &mut Outputs) -> u32 {
        let (mut runs, mut count) = (Vec::new(), 0);
        let (start, before) = (token.seq.next(), self.flow.bytes);
        let (allowed, byte_limit) = self.within_budget(allowed);
        while count < allowed && (count == 0 || self.flow.bytes < byte_limit) {
            let first = token.seq.next();
            let Some((content, safe, run)) = self.next_frames(first, allowed - count) else { break };
            let frames = run.len() as u32;
            token.seq = token.seq.plus(frames);
            self.sent = self.sent.wrapping_add(frames);
            self.flow.bytes += content.size();
            let entry = Entry { first, frames, origin: self.me, safe, content };
            match &mut self.state {
                State::Recovery(recovery) => recovery.window.insert(entry),
                _ => self.window.insert(entry),
            };
            count += frames;
            runs.push(run);
        }
        if count > 0 {
            self.flow.last_seq = token.seq;
            self.flow.unchanged = 0;
        }
        if let Some(budget) = self.congestion.budget_mut() {
            budget.on_sent(start, count, before, self.flow.bytes - before);
        }
        let recovering = matches!(self.state, State::Recovery(_));
        let mut before = if recovering { count } else { count.saturating_sub(self.config.accelerated) } as usize;
        for run in runs {
            let now = before.min(run.len());
            before -= now;
            if now > 0 {
                Self::send(outputs, NodeId(0), run.part(0..now));
            }
            if now < run.len() {
                late.push(run.part(now..run.len()));
            }
        }
        count
    }

    /// The next frames that wait, `most` of them at most, from number `seq` on.
    fn next_frames(&mut self, seq: Seq, most: u32) -> Option<(Content<M>, bool, Run)> {
        let mcast =
            Mcast { encapsulated: ORDINARY, from: self.me, seq, sent: self.sent, ring: self.ring, guarantee: 0 };
        if let State::Recovery(recovery) = &mut self.state {
            let old = recovery.next_copy()?;
            let mut bytes = Vec::with_capacity(MCAST_HEADER + old.len());
            Mcast { encapsulated: RECOVERY, ..mcast }.encode(Order::NATIVE, &mut bytes);
            bytes.extend_from_slice(&old);
            let frame = Bytes::from(bytes);
            return Some((Content::Copy(frame.clone()), false, frame.into()));
        }
        let (waiting, regular) = match self.change.pop(most as usize) {
            Some(waiting) => (waiting, false),
            None if self.syncing && self.rules.on(Mutation::HoldBack) => return None,
            None => (self.regular.pop(most as usize)?, true),
        };
        let frames = Self::fill_headers(waiting.batch, Mcast { guarantee: guarantee(waiting.safe), ..mcast });
        if regular {
            self.regular.sent(&frames, waiting.safe);
        }
        Some((Content::Frames(frames.clone()), waiting.safe, frames))
    }

    /// Writes the headers into the space in front of payloads; `first` is that of the first.
    pub(super) fn fill_headers(mut batch: Batch, first: Mcast) -> Run {
        first.write_run(batch.stride, &mut batch.bytes);
        Run::new(batch.bytes.freeze(), batch.stride)
    }

    /// Lets the token know what this node has. True: this node receives too little for too long.
    fn tell_aru(&mut self, token: &mut Token, last_aru: Seq, now: Instant) -> bool {
        let my_aru = live!(self).my_aru();
        let lacks = my_aru.is_before(token.aru) && self.rules.on(Mutation::LowerAru);
        if lacks {
            token.aru_addr = self.me;
        }
        self.update_aru(token, my_aru);
        if token.aru != last_aru || token.aru_addr == NodeId(0) {
            self.flow.stuck = 0;
            self.flow.stuck_since = now;
            return false;
        }
        self.flow.stuck += 1;
        self.stall.unpaced_visits(self.flow.stuck, now) > self.config.fail_recv_const
            && token.aru_addr == self.me
            && now.since(self.flow.stuck_since) > self.config.fail_recv_time
    }

    /// Whoever lowered the token's aru last, or anybody if nobody did, says what it has now.
    fn update_aru(&self, token: &mut Token, my_aru: Seq) {
        if token.aru_addr == self.me || token.aru_addr == NodeId(0) {
            token.aru = my_aru;
            token.aru_addr = if token.aru == token.seq { NodeId(0) } else { self.me };
        }
    }

    fn watch_for_stall(&mut self, token: &Token, sent: u32, now: Instant, outputs: &mut Outputs) {
        let packets = u64::from(sent) * (self.ring_members().len() as u64 - 1);
        if self.stall.visit(self.flow.stuck, token.aru_addr, packets, &self.config, now) {
            let evidence = Evidence::collect(live!(self), token.aru.next(), token.aru_addr, self.me);
            if let Some(line) = evidence.diagnosis(self.full_frame()) {
                Self::log(outputs, LogLevel::Warning, line);
            }
        }
    }

    fn cannot_receive_text(&self) -> String {
        format!(
            "FAILED TO RECEIVE: frame {} of ring {:x}.{:x} is still missing after {} token rotations; leaving the ring",
            self.window.my_aru().next().0,
            self.ring.rep.0,
            self.ring.seq,
            self.flow.stuck
        )
    }

    /// Members of the ring whose token goes around.
    pub(super) fn ring_members(&self) -> &[NodeId] {
        match &self.state {
            State::Recovery(recovery) => &recovery.members,
            _ => &self.members,
        }
    }

    /// Sends the token to the member behind this one.
    pub(super) fn pass_token(&mut self, token: Token, now: Instant, outputs: &mut Outputs) {
        self.flow.rest.end();
        let to = next_of(self.ring_members(), self.me);
        let mut out = Vec::new();
        token.encode(self.me, to, Order::NATIVE, &mut out);
        self.keep_and_send_quietly(to, Bytes::from(out), now, outputs);
    }

    /// Sends a commit token and keeps it; the ring is lost if nothing comes of it.
    pub(super) fn keep_and_send(&mut self, to: NodeId, frame: Bytes, now: Instant, outputs: &mut Outputs) {
        self.timers.set(Timer::Token, now.after(self.config.token));
        self.keep_and_send_quietly(to, frame, now, outputs);
    }

    fn keep_and_send_quietly(&mut self, to: NodeId, frame: Bytes, now: Instant, outputs: &mut Outputs) {
        self.flow.resends = 0;
        self.timers.set(Timer::TokenRetransmit, now.after(self.flow.resend_after(self.config.token_retransmit)));
        self.flow.copy = Some((to, frame.clone()));
        Self::send(outputs, to, frame);
    }

    /// The token shows no sign of life: send it again.
    pub(super) fn resend_token(&mut self, now: Instant, outputs: &mut Outputs) {
        if !matches!(self.state, State::Commit(_) | State::Recovery(_) | State::Operational) {
            return;
        }
        if let Some((to, frame)) = self.flow.copy.clone() {
            self.counters.token_resent += 1;
            self.flow.resends += 1;
            self.timers.set(Timer::TokenRetransmit, now.after(self.flow.resend_after(self.config.token_retransmit)));
            Self::send(outputs, to, frame);
            let waits = !self.change.is_empty() || !self.syncing && !self.regular.is_empty();
            if (self.flow.asks || waits && self.may_be_kept()) && self.is_operational() {
                // Who keeps the token may not have heard.
                self.ask_for_token(outputs);
            }
        }
    }

    /// Somebody has something to send: should the token be lost now, not all of the configured time goes by.
    fn expect_token(&mut self, now: Instant) {
        self.flow.idle = false;
        self.flow.resends = 0;
        self.timers.hasten(Timer::TokenRetransmit, now.after(self.flow.resend_after(self.config.token_retransmit)));
    }

    fn ask_for_token(&mut self, outputs: &mut Outputs) {
        self.flow.asks = true;
        Self::send(outputs, NodeId(0), Bytes::from(frame::hold_cancel(self.me, self.ring)));
    }

    /// Whether the token can stay for a moment, because nobody else has anything to send, misses
    /// something, or waits for others to have something.
    fn may_rest(&self, token: &Token) -> bool {
        let alone = token.backlog == self.flow.waited && token.rtr.is_empty() && token.aru_addr == NodeId(0);
        self.features.all_evensong && !self.syncing && self.is_operational() && alone && !self.window.awaits_others()
    }

    /// Lets the token rest after this visit if that pays, and returns until when.
    fn begin_rest(&mut self, token: &Token, now: Instant) -> Option<Instant> {
        if !self.flow.resent.is_empty() || !self.may_rest(token) {
            return None;
        }
        let only_sender = self.flow.load.frames == self.flow.load.own && !self.congestion.is_shared(now);
        let has_room = self.regular.is_empty() && self.flow.sent < self.share() && !self.flow.idle;
        self.flow.rest.begin(self.flow.sent, self.features.adaptive_window.is_some() && only_sender && has_room, now)
    }

    /// The token that stays here goes on. What came to wait meanwhile goes with it.
    pub(super) fn release_token(&mut self, now: Instant, outputs: &mut Outputs) {
        let Some(mut token) = self.flow.held.take() else { return };
        self.timers.stop(Timer::Hold);
        let late = self.send_with_held(&mut token, now, outputs);
        self.pass_token(token, now, outputs);
        late.into_iter().for_each(|frames| Self::send(outputs, NodeId(0), frames));
    }

    /// Sends what waits with the token that is here; the frames that may go behind it come back.
    fn send_with_held(&mut self, token: &mut Token, now: Instant, outputs: &mut Outputs) -> Vec<Run> {
        self.regular.flush();
        self.change.flush();
        self.congestion.expire(now);
        let allowed = self.allowance(token, self.backlog()).saturating_sub(self.flow.sent);
        let allowed = self.within_window(allowed, token.seq);
        let mut late = Vec::new();
        let sent = self.send_new(token, allowed, &mut late, outputs);
        self.count_sent(token, self.flow.sent + sent);
        self.flow.rest.on_sent(sent, now);
        if sent > 0 {
            self.update_aru(token, live!(self).my_aru());
        }
        late
    }

    /// Sends a burst that was queued during a rest, or ends the hold.
    pub(super) fn on_hold_timer(&mut self, now: Instant, outputs: &mut Outputs) {
        if !self.flow.rest.is_active() || self.regular.is_empty() {
            return self.release_token(now, outputs);
        }
        let Some(mut token) = self.flow.held.take() else { return };
        let late = self.send_with_held(&mut token, now, outputs);
        let may_stay = self.regular.is_empty() && self.flow.sent < self.share() && !self.window.awaits_others();
        match self.flow.rest.resume(now).filter(|_| may_stay) {
            Some(until) => {
                self.timers.set(Timer::Hold, until);
                self.flow.held = Some(token);
            }
            None => self.pass_token(token, now, outputs),
        }
        late.into_iter().for_each(|frames| Self::send(outputs, NodeId(0), frames));
    }

    /// Something waits: whoever keeps the token of the idle ring must let it go.
    pub(super) fn wake_holder(&mut self, now: Instant, outputs: &mut Outputs) {
        self.flow.rest.on_message();
        let may_rest = self.flow.rests_elsewhere && self.features.all_evensong && self.flow.waited == 0;
        if self.flow.held.is_some() {
            match self.flow.rest.send_at(now).filter(|_| self.regular.has_room()) {
                Some(at) => self.timers.set(Timer::Hold, at),
                None => {
                    self.flow.idle = false;
                    self.release_token(now, outputs);
                }
            }
        } else if (self.may_be_kept() && !self.flow.asks || may_rest) && self.is_operational() && self.members.len() > 1
        {
            self.flow.rests_elsewhere = false;
            self.expect_token(now);
            self.ask_for_token(outputs);
        }
    }

    /// Whether the representative may keep the token before it comes here again. What others ask says nothing about
    /// that: they may have got it since. One visit early, because whoever counted one more than this node waits long
    /// before it sends a lost token again, unless somebody asks. The original counts copies of the token, too, and may be
    /// ahead by any number: beside it a token that is late may be kept as well.
    fn may_be_kept(&self) -> bool {
        let is_late = !self.features.all_evensong && self.flow.resends > 0;
        is_late || self.flow.unchanged.saturating_add(2) > self.config.seqno_unchanged_const
    }

    pub(super) fn on_hold_cancel(&mut self, ring: RingId, now: Instant, outputs: &mut Outputs) {
        if ring == self.ring && self.is_operational() {
            if self.ring.rep == self.me {
                self.flow.unchanged = 0;
            }
            // Where it was not idle the token is sent again as it is, else two that ask would keep each other at it.
            if self.flow.idle {
                self.expect_token(now);
            }
            self.flow.rest.on_request();
            self.release_token(now, outputs);
        }
    }

    /// A sign of life of the ring.
    pub(super) fn beat(&mut self, now: Instant) {
        if let Some(span) = self.config.heartbeat {
            self.timers.set(Timer::Heartbeat, now.after(span));
        }
    }
}
