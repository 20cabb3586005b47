//! Whether one link is up, judged by the pongs to this node's pings.

use super::settings::LinkSettings;
use crate::time::{Instant, Span};

/// Shortest interval between timed pings.
const SPACING: Span = Span::from_millis(10);
/// Shortest time after which an answer is overdue.
const OVERDUE_MIN: Span = Span::from_millis(50);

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
    overdue: bool,
    last_ping: Option<Instant>,
    last_pong: Instant,
    /// When the newest answered ping was sent.
    answered: Option<Instant>,
    /// Since when a pong has been outstanding.
    waiting: Option<Instant>,
    round_trip: Span,
}

impl Heartbeat {
    pub fn is_up(&self) -> bool {
        self.up
    }

    /// Whether a pong is late, although the link has not timed out.
    pub fn is_overdue(&self) -> bool {
        self.overdue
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

    /// No other link to the peer works.
    pub fn need(&mut self) {
        if !self.up && !self.needed {
            (self.needed, self.hurried) = (true, true);
        }
    }

    /// A packet from the peer arrived on the link.
    pub fn on_activity(&mut self) {
        self.hurried |= self.needed;
    }

    pub fn next_ping(&self, settings: &LinkSettings) -> Instant {
        let interval = match (self.hurried, self.overdue) {
            (true, _) => SPACING,
            // Repeated pings keep random loss from taking the link down.
            (false, true) => self.allowance().min(settings.ping_interval),
            (false, false) => settings.ping_interval,
        };
        self.last_ping.map_or(Instant(0), |last| last.after(interval.max(SPACING)))
    }

    pub fn on_ping_sent(&mut self, now: Instant) {
        (self.last_ping, self.hurried) = (Some(now), false);
        self.waiting.get_or_insert(now);
    }

    /// Takes the pong to the ping of time `sent`. Returns the round-trip time unless it is replayed or too late.
    pub fn on_pong(&mut self, sent: Instant, settings: &LinkSettings, now: Instant) -> Option<Span> {
        if Some(sent) <= self.answered || Some(sent) > self.last_ping {
            return None;
        }
        (self.answered, self.last_pong) = (Some(sent), now);
        self.waiting = (self.answered < self.last_ping).then_some(now);
        if now.since(sent) > settings.ping_timeout {
            return None;
        }
        (self.round_trip, self.overdue) = (now.since(sent), false);
        self.pongs = self.pongs.saturating_add(1);
        self.up |= self.pongs > settings.pong_count;
        self.needed &= !self.up;
        self.on_activity();
        Some(self.round_trip)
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
