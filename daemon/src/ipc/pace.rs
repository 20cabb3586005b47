//! Members that do not keep pace.
//!
//! A message is taken from a sender only when every local member of its group has room for
//! it. While one has not, local senders wait (their ring fills, they see `TRY_AGAIN` and the
//! flow control state). A member that reads on sets the pace; one that does not read at least
//! [`PROGRESS`] bytes within the configured time is closed. A sender is hardly ever held for
//! its own backlog: a program may well send a great deal before it reads, so after a short
//! pause what it has not read is kept for it, up to the limit.
//!
//! A member that waits in a call cannot read, if it has one thread, and its call may wait for senders that
//! wait for it. So after that pause events are kept for it, too, and its time begins when it is back.
//!
//! Of a large message only the beginning is judged: whoever began it can end it.
//!
//! Senders on other nodes cannot be held one by one. While much is kept for a member that reads on,
//! the token waits a little on this node: so the whole ring goes at its pace, and not past it.
//!
//! Where many are connected, each has only a share of its rings. With a whole one, whoever the
//! kernel lets run would send as much as is its fair part of several seconds, and the others
//! would wait for it to be worked off.

use std::time::{Duration, Instant};

use evensong_proto::ids::ClientId;
use evensong_shm::{Corrupt, Reach};

use super::clients::{Client, Clients, Fault};

/// Bytes that count as reading on.
const PROGRESS: u32 = 64 * 1024;
/// How long a sender is held for its own backlog while it does not read.
const OWN_PAUSE: Duration = Duration::from_millis(20);

/// How long senders are held for a member of which only the share is full.
const SHARE_PAUSE: Duration = Duration::from_millis(300);
/// From how many active clients on nobody lends.
const CROWD: u32 = 4;
/// Least part of its request ring that a client may use, however many there are.
const SHARE_LEAST: u32 = 16 * 1024;

/// Most of its request ring that a client uses while messages go around a ring of several nodes: more than a visit of
/// the token takes would only come out of the processor's cache.
const SHARE_AROUND: u32 = 2 << 20;

/// Bytes kept for a member from which on the token waits for it.
const TOKEN_WAITS_FROM: u64 = 4 << 20;
/// While a member lags, the daemon looks every few milliseconds.
const STOOD_STILL: Duration = Duration::from_millis(200);
/// No sender waits for a member if none has asked for so long: those who are held ask at every look.
const NOBODY_ASKED: Duration = Duration::from_millis(200);
/// How many times as long a member may take that waits in calls all the time.
const IN_CALLS: u32 = 10;

/// Bytes of events that a member has yet to read, from which on the token waits as well, as long as it reads: what does not
/// fit into its ring is copied twice more, and the more lies there, the less of it is still in the processor's cache.
/// With half of that it would run dry between two visits.
const BEHIND: u32 = 2_000_000;
/// A member that has read nothing for so long is not waited for in this way.
const READS_NOW: Duration = Duration::from_millis(5);
/// How long ago a member must have read on for the token to wait.
const READS_ON: Duration = Duration::from_millis(500);

/// A client that lags.
#[derive(Clone, Copy, Debug)]
pub struct Lag {
    /// It has read nothing since then.
    still: Instant,
    /// Where it read at that time.
    mark: u32,
    /// Others have waited for it since then, while it could have read.
    since: Instant,
    /// When a sender last found it lagging, other than itself.
    asked: Option<Instant>,
    /// Its ring is full, not only its share of it.
    full: bool,
}

impl Lag {
    fn new(now: Instant, mark: u32, full: bool) -> Lag {
        Lag { still: now, mark, since: now, asked: None, full }
    }

    /// How long it has read nothing.
    pub(super) fn stands_still(self, now: Instant) -> Duration {
        now.saturating_duration_since(self.still)
    }
}

/// What to do about a message for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Take it.
    Go,
    /// Leave it in the sender's ring for now.
    Wait,
}

impl Clients {
    /// What a client may have under way when it is one of `count`.
    fn share_of(&self, count: usize) -> u32 {
        let part = self.limits.ring_size / (count.max(1) as u32).next_power_of_two();
        let most = if self.around { SHARE_AROUND } else { u32::MAX };
        part.max(SHARE_LEAST).min(self.limits.ring_size).min(most)
    }

    /// So many clients send now, to a ring of several nodes or not; each gets its share when it is served.
    pub fn share_among(&mut self, active: usize, around: bool) {
        self.around = around;
        self.share = self.share_of(active);
    }

    /// A client that is alone in its group may lend the memory of its messages, unless many send: what is
    /// lent does not count against its share of the ring.
    pub fn open_loans(&mut self, id: ClientId, alone: bool) {
        let open = alone && self.share >= self.limits.ring_size / CROWD;
        if let Some(client) = self.get(id) {
            client.link.open_loans(open);
        }
    }

    /// A client that sleeps may wake up together with all others.
    pub fn share_asleep(&mut self, id: ClientId) {
        let (share, around) = (self.share_of(self.len()), self.around);
        if let Some(client) = self.get(id) {
            client.link.set_share(share, around);
        }
    }

    /// A daemon that stood still for a while cannot tell who would have read meanwhile: most likely the whole
    /// machine did. That time counts for nobody.
    pub fn pass_the_time(&mut self, now: Instant) {
        let gap = now.saturating_duration_since(self.looked);
        self.looked = now;
        if gap >= STOOD_STILL {
            let lags = self.slots.iter_mut().flatten().filter_map(|client| client.lag.as_mut());
            lags.for_each(|lag| (lag.still, lag.since) = (lag.still + gap, lag.since + gap));
        }
    }

    /// Whether a message of `len` bytes may be taken from a client, as far as the member `to` is concerned.
    pub fn judge(&mut self, to: ClientId, from: ClientId, len: u32, now: Instant) -> Verdict {
        let Some(client) = self.get(to).filter(|client| !client.closing && !client.gone) else { return Verdict::Go };
        if client.lag.is_none() && !client.has_backlog() {
            match client.link.has_room(len, Reach::Share) {
                Ok(true) => return Verdict::Go,
                Ok(false) => {}
                Err(Corrupt) => {
                    self.close_corrupt(to);
                    return Verdict::Go;
                }
            }
        }
        self.judge_lagging(to, from, len, now)
    }

    /// A sender waits for another member of the group: the time of this one begins, too, if it is
    /// about to be next. Members that read nothing are full within a few messages of each other;
    /// one after the other they would hold the sender for as many times the limit.
    pub fn watch_the_late(&mut self, to: ClientId, now: Instant) {
        let half = self.limits.ring_size / 2;
        let Some(client) = self.get(to).filter(|client| client.lag.is_none() && !client.gone) else { return };
        if let (Ok(occupied), Ok(consumed)) = (client.link.occupied(), client.link.consumed()) {
            if occupied > half {
                client.lag = Some(Lag { asked: Some(now), ..Lag::new(now, consumed, true) });
            }
        }
    }

    /// A member that has caught up, or that neither reads nor is waited for by senders, counts as lagging no
    /// more: the daemon looked after it every few milliseconds. It rings when it has made room.
    pub(super) fn forgive(&mut self, id: ClientId, now: Instant) {
        let limit = self.limits.reader_timeout * 2;
        let Some(client) = self.get(id) else { return };
        let half = client.link.event_share() / 2;
        let caught_up = !client.has_backlog() && client.link.occupied().is_ok_and(|occupied| occupied <= half);
        let last = client.lag.map(|lag| lag.asked.map_or(lag.still, |asked| asked.max(lag.still)));
        if caught_up || last.is_some_and(|last| now.duration_since(last) > limit) {
            client.lag = None;
        }
    }

    fn judge_lagging(&mut self, to: ClientId, from: ClientId, len: u32, now: Instant) -> Verdict {
        self.move_backlog(to);
        let (limits, much, own) = (self.limits, self.much(), to == from);
        let sender_waits = self.get(from).is_some_and(|sender| sender.link.is_in_call());
        let Some(client) = self.get(to) else { return Verdict::Go };
        let (Ok(occupied), Ok(fits)) = (client.link.occupied(), client.link.has_room(len, Reach::Ring)) else {
            self.close_corrupt(to);
            return Verdict::Go;
        };
        // Once full, a good deal must be free again: refilling drop by drop would cost a
        // wake-up for each.
        let roomy = occupied <= client.link.event_share() / 2 || client.lag.is_none();
        if !client.has_backlog() && roomy && client.link.has_room(len, Reach::Share) == Ok(true) {
            client.lag = None;
            return Verdict::Go;
        }
        let first = client.lag.is_none();
        let full = !fits || client.has_backlog();
        let Ok(lag) = client.lags(full, !own, now) else {
            self.close_corrupt(to);
            return Verdict::Go;
        };
        let (still, waited) = (lag.stands_still(now), now.duration_since(lag.since));
        let kept = client.backlog.ordinary();
        let enough = match lag.full {
            false => still >= SHARE_PAUSE,
            true if still < OWN_PAUSE => false,
            // What a sender in a call has sent before is not much, and its call is behind that.
            true if client.link.is_in_call() => kept < much * if sender_waits { 2 } else { 1 },
            true => own && kept + u64::from(len) + 64 <= limits.backlog_max,
        };
        if enough {
            return Verdict::Go;
        }
        if first {
            self.counters.held += 1;
        }
        if lag.full && !own && (waited >= limits.reader_timeout || still >= limits.reader_timeout * IN_CALLS) {
            self.close_slow(to, still);
            return Verdict::Go;
        }
        match self.get(to).map(|client| (client.has_backlog(), client.link.want_room())) {
            Some((false, Ok(false))) => self.judge_again(to, len),
            _ => Verdict::Wait,
        }
    }

    /// Room came up between the look and the wish to be told.
    fn judge_again(&mut self, to: ClientId, len: u32) -> Verdict {
        let Some(client) = self.get(to) else { return Verdict::Go };
        if client.link.has_room(len, Reach::Share) == Ok(true) {
            client.lag = None;
            return Verdict::Go;
        }
        Verdict::Wait
    }

    fn keep_much(&self) -> bool {
        self.kept() >= TOKEN_WAITS_FROM
    }

    /// Whether the token should wait: a member that reads on has much to read, or much is kept for it.
    pub fn want_a_pause(&mut self, now: Instant) -> bool {
        if self.anyone_is_behind(now) {
            return true;
        }
        if !self.keep_much() {
            return false;
        }
        self.look_after_backlogs(now);
        self.each().any(|client| {
            let reads_on = client.lag.is_some_and(|lag| lag.stands_still(now) < READS_ON);
            reads_on && client.backlog.bytes() >= TOKEN_WAITS_FROM.min(self.limits.backlog_max / 4)
        })
    }

    /// Whether a member has much to read, and reads. Nobody is asked before so much was delivered that it may be.
    fn anyone_is_behind(&mut self, now: Instant) -> bool {
        if self.fresh < u64::from(BEHIND / 2) {
            return false;
        }
        let is_behind = self.slots.iter_mut().flatten().any(|client| client.is_behind(now));
        if !is_behind {
            self.fresh = 0;
        }
        is_behind
    }

    fn close_slow(&mut self, id: ClientId, waited: Duration) {
        self.close(
            id,
            Fault::Slow,
            format!("it has not read its events for {} ms while others waited for it", waited.as_millis()),
        );
    }
}

impl Client {
    /// Whether it has much to read, and has read some of it lately.
    fn is_behind(&mut self, now: Instant) -> bool {
        let (Ok(unread), Ok(at)) = (self.link.unread(), self.link.consumed()) else { return false };
        if unread < BEHIND {
            self.behind = None;
            return false;
        }
        match self.behind {
            Some((since, mark)) if mark == at => now.duration_since(since) < READS_NOW,
            _ => {
                self.behind = Some((now, at));
                true
            }
        }
    }

    /// Notes that it lags, and since when: from its last progress on, and anew once not only its
    /// share is full. `awaited`: a sender waits for it.
    pub(super) fn lags(&mut self, full: bool, awaited: bool, now: Instant) -> Result<Lag, Corrupt> {
        let mark = self.link.consumed()?;
        let progress = PROGRESS.min(self.link.event_share() / 4);
        let lag = self.lag.get_or_insert(Lag::new(now, mark, full));
        if mark.abs_diff(lag.mark) >= progress || (full && !lag.full) {
            *lag = Lag { asked: lag.asked, ..Lag::new(now, mark, full) };
        }
        if awaited {
            let anew = lag.asked.is_none_or(|asked| now.duration_since(asked) > NOBODY_ASKED);
            if anew || self.link.is_in_call() {
                lag.since = now;
            }
            lag.asked = Some(now);
        }
        Ok(*lag)
    }
}
