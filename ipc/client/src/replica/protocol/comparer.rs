//! Compares the digests of the replicas' states.
//!
//! The group orders a `Compare` among the entries, so it finds every log at the same end, and no state beyond that end.
//! Each member takes its digest when it has applied the log up to there, and multicasts it. All members then judge the
//! same answers. A replica that differs from a majority stops by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::tally::Tally;
use super::view::View;
use super::Offer;
use crate::replica::model::wire::Frame;
use crate::replica::public::{Comparison, Remark, Stamp};
use crate::{Error, Member, Result};

/// How often the states are compared, if they have changed. A digest may read the whole state, and stops its updates
/// meanwhile.
const PERIOD: Duration = Duration::from_secs(300);
/// How long the result waits for a member that may be stopped, or of release 0.7.0. A later answer still counts.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Comparer {
    is_requested: bool,
    /// When the last comparison began, and at which index. The replica's first view counts as one.
    last: Option<(Instant, u64)>,
    round: Option<Round>,
    result: Option<Comparison>,
    lacks_digest: bool,
}

/// The comparison in progress, which ends with the view.
struct Round {
    index: u64,
    own: Own,
    answers: BTreeMap<Member, Option<u64>>,
    /// When the result is due without the missing answers; `None` once that has passed.
    deadline: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Own {
    Awaited,
    Taken(Option<u64>),
    Sent,
}

impl Comparer {
    pub fn request(&mut self) {
        self.is_requested = true;
    }

    pub fn end_view(&mut self) {
        self.round = None;
    }

    /// Requests a comparison if the period has passed. Only the first participant does, so that there is one.
    pub fn check_period(&mut self, me: Member, view: &View, applied: u64, now: Instant) {
        let (at, index) = *self.last.get_or_insert((now, 0));
        let is_first = view.participants().keys().next() == Some(&me);
        if is_first && !self.lacks_digest && applied != index && now.duration_since(at) >= PERIOD {
            self.last = Some((now, applied));
            self.request();
        }
    }

    pub fn send(&mut self, offer: &mut Offer<'_>) -> Result<()> {
        if let Some(round) = &mut self.round {
            if let Own::Taken(digest) = round.own {
                let is_sent = offer(Frame::Digest { index: round.index, digest })?;
                if is_sent {
                    round.own = Own::Sent;
                }
            }
        }
        if self.is_requested {
            let is_sent = offer(Frame::Compare)?;
            self.is_requested = !is_sent;
        }
        Ok(())
    }

    /// Begins a comparison at the index at which the log ends now.
    pub fn on_compare(&mut self, index: u64, now: Instant) {
        self.last = Some((now, index));
        let deadline = now.checked_add(ANSWER_TIMEOUT);
        self.round = Some(Round { index, own: Own::Awaited, answers: BTreeMap::new(), deadline });
    }

    /// The index at which the state must pause for its digest.
    pub fn awaited_index(&self) -> Option<u64> {
        let round = self.round.as_ref()?;
        if round.own != Own::Awaited {
            return None;
        }
        Some(round.index)
    }

    /// Takes the digest if the state has reached that index. A snapshot can have taken it past the index.
    pub fn on_applied(&mut self, applied: u64, digest: impl FnOnce() -> Option<u64>) {
        let Some(round) = &mut self.round else { return };
        if round.own != Own::Awaited || applied < round.index {
            return;
        }
        round.own = Own::Taken(None);
        if applied == round.index {
            let digest = digest();
            self.lacks_digest = digest.is_none();
            round.own = Own::Taken(digest);
        }
    }

    /// Takes an answer. Fails if this replica's state differs from that of a majority.
    pub fn on_digest(
        &mut self,
        me: Member,
        answer: (Member, u64, Option<u64>),
        view: &View,
        tally: &Tally,
    ) -> Result<()> {
        let (sender, index, digest) = answer;
        let Some(round) = &mut self.round else { return Ok(()) };
        if round.index != index {
            return Ok(());
        }
        round.answers.insert(sender, digest);
        let result = round.judge(view, tally);
        // The view ends when a differing replica has stopped, so that result cannot wait.
        let is_decided = result.has_majority && !result.differing.is_empty();
        let must_stop = is_decided && result.differing.contains(&me);
        let stamp = result.stamp;
        if is_decided || round.deadline.is_none() || round.answers.len() == view.participants().len() {
            round.deadline = None;
            self.publish(result);
        }
        if must_stop {
            return Err(Error::Diverged(stamp));
        }
        Ok(())
    }

    /// Publishes the result so far, if the missing answers are overdue.
    pub fn expire(&mut self, view: &View, tally: &Tally, now: Instant) {
        let Some(round) = &mut self.round else { return };
        if round.deadline.is_some_and(|deadline| deadline <= now) {
            round.deadline = None;
            let result = round.judge(view, tally);
            self.publish(result);
        }
    }

    fn publish(&mut self, result: Comparison) {
        let count = self.result.as_ref().map_or(0, |last| last.count) + 1;
        self.result = Some(Comparison { count, ..result });
    }

    pub fn result(&self) -> Option<&Comparison> {
        self.result.as_ref()
    }

    pub fn has_digest(&self) -> bool {
        !self.lacks_digest
    }

    pub fn remark(&self) -> Option<Remark> {
        let result = self.result.as_ref()?;
        if result.has_majority || result.differing.is_empty() {
            return None;
        }
        Some(Remark::Diverged(result.stamp))
    }
}

impl Round {
    fn judge(&self, view: &View, tally: &Tally) -> Comparison {
        let digests = BTreeSet::from_iter(self.answers.values().flatten().copied());
        let has = |member: Member, digest: u64| self.answers.get(&member) == Some(&Some(digest));
        let of_majority = digests.iter().copied().find(|digest| tally.is_majority(|member| has(member, *digest)));
        let accepted = if digests.len() == 1 { digests.first().copied() } else { of_majority };
        let stamp = Stamp { history: view.history(), position: self.index };
        let has_majority = of_majority.is_some();
        let mut result = Comparison { stamp, count: 0, agreeing: Vec::new(), differing: Vec::new(), has_majority };
        for (member, digest) in &self.answers {
            match digest {
                None => {}
                _ if *digest == accepted => result.agreeing.push(*member),
                Some(_) => result.differing.push(*member),
            }
        }
        result
    }
}
