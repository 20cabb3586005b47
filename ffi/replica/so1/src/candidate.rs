//! An election, whose actions run one at a time: on the caller's thread, or on a helper thread for a caller that must
//! not block.
//!
//! An action takes the `Election` out of its slot, and puts it back at its end. So no campaign is ever queued, and none
//! can renew the lease long after the program's call, or overtake a resignation.

use std::sync::mpsc::{sync_channel, SyncSender};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use evensong_client::{Election, Error};
use evensong_proto::Status;
use evensong_runtime::catch_panics;
use evensong_types::cs_error_t;

use crate::convert;
use crate::failure::{Failure, Result, PANICKED};
use crate::threads;
use crate::types::*;

#[derive(Clone, Copy)]
pub enum Action {
    Campaign,
    LeaderGet,
    Resign,
}

impl Action {
    pub fn from_number(number: u32) -> Result<Action> {
        match number {
            EVENSONG_ELECTION_CAMPAIGN => Ok(Action::Campaign),
            EVENSONG_ELECTION_LEADER_GET => Ok(Action::LeaderGet),
            EVENSONG_ELECTION_RESIGN => Ok(Action::Resign),
            _ => Err(Failure::invalid(format!("action is {number}: use one of EVENSONG_ELECTION_*"))),
        }
    }

    fn run(self, election: &mut Election) -> Result<evensong_leader_t> {
        let leader = match self {
            Action::Campaign => election.campaign().map(convert::leader).map(Some),
            Action::LeaderGet => election.leader().map(|leader| leader.map(convert::leader)),
            Action::Resign => election.resign().map(|()| Some(evensong_leader_t::default())),
        };
        match leader {
            Ok(Some(leader)) => Ok(leader),
            Ok(None) => Err(Failure::new(cs_error_t::CS_ERR_NOT_EXIST, "the election has no leader")),
            // Every action can be repeated, so an unknown outcome needs no code of its own.
            Err(Error::UnknownOutcome) => {
                Err(Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, "the cluster has changed during the call: try again"))
            }
            Err(error) => Err(error.into()),
        }
    }
}

type Job = Box<dyn FnOnce() + Send>;

pub struct Candidate {
    slot: Mutex<Slot>,
    returned: Condvar,
}

struct Slot {
    /// `None` during an action, and after `close`.
    election: Option<Election>,
    /// `None` after `close`.
    helper: Option<(SyncSender<Job>, JoinHandle<()>)>,
}

impl Candidate {
    pub fn new(election: Election) -> Result<Arc<Candidate>> {
        let (jobs, received) = sync_channel::<Job>(1);
        let work = move || {
            for job in received {
                job();
            }
        };
        let thread = threads::spawn("election", Box::new(work));
        let thread = thread.map_err(|error| Error::Refused(format!("cannot start a thread: {error}")))?;
        let slot = Mutex::new(Slot { election: Some(election), helper: Some((jobs, thread)) });
        Ok(Arc::new(Candidate { slot, returned: Condvar::new() }))
    }

    /// Runs an action on this thread, after any that is in progress.
    pub fn run(&self, action: Action) -> Result<evensong_leader_t> {
        let election = self.lock_when_idle().election.take().ok_or_else(Failure::finalized)?;
        self.run_with(election, action)
    }

    /// Starts an action on the helper thread, which passes its result to `then`.
    pub fn submit(
        self: &Arc<Candidate>,
        action: Action,
        then: impl FnOnce(Result<evensong_leader_t>) + Send + 'static,
    ) -> Result<()> {
        let Slot { election, helper } = &mut *self.lock();
        let (jobs, _) = helper.as_ref().ok_or_else(Failure::finalized)?;
        let text = "another action of this election is in progress: try again when it is done";
        let election = election.take().ok_or(Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, text))?;
        let candidate = Arc::clone(self);
        // The election was in its slot, so the helper has received the previous job, and the channel has space.
        let sent = jobs.send(Box::new(move || then(candidate.run_with(election, action))));
        sent.map_err(|_| Error::Stopped("its helper thread has ended").into())
    }

    fn run_with(&self, mut election: Election, action: Action) -> Result<evensong_leader_t> {
        // The election must return to its slot after a panic too, or `close` would wait for ever.
        let mut result = Err(Failure::new(cs_error_t::CS_ERR_LIBRARY, PANICKED));
        catch_panics(|| {
            result = action.run(&mut election);
            Status::Ok
        });
        self.lock().election = Some(election);
        self.returned.notify_all();
        result
    }

    /// Waits for the action in progress, and for the end of both threads. The replica must be stopped already.
    pub fn close(&self) {
        let mut slot = self.lock_when_idle();
        let election = slot.election.take();
        let helper = slot.helper.take();
        drop(slot);
        self.returned.notify_all();
        drop(election);
        if let Some((jobs, thread)) = helper {
            drop(jobs);
            // The join fails only after a panic, which the panic hook has printed.
            let _ = thread.join();
        }
    }

    fn lock_when_idle(&self) -> MutexGuard<'_, Slot> {
        let is_busy = |slot: &mut Slot| slot.election.is_none() && slot.helper.is_some();
        self.returned.wait_while(self.lock(), is_busy).unwrap_or_else(PoisonError::into_inner)
    }

    /// The slot only changes by single assignments, so it is consistent after a panic.
    fn lock(&self) -> MutexGuard<'_, Slot> {
        self.slot.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
