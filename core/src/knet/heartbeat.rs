//! Whether one link is up, judged by the pongs to this node's pings.

use super::settings::LinkSettings;
use crate::time::{Instant, Span};

/// Status frames that are closer than this belong to one delay of the token.
const LATE_SERIES: Span = Span::from_millis(500);
/// The longest interval between the pings to an unreachable peer in a small cluster.
const SEARCH_INTERVAL: Span = Span::from_millis(1000);
/// Shortest interval between timed pings.
const SPACING: Span = Span::from_millis(10);
/// Shortest time after which an answer is overdue.
const OVERDUE_MIN: Span = Span::from_millis(50);
/// A link under observation is pinged this many times per ping interval, but at most once in [`OVERDUE_MIN`].
const WATCH_RATE: u64 = 32;
/// Repeated pings are at least this fraction of the silence apart. The ping timeout grows with the cluster, to 84 s with
/// 256 nodes, and all of them would otherwise ping a dead peer 20 times per second for that long.
const BACKOFF_DIVISOR: u64 = 64;
/// Peers that can get extra pings at the full rate.
pub(super) const FULL_RATE_PEERS: u64 = 16;
/// A series of lost pings counts as at most this many, so that a clean outage does not look like a lossy link.
const GAP_MAX: u32 = 12;
/// Each lost ping adds one to a link's debt and each pong repays this much, so it grows above a loss of two thirds.
const REPAYMENT: u32 = 2;
/// The debt that takes a link down until all of it is repaid. It takes three series of losses.
const DEBT_MAX: u32 = 2 * GAP_MAX;

/// Limits on extra pings, which grow with the square of the peers. When all pongs are late because the nodes or the
/// network are overloaded, more pings would keep them so.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Restraint {
    /// Added to the shortest interval of repeated pings.
    repeated: Span,
    /// The least time between two early pings on one link.
    early: Span,
}

impl Restraint {
    /// For a node with this many `peers`, of which it pings the `busy` ones more often than configured.
    pub fn new(peers: usize, busy: usize) -> Restraint {
        let full = FULL_RATE_PEERS.pow(2);
        let excess = |count: usize| OVERDUE_MIN.0 * ((count * peers) as u64).saturating_sub(full) / full;
        let crowd = (peers as u64 / (2 * FULL_RATE_PEERS)).max(1);
        Restraint { repeated: Span(crowd * excess(busy)), early: Span(2 * excess(peers)) }
    }
}

/// Identifies a ping.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    /// Counts the link's pings from 1.
    pub number: u64,
    pub sent: Instant,
}

/// What a pong shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Answer {
    pub round_trip: Span,
    /// Pings since the last pong that got none, at most [`GAP_MAX`]. A queue delays pings but keeps their order.
    pub lost: u32,
    /// The link carried enough of the ring's own data to overflow a queue.
    pub loaded: bool,
}

/// Ping timers and link state.
#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    up: bool,
    /// Timely pongs since the last timeout.
    pongs: u32,
    /// The peer has no better link, so pongs are collected without waiting for the ping interval.
    needed: bool,
    /// The next ping is wanted early.
    hurried: bool,
    /// That is because the peer has sent something on a link that is down.
    prompted: bool,
    /// When the token was last late.
    token_late: Option<Instant>,
    overdue: bool,
    last_ping: Option<Instant>,
    last_pong: Instant,
    /// When the newest answered ping was sent.
    answered: Option<Instant>,
    /// Since when a pong has been outstanding.
    waiting: Option<Instant>,
    round_trip: Span,
    /// The numbers of the last ping and of the newest answered one.
    last_number: u64,
    answered_number: u64,
    debt: u32,
    /// The link is down because it loses most pings.
    failing: bool,
    watched: bool,
    restraint: Restraint,
    /// Until then, the link gets no further early ping, unless it is down and the last one is answered.
    restrained_until: Instant,
}

impl Heartbeat {
    pub fn is_up(&self) -> bool {
        self.up
    }

    /// Whether a pong is late, although the link has not timed out.
    pub fn is_overdue(&self) -> bool {
        self.overdue
    }

    /// Whether the link is down because it loses most pings. Repeated pings would otherwise keep it up, and the ring
    /// would keep trying to include a peer that it can hardly reach.
    pub fn is_failing(&self) -> bool {
        self.failing
    }

    /// Sets whether pings are wanted at a high rate, to measure the link.
    pub fn watch(&mut self, watched: bool, restraint: Restraint) {
        (self.watched, self.restraint) = (watched, restraint);
    }

    /// Whether the link is pinged more often than configured.
    pub fn is_busy(&self) -> bool {
        self.watched || self.overdue
    }

    /// Whether the next ping is only one of those.
    pub fn is_measuring(&self) -> bool {
        self.watched && !self.hurried
    }

    pub fn answered(&self) -> Option<Instant> {
        self.answered
    }

    /// The time after which an answer is overdue.
    pub fn allowance(&self) -> Span {
        OVERDUE_MIN.max(Span(self.round_trip.0.saturating_mul(4)))
    }

    pub fn hurry(&mut self) {
        self.hurried = true;
    }

    /// The token is late, so data may need another link, or one that has just returned. A link that is up gets one early
    /// ping per series: on a slow ring, more would all leave while its own queue is longest, and make the link look slow.
    pub fn on_late_token(&mut self, now: Instant) {
        let is_first = self.token_late.replace(now).is_none_or(|last| now.since(last) > LATE_SERIES);
        self.hurried |= !self.up || is_first;
    }

    /// No other link to the peer works.
    pub fn need(&mut self) {
        if !self.up && !self.needed {
            (self.needed, self.hurried) = (true, true);
        }
    }

    /// A packet from the peer arrived on the link.
    pub fn on_activity(&mut self) {
        self.hurried |= self.needed;
        self.prompted |= self.needed;
    }

    pub fn next_ping(&self, settings: &LinkSettings) -> Instant {
        let Some(last) = self.last_ping else { return Instant(0) };
        let mut interval = match self.hurried {
            true => self.restrained_until.since(last).min(settings.ping_interval),
            false => settings.ping_interval,
        };
        let shortest = Span(OVERDUE_MIN.0 + self.restraint.repeated.0);
        if self.overdue {
            // Repeated pings keep moderate loss from taking the link down.
            let Span(silence) = self.waiting.map_or(Span(0), |since| last.since(since));
            interval = interval.min(self.allowance().max(shortest).max(Span(silence / BACKOFF_DIVISOR)));
        }
        if self.needed {
            // With a long token timeout, the configured interval would delay the peer's return by many seconds.
            interval = interval.min(SEARCH_INTERVAL + self.restraint.early);
        }
        if self.watched || (self.failing && self.pongs > 0) {
            interval = interval.min(shortest.max(Span(settings.ping_interval.0 / WATCH_RATE)));
        }
        last.after(interval.max(SPACING))
    }

    pub fn on_ping_sent(&mut self, now: Instant) -> Stamp {
        if std::mem::take(&mut self.prompted) || self.hurried && self.up {
            self.restrained_until = now.after(self.restraint.early);
        }
        (self.last_ping, self.hurried) = (Some(now), false);
        self.waiting.get_or_insert(now);
        self.last_number += 1;
        Stamp { number: self.last_number, sent: now }
    }

    /// Takes the pong to a ping, unless it is replayed or overtaken.
    pub fn on_pong(&mut self, ping: Stamp, loaded: bool, settings: &LinkSettings, now: Instant) -> Option<Answer> {
        let Stamp { number, sent } = ping;
        // Path MTU discovery sends several pings at one instant.
        let is_new = Some(sent) >= self.answered && number > self.answered_number;
        if !is_new || Some(sent) > self.last_ping || number > self.last_number {
            return None;
        }
        // Before its first pong, the peer may not have been running.
        let skipped = if self.answered.is_some() { number - self.answered_number - 1 } else { 0 };
        let answer = Answer { round_trip: now.since(sent), lost: skipped.min(GAP_MAX.into()) as u32, loaded };
        (self.answered, self.answered_number, self.last_pong) = (Some(sent), number, now);
        self.waiting = (self.answered < self.last_ping).then_some(now);
        self.charge(if loaded && self.up { 0 } else { answer.lost });
        if answer.round_trip <= settings.ping_timeout {
            (self.round_trip, self.overdue) = (answer.round_trip, false);
            self.pongs = self.pongs.saturating_add(1);
            self.restrained_until = if self.up { self.restrained_until } else { now };
            self.up |= self.pongs > settings.pong_count && !self.failing && self.debt < GAP_MAX;
            self.needed &= !self.up;
            self.on_activity();
        }
        Some(answer)
    }

    fn charge(&mut self, lost: u32) {
        self.debt = (self.debt + lost).saturating_sub(REPAYMENT).min(DEBT_MAX);
        self.failing = self.debt == DEBT_MAX || (self.failing && self.debt > 0);
        self.up &= !self.failing;
    }

    /// Takes the link down if it has lost more pings than one outage explains. Returns whether it did.
    pub fn fail_if_lossy(&mut self) -> bool {
        let is_lossy = self.up && self.debt >= GAP_MAX;
        if is_lossy {
            (self.up, self.failing) = (false, true);
        }
        is_lossy
    }

    /// This process did not run for `pause`; a pong may be waiting in the socket.
    pub fn excuse(&mut self, pause: Span, now: Instant) {
        self.waiting = self.waiting.map(|since| since.after(pause).min(now));
    }

    /// When the outstanding pong is overdue, and when the link times out.
    fn limits(&self, settings: &LinkSettings) -> Option<(Instant, Instant)> {
        let since = self.waiting.filter(|_| self.pongs > 0)?;
        let timeout = self.last_pong.after(settings.ping_timeout).after(self.round_trip).after(self.round_trip);
        // A ping that left late still gets time for its answer.
        Some((since.after(self.allowance()), timeout.max(since.after(Span(settings.ping_timeout.0 / 2)))))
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
            let ping = heartbeat.on_ping_sent(now);
            heartbeat.on_pong(ping, false, &settings, now);
        }
        let (first, mut times) = (heartbeat.deadline(&settings), Vec::new());
        while heartbeat.is_up() {
            if heartbeat.next_ping(&settings) <= now {
                times.push(heartbeat.on_ping_sent(now).sent.since(first).0 / 1_000_000);
            }
            now = heartbeat.deadline(&settings);
            heartbeat.tick(&settings, now);
        }
        times
    }

    #[test]
    fn repeated_pings_slow_down_only_in_a_long_silence() {
        // The default token timeout of 256 nodes.
        let times = pings_to_a_dead_peer(Span::from_millis(168_100));
        let count = |from: u64, to: u64| times.iter().filter(|time| (from..to).contains(time)).count();
        assert_eq!(count(0, 3000), 60);
        assert!((30..=90).contains(&count(10_000, 40_000)), "{times:?}");
    }
}
