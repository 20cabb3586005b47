//! Passes the barriers that backups ask for, one at a time, and answers each (see `model::barrier`).

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::pending::Completer;
use super::shared::{Caller, Shared};
use crate::replica::model::barrier::{BarrierMessage, BARRIER_KEY};
use crate::replica::public::StateMachine;
use crate::{Daemon, Map, Result, Value};

/// Most requests that wait. The oldest is dropped first, because its backup has probably given up.
const WAITING_MAX: usize = 16;
/// How often an answer is offered to a daemon that is too busy to take it.
const ATTEMPTS_MAX: u32 = 25;

#[derive(Default)]
pub struct Barriers {
    /// The tickets of the requests that have no barrier yet.
    waiting: VecDeque<u64>,
    step: Step,
}

#[derive(Default)]
enum Step {
    #[default]
    Idle,
    Passing {
        ticket: u64,
        outcome: Arc<OnceLock<Result<u64>>>,
    },
    Answering {
        answer: BarrierMessage,
        attempts: u32,
    },
}

impl Barriers {
    pub fn request(&mut self, ticket: u64) {
        if self.waiting.len() >= WAITING_MAX {
            self.waiting.pop_front();
        }
        self.waiting.push_back(ticket);
    }

    /// Takes the steps that are possible now. Only the replica's thread may call it, after an `exchange`.
    pub fn advance<S: StateMachine>(&mut self, shared: &Shared<S>, daemon: &Daemon) {
        self.collect(shared);
        self.answer(daemon);
        self.begin(shared);
    }

    fn collect<S: StateMachine>(&mut self, shared: &Shared<S>) {
        let Step::Passing { ticket, outcome } = &self.step else { return };
        let ticket = *ticket;
        let answer = match outcome.get() {
            None => return,
            Some(Ok(_)) => BarrierMessage::Passed { ticket, stamp: shared.status().version.stamp() },
            Some(Err(error)) => BarrierMessage::Failed { ticket, reason: error.to_string() },
        };
        // The batch of this further entry records the stamp as applied, which an idle replica would do only after a
        // second. If the call is refused, other entries are on their way.
        let _ = shared.offer(None, Duration::MAX, || Caller::Barrier(Completer::calling(Box::new(drop))));
        self.step = Step::Answering { answer, attempts: 0 };
    }

    fn answer(&mut self, daemon: &Daemon) {
        let Step::Answering { answer, attempts } = &mut self.step else { return };
        *attempts += 1;
        let sent = Map::configuration(daemon).and_then(|map| map.set(BARRIER_KEY, Value::Text(answer.encode())));
        if sent.is_ok() || *attempts >= ATTEMPTS_MAX {
            self.step = Step::Idle;
        }
    }

    fn begin<S: StateMachine>(&mut self, shared: &Shared<S>) {
        let Step::Idle = self.step else { return };
        let Some(ticket) = self.waiting.pop_front() else { return };
        // No backup is taken of a replica in memory, and its failure must not pass for that of another one.
        if shared.status().directory.is_none() {
            return;
        }
        let outcome = Arc::new(OnceLock::new());
        let slot = Arc::clone(&outcome);
        shared.queue_own_barrier(Completer::calling(Box::new(move |result| {
            slot.get_or_init(|| result);
        })));
        self.step = Step::Passing { ticket, outcome };
    }
}
