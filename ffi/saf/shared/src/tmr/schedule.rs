//! The SA Forum timers of one handle. Timers with an absolute time use the wall clock, and those with a duration use
//! the monotonic clock.

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::OwnedFd;

use evensong_proto::Status;
use evensong_runtime::heap;

use super::clock::Clock;
use super::types::*;
use crate::arguments::ensure;
use crate::Result;

// Indices into `Schedule::clocks`, and into the pair of times that `Schedule::now` returns.
const WALL: usize = 0;
const MONOTONIC: usize = 1;
/// The maximum length of `Schedule::fired`.
const FIRED_MAX: usize = 1024;

#[derive(Clone, Copy)]
pub struct Timer {
    pub attributes: SaTmrTimerAttributesT,
    /// The client's pointer.
    pub data: usize,
    pub expirations: u64,
    clock: usize,
    /// The next expiration that is not skipped.
    deadline: i64,
    /// The number of expirations before `deadline` that the client has asked to skip.
    skips: u64,
}

impl Timer {
    /// The number of skipped expirations in the last `span` nanoseconds before the deadline.
    fn skips_within(&self, span: i64) -> u64 {
        self.skips.min(span.max(0).checked_div(self.attributes.timerPeriodDuration).unwrap_or(0) as u64)
    }
}

pub struct Schedule {
    clocks: [Clock; 2],
    timers: BTreeMap<SaTmrTimerIdT, Timer>,
    /// The latest single-event timers that fired, with their data. Clients of openais may still cancel them.
    fired: VecDeque<(SaTmrTimerIdT, usize)>,
    last_id: SaTmrTimerIdT,
}

impl Schedule {
    pub fn new(selection_object: &OwnedFd) -> Result<Schedule> {
        let clock = |id| Clock::new(id, selection_object);
        Ok(Schedule {
            clocks: [clock(libc::CLOCK_REALTIME)?, clock(libc::CLOCK_MONOTONIC)?],
            timers: BTreeMap::new(),
            fired: VecDeque::new(),
            last_id: 0,
        })
    }

    pub fn wall_clock(&self) -> &Clock {
        &self.clocks[WALL]
    }

    pub fn now(&self) -> [i64; 2] {
        self.clocks.each_ref().map(Clock::now)
    }

    pub fn get(&self, id: SaTmrTimerIdT) -> Result<Timer> {
        self.timers.get(&id).copied().ok_or(Status::NotExist)
    }

    pub fn start(&mut self, attributes: SaTmrTimerAttributesT, data: usize) -> Result<SaTmrTimerIdT> {
        let (clock, deadline) = self.first_expiration(&attributes)?;
        heap::may_grow()?;
        self.last_id += 1;
        self.insert(self.last_id, Timer { attributes, data, expirations: 0, clock, deadline, skips: 0 });
        Ok(self.last_id)
    }

    pub fn reschedule(&mut self, id: SaTmrTimerIdT, attributes: SaTmrTimerAttributesT) -> Result {
        let (clock, deadline) = self.first_expiration(&attributes)?;
        let was_periodic = self.get(id)?.attributes.timerPeriodDuration != 0;
        ensure(was_periodic == (attributes.timerPeriodDuration != 0), Status::InvalidParam)?;
        let timer = self.remove(id)?;
        let coming = timer.skips_within(timer.deadline - self.clocks[timer.clock].now());
        let expirations = timer.expirations + timer.skips - coming;
        self.insert(id, Timer { attributes, expirations, clock, deadline, skips: 0, ..timer });
        Ok(())
    }

    /// Cancels a timer and returns its data pointer.
    pub fn cancel(&mut self, id: SaTmrTimerIdT) -> Result<usize> {
        self.remove(id).map(|timer| timer.data).or_else(|error| {
            let index = self.fired.iter().position(|(fired, _)| *fired == id);
            index.and_then(|index| self.fired.remove(index)).map(|(_, data)| data).ok_or(error)
        })
    }

    fn remove(&mut self, id: SaTmrTimerIdT) -> Result<Timer> {
        let timer = self.timers.remove(&id).ok_or(Status::NotExist)?;
        self.clocks[timer.clock].remove(timer.deadline, id);
        Ok(timer)
    }

    pub fn skip(&mut self, id: SaTmrTimerIdT) -> Result {
        let period = self.get(id)?.attributes.timerPeriodDuration;
        ensure(period != 0, Status::NotExist)?;
        let timer = self.remove(id)?;
        self.insert(id, Timer { deadline: timer.deadline.saturating_add(period), skips: timer.skips + 1, ..timer });
        Ok(())
    }

    /// The time until the next expiration, even if that is skipped.
    pub fn remaining(&self, id: SaTmrTimerIdT) -> Result<i64> {
        let timer = self.get(id)?;
        let left = (timer.deadline - self.clocks[timer.clock].now()).max(0);
        Ok(left - timer.skips_within(left) as i64 * timer.attributes.timerPeriodDuration)
    }

    /// Returns the timer that is most overdue at `now`, after rescheduling it if it is periodic and removing it
    /// otherwise. All missed periods of a timer are reported as one.
    pub fn expire(&mut self, now: [i64; 2]) -> Option<(SaTmrTimerIdT, Timer)> {
        let overdue = |clock: usize| self.clocks[clock].first().map(|(deadline, id)| (now[clock] - deadline, id));
        let Some((late, id)) = overdue(WALL).max(overdue(MONOTONIC)).filter(|(late, _)| *late >= 0) else {
            // Rearm the timerfd. If the wall clock was set back after the timerfd had expired, no timer is due, but
            // the timerfd would stay readable.
            self.clocks[WALL].arm();
            return None;
        };
        let mut timer = self.remove(id).ok()?;
        let period = timer.attributes.timerPeriodDuration;
        let count = late.checked_div(period).unwrap_or(0) + 1;
        timer.expirations += count as u64 + std::mem::take(&mut timer.skips);
        if period != 0 {
            timer.deadline = timer.deadline.saturating_add(period.saturating_mul(count));
            self.insert(id, timer);
        } else {
            self.fired.truncate(FIRED_MAX - 1);
            self.fired.push_front((id, timer.data));
        }
        Some((id, timer))
    }

    /// Makes the selection object permanently readable, so that waiting threads wake up and see that the handle is
    /// gone.
    pub fn wake(&mut self) {
        // Add a deadline in the past that belongs to no timer.
        self.clocks[MONOTONIC].insert(0, 0);
    }

    fn insert(&mut self, id: SaTmrTimerIdT, timer: Timer) {
        self.clocks[timer.clock].insert(timer.deadline, id);
        self.timers.insert(id, timer);
    }

    fn first_expiration(&self, attributes: &SaTmrTimerAttributesT) -> Result<(usize, i64)> {
        let time = attributes.initialExpirationTime;
        ensure(time >= 0 && attributes.timerPeriodDuration >= 0, Status::InvalidParam)?;
        // SAFETY: the client has set the field.
        match unsafe { evensong_types::number(attributes.r#type) } {
            kind if kind == SaTmrTimeTypeT::SA_TIME_ABSOLUTE as u32 => Ok((WALL, time)),
            kind if kind == SaTmrTimeTypeT::SA_TIME_DURATION as u32 => {
                Ok((MONOTONIC, self.clocks[MONOTONIC].now().saturating_add(time)))
            }
            _ => Err(Status::InvalidParam),
        }
    }
}
