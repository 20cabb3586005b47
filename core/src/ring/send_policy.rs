//! Decides how much this node sends in one *visit*, which is one stay of the token here.
//!
//! The congestion controller sets the window for a whole rotation. *Heavy* senders, which use all that they are
//! allowed, get equal shares of it. A *light* sender is a client that sends little and needs low latency: a visit may
//! exceed its share to include such a client's message, and all members shorten the rotations while one is active.
//! Large visits may be *relayed* from member to member instead of being sent to all (see `relay`). The token's `fcc`
//! (flow control count) is the number of frames that were sent in the last rotation.

use evensong_proto::ids::NodeId;

use super::congestion::{
    AdaptiveWindow, Bounds, Budget, Controller, Path, Rotation, RotationLoad, Sent, FRAME_MIN, LARGE_VISIT,
};
use super::env::{successor, Env, View, ALL, LARGE_RING};
use super::frame_size::FrameSize;
use super::mutation::Mutation;
use super::ordering::WINDOW;
use super::outbox::Outbox;
use super::overlap::{Frames, Overlap, RotationLog, TokenPosition};
use super::relay::Relay;
use crate::config::{ADAPTIVE_MAX, MAX_MESSAGES};
use crate::seq::Seq;
use crate::stats::WindowStats;
use crate::time::{Instant, Span};
use crate::wire::frame::MCAST_HEADER;
use crate::wire::token::{Limit, Token, RTR_MAX};

/// A rotation with at least this many frames counts as loaded.
const LOADED: u32 = 8;
/// Other nodes count as sending heavily for this long after they have loaded a rotation, which bridges short gaps.
const CONTENDED_FOR: Span = Span::from_millis(100);
/// After each message, a light sender counts as active for twice the time since the previous light message, and at
/// least for `SHARED_MIN`. If twice that time exceeds `SHARED_MAX`, the sender counts as active only for `SHARED_MIN`.
const SHARED_MIN: Span = Span::from_millis(20);
const SHARED_MAX: Span = Span::from_millis(500);
/// Heavy local senders leave this many frames of an extended visit to light ones, but at most a quarter of the visit.
const LIGHT_RESERVE: u32 = 3;
/// corosync's default `netmtu` on udpu.
const UDPU_FRAME: u32 = 1500;

/// Creates a controller. The `bool` is true if frames may span many datagrams.
pub type Selector = fn(&Bounds, bool) -> Box<dyn Controller>;

/// A rotation with at least `LOADED` frames.
#[derive(Clone, Copy, Debug)]
pub struct LoadedRotation {
    /// Its duration, without a hold at this node.
    pub took: Span,
    /// Whether all members have the frames of earlier rotations.
    pub lossless: bool,
}

/// Light senders, whose latency comes before the throughput of heavy ones.
#[derive(Debug, Default)]
struct LightSenders {
    last_message: Option<Instant>,
    /// Until when a light sender counts as active, and so as sharing the ring with any heavy sender.
    shared_until: Instant,
    /// Until when a light sender counts as sharing this node's send queue with a heavy sender.
    queue_shared_until: Instant,
    /// Whether a local light sender has queued a message since the last visit, while a heavy sender was active.
    waiting: bool,
    /// Frames sent beyond this node's share in order to include such messages. The next visit is shorter by as many.
    debt: u32,
}

impl LightSenders {
    fn on_message(&mut self, now: Instant) {
        let mut lasts = SHARED_MIN;
        if let Some(last) = self.last_message {
            let double_gap = now.since(last) * 2;
            if double_gap <= SHARED_MAX {
                lasts = lasts.max(double_gap);
            }
        }
        self.last_message = Some(now);
        self.shared_until = self.shared_until.max(now.after(lasts));
    }
}

/// The flow control of one node.
#[derive(Debug)]
pub struct SendPolicy {
    /// Creates the controller. The simulator replaces this function, with effect from the next ring.
    pub selector: Selector,
    controller: Box<dyn Controller>,
    pub frame_size: FrameSize,
    /// Bytes of the receive and send buffers.
    pub socket_buffers: (u32, u32),
    bounds: Bounds,
    /// Whether the controller was selected for frames that span many datagrams.
    large_frames: bool,
    path: Path,
    /// The window that the load on earlier rings has measured.
    capacity: Option<u64>,
    relay: Relay,
    overlap: Overlap,
    rotations: RotationLog,
    route: Route,
    /// The bytes per rotation above which some member loses frames: the lowest overflow limit of any member.
    limit: u64,
    /// The load of the last measured rotation.
    load: RotationLoad,
    /// Whether that rotation lost nothing, and had small visits of many members.
    many_small_visits: bool,
    /// Until then, other nodes count as sending heavily.
    contended_until: Instant,
    /// What the latest visit sent. Its frames are this node's part of the token's `fcc`.
    sent: Sent,
    /// When it did so.
    sent_at: Instant,
    /// The frames that were waiting when the latest visit began: this node's part of the token's `backlog`.
    backlog: u32,
    light: LightSenders,
    /// Whether a slow client on some node is blocking the senders of its groups.
    pub backpressure: bool,
}

impl SendPolicy {
    pub fn new(netmtu: u32, env: &Env) -> SendPolicy {
        let selector: Selector = |bounds, large_frames| {
            if large_frames {
                Box::new(Budget::new(bounds))
            } else {
                Box::new(AdaptiveWindow::new(bounds))
            }
        };
        SendPolicy::with(selector, FrameSize { configured: netmtu, datagram: None }, (u32::MAX, u32::MAX), 1, env)
    }

    fn with(selector: Selector, frame_size: FrameSize, buffers: (u32, u32), receivers: u64, env: &Env) -> SendPolicy {
        let (bounds, large_frames) = bounds(frame_size, buffers, receivers, Route::default(), env);
        SendPolicy {
            selector,
            controller: selector(&bounds, large_frames),
            frame_size,
            socket_buffers: buffers,
            bounds,
            large_frames,
            path: Path::default(),
            capacity: None,
            relay: Relay::default(),
            overlap: Overlap::default(),
            rotations: RotationLog::new(env.rules.start()),
            route: Route::default(),
            limit: u64::MAX,
            load: RotationLoad::default(),
            many_small_visits: false,
            contended_until: Instant(0),
            sent: Sent::default(),
            sent_at: Instant(0),
            backlog: 0,
            light: LightSenders::default(),
            backpressure: false,
        }
    }

    /// Starts a new ring. Its links are mostly those of the previous one, so it inherits their measured capacity and
    /// delay, and whether relaying has gained. But a large visit whose token stayed away may have ended that ring by
    /// overloading a link. The next transfer then starts slowly. The controllers let no load add more than a quarter of
    /// the timeout to a rotation, so a ring that has ended sooner was not overloaded.
    pub fn reset(&mut self, members: usize, env: &Env) {
        let is_late = env.now.since(self.sent_at) > self.bounds.timeout / 4;
        let was_overloaded = self.sent.frames > MAX_MESSAGES && is_late;
        let capacity =
            if was_overloaded { Some(self.bounds.initial()) } else { self.controller.capacity().or(self.capacity) };
        let path = if members > 1 { self.path.for_next_ring() } else { Path::default() };
        let policy = SendPolicy::with(self.selector, self.frame_size, self.socket_buffers, members as u64 - 1, env);
        let relay = self.relay.for_next_ring();
        *self = SendPolicy { capacity, path, relay, backpressure: self.backpressure, ..policy };
        self.inherit();
    }

    fn inherit(&mut self) {
        if let Some(capacity) = self.capacity {
            self.controller.inherit(capacity, &self.bounds);
        }
    }

    /// Derives the bounds again. This must follow any change of the configuration, the features or the sizes.
    pub fn configure(&mut self, env: &Env) {
        let route = Route::new(self.path.is_long(), self.relay.is_on(), env);
        self.route = route;
        let (bounds, large_frames) = bounds(self.frame_size, self.socket_buffers, self.bounds.receivers, route, env);
        let old = std::mem::replace(&mut self.bounds, bounds);
        if self.large_frames == large_frames {
            self.controller.on_bounds(&old, &bounds);
        } else {
            self.large_frames = large_frames;
            self.controller = (self.selector)(&bounds, large_frames);
            self.limit = u64::MAX;
            self.inherit();
        }
    }

    /// The most frames per rotation that this node accepts on a ring of evensong nodes.
    pub fn receive_window(&self, env: &Env) -> u32 {
        receive_window(self.frame_size, self.socket_buffers.0, env)
    }

    /// The payload of a full frame, in bytes. It leaves space for the second header that a frame gets in recovery.
    pub fn payload_limit(&self) -> usize {
        (self.bounds.frame as usize).saturating_sub(2 * MCAST_HEADER)
    }

    /// The bytes that a visit may send and the payload size for new frames, if the controller limits bytes.
    pub fn budget(&self, env: &Env) -> Option<(u64, usize)> {
        let (bytes, frame) = self.controller.budget(self.share(env))?;
        Some((bytes, frame.min(self.bounds.frame) as usize - 2 * MCAST_HEADER))
    }

    /// This node's share of the window, in frames per visit.
    pub fn share(&self, env: &Env) -> u32 {
        if !env.rules.on(Mutation::Congestion) && env.is_adaptive() {
            return env.config.adaptive_max.1;
        }
        self.controller.share(self.load.competitors + 1, &self.bounds).min(self.largest_visit())
    }

    /// The senders share the limit of one visit if their visits can meet in one queue. While visits overlap, each gets
    /// at most half of it, because a node sends its next visit before it can notice that the last has not drained.
    fn largest_visit(&self) -> u32 {
        let senders = self.load.competitors + 1;
        let parts = if self.overlap.is_on() {
            senders.max(2)
        } else if self.route.is_single_copy {
            senders
        } else {
            1
        };
        (self.bounds.visit / parts).max(self.bounds.visit.min(MAX_MESSAGES))
    }

    /// The number of frames that this visit and the next can take. A partly filled frame behind those is in no hurry,
    /// and may still fill up.
    pub fn lookahead(&self, env: &Env) -> usize {
        2 * self.share(env) as usize
    }

    /// The limit on the retransmissions of a visit of `allowed` frames. If client messages are waiting, half of a byte
    /// budget is left to them.
    pub fn retransmit_limit(&self, allowed: u32, outbox: &Outbox, env: &Env) -> Sent {
        let mut bytes = self.budget(env).map_or(u64::MAX, |(bytes, _)| bytes);
        if !outbox.regular.is_empty() {
            bytes /= 2;
        }
        Sent { frames: allowed, bytes }
    }

    /// Whether the latest visit has emptied the queue with less than its share.
    pub fn has_spare_share(&self, outbox: &Outbox, env: &Env) -> bool {
        outbox.regular.is_empty() && self.sent.frames < self.share(env)
    }

    /// The most frames that a visit may send when it is extended to empty the queue for a light sender. That is at most
    /// twice this node's share. An extended visit may exceed the controller's `DELAY_TARGET`, but no other limit.
    fn extended_share(&self) -> u32 {
        let senders = self.load.competitors + 1;
        let bound = self.bounds.visit_of(self.limit).min(self.bounds.window / senders);
        bound.min(2 * self.controller.share(senders, &self.bounds)).max(1)
    }

    /// The number of frames to queue for a visit. That is this node's share, unless the byte budget allows fewer. A
    /// frame holds up to `payload` bytes, and is counted as half of that, so that partly filled frames can still use
    /// the whole budget.
    pub fn queued_share(&self, payload: usize, env: &Env) -> u32 {
        let frames = self.budget(env).map_or(u64::MAX, |(bytes, _)| bytes.div_ceil(payload as u64 / 2));
        frames.min(self.share(env).into()) as u32
    }

    /// Corrects the token's `fcc` and `backlog`, because a damaged value would circulate for as long as the ring lasts.
    ///
    /// Other members have sent `new` frames since the last visit. If they have sent none, `quiet` is the number of
    /// visits before this one that also brought none; otherwise it is 0. So `backlog` is reset only in a silent ring.
    pub fn correct(&self, token: &mut Token, new: u32, quiet: u32) {
        let observed = new.saturating_add(self.sent.frames);
        // `fcc` also counts retransmissions, so it may exceed the observed frames while there are requests.
        if token.rtr.is_empty() || token.fcc > observed.saturating_add(RTR_MAX as u32) {
            token.fcc = self.controller.reconcile_fcc(token.fcc, observed, &self.bounds);
        }
        if quiet > 0 {
            token.backlog = self.backlog;
        }
    }

    /// Whether an arriving token may have overtaken frames of the last rotation on purpose.
    pub fn token_position(&self, token: &Token, env: &Env) -> TokenPosition {
        let others_overlap = token.overlaps && env.features.overlap;
        if others_overlap || self.overlap.is_on() {
            TokenPosition::AheadOfFrames
        } else {
            TokenPosition::BehindFrames
        }
    }

    /// Reports an arriving token's retransmit requests to the controller. All members have the frames up to `stable`.
    pub fn on_requests(&mut self, token: &Token, stable: Seq) {
        for &(ring, seq) in &token.rtr {
            if ring == token.ring {
                self.controller.on_lost(seq);
            }
        }
        self.controller.on_stable(stable);
    }

    /// Another member has retransmitted a frame of this node.
    pub fn on_lost(&mut self, seq: Seq) {
        self.controller.on_lost(seq);
    }

    /// Reports the rotation that `token` ends to the controller. `rotation` has its times and loss, and is `None` for
    /// the first token. `received` lists the rotation's frames as for [`RotationLoad::of`]. Returns the rotation if it
    /// was measured, and was loaded.
    pub fn on_rotation<I: Iterator<Item = (NodeId, u32, u64)>>(
        &mut self,
        token: &Token,
        rotation: Option<Rotation>,
        received: impl FnOnce(Frames) -> I,
        env: &Env,
    ) -> Option<LoadedRotation> {
        let position = self.token_position(token, env);
        let frames = self.rotations.on_token(token.seq, position);
        let mut rotation = rotation?;
        let took = rotation.took;
        rotation.overlapped = position == TokenPosition::AheadOfFrames;
        rotation = self.rotations.even_out(rotation);
        let frames = frames?;

        let count = frames.until.distance_from(frames.since).min(WINDOW);
        rotation.load = RotationLoad::of(env.me, count, received(frames), self.share(env));
        rotation.lossless = frames.since.is_up_to(token.aru);
        rotation.number = token.token_seq.0 / (self.bounds.receivers as u32 + 1);
        rotation.shared = env.now < self.light.shared_until;
        rotation.relayed = self.relay.is_on();
        self.record_load(&rotation, env.now);
        self.adapt_to(&rotation, env);

        if rotation.load.frames < LOADED {
            return None;
        }
        Some(LoadedRotation { took, lossless: rotation.lossless })
    }

    fn record_load(&mut self, rotation: &Rotation, now: Instant) {
        let load = rotation.load;
        if load.frames - load.own >= LOADED {
            self.contended_until = now.after(CONTENDED_FOR);
        }
        self.load = load;
        self.many_small_visits = rotation.lossless && load.frames as usize > LARGE_RING && load.largest < LARGE_VISIT;
    }

    /// Passes a measured rotation to the three choices: overlapping, the window, and relaying.
    fn adapt_to(&mut self, rotation: &Rotation, env: &Env) {
        self.overlap.on_rotation(rotation);
        let was_long = self.path.is_long();
        self.controller.on_rotation(rotation, &mut self.path, &self.bounds, env.now);
        if offers_relaying(env) {
            // The largest overlapping visits may drain while the token travels a long path, and so not delay it. Their
            // rate is nevertheless the most that this way of sending allows.
            let is_capped = rotation.overlapped && rotation.load.largest >= self.largest_visit();
            let base = if is_capped { Span::ZERO } else { self.path.base() };
            self.relay.on_rotation(rotation, base, env.now);
        }
        if self.path.is_long() != was_long {
            self.configure(env);
        }
    }

    /// Applies the other members' congestion feedback in the token, and updates this node's. `missing` is the number of
    /// frames that this node lacks.
    pub fn exchange_feedback(&mut self, token: &mut Token, missing: usize, view: View<'_>, env: &Env) {
        self.exchange_relay_flag(token, missing, env);
        self.exchange_light_sender(token, view, env);
        // A light sender's message would wait behind two rotations, and a probe needs empty links.
        let may_overlap = env.features.overlap && env.now >= self.light.shared_until && !self.path.is_probing();
        token.overlaps = self.overlap.exchange(token.overlaps, may_overlap);
        self.exchange_limit(token, view, env);
    }

    fn exchange_relay_flag(&mut self, token: &mut Token, missing: usize, env: &Env) {
        let was_relayed = self.relay.is_on();
        let flag = token.relay && offers_relaying(env);
        token.relay = self.relay.exchange(flag, missing, env.now);
        if was_relayed == token.relay {
            return;
        }
        if was_relayed {
            self.controller.on_direct(&self.bounds);
        }
        self.configure(env);
    }

    /// The token names one member with a light sender. Only that member removes its name again.
    fn exchange_light_sender(&mut self, token: &mut Token, view: View<'_>, env: &Env) {
        if is_peer(token.light, view, env) {
            self.light.on_message(env.now);
        } else if self.light.waiting && env.is_adaptive() {
            token.light = env.me;
        } else {
            token.light = NodeId(0);
        }
    }

    /// The token carries the lowest overflow limit of any member. Only that member raises it again.
    fn exchange_limit(&mut self, token: &mut Token, view: View<'_>, env: &Env) {
        let mut lowest = token.limit.filter(|limit| is_peer(limit.node, view, env));
        if let Some(Ok(bytes)) = self.controller.overflow_limit().map(u32::try_from) {
            if lowest.is_none_or(|other| bytes <= other.bytes) {
                lowest = Some(Limit { node: env.me, bytes });
            }
        }
        self.limit = match lowest {
            Some(limit) => self.bounds.smallest_window().max(limit.bytes.into()),
            None => u64::MAX,
        };
        self.controller.set_limit(self.limit);
        token.limit = if env.is_adaptive() { lowest } else { None };
    }

    /// The number of frames that a visit with this `backlog` may send, retransmissions included. It is 1 while the
    /// members probe the rotation time without load (see `congestion::path`).
    ///
    /// Unlike corosync's, the share ignores the token's `backlog`, because this node's short queue understates its
    /// demand.
    pub fn allowance(&self, token: &Token, backlog: u32, view: View<'_>, env: &Env) -> u32 {
        if self.path.is_probing() && view.operational {
            return 1;
        }
        // A light sender's message is at the end of the queue, so an extension helps only if it covers the whole
        // backlog.
        let mut allowed = self.share(env);
        if self.light.waiting && backlog <= self.extended_share() {
            allowed = allowed.max(backlog);
        }
        if env.is_adaptive() {
            return allowed;
        }
        let guaranteed = self.controller.guaranteed(env.config.window_size, view.members.len() as u32);
        let unused = env.config.window_size.saturating_sub(token.fcc);
        allowed.min(unused.max(guaranteed))
    }

    /// Resumes relaying after a lull or on a new ring, if a visit of this many `frames` gains from it.
    pub fn resume_relaying(&mut self, token: &mut Token, frames: u32, env: &Env) {
        if !offers_relaying(env) {
            return;
        }
        let has_resumed = self.relay.resume(frames, self.path.base(), env.now);
        if has_resumed {
            token.relay = true;
            self.configure(env);
        }
    }

    /// The destination for this number of new `frames`: all members, or the successor, which relays them.
    pub fn destination(&self, frames: u32, syncing: bool, view: View<'_>, env: &Env) -> NodeId {
        // A large ring also relays small visits when many members have one, as in every step of synchronization.
        let is_large = view.operational && view.members.len() > LARGE_RING && env.is_large();
        let is_bundled = is_large && (syncing || self.many_small_visits);
        let is_relayed = if frames >= LARGE_VISIT { self.relay.is_on() } else { is_bundled && env.may_relay() };
        if is_relayed {
            successor(view.members, env.me)
        } else {
            ALL
        }
    }

    /// Resets a window that has gone unused while this node held the token.
    pub fn expire(&mut self, now: Instant) {
        self.controller.expire(&self.path, &self.bounds, now);
    }

    /// The frames and bytes that remain for new messages in a visit of `allowed` frames that has sent `earlier` ones.
    /// `unstable` is the number of frames that some member may still lack. No frames remain if the unstable frames, the
    /// rest of this visit and one more rotation could together exceed `WINDOW`.
    pub fn remaining(&self, allowed: u32, earlier: Sent, unstable: u32, env: &Env) -> Sent {
        let mut frames = allowed.saturating_sub(earlier.frames);
        let next_rotation = self.bounds.frames(self.controller.window());
        if unstable > WINDOW.saturating_sub(frames).saturating_sub(next_rotation) {
            frames = 0;
        }
        let bytes = match self.budget(env) {
            Some((budget, _)) => budget.saturating_sub(earlier.bytes),
            None => u64::MAX,
        };
        Sent { frames, bytes }
    }

    /// Records `new` frames that followed `earlier` ones in the same visit, and updates this node's part of the token's
    /// `fcc`. `regular` is true if the ring is sending client messages.
    pub fn on_sent(&mut self, token: &mut Token, earlier: Sent, new: Sent, regular: bool, env: &Env) {
        let config = &env.config;
        let first = Seq(token.seq.0.wrapping_sub(new.frames)).next();
        self.controller.on_sent(first, new, earlier.bytes);
        let sent = Sent { frames: earlier.frames + new.frames, bytes: earlier.bytes + new.bytes };
        let count = token.fcc.saturating_sub(self.sent.frames).saturating_add(sent.frames);
        // corosync treats an `fcc` above `window_size` as an unlimited window.
        token.fcc = if env.is_adaptive() { count } else { count.min(config.window_size.max(token.fcc)) };
        self.sent = sent;
        self.sent_at = env.now;
        if self.backpressure && regular && self.budget(env).is_some() {
            // corosync ignores evensong's backpressure, but sends only `window_size - fcc` frames. So set `fcc` such
            // that corosync sends only as many bytes per visit as on udpu. With visits that small, delaying the
            // token can slow corosync to the pace of a slow client. The next evensong node corrects `fcc`.
            let frames = config.max_messages.saturating_mul(UDPU_FRAME).div_ceil(self.frame_size.configured);
            token.fcc = config.window_size.saturating_sub(frames);
        }
    }

    /// Puts the `backlog` that this visit found into the token. Returns how many frames of `payload` bytes to queue for
    /// the next visit.
    pub fn end_visit(&mut self, token: &mut Token, backlog: u32, payload: usize, env: &Env) -> u32 {
        token.backlog = token.backlog.wrapping_sub(self.backlog).wrapping_add(backlog);
        self.backlog = backlog;

        let share = self.share(env);
        self.light.waiting = false;
        let excess = (self.light.debt + self.sent.frames).saturating_sub(share);
        self.light.debt = excess.min(share.saturating_sub(1));
        let target = (share - self.light.debt).min(self.queued_share(payload, env));
        if env.now >= self.light.queue_shared_until {
            return target;
        }
        let extended = self.extended_share();
        target.min(extended - LIGHT_RESERVE.min(extended / 4))
    }

    /// A light local sender has queued a message. That has an effect only while a heavy sender is active on some node.
    /// `shared_queue` is true if one is active on this node.
    #[inline]
    pub fn on_light_message(&mut self, shared_queue: bool, now: Instant) {
        if shared_queue || now < self.contended_until {
            self.light.waiting = true;
            self.light.on_message(now);
        }
        if shared_queue {
            self.light.queue_shared_until = self.light.shared_until;
        }
    }

    /// The duration of a rotation without load; zero until it is known.
    #[inline]
    pub fn base_rotation(&self) -> Span {
        self.path.base()
    }

    /// Returns true if the last rotation or this node's last visit carried enough frames to delay the token.
    pub fn is_loaded(&self) -> bool {
        self.load.frames.max(self.sent.frames) >= LOADED
    }

    /// What the latest visit has sent.
    pub fn sent(&self) -> Sent {
        self.sent
    }

    /// This node's part of the token's backlog.
    #[inline]
    pub fn backlog(&self) -> u32 {
        self.backlog
    }

    /// The window in use. A ring of one uses none, and reports the configured values.
    pub fn stats(&self, members: usize, env: &Env) -> WindowStats {
        let mut frames = env.config.window_size;
        let mut visit_frames = env.config.max_messages;
        if members > 1 {
            frames = self.bounds.frames(self.controller.window());
            visit_frames = self.controller.share(1, &self.bounds);
        }
        let frame = self.controller.budget(visit_frames).map_or(u64::MAX, |(_, frame)| frame).min(self.bounds.frame);
        WindowStats { bytes: u64::from(frames) * frame, frames, visit_frames, relayed: self.relay.is_on() }
    }

    /// Asserts the invariants.
    pub fn check(&self, env: &Env) {
        let Bounds { window, visit, .. } = self.bounds;
        assert!(1 <= visit && visit <= window && window <= WINDOW / 4);
        assert!(self.share(env) >= 1, "a member's share must be at least one frame");
        assert!(self.extended_share() <= visit && self.load.own <= self.load.frames);
    }
}

fn is_peer(node: NodeId, view: View<'_>, env: &Env) -> bool {
    node != env.me && view.members.contains(&node)
}

/// Whether all members can relay large visits, and this node's configuration allows it.
fn offers_relaying(env: &Env) -> bool {
    env.features.relay && env.config.relay
}

/// How many frames a socket buffer holds. The kernel counts each frame's allocation and metadata against the buffer,
/// which is estimated as twice the frame's size and at least 1 KiB more than the frame.
fn frames_in(buffer: u32, frame: u64) -> u32 {
    (u64::from(buffer) / (frame + frame.max(1024))).max(1) as u32
}

fn receive_window(size: FrameSize, buffer: u32, env: &Env) -> u32 {
    let configured = size.convert(env.config.adaptive_max.0, ADAPTIVE_MAX.0);
    configured.min(frames_in(buffer, size.on_ring(true).into())).min(WINDOW / 4)
}

/// How large visits travel.
#[derive(Clone, Copy, Debug, Default)]
struct Route {
    is_long: bool,
    /// Whether a visit may use the whole window. One sender needs that on a long path.
    is_wide: bool,
    /// Whether a visit counts as one copy, because it is relayed. Only a wide route gains from the larger visits.
    is_single_copy: bool,
}

impl Route {
    fn new(is_long: bool, is_relayed: bool, env: &Env) -> Route {
        let is_wide = is_long && env.features.overlap;
        Route { is_long, is_wide, is_single_copy: is_wide && is_relayed }
    }
}

/// The bounds of a ring, and whether its frames may span many datagrams.
fn bounds(size: FrameSize, (receive, send): (u32, u32), receivers: u64, route: Route, env: &Env) -> (Bounds, bool) {
    let Route { is_long, is_wide, is_single_copy } = route;
    let config = &env.config;
    let large_frames = size.is_large(env.features.all_evensong);
    let (window, visit) = match env.features.adaptive_window {
        Some(window) if is_wide => (window, size.convert(config.long_visit_max, ADAPTIVE_MAX.1)),
        Some(window) => (window, size.convert(config.adaptive_max.1, ADAPTIVE_MAX.1)),
        None => (config.window_size, config.max_messages),
    };
    let frame = size.on_ring(env.features.all_evensong).into();
    let smallest = if large_frames { FRAME_MIN } else { frame };
    let bounds = Bounds {
        frame,
        window: window.min(receive_window(size, receive, env)).min(frames_in(receive, smallest)),
        visit: visit.min(frames_in(send, smallest)),
        // Both sizes are halved, because the kernel charges a datagram about twice its size. The receive buffer's is
        // halved again, because that buffer must hold more than one visit.
        buffered: (receive / 4).min(send / 2).into(),
        corosync_frame: size.configured.into(),
        timeout: env.rotation_limit(),
        receivers,
        corosync: (config.max_messages, size.is_large(false)),
    };
    // A visit must normally be transmitted within two thirds of `bounds.timeout`. But a high-latency path needs visits
    // as large as corosync's (`usual` bytes), so there such a visit is allowed to take a whole lease. The membership
    // survives that wherever corosync's does. The exception is not made if the failure timeout is below its default.
    let lease = match env.terms {
        Some(terms) if is_long && !terms.is_shortened() => terms.lease(),
        _ => Span::ZERO,
    };
    let usual = u64::from(MAX_MESSAGES) * u64::from(size.configured);
    let copies = if is_single_copy { 1 } else { receivers };
    (bounds.draining_within(copies, Span(bounds.timeout.0 / 3 * 2), usual, lease), large_frames)
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::RingId;

    use super::*;
    use crate::config::NodeConfig;

    const VIEW: View<'_> = View {
        ring: RingId { rep: NodeId(1), seq: 8 },
        members: &[NodeId(1), NodeId(2), NodeId(3)],
        operational: true,
    };

    fn ring(adaptive_window: Option<u32>) -> (SendPolicy, Token, Env) {
        let mut env = Env::new(&NodeConfig::default());
        env.features.adaptive_window = adaptive_window;
        let mut policy = SendPolicy::new(1500, &env);
        policy.reset(VIEW.members.len(), &env);
        (policy, Token::first(VIEW.ring, Seq(0)), env)
    }

    /// A visit gets the window of 50 minus `fcc`, but at most `max_messages` (17) and at least 50 / (3 + 1) frames.
    #[test]
    fn beside_corosync_a_visit_gets_the_unused_window_or_a_guaranteed_part() {
        let (mut policy, mut token, env) = ring(None);
        let allowance = |fcc| policy.allowance(&Token { fcc, ..token.clone() }, 100, VIEW, &env);
        assert_eq!([0, 35, 50].map(allowance), [17, 15, 12]);
        token.fcc = 50;
        policy.on_sent(&mut token, Sent::default(), Sent { frames: 12, bytes: 0 }, true, &env);
        assert_eq!(token.fcc, 50, "fcc must not exceed window_size, or corosync ignores its window");
    }

    /// The share of 17 frames may be extended to 34. A visit of 30 exceeds it by 13, which leaves 4 for the next one.
    #[test]
    fn a_visit_is_extended_for_a_light_sender_and_the_next_one_repays_that() {
        let (mut policy, mut token, env) = ring(Some(3000));
        policy.on_light_message(true, env.now);
        assert_eq!([30, 35].map(|backlog| policy.allowance(&token, backlog, VIEW, &env)), [30, 17]);
        policy.on_sent(&mut token, Sent::default(), Sent { frames: 30, bytes: 0 }, true, &env);
        assert_eq!((policy.end_visit(&mut token, 30, 1400, &env), token.backlog), (4, 30));
        policy.check(&env);
    }

    /// `WINDOW` must have space for the 16 remaining frames of this visit and for a rotation of 50.
    #[test]
    fn new_frames_stop_before_unstable_ones_fill_the_window() {
        let (policy, _, env) = ring(Some(3000));
        let remaining = |unstable| policy.remaining(17, Sent { frames: 1, bytes: 0 }, unstable, &env).frames;
        assert_eq!([0, WINDOW - 66, WINDOW - 65].map(remaining), [16, 16, 0]);
    }
}
