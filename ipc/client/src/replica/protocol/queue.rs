//! This replica's own updates and reads, from submission to their results.

use std::collections::{BTreeSet, VecDeque};
use std::time::Instant;

use crate::replica::model::log::Log;
use crate::Error;

/// An update or read. `T` delivers the outcome to its caller.
pub struct Call<T> {
    pub id: u64,
    /// The update to send. This is `None` for a read, which sends only a *barrier*: a log entry without an update.
    pub update: Option<Vec<u8>>,
    deadline: Option<Instant>,
    pub caller: T,
    /// Whether it was ever sent, in which case some replica may have it in its log.
    was_sent: bool,
}

impl<T> Call<T> {
    pub fn len(&self) -> usize {
        self.update.as_ref().map_or(0, Vec::len)
    }
}

/// The calls, in the order of their submission.
pub struct Queue<T> {
    next_id: u64,
    sent: VecDeque<Call<T>>,
    unsent: VecDeque<Call<T>>,
    /// The calls that have failed, until `Protocol::take_failed` collects them.
    failed: Vec<(Call<T>, Error)>,
}

impl<T> Queue<T> {
    pub fn new(first_id: u64) -> Queue<T> {
        Queue { next_id: first_id, sent: VecDeque::new(), unsent: VecDeque::new(), failed: Vec::new() }
    }

    pub fn push(&mut self, update: Option<Vec<u8>>, deadline: Option<Instant>, caller: T) {
        self.next_id = self.next_id.wrapping_add(1);
        self.unsent.push_back(Call { id: self.next_id, update, deadline, caller, was_sent: false });
    }

    /// Whether any call waits for its result.
    pub fn has_calls(&self) -> bool {
        !self.sent.is_empty() || !self.unsent.is_empty()
    }

    pub fn next_unsent(&self) -> Option<&Call<T>> {
        self.unsent.front()
    }

    pub fn mark_sent(&mut self) {
        if let Some(mut call) = self.unsent.pop_front() {
            call.was_sent = true;
            self.sent.push_back(call);
        }
    }

    /// Removes and returns the call for an entry that is being applied, if this replica submitted it.
    pub fn take(&mut self, id: u64) -> Option<Call<T>> {
        if self.sent.front()?.id != id {
            return None;
        }
        self.sent.pop_front()
    }

    pub fn take_failed(&mut self) -> Vec<(Call<T>, Error)> {
        std::mem::take(&mut self.failed)
    }

    /// Called when a new view continues `log`. All members have dropped the entries that `log` lacks, so the calls for
    /// those entries are queued for sending again.
    pub fn resend_missing(&mut self, log: &Log) {
        // An earlier view may have queued a call for sending again, although the log of a member that was absent then
        // has its entry.
        while self.unsent.front().is_some_and(|call| call.was_sent) {
            self.mark_sent();
        }
        let kept = BTreeSet::from_iter(log.until(u64::MAX).map(|entry| entry.id));
        let missing = self.sent.iter().position(|call| !kept.contains(&call.id)).unwrap_or(self.sent.len());
        self.send_again_from(missing);
    }

    fn send_again_from(&mut self, place: usize) {
        for call in self.sent.drain(place..).rev() {
            self.unsent.push_front(call);
        }
    }

    /// Called when a snapshot is to replace the state, and again when it has done so. The replica cannot tell which of
    /// its sent updates the snapshot includes, so they fail with `UnknownOutcome`. Reads are queued again.
    pub fn fail_sent_updates(&mut self) {
        self.send_again_from(0);
        self.fail(&Error::UnknownOutcome, |call| call.was_sent && call.update.is_some());
    }

    pub fn fail_unsent(&mut self, error: &Error) {
        let calls = self.unsent.drain(..);
        self.failed.extend(calls.map(|call| failure(call, error)));
    }

    pub fn fail_all(&mut self, error: &Error) {
        self.fail(error, |_| true);
    }

    pub fn expire(&mut self, now: Instant, error: &Error) {
        self.fail(error, |call| call.deadline.is_some_and(|deadline| deadline <= now));
    }

    fn fail(&mut self, error: &Error, selected: impl Fn(&Call<T>) -> bool) {
        for calls in [&mut self.sent, &mut self.unsent] {
            if !calls.iter().any(&selected) {
                continue;
            }
            let (failed, kept): (VecDeque<_>, _) = calls.drain(..).partition(&selected);
            *calls = kept;
            self.failed.extend(failed.into_iter().map(|call| failure(call, error)));
        }
    }
}

/// Pairs a call with `error`. An update that was ever sent gets `UnknownOutcome` instead, because it may still take
/// effect.
fn failure<T>(call: Call<T>, error: &Error) -> (Call<T>, Error) {
    let error = if call.was_sent && call.update.is_some() { Error::UnknownOutcome } else { error.clone() };
    (call, error)
}
