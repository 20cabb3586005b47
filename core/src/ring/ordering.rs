//! The Totem ordering protocol: sequence numbers, aru, retransmission, and delivery with extended virtual synchrony.
//!
//! A ring of one assigns sequence numbers to its messages as soon as they are queued. It may skip building frames, but
//! consumes the numbers that they would take.
//!
//! A *visit* is one stay of the token at a node. A frame is *stable* once all members are known to have it.

mod acknowledgements;
mod forwarder;
mod reassembler;
mod recovery;
mod window;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::acknowledgements::Acknowledgements;
use self::forwarder::Forwarder;
pub use self::reassembler::Delivery;
use self::reassembler::Reassembler;
use self::recovery::Recovery;
pub use self::window::WINDOW;
use self::window::{Content, Entry, Window};
use super::congestion::{Loss, Sent, DELAY_TARGET};
use super::env::{send, successor, Env, Outputs, View, ALL};
use super::mutation::Mutation;
use super::notices::Evidence;
use super::outbox::{Outbox, Proof};
use super::overlap::{Frames, TokenPosition};
use crate::pack::Packed;
use crate::run::Run;
use crate::seq::Seq;
use crate::stats::RingCounters;
use crate::time::Span;
use crate::wire::acknowledgement::{Acknowledgement, Holders};
use crate::wire::commit::CommitEntry;
use crate::wire::frame::{self, FrameHeader, FrameType, Mcast, MCAST_HEADER, ORDINARY, RECOVERY, RELAYED, SAFE_MARKED};
use crate::wire::token::{Token, RTR_MAX};

/// The maximum number of missing frames that are tracked at a time.
const MISSING_MAX: usize = 1024;
/// The visit at which a missing frame counts as lost.
const LOST_AT_VISIT: u32 = 2;

/// What the ring delivers, in order.
#[derive(Debug)]
pub enum Event<M> {
    /// A message that never left the node.
    Local {
        /// Its sender.
        origin: NodeId,
        /// The message.
        message: M,
    },
    /// A message that was unpacked from frames.
    Delivery(Delivery),
    /// The configuration changed.
    Config(Arc<TotemConfchg>),
}

/// How far this node has received and how far it can deliver. The two differ while a received frame is neither
/// delivered nor stable, for example because it holds a safe message.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reach {
    /// This node has all frames up to here.
    pub received: Seq,
    /// All frames up to here were delivered, or are stable and will be.
    pub deliverable: Seq,
}

/// An event of the membership change that is delivered before the frames of the newly installed ring.
#[derive(Debug)]
enum Pending<M> {
    Frame(Entry<M>),
    Config(Arc<TotemConfchg>),
    /// The old ring's messages are complete; these nodes have left.
    OldRingDone(Vec<NodeId>),
}

/// The frames of the installed ring and, during recovery, those of the next.
#[derive(Debug)]
pub struct Ordering<M> {
    window: Window<M>,
    recovery: Option<Box<Recovery<M>>>,
    /// The token's aru on its last arrival.
    last_aru: Seq,
    /// The missing frames, each with the number of visits for which it has been missing.
    missing: Vec<(Seq, u32)>,
    /// The number of visits after which a missing frame is requested.
    request_after: u32,
    /// Frames that the last visit retransmitted.
    retransmitted: Vec<Seq>,
    /// The first frame that some member misses, if this node sent it and another member has retransmitted it.
    repaired: Option<Seq>,
    acknowledgements: Acknowledgements,
    /// The number of frames that this node has originated on any ring.
    originated: u32,
    pub forwarder: Forwarder,
    pending: VecDeque<Pending<M>>,
    pub reassembler: Reassembler,
    counters: RingCounters,
}

impl<M> Ordering<M> {
    pub fn new(env: &Env) -> Ordering<M> {
        Ordering {
            window: Window::behind(env.rules.start()),
            recovery: None,
            last_aru: env.rules.start(),
            missing: Vec::new(),
            request_after: env.config.miss_count_const,
            retransmitted: Vec::new(),
            repaired: None,
            acknowledgements: Acknowledgements::default(),
            originated: 0,
            forwarder: Forwarder::default(),
            pending: VecDeque::new(),
            reassembler: Reassembler::default(),
            counters: RingCounters::default(),
        }
    }

    /// The window of the ring on which the token circulates.
    #[inline]
    fn live(&self) -> &Window<M> {
        self.recovery.as_ref().map_or(&self.window, |recovery| &recovery.window)
    }

    #[inline]
    fn live_mut(&mut self) -> &mut Window<M> {
        self.recovery.as_mut().map_or(&mut self.window, |recovery| &mut recovery.window)
    }

    /// Stores a received frame.
    #[inline]
    pub fn receive(&mut self, mcast: Mcast, frame: Bytes, view: View<'_>, env: &Env, outputs: &mut Outputs) {
        let is_copy = mcast.encapsulated == RECOVERY;
        if let Some(recovery) = &mut self.recovery {
            if is_copy {
                recovery.on_copy(&frame);
            }
        }
        // Frames are relayed during recovery too, because the first members to install a ring begin to synchronize
        // while the others still recover.
        let circulates = view.operational || self.recovery.is_some();
        let relayed = match next_hop(mcast, view, env) {
            Some(to) if circulates => Some((to, frame.clone())),
            _ => None,
        };
        let content = if is_copy { Content::Copy(frame) } else { Content::Frames(frame.into()) };
        let is_new = self.live_mut().insert(Entry::received(mcast, content, env));
        if !is_new {
            return;
        }
        if mcast.guarantee == SAFE_MARKED && view.operational {
            self.acknowledgements.on_request(mcast.from, mcast.seq);
        }
        if let Some((to, frame)) = relayed {
            self.forwarder.push(to, frame.into(), env, outputs);
        }
    }

    /// Acknowledges the marked frames up to which this node now has all frames. Call it after each batch of frames.
    #[inline]
    pub fn send_acknowledgements(&mut self, ring: RingId, env: &Env, outputs: &mut Outputs) {
        if !self.acknowledgements.owes_any() {
            return;
        }
        self.acknowledgements.answer(self.window.my_aru(), |to, seq| {
            let answer = Acknowledgement { from: env.me, ring, holders: Holders::Sender, seq };
            send(outputs, to, Bytes::from(answer.encode()));
        });
    }

    /// Handles another member's acknowledgement.
    pub fn on_acknowledgement(&mut self, received: Acknowledgement, view: View<'_>, env: &Env, outputs: &mut Outputs) {
        let Acknowledgement { from, ring, holders, mut seq } = received;
        // Once the ring has ended, this node may have told the others how far it delivers in that ring.
        let is_current = view.operational && ring == view.ring;
        if !is_current || from == env.me || !view.members.contains(&from) {
            return;
        }
        if holders == Holders::Sender {
            let mut peers = view.members.len() - 1;
            if !env.rules.on(Mutation::LastAcknowledgement) {
                peers -= 1;
            }
            let Some(lowest) = self.acknowledgements.on_answer(from, seq, self.window.acknowledged(), peers) else {
                return;
            };
            seq = lowest.earlier(self.window.my_aru());
        }
        // This node is one of the members that must have the frames.
        let is_news = self.window.acknowledged().is_before(seq) && seq.is_up_to(self.window.my_aru());
        if !is_news {
            return;
        }
        self.window.set_acknowledged(seq);
        self.acknowledgements.forget_up_to(seq);
        if holders == Holders::Sender {
            let result = Acknowledgement { from: env.me, ring, holders: Holders::All, seq };
            send(outputs, ALL, Bytes::from(result.encode()));
        }
    }

    /// The fast path: stores consecutive new agreed frames of one member, from index `at` of the batch on, as one
    /// entry. Returns how many it stored, or `None` if the fast path does not apply.
    pub fn receive_run(
        &mut self,
        run: &Run,
        at: usize,
        view: View<'_>,
        env: &Env,
        outputs: &mut Outputs,
    ) -> Option<usize> {
        if !view.operational || run.len() - at < 2 {
            return None;
        }
        let first = run.frame(at);
        let FrameHeader { kind, order, .. } = FrameHeader::decode(first).ok()?;
        if kind != FrameType::Mcast {
            return None;
        }
        let mcast = Mcast::decode(first, order).ok()?;
        let is_of_peer = mcast.ring == view.ring && mcast.from != env.me && view.members.contains(&mcast.from);
        let is_plain = [ORDINARY, RELAYED].contains(&mcast.encapsulated) && !mcast.is_safe();
        if !is_of_peer || !is_plain {
            return None;
        }

        let most = (run.len() - at).min(self.window.free_from(mcast.seq) as usize);
        let mut count = 0;
        while count < most {
            let frame = run.frame(at + count);
            if !frame::follows(first, frame, order, count as u32) {
                break;
            }
            if Packed::decode(&frame[MCAST_HEADER..], order).is_err() {
                break;
            }
            count += 1;
        }
        if count == 0 {
            return None;
        }

        let part = run.part(at..at + count);
        if let Some(to) = next_hop(mcast, view, env) {
            self.forwarder.push(to, part.clone(), env, outputs);
        }
        let frames = count as u32;
        let content = Content::Frames(part);
        self.window.insert(Entry { first: mcast.seq, frames, origin: mcast.from, safe: false, content });
        Some(count)
    }

    /// Whether a token is consistent with this node's frames. No member recomputes the fields of a token from scratch,
    /// so a damaged value would persist. It could stall the ring while the token keeps circulating, and no token
    /// timeout would end that stall. An invalid token is dropped, and its sender retransmits it intact. If the mismatch
    /// comes from a forged frame at this node instead, this node drops the retransmitted tokens too. The ring then
    /// ends, and recovery gives all members the same frames.
    pub fn is_valid(&self, token: &Token, members: &[NodeId]) -> bool {
        let window = self.live();
        let names_a_member = token.aru_addr == NodeId(0) || members.contains(&token.aru_addr);
        let is_in_reach = token.seq.distance_from(window.stable()) <= 2 * WINDOW;
        let covers_all_frames = token.aru.is_up_to(token.seq) && window.high().is_up_to(token.seq);
        names_a_member && is_in_reach && covers_all_frames && token.rtr.len() <= RTR_MAX
    }

    /// Counts this visit for each missing frame up to `last`, and returns the newly lost frames. A frame counts as lost
    /// at the second visit, because at the first the token may merely have overtaken it. `took` is the duration of the
    /// rotation, or `None` for a ring's first token. If the token travels ahead of its frames on purpose, none is
    /// requested at the first visit, whatever `miss_count_const` says.
    pub fn count_missing(&mut self, last: Seq, took: Option<Span>, position: TokenPosition, env: &Env) -> Loss {
        let miss_count = env.config.miss_count_const.max(position.visits_ahead() + 1);
        self.request_after = match took {
            Some(took) if env.is_all_evensong() => request_after(took, position, miss_count),
            _ => miss_count,
        };

        let mut loss = Loss::default();
        let mut burst = 0;
        let mut missing = Vec::new();
        let mut earlier = self.missing.iter().peekable();
        self.live().each_missing(last, MISSING_MAX, |seq| {
            // Both lists are sorted, so the earlier entries before `seq` are of frames that have arrived since.
            while earlier.next_if(|(other, _)| other.is_before(seq)).is_some() {}
            let visits = match earlier.next_if(|(other, _)| *other == seq) {
                Some((_, visits)) => visits + 1,
                None => 1,
            };
            if visits == LOST_AT_VISIT {
                let continues_burst = missing.last() == Some(&(seq.previous(), LOST_AT_VISIT));
                burst = if continues_burst { burst + 1 } else { 1 };
                loss.frames += 1;
                loss.burst = loss.burst.max(burst);
            }
            missing.push((seq, visits));
        });
        self.missing = missing;
        loss
    }

    /// The number of frames that were missing at the last `count_missing`, except those that the token has overtaken on
    /// purpose.
    pub fn missing(&self, position: TokenPosition) -> usize {
        self.missing.iter().filter(|(_, visits)| *visits > position.visits_ahead()).count()
    }

    /// Whether a frame is missing although none was at the last visit, so that the token does not show the loss yet.
    #[inline]
    pub fn has_new_gap(&self) -> bool {
        self.window.my_aru() != self.window.high() && self.missing.is_empty()
    }

    /// This node has all frames of the current ring up to here.
    #[inline]
    pub fn aru(&self) -> Seq {
        self.live().my_aru()
    }

    /// How far this node has received, and how far it can deliver.
    #[inline]
    pub fn reach(&self) -> Reach {
        Reach { received: self.aru(), deliverable: self.live().due() }
    }

    /// Origin, frames and bytes of the entries that begin within `frames`, newest first.
    pub fn received(&self, Frames { since, until }: Frames) -> impl Iterator<Item = (NodeId, u32, u64)> + '_ {
        let entries = self.live().entries().rev().skip_while(move |entry| until.is_before(entry.first));
        let entries = entries.take_while(move |entry| since.is_before(entry.first));
        entries.map(|entry| (entry.origin, entry.frames, entry.content.size()))
    }

    /// Every member is known to have the frames up to here.
    pub fn stable(&self) -> Seq {
        self.live().stable()
    }

    /// Whether some member may lack a frame that `origin` has sent on the installed ring.
    pub fn has_unstable_from(&self, origin: NodeId) -> bool {
        let is_unstable = |entry: &&Entry<M>| self.window.stable().is_before(entry.last());
        self.window.entries().rev().take_while(is_unstable).any(|entry| entry.origin == origin)
    }

    /// Records the aru of an arriving token, and returns the previous one. Frames up to the lower of the two are
    /// stable.
    pub fn on_aru(&mut self, aru: Seq, env: &Env) -> Seq {
        let last = std::mem::replace(&mut self.last_aru, aru);
        let stable = if env.rules.on(Mutation::TwoRotations) { aru.earlier(last) } else { aru };
        self.live_mut().set_stable(stable);
        self.acknowledgements.on_visit(self.window.acknowledged());
        if let Some(recovery) = &mut self.recovery {
            recovery.unwrap_copies(&mut self.window, env);
        }
        last
    }

    /// Sets the token's aru to this node's, if this node may change it. Any node may lower it. While `aru_addr` names
    /// the node that lowered it last, only that node may raise it.
    pub fn update_aru(&self, token: &mut Token, env: &Env) {
        let my_aru = self.live().my_aru();
        let lowers = my_aru.is_before(token.aru) && env.rules.on(Mutation::LowerAru);
        if lowers || token.aru_addr == env.me || token.aru_addr == NodeId(0) {
            token.aru = my_aru;
            token.aru_addr = if my_aru == token.seq { NodeId(0) } else { env.me };
        }
    }

    /// Answers the token's retransmit requests within `limit`, and adds this node's own.
    pub fn retransmit(
        &mut self,
        token: &mut Token,
        limit: Sent,
        view: View<'_>,
        env: &Env,
        outputs: &mut Outputs,
    ) -> Sent {
        let sent = self.answer_requests(token, limit, view, env, outputs);
        if env.rules.on(Mutation::Asking) {
            self.add_requests(token, view.ring);
        }
        sent
    }

    /// Retransmits the requested frames that this node has, and removes their requests from the token.
    fn answer_requests(
        &mut self,
        token: &mut Token,
        limit: Sent,
        view: View<'_>,
        env: &Env,
        outputs: &mut Outputs,
    ) -> Sent {
        let window = self.live();
        let mut sent = Sent::default();
        let mut answered = Vec::new();
        token.rtr.retain(|&(ring, seq)| {
            // Drop a request for a stable or unsent frame, which would otherwise stay in the list for ever.
            if ring != view.ring || seq.is_up_to(window.stable()) || token.seq.is_before(seq) {
                return false;
            }
            // If this node's last retransmission did not arrive, leave the request to another member, which may have a
            // route to the requester.
            let has_failed = view.members.len() > 2 && self.retransmitted.contains(&seq);
            let fits = sent.frames < limit.frames && sent.bytes < limit.bytes;
            if has_failed || !fits || !env.rules.on(Mutation::RetransmitList) {
                return true;
            }
            let Some(frame) = window.frame(seq) else { return true };
            sent.frames += 1;
            sent.bytes += frame.len() as u64;
            send(outputs, ALL, frame);
            answered.push(seq);
            false
        });
        self.retransmitted = answered;
        self.counters.resent += u64::from(sent.frames);
        sent
    }

    /// Requests the frames that this node has missed for long enough, as far as the token has space.
    fn add_requests(&mut self, token: &mut Token, ring: RingId) {
        for &(seq, visits) in &self.missing {
            let request = (ring, seq);
            if visits >= self.request_after && token.rtr.len() < RTR_MAX && !token.rtr.contains(&request) {
                token.rtr.push(request);
                self.counters.asked += 1;
            }
        }
    }

    /// The number of frames that wait for the token.
    pub fn backlog(&self, outbox: &Outbox) -> u32 {
        let frames = self.recovery.as_ref().map_or(outbox.backlog(), |recovery| recovery.backlog());
        u32::try_from(frames).unwrap_or(u32::MAX)
    }

    /// Sends new frames until `limit` is reached. The last batch may exceed `limit.bytes`, and the first is sent even
    /// if `limit.bytes` is 0. If `to` is a single node instead of `ALL`, the frames go only to that node, which relays
    /// them to the others.
    pub fn originate(
        &mut self,
        token: &mut Token,
        limit: Sent,
        to: NodeId,
        outbox: &mut Outbox,
        env: &Env,
        outputs: &mut Outputs,
    ) -> Sent {
        let may_ask = to == ALL && env.features.acknowledgements && self.acknowledgements.may_ask();
        let proof = if may_ask { Proof::Acknowledgements } else { Proof::Token };
        let mut sent = Sent::default();
        while sent.frames < limit.frames && (sent.frames == 0 || sent.bytes < limit.bytes) {
            let encapsulated = if to == ALL { ORDINARY } else { RELAYED };
            let header = Mcast { encapsulated, ..self.header(token.seq.next(), token.ring, env) };
            let (content, run, safe) = if let Some(recovery) = &mut self.recovery {
                let Some(copy) = recovery.next_copy(header) else { break };
                (Content::Copy(copy.clone()), copy.into(), false)
            } else {
                let most = (limit.frames - sent.frames) as usize;
                let Some((run, header)) = outbox.pop(header, most, proof, env) else { break };
                if header.guarantee == SAFE_MARKED {
                    self.acknowledgements.on_asked(header.seq);
                }
                (Content::Frames(run.clone()), run, header.is_safe())
            };
            let frames = run.len() as u32;
            sent.frames += frames;
            sent.bytes += content.size();
            token.seq = token.seq.plus(frames);
            self.originated = self.originated.wrapping_add(frames);
            self.live_mut().insert(Entry { first: header.seq, frames, origin: env.me, safe, content });
            match to {
                ALL => send(outputs, ALL, run),
                _ => self.forwarder.push(to, run, env, outputs),
            }
        }
        sent
    }

    fn header(&self, seq: Seq, ring: RingId, env: &Env) -> Mcast {
        Mcast { encapsulated: ORDINARY, from: env.me, seq, sent: self.originated, ring, guarantee: 0 }
    }

    /// Whether no member misses a frame, this visit has retransmitted none, and no safe frame needs the token.
    pub fn is_settled(&self, token: &Token) -> bool {
        self.retransmitted.is_empty() && token.rtr.is_empty() && token.aru_addr == NodeId(0) && !self.awaits_safe()
    }

    /// Whether a safe frame needs the token to be delivered here, because this node has asked for no acknowledgements.
    pub fn awaits_safe(&self) -> bool {
        let asked = self.acknowledgements.awaited().unwrap_or(self.window.acknowledged());
        self.window.has_undelivered_safe_after(asked)
    }

    /// Another member has retransmitted a frame of this node.
    pub fn on_repaired(&mut self, seq: Seq) {
        if seq == self.last_aru.next() {
            self.repaired = Some(seq);
        }
    }

    /// Whether the first frame that a member misses is this node's, and no other member seems to have it.
    pub fn is_only_source(&self, me: NodeId) -> bool {
        let missing = self.last_aru.next();
        if self.repaired == Some(missing) {
            return false;
        }
        let entry = self.live().entries().take_while(|entry| entry.first.is_up_to(missing)).last();
        entry.is_some_and(|entry| entry.origin == me && missing.distance_from(entry.first) < entry.frames)
    }

    /// What is known about the sizes of the frames from `missing` on, which is the first frame that `member` lacks.
    pub fn evidence(&self, missing: Seq, member: NodeId, me: NodeId) -> Evidence {
        let window = self.live();
        if let Some(frame) = window.frame(missing) {
            return Evidence::Undelivered(member, frame.len());
        }
        let later = window.entries().filter(|entry| entry.origin != me && missing.is_before(entry.first));
        Evidence::Received(later.filter_map(|entry| Some(entry.frame(entry.first)?.len())).max())
    }

    /// On a ring of one, numbers everything that is queued.
    pub fn number_queued(&mut self, outbox: &mut Outbox, ring: RingId, env: &Env) {
        outbox.flush(usize::MAX);
        loop {
            let first = self.header(self.window.high().next(), ring, env);
            let Some((run, header)) = outbox.pop(first, usize::MAX, Proof::Token, env) else { break };
            self.append(run.len() as u32, header.is_safe(), Content::Frames(run), env);
        }
    }

    /// On a ring of one, numbers a message that would take `frames` frames.
    #[inline]
    pub fn number_local(&mut self, message: M, frames: u32, safe: bool, env: &Env) {
        self.append(frames, safe, Content::Local(message), env);
    }

    #[inline]
    fn append(&mut self, frames: u32, safe: bool, content: Content<M>, env: &Env) {
        self.originated = self.originated.wrapping_add(frames);
        let taken =
            self.window.insert(Entry { first: self.window.high().next(), frames, origin: env.me, safe, content });
        debug_assert!(taken, "this node's frames must be appended in order");
        self.window.set_stable(self.window.my_aru());
    }

    /// On a ring of one, numbers a message that the caller delivers. Returns false if other messages must come first.
    #[inline]
    pub fn pass_through(&mut self, frames: u32) -> bool {
        if self.has_pending() {
            return false;
        }
        let is_next = self.window.pass_through(frames);
        if is_next {
            self.originated = self.originated.wrapping_add(frames);
        }
        is_next
    }

    /// The token has stopped. An incomplete recovery is abandoned.
    pub fn stop(&mut self, env: &Env) {
        self.recovery = None;
        self.repaired = None;
        self.acknowledgements = Acknowledgements::default();
        self.last_aru = env.rules.start();
        self.missing.clear();
        self.retransmitted.clear();
        self.forwarder.clear();
    }

    /// This node's entry for the commit token, without the ring id.
    pub fn commit_entry(&self) -> CommitEntry {
        let aru = self.window.my_aru();
        let high_delivered = self.window.due();
        CommitEntry { aru, high_delivered, received: u32::from(aru == self.window.high()), ring: RingId::default() }
    }

    /// Starts recovery. `entries` are the commit token entries of the members that come from this node's old ring.
    pub fn start_recovery(&mut self, entries: &[CommitEntry], env: &Env) {
        self.recovery = Some(Box::new(Recovery::new(&self.window, entries, env)));
    }

    /// Whether a recovery is running in which this node has frames left to copy.
    pub fn has_copies(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.backlog() > 0)
    }

    /// The first regular token of the ring in recovery.
    pub fn create_token(&mut self, ring: RingId, env: &Env) -> Token {
        let mut token = Token::first(ring, env.rules.start());
        if let Some(recovery) = &mut self.recovery {
            recovery.update_flag(&mut token);
        }
        token
    }

    /// Counts a visit, and returns whether a running recovery can no longer end.
    pub fn is_recovery_stuck(&mut self, token: &Token) -> bool {
        self.recovery.as_mut().is_some_and(|recovery| recovery.is_stuck(token))
    }

    /// Counts a visit towards the end of a running recovery. Returns whether that visit completes it.
    pub fn advance_recovery(&mut self, token: &mut Token, env: &Env) -> bool {
        match &mut self.recovery {
            Some(recovery) => recovery.end_visit(token, env),
            None => false,
        }
    }

    /// Queues the rest of the old ring and both configurations, in the order of extended virtual synchrony.
    pub fn install(&mut self, [transitional, regular]: [TotemConfchg; 2], env: &Env) {
        let (delivered, next) = match self.recovery.take() {
            Some(recovery) => recovery.finish(&mut self.window, env),
            None => (self.window.delivered(), Window::behind(env.rules.start())),
        };
        let mut old = std::mem::replace(&mut self.window, next);
        // Frames that any transitional member has delivered must be delivered in the old regular configuration.
        old.set_stable(delivered.earlier(old.high()));
        self.pending.extend(std::iter::from_fn(|| old.deliver()).map(Pending::Frame));
        // After a gap, drop the frames of nodes outside the transitional configuration, because the missing frame may
        // hold an earlier message of such a node.
        let rest =
            old.drain(|node| transitional.members.contains(&node) || !env.rules.on(Mutation::TransitionalFilter));
        let left = if env.rules.on(Mutation::ForgetParts) { transitional.left.clone() } else { Vec::new() };
        self.pending.push_back(Pending::Config(Arc::new(transitional)));
        self.pending.extend(rest.into_iter().map(Pending::Frame));
        self.pending.extend([Pending::OldRingDone(left), Pending::Config(Arc::new(regular))]);
        self.last_aru = env.rules.start();
        self.missing.clear();
    }

    /// Whether the installed ring's configuration has yet to be delivered.
    pub fn is_installing(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The last frame of the installed ring whose delivery has begun.
    pub fn delivered(&self) -> Seq {
        self.window.delivered()
    }

    /// Whether [`Ordering::poll_pending`] may have an event.
    #[inline]
    pub fn has_pending(&self) -> bool {
        self.reassembler.is_open() || !self.pending.is_empty()
    }

    /// The next message of the frames being unpacked, or the next event of the membership change.
    #[inline]
    pub fn poll_pending(&mut self) -> Option<Event<M>> {
        loop {
            if let Some(delivery) = self.reassembler.next_message() {
                return Some(Event::Delivery(delivery));
            }
            match self.pending.pop_front()? {
                Pending::Frame(entry) => {
                    if let Some(event) = self.open(entry) {
                        return Some(event);
                    }
                }
                Pending::Config(change) => return Some(Event::Config(change)),
                Pending::OldRingDone(left) => self.reassembler.start_sync(&left),
            }
        }
    }

    /// The next event of the installed ring.
    #[inline]
    pub fn poll_window(&mut self) -> Option<Event<M>> {
        loop {
            let entry = self.window.deliver()?;
            if let Some(event) = self.open(entry) {
                return Some(event);
            }
        }
    }

    /// Starts to deliver an entry, and returns its first message.
    #[inline]
    fn open(&mut self, entry: Entry<M>) -> Option<Event<M>> {
        match entry.content {
            Content::Local(message) => Some(Event::Local { origin: entry.origin, message }),
            Content::Frames(run) => self.reassembler.open(entry.origin, run).map(Event::Delivery),
            Content::Copy(_) => None,
        }
    }

    /// The highest sequence number of the installed ring.
    pub fn high(&self) -> Seq {
        self.window.high()
    }

    /// The sequence number and the sender of the newest frame. During recovery, that is the newest copy.
    pub fn newest(&self) -> (Seq, NodeId) {
        let window = self.live();
        (window.high(), window.last_sender())
    }

    /// The sequence number of the newest copy, if a recovery is running.
    #[cfg(feature = "simulated")]
    pub fn newest_copy(&self) -> Option<Seq> {
        self.recovery.as_ref().map(|recovery| recovery.window.high())
    }

    /// The sender of the frame with the highest sequence number, while that frame is retained; otherwise 0.
    pub fn last_sender(&self) -> NodeId {
        self.window.last_sender()
    }

    #[inline]
    pub fn originated(&self) -> u32 {
        self.originated
    }

    pub fn counters(&self) -> RingCounters {
        RingCounters { bad_frames: self.reassembler.bad_frames(), ..self.counters }
    }

    /// Asserts the invariants.
    pub fn check(&self, recovering: bool) {
        assert_eq!(self.recovery.is_some(), recovering);
        self.window.check();
        if let Some(recovery) = &self.recovery {
            recovery.window.check();
        }
        assert!(self.missing.len() <= MISSING_MAX && self.retransmitted.len() <= RTR_MAX);
    }
}

/// The member to which this node forwards a relayed frame. The last member before the frame's origin forwards nothing.
#[inline]
fn next_hop(mcast: Mcast, view: View<'_>, env: &Env) -> Option<NodeId> {
    if mcast.encapsulated != RELAYED {
        return None;
    }
    let next = successor(view.members, env.me);
    if next == mcast.from {
        return None;
    }
    Some(next)
}

/// The number of visits after which a missing frame is requested. `miss_count_const` exists to give a late frame time
/// to arrive, and slow rotations give it that time in fewer visits.
///
/// A host's queue can let the token overtake frames once more than their sender intends. Only then does the token's aru
/// tell the sender to hold the token back, so no frame is requested before the visit after that one.
fn request_after(rotation: Span, position: TokenPosition, miss_count: u32) -> u32 {
    let least = position.visits_ahead() + 2;
    let visits = (u64::from(miss_count) * DELAY_TARGET.0).div_ceil(rotation.0.max(1));
    visits.max(least.into()).min(miss_count.into()) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_token_may_overtake_a_frame_once_more_than_intended() {
        let slow = Span::from_millis(100);
        assert_eq!(request_after(slow, TokenPosition::BehindFrames, 5), 2);
        assert_eq!(request_after(slow, TokenPosition::AheadOfFrames, 5), 3);
        assert_eq!(request_after(Span::from_millis(1), TokenPosition::AheadOfFrames, 5), 5);
    }
}
