//! The object behind a handle, from its start to its end, and the dispatch of its events.

use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use evensong_client::embedding::Control;
use evensong_client::{Daemon, Election, ElectionOptions, Error, Replica, ReplicaOptions};
use evensong_runtime::{Handles, Pinned};
use evensong_types::{cs_dispatch_flags_t, cs_error_t};

use crate::candidate::Candidate;
use crate::entry::{is_not_forked, ForkWatch};
use crate::events::{Event, Events, Next};
use crate::failure::{Failure, Result, FINALIZED};
use crate::machine::{Machine, Pointer};
use crate::sanitizer::in_program;
use crate::threads;
use crate::types::*;

static HANDLES: Handles<Instance> = Handles::new();

pub struct Instance {
    pub context: Pointer,
    pub control: Control,
    pub events: Arc<Events>,
    changed: evensong_changed_fn_t,
    kind: Kind,
    _watch: ForkWatch,
}

enum Kind {
    Replica {
        /// Each call holds the read lock. Only `finalize` takes the write lock, to wait for them and take the replica.
        replica: RwLock<Option<Replica<Machine>>>,
        breakage: Arc<OnceLock<String>>,
    },
    Election(Arc<Candidate>),
}

pub fn start_replica(name: &str, given: &evensong_replica_options_t, options: ReplicaOptions) -> Result<u64> {
    let machine = Machine::new(given)?;
    let watch = ForkWatch::new()?;
    let events = Events::new()?;
    let breakage = Arc::clone(&machine.breakage);
    let options = options.embedded(events.observer(), threads::spawn);
    let replica = Replica::join_with(&Daemon::from_env(), name, machine, options)?;
    let control = replica.control();
    let kind = Kind::Replica { replica: RwLock::new(Some(replica)), breakage };
    insert(Instance { context: Pointer(given.context), control, events, changed: given.changed, kind, _watch: watch })
}

pub fn start_election(name: &str, given: &evensong_election_options_t, options: ElectionOptions) -> Result<u64> {
    let watch = ForkWatch::new()?;
    let events = Events::new()?;
    let election = Election::join(&Daemon::from_env(), name, options.embedded(events.observer(), threads::spawn))?;
    let control = election.control();
    let kind = Kind::Election(Candidate::new(election)?);
    insert(Instance { context: Pointer(given.context), control, events, changed: given.changed, kind, _watch: watch })
}

fn insert(instance: Instance) -> Result<u64> {
    HANDLES.insert(instance).map_err(|_| Failure::new(cs_error_t::CS_ERR_NO_MEMORY, "there is no memory for a handle"))
}

pub fn find(handle: u64) -> Result<Pinned<'static, Instance>> {
    HANDLES.pin(handle).ok_or_else(|| unknown(handle))
}

/// Ends a handle. When this returns, its threads have ended, and each submitted call has had its completion.
pub fn finalize(handle: u64) -> Result<()> {
    let instance = HANDLES.remove(handle).ok_or_else(|| unknown(handle))?;
    instance.control.stop(Error::Stopped(FINALIZED));
    match &instance.kind {
        Kind::Replica { replica, .. } => {
            // The lock is released before the drop, which waits for the replica's thread.
            let replica = replica.write().unwrap_or_else(PoisonError::into_inner).take();
            drop(replica);
        }
        Kind::Election(candidate) => candidate.close(),
    }
    while let Next::Event(event) = instance.events.take(false) {
        if !matches!(event, Event::Changed) {
            instance.deliver(event)?;
        }
    }
    Ok(())
}

/// Runs the callbacks of a handle's events, as `cpg_dispatch` does with the same `flags`.
pub fn dispatch(handle: u64, flags: u32) -> Result<()> {
    const ONE: u32 = cs_dispatch_flags_t::CS_DISPATCH_ONE as u32;
    const ALL: u32 = cs_dispatch_flags_t::CS_DISPATCH_ALL as u32;
    const BLOCKING: u32 = cs_dispatch_flags_t::CS_DISPATCH_BLOCKING as u32;
    const ONE_NONBLOCKING: u32 = cs_dispatch_flags_t::CS_DISPATCH_ONE_NONBLOCKING as u32;

    let instance = find(handle)?;
    let (must_wait, mut left) = match flags {
        ONE => (true, Some(1)),
        // Later events stay queued. Callbacks that submit further calls could otherwise starve the program's loop.
        ALL => (false, Some(instance.events.len().max(1))),
        BLOCKING => (true, None),
        ONE_NONBLOCKING => (false, Some(1)),
        _ => return Err(Failure::invalid(format!("flags is {flags}: use one of CS_DISPATCH_*"))),
    };
    let is_finalized = || HANDLES.pin(handle).is_none();
    while left != Some(0) {
        match instance.events.take(must_wait) {
            Next::Event(Event::Changed) | Next::End if is_finalized() => break,
            Next::Event(event) => instance.deliver(event)?,
            Next::Empty if flags == ONE_NONBLOCKING => {
                return Err(Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, "no event is pending"))
            }
            Next::Empty => break,
            Next::End => return instance.is_running(),
        }
        left = left.map(|left| left - 1);
    }
    instance.events.end_dispatch();
    Ok(())
}

fn unknown(handle: u64) -> Failure {
    Failure::new(cs_error_t::CS_ERR_BAD_HANDLE, format!("the handle {handle:#x} was finalized, or never initialized"))
}

impl Instance {
    pub fn with_replica<R>(&self, call: impl FnOnce(&Replica<Machine>) -> evensong_client::Result<R>) -> Result<R> {
        let Kind::Replica { replica, .. } = &self.kind else {
            let text = "the handle is of an election: this function needs one from evensong_replica_initialize";
            return Err(Failure::new(cs_error_t::CS_ERR_BAD_HANDLE, text));
        };
        // A callback must not wait for `finalize`, which waits for that callback.
        let replica = replica.try_read().map_err(|_| Failure::finalized())?;
        call(replica.as_ref().ok_or_else(Failure::finalized)?).map_err(|error| self.explain(error))
    }

    pub fn candidate(&self) -> Result<&Arc<Candidate>> {
        let Kind::Election(candidate) = &self.kind else {
            let text = "the handle is of a replica: this function needs one from evensong_election_initialize";
            return Err(Failure::new(cs_error_t::CS_ERR_BAD_HANDLE, text));
        };
        Ok(candidate)
    }

    /// Returns the error with which the replica has stopped, if it has.
    pub fn is_running(&self) -> Result<()> {
        self.control.status().failure.map_or(Ok(()), |error| Err(self.explain(error)))
    }

    /// Converts an error, and names the callback that has stopped the replica, if one has.
    pub fn explain(&self, error: Error) -> Failure {
        let breakage = if let Kind::Replica { breakage, .. } = &self.kind { breakage.get() } else { None };
        match (error, breakage) {
            (Error::Stopped(_), Some(reason)) => Failure::new(
                cs_error_t::CS_ERR_FAILED_OPERATION,
                format!("the replica has stopped, because {reason}: correct the program, and start it again. Keep any directory as it is, because it has all updates"),
            ),
            (error, _) => error.into(),
        }
    }

    /// Runs an event's callback. It fails only in the child of a fork that the callback has made.
    fn deliver(&self, event: Event) -> Result<()> {
        let context = self.context.get();
        match event {
            Event::Changed => {
                if let Some(changed) = self.changed {
                    // SAFETY: the program has supplied this callback for this context.
                    in_program(|| unsafe { changed(context) });
                }
            }
            Event::Done(Some(done), argument, result) => {
                let (code, bytes) = published(result.map_err(|error| self.explain(error)));
                let data = if bytes.is_empty() { std::ptr::null() } else { bytes.as_ptr().cast() };
                // SAFETY: the program has supplied this callback for these pointers, and the result outlives the call.
                in_program(|| unsafe { done(context, code, data, bytes.len(), argument.get()) });
            }
            Event::Leader(Some(done), argument, result) => {
                let (code, leader) = published(result);
                // SAFETY: the program has supplied this callback for these pointers, and the leader outlives the call.
                in_program(|| unsafe { done(context, code, &raw const leader, argument.get()) });
            }
            Event::Done(None, ..) | Event::Leader(None, ..) => {}
        }
        is_not_forked()
    }
}

/// The code and the value for a completion callback. A failure becomes the thread's last error.
fn published<T: Default>(result: Result<T>) -> (cs_error_t, T) {
    result.map_or_else(|failure| (failure.publish(), T::default()), |value| (cs_error_t::CS_OK, value))
}
