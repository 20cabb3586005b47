//! Decides when to ping on one link, and whether the link is up, from the pongs that come back.
//!
//! Pings follow `knet_ping_interval`, as with libknet. To detect faults and recoveries sooner, there are extra pings:
//! an *early* ping is sent once, on an event such as a late token, and *repeated* pings are sent at a high rate while a
//! pong is overdue or the link's quality is being measured. A *good* link is usable, and neither suspect nor impaired.

use super::pings::{Pings, Pong, Stamp, GAP_MAX};
use super::ration::Ration;
use super::settings::LinkSettings;
use crate::config::SEARCH_INTERVAL;
use crate::round_trip::RoundTrip;
use crate::time::{Instant, Span};

/// [`Heartbeat::on_late_token`] calls that are closer together than this belong to the same delay of the token.
pub(super) const SAME_TOKEN_DELAY: Span = Span::from_millis(500);
/// The shortest interval between pings.
const SPACING: Span = Span::from_millis(10);
/// The shortest time after which a pong is overdue.
const OVERDUE_MIN: Span = Span::from_millis(50);
/// A link whose quality is being measured is pinged this many times per ping interval, but at most once in
/// [`OVERDUE_MIN`].
const WATCH_RATE: u64 = 32;
/// The interval of repeated pings is at least the time without a pong divided by this. The ping timeout grows with the
/// cluster, to 84 s with 256 nodes, and every node would otherwise ping a dead peer 20 times per second for that long.
const BACKOFF_DIVISOR: u64 = 64;
/// With up to this many peers, extra pings are not throttled.
const FULL_RATE_PEERS: u64 = 16;
/// Each lost ping adds one to a link's loss score, and each pong subtracts this much. The score therefore grows only if
/// more than two thirds of the pings are lost.
const PONG_CREDIT: u32 = 2;
/// The loss score at which a link goes down. It stays down until the score is back at 0. Reaching this score takes at
/// least three separate gaps in the pongs.
const LOSS_SCORE_MAX: u32 = 2 * GAP_MAX;

/// Slows down extra pings in a large cluster, in proportion to the square of the number of peers. If all pongs are late
/// because the nodes or the network are overloaded, more pings would prolong the overload.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PingThrottle {
    /// Added to the shortest interval of repeated pings.
    repeated: Span,
    /// The least time between two early pings on one link.
    early: Span,
}

impl PingThrottle {
    /// The throttle for a node with this many `peers`, of which `busy` currently get repeated pings.
    pub fn new(peers: usize, busy: usize) -> PingThrottle {
        let full = FULL_RATE_PEERS.pow(2);
        let excess = |count: usize| OVERDUE_MIN.0 * ((count * peers) as u64).saturating_sub(full) / full;
        let scale = (peers as u64 / (2 * FULL_RATE_PEERS)).max(1);
        PingThrottle { repeated: Span(scale * excess(busy)), early: Span(2 * excess(peers)) }
    }
}

/// The measurement that one pong provides.
#[derive(Clone, Copy, Debug)]
pub(super) struct Answer {
    pub round_trip: Span,
    /// The number of earlier pings that this pong shows to be lost, at most [`GAP_MAX`].
    pub lost: u32,
    /// Whether the link carried enough of the ring's own data to overflow a queue, which would explain the loss.
    pub loaded: bool,
}

/// Ping timers and link state.
#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    up: bool,
    /// Timely pongs since the last timeout.
    pongs: u32,
    /// Whether the peer has lacked a good link at some time since this link went down; false once this link is up
    /// again. While it is true, the `knet_pong_count` pongs that bring the link up are collected without waiting for
    /// the ping interval.
    needed: bool,
    /// Whether an early ping is pending.
    early_ping: bool,
    /// Whether the early ping was triggered by a packet from the peer on a link that is down.
    prompted: bool,
    /// When the token was last late.
    token_late: Option<Instant>,
    overdue: bool,
    last_ping: Option<Instant>,
    last_pong: Instant,
    pings: Pings,
    /// Since when a pong has been outstanding.
    waiting: Option<Instant>,
    round_trip: RoundTrip,
    loss_score: u32,
    /// The pongs since the last lost ping.
    streak: u32,
    /// Whether the link is down because it loses most pings.
    failing: bool,
    /// Whether the link gets repeated pings that measure its quality.
    watched: bool,
    /// Whether the peer has no other good link that answers promptly.
    is_last: bool,
    /// Whether `ration` applies, which it does only to such a link.
    is_rationed: bool,
    pub ration: Ration,
    throttle: PingThrottle,
    /// No further early ping is sent before this time. A pong on a link that is down lifts the restriction.
    throttled_until: Instant,
}

impl Heartbeat {
    pub fn is_up(&self) -> bool {
        self.up
    }

    /// Whether a pong is late, although the link has not timed out.
    pub fn is_overdue(&self) -> bool {
        self.overdue
    }

    /// Whether the link is down because it loses most pings. The ping timeout alone would leave such a link up, because
    /// some of the repeated pings are answered. The ring would then keep trying to include a peer that it can hardly
    /// reach.
    pub fn is_failing(&self) -> bool {
        self.failing
    }

    /// Starts or stops the repeated pings that measure the link's quality, and sets the throttle for all extra pings.
    /// `is_last` is true if the peer has no other good link that answers promptly.
    pub fn watch(&mut self, watched: bool, is_last: bool, throttle: PingThrottle, now: Instant) {
        (self.watched, self.is_last, self.throttle) = (watched, is_last, throttle);
        self.is_rationed = self.ration.applies(self.up, now) && is_last;
    }

    /// Whether the link gets repeated pings, because its quality is being measured or a pong is overdue.
    pub fn is_busy(&self) -> bool {
        self.watched || self.overdue
    }

    /// Whether the next ping serves only to measure the link's quality.
    pub fn is_measuring(&self) -> bool {
        self.watched && !self.early_ping
    }

    /// Whether extra pings are rationed, because this is the last good link and the token has been late.
    pub fn is_rationed(&self) -> bool {
        self.is_rationed
    }

    pub fn answered(&self) -> Option<Instant> {
        self.pings.answered()
    }

    /// When the latest pong arrived.
    pub fn last_pong(&self) -> Instant {
        self.last_pong
    }

    /// The round trip of that pong.
    pub fn round_trip(&self) -> Span {
        self.round_trip.latest()
    }

    /// The time after which a pong is overdue: four round trips, but at least [`OVERDUE_MIN`].
    fn overdue_after(&self) -> Span {
        OVERDUE_MIN.max(self.round_trip.latest() * 4)
    }

    /// The time after which the reply to an MTU probe is lost, if a later ping has been answered.
    pub fn lost_after(&self) -> Span {
        self.overdue_after().max(self.round_trip.limit())
    }

    /// Requests an early ping.
    pub fn ping_early(&mut self) {
        self.early_ping = true;
    }

    /// Requests an early ping because the token is late: data may need another link, or a link that has just come back.
    /// A link that is up gets only one early ping each time the token is late. On a slow ring, further pings would all
    /// be sent while the ring's own data fills the queue, and the link would look slow.
    pub fn on_late_token(&mut self, now: Instant) {
        let is_first = self.token_late.replace(now).is_none_or(|last| now.since(last) > SAME_TOKEN_DELAY);
        self.early_ping |= !self.up || is_first;
    }

    /// Reports that the peer has no good link, so this one should come up as fast as possible.
    pub fn mark_needed(&mut self) {
        if !self.up && !self.needed {
            (self.needed, self.early_ping) = (true, true);
        }
    }

    /// A ping or pong from the peer arrived. If the link is `needed`, the next ping is sent early.
    pub fn on_activity(&mut self) {
        self.early_ping |= self.needed;
        self.prompted |= self.needed;
    }

    pub fn next_ping(&self, settings: &LinkSettings) -> Instant {
        let Some(last) = self.last_ping else { return Instant(0) };
        // An open ping already tests a link that is up, so an early one would only add to a queue.
        let mut interval = match self.early_ping && !(self.up && self.waiting.is_some()) {
            true => self.throttled_until.since(last).min(settings.ping_interval),
            false => settings.ping_interval,
        };
        let shortest = Span(OVERDUE_MIN.0 + self.throttle.repeated.0);
        if self.overdue {
            // Repeated pings keep moderate loss from taking the link down.
            let Span(silence) = self.waiting.map_or(Span(0), |since| last.since(since));
            interval = interval.min(self.overdue_after().max(shortest).max(Span(silence / BACKOFF_DIVISOR)));
        }
        let mut next = (last + interval).max(self.next_extra(false, settings));
        // A failing link that still answers is pinged at the same rate as one whose quality is being measured.
        if self.watched || (self.failing && self.pongs > 0) {
            let interval = shortest.max(settings.ping_interval / WATCH_RATE);
            next = next.min((last + interval).max(self.next_extra(true, settings)));
        }
        next.min(last + self.regular_interval(settings)).max(last + SPACING)
    }

    fn regular_interval(&self, settings: &LinkSettings) -> Span {
        // With a long token timeout, the configured interval would delay the peer's return by many seconds.
        settings.ping_interval.min(if self.needed { SEARCH_INTERVAL + self.throttle.early } else { Span(u64::MAX) })
    }

    /// The earliest time for an extra ping.
    fn next_extra(&self, is_measurement: bool, settings: &LinkSettings) -> Instant {
        let Some(last) = self.last_ping.filter(|_| self.is_last) else { return Instant(0) };
        let rationed = if self.is_rationed { self.ration.next(is_measurement) } else { Instant(0) };
        rationed.max(last + self.least_gap(settings))
    }

    /// The least time between two pings on the last good link. Data cannot avoid that link, and a late pong may be
    /// waiting in a queue that further pings would lengthen. So they follow the round trip. If the link has lost no
    /// ping lately, a queue is likelier than loss, and the first repeat waits for a quarter of the ping timeout.
    fn least_gap(&self, settings: &LinkSettings) -> Span {
        // Pings that follow each other at once, as those of a search for the MTU do, count as one.
        let is_first = self.waiting.zip(self.last_ping).is_some_and(|(first, last)| last.since(first) < OVERDUE_MIN);
        let is_first_repeat = is_first && self.streak > settings.pong_count;
        match self.up {
            true if is_first_repeat => self.overdue_after().max(settings.ping_timeout / 4),
            true => self.round_trip.latest() * 4,
            false => self.round_trip.latest() * u64::from(self.is_rationed && self.waiting.is_some()),
        }
    }

    pub fn on_ping_sent(&mut self, settings: &LinkSettings, now: Instant) -> Stamp {
        // Regular pings are free, and so are those that only accompany an MTU probe.
        if self.is_rationed
            && self.last_ping.is_some_and(|last| now < last + self.regular_interval(settings))
            && self.next_ping(settings) <= now
        {
            self.ration.spend(self.is_measuring() && !self.overdue, now);
        }
        if std::mem::take(&mut self.prompted) || self.early_ping && self.up {
            self.throttled_until = now.after(self.throttle.early);
        }
        (self.last_ping, self.early_ping) = (Some(now), false);
        self.waiting.get_or_insert(now);
        self.pings.send(now)
    }

    /// Handles the pong to `ping`. Returns `None` if the pong is replayed or answers a ping that was never sent, and if
    /// it is both overtaken and later than the ping timeout.
    pub fn on_pong(&mut self, ping: Stamp, loaded: bool, settings: &LinkSettings, now: Instant) -> Option<Answer> {
        let round_trip = now.since(ping.sent);
        let is_timely = round_trip <= settings.ping_timeout;
        let pong = self.pings.answer(ping).filter(|pong| is_timely || *pong == Pong::Newest)?;
        self.round_trip.record(round_trip.min(settings.ping_timeout));
        let answer = Answer { round_trip, lost: self.pings.take_lost(self.round_trip.limit(), now), loaded };
        // Extra pings come in bursts, and so are lost more often than libknet's would be. The last link is therefore
        // charged with at most one loss for each ping interval without a pong, unless its data shows that it has room.
        let intervals = now.since(std::mem::replace(&mut self.last_pong, now)).0 / settings.ping_interval.0.max(1);
        let most = intervals + self.ration.take_earned();
        let lost = if self.is_rationed { most.min(answer.lost.into()) as u32 } else { answer.lost };
        self.waiting = (self.pings.answered() < self.last_ping).then_some(now);
        self.streak = if answer.lost == 0 { self.streak.saturating_add(1) } else { 1 };
        // The score must not keep the last link down once the operator's number of pongs has arrived without a gap.
        if self.is_rationed && self.streak > settings.pong_count {
            self.loss_score = 0;
        }
        self.loss_score = self.loss_score.saturating_sub((pong == Pong::GivenUp).into());
        // Loss that the ring's own data can explain does not count against a link that is up.
        self.update_loss_score(if loaded && self.up { 0 } else { lost });
        if is_timely {
            self.overdue = false;
            // The pings that bring a link up follow each other at once, as long as they are answered.
            if !self.up {
                self.ration.refund();
            }
            self.pongs = self.pongs.saturating_add(1);
            self.throttled_until = if self.up { self.throttled_until } else { now };
            self.up |= self.pongs > settings.pong_count && !self.failing && self.loss_score < GAP_MAX;
            self.needed &= !self.up;
            self.on_activity();
        }
        Some(answer)
    }

    fn update_loss_score(&mut self, lost: u32) {
        self.loss_score = (self.loss_score + lost).saturating_sub(PONG_CREDIT).min(LOSS_SCORE_MAX);
        self.failing = self.loss_score == LOSS_SCORE_MAX || (self.failing && self.loss_score > 0);
        self.up &= !self.failing;
    }

    /// Takes the link down if its loss score has reached [`GAP_MAX`], which a single gap in the pongs cannot cause.
    /// Returns whether it took the link down.
    pub fn fail_if_lossy(&mut self) -> bool {
        let is_lossy = self.up && self.loss_score >= GAP_MAX;
        if is_lossy {
            (self.up, self.failing) = (false, true);
        }
        is_lossy
    }

    /// Extends the wait for a pong by the time that this process was paused. The pong may already be in the socket.
    pub fn extend_wait(&mut self, pause: Span, now: Instant) {
        self.waiting = self.waiting.map(|since| since.after(pause).min(now));
    }

    /// When the outstanding pong is overdue, and when the link times out. `None` if no pong is outstanding, or if no
    /// timely pong has arrived since the link was created or last timed out.
    fn limits(&self, settings: &LinkSettings) -> Option<(Instant, Instant)> {
        let since = self.waiting.filter(|_| self.pongs > 0)?;
        let timeout = self.last_pong.after(settings.ping_timeout).after(self.round_trip.latest() * 2);
        // A ping that was sent late still gets half the timeout for its pong.
        Some((since.after(self.overdue_after()), timeout.max(since.after(Span(settings.ping_timeout.0 / 2)))))
    }

    pub fn tick(&mut self, settings: &LinkSettings, now: Instant) {
        let Some((overdue, timeout)) = self.limits(settings) else { return };
        self.overdue |= now >= overdue;
        if now >= timeout {
            (self.up, self.pongs, self.overdue) = (false, 0, false);
        }
    }

    pub fn deadline(&self, settings: &LinkSettings) -> Instant {
        let ping = self.next_ping(settings);
        match self.limits(settings) {
            Some((_, timeout)) if self.overdue => ping.min(timeout),
            Some((overdue, timeout)) => ping.min(overdue).min(timeout),
            None => ping,
        }
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::LinkId;

    use super::*;

    /// The times of the pings, in milliseconds, between the first unanswered one and the link's timeout.
    fn pings_to_a_dead_peer(token: Span) -> Vec<u64> {
        let (settings, mut heartbeat) = (LinkSettings::new(LinkId(0), token), Heartbeat::default());
        let mut now = Instant(0);
        while !heartbeat.is_up() {
            now = heartbeat.deadline(&settings);
            let ping = heartbeat.on_ping_sent(&settings, now);
            heartbeat.on_pong(ping, false, &settings, now);
        }
        let (first, mut times) = (heartbeat.deadline(&settings), Vec::new());
        while heartbeat.is_up() {
            if heartbeat.next_ping(&settings) <= now {
                times.push(heartbeat.on_ping_sent(&settings, now).sent.since(first).0 / 1_000_000);
            }
            now = heartbeat.deadline(&settings);
            heartbeat.tick(&settings, now);
        }
        times
    }

    #[test]
    fn the_last_link_is_measured_no_faster_than_its_round_trip_allows() {
        let pings_in_ten_seconds = |is_last: bool| {
            let settings = LinkSettings::new(LinkId(0), Span::from_millis(3000));
            let (mut heartbeat, mut now, mut pings) = (Heartbeat::default(), Instant(0), 0);
            while now < Instant(0) + Span::from_millis(10_000) {
                heartbeat.watch(true, is_last, PingThrottle::default(), now);
                let ping = heartbeat.on_ping_sent(&settings, now);
                heartbeat.on_pong(ping, false, &settings, now + Span::from_millis(50));
                (now, pings) = (heartbeat.next_ping(&settings), pings + 1);
            }
            pings
        };
        assert!(pings_in_ten_seconds(true) < 60 && pings_in_ten_seconds(false) >= 200);
    }

    #[test]
    fn repeated_pings_slow_down_only_in_a_long_silence() {
        // The default token timeout of 256 nodes.
        let times = pings_to_a_dead_peer(Span::from_millis(168_100));
        let count = |from: u64, to: u64| times.iter().filter(|time| (from..to).contains(time)).count();
        // At first there is one ping in 50 ms. Later, the interval is 1/64 of the time without a pong.
        assert_eq!(count(0, 3000), 60);
        assert!((30..=90).contains(&count(10_000, 40_000)), "{times:?}");
    }
}
