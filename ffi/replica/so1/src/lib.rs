//! The C entry points of `libevensong_replica.so.1`, a thin layer over `Replica` and `Election` of `evensong-client`.
//!
//! The pointer rules are the same for all of them: a pointer is NULL, or valid for its documented use during the call.
//! A callback is valid, with its context and argument, until it has run for the last time.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are above")]

mod arguments;
mod buffer;
mod candidate;
mod convert;
mod descriptor;
mod entry;
mod events;
mod failure;
mod instance;
mod machine;
mod mapping;
mod sanitizer;
mod threads;
pub mod types;

use std::ffi::{c_char, c_int, c_void};
use std::mem::MaybeUninit;
use std::sync::Arc;

use evensong_client::Error;
use evensong_runtime::arguments::store;
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use crate::arguments::{required, timeout};
use crate::candidate::Action;
use crate::entry::{immediate, restricted, updating, waiting};
use crate::events::Event;
use crate::failure::Failure;
use crate::instance::find;
use crate::machine::Pointer;
use crate::types::*;

/// Starts a replica, and joins the other replicas with this name.
///
/// `name` has at most 120 bytes of UTF-8. The library copies it and `options`, and stores a new handle in `handle`.
/// Prepare the initial or the saved state first, because callbacks can run before this call has returned.
///
/// The call waits for the local daemon, but not for the other replicas: `evensong_replica_wait_ready` does that.
/// With a directory, it also reads and verifies all files, and the library's thread then loads the state from them.
/// `evensong_replica_finalize` ends the replica.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The `size` of the options is wrong, a required callback is NULL, the saved version is
///   damaged, or the directory's path is empty.
/// - `CS_ERR_ACCESS`: The directory is in use, belongs to another name or node, has a newer format, or is not
///   accessible. Or the user may not connect to the daemon.
/// - `CS_ERR_NOT_SUPPORTED`: The options set a field of a later release.
/// - `CS_ERR_BAD_FLAGS`: The flags are unknown or conflict.
/// - `CS_ERR_NAME_TOO_LONG`: The name has more than 120 bytes.
/// - `CS_ERR_EXIST`: This process already has a replica or a candidate with this name.
/// - `CS_ERR_INIT`: corosync.conf(5) has neither a nodelist nor `expected_votes`, so no majority can be recognized.
/// - `CS_ERR_TRY_AGAIN`: The daemon has not answered for 10 s, or its ring has been changing for two minutes.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_initialize(
    handle: *mut evensong_replica_handle_t,
    name: *const c_char,
    options: *const evensong_replica_options_t,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    waiting(|| unsafe {
        let out = required(handle, "handle")?;
        let name = arguments::name(name)?;
        let given = arguments::options(options)?;
        instance::start_replica(name, &given, arguments::replica_options(&given)?).map(|made| out.write(made))
    })
}

/// Ends a replica or a candidate, and frees its handle.
///
/// The replica leaves its group, and a leader is deposed. Calls of this handle on other threads return. The call waits
/// for the library's threads, and so for a callback that runs on them. It then runs the completion callback of each
/// submitted call that has not had it yet. An update that was still in flight completes with `CS_ERR_TIMEOUT`.
///
/// Afterwards no callback starts, so the program can free its state, once any `evensong_replica_dispatch` on another
/// thread has returned. The descriptor of `evensong_replica_fd_get` is closed. A replica that has stopped must be
/// finalized too.
#[no_mangle]
pub extern "C" fn evensong_replica_finalize(handle: evensong_replica_handle_t) -> cs_error_t {
    waiting(|| instance::finalize(handle))
}

/// Waits until a replica or a candidate is current and accepts updates.
///
/// `timeout_ms` works as for poll(2): 0 only checks, and a negative value waits without limit. In a rolling restart, go
/// on to the next node only after this call has succeeded, because only then does the new replica hold the state.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The time is up. `evensong_replica_last_error` says what the replica waits for.
#[no_mangle]
pub extern "C" fn evensong_replica_wait_ready(handle: evensong_replica_handle_t, timeout_ms: c_int) -> cs_error_t {
    waiting(|| {
        let instance = find(handle)?;
        instance.control.wait_until_ready(timeout(timeout_ms)).map_err(|error| instance.explain(error))
    })
}

/// Ends the group's wait for absent nodes, and accepts that their updates are lost.
///
/// Call it on any one replica or candidate whose status is `EVENSONG_WAIT_ABSENT_NODES`, and only if those nodes are
/// gone for good or have lost their state. The whole group then continues from the newest copy that it has, after the
/// loss callbacks have agreed. The call does not wait for that: `evensong_replica_wait_ready` does.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The replica does not wait for absent nodes.
#[no_mangle]
pub extern "C" fn evensong_replica_stop_waiting(handle: evensong_replica_handle_t) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        match instance.control.stop_waiting() {
            Ok(()) => Ok(()),
            Err(Error::Invalid(reason)) => Err(Failure::new(cs_error_t::CS_ERR_NOT_EXIST, reason)),
            Err(error) => Err(instance.explain(error)),
        }
    })
}

/// Applies an update on all replicas, and waits for its result.
///
/// The update is a copy of the `len` bytes at `data`. The call succeeds once replicas on more than half of the nodes
/// hold it, and this replica has applied it. If all replicas have a directory, they hold it on disk. The call waits
/// during a change of the membership, up to the timeout of the options. `evensong_replica_submit` is the form that does
/// not wait.
///
/// The result is what the apply callback has appended on this replica. The call copies up to `result_size` bytes of it
/// to `result`, and stores its full length in `result_len`. So a result was cut off if that length exceeds
/// `result_size`. `result_len` may be NULL, and so may `result` if `result_size` is 0.
///
/// # Errors
///
/// - `CS_ERR_TIMEOUT`: The outcome is unknown: the update takes effect once or never, perhaps after this error. To
///   find out, repeat `evensong_replica_read` on the same handle while it returns `CS_ERR_TRY_AGAIN`. If it succeeds
///   and the state lacks the update, you can repeat the update. If it fails, the replica has stopped, and neither a
///   local read nor another replica settles the outcome. You can then repeat only an idempotent update, such as one
///   with an id that the apply callback ignores the second time. After any other error of this call, the update never
///   takes effect.
/// - `CS_ERR_TRY_AGAIN`: The replica is not ready, for example without quorum. The call can then fail at once, so wait
///   with `evensong_replica_wait_ready` before you repeat it.
/// - `CS_ERR_TOO_BIG`: `len` exceeds `EVENSONG_REPLICA_UPDATE_MAX`.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_update(
    handle: evensong_replica_handle_t,
    data: *const c_void,
    len: usize,
    result: *mut c_void,
    result_size: usize,
    result_len: *mut usize,
) -> cs_error_t {
    updating(|| {
        let instance = find(handle)?;
        // SAFETY: the caller guarantees that the pointer is valid.
        let update = unsafe { arguments::update(data, len) }?;
        let out = if result_size > 0 { Some(required(result, "result")?) } else { None };
        let output = instance.with_replica(|replica| replica.update(update))?;
        // SAFETY: the caller guarantees that the pointers are valid, and no more than `result_size` bytes are written.
        unsafe {
            if let Some(out) = out {
                out.cast::<u8>().copy_from(output.as_ptr(), output.len().min(result_size));
            }
            store(result_len, output.len());
        }
        Ok(())
    })
}

/// Starts an update without waiting.
///
/// Works like `evensong_replica_update`, but returns at once, and `data` can be reused. The updates and reads of one
/// handle take effect in the order of their submission. An update can succeed after an earlier one has failed.
///
/// After `CS_OK`, `done` runs exactly once with `argument` and the outcome, in `evensong_replica_dispatch` or at the
/// latest in `evensong_replica_finalize`. After an error, nothing was sent and `done` does not run. `done` may be NULL,
/// but the program must dispatch even then.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: 4096 calls have not been dispatched yet, or 16 MiB of updates have no result yet. Wait for the
///   descriptor of `evensong_replica_fd_get`, dispatch, and repeat the call.
/// - `CS_ERR_TOO_BIG`: `len` exceeds `EVENSONG_REPLICA_UPDATE_MAX`.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_submit(
    handle: evensong_replica_handle_t,
    data: *const c_void,
    len: usize,
    done: evensong_done_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        // SAFETY: the caller guarantees that the pointer is valid.
        let update = unsafe { arguments::update(data, len) }?;
        let events = Arc::clone(&instance.events);
        let argument = Pointer(argument);
        let then = move |result| events.complete(Event::Done(done, argument, result));
        instance.with_replica(|replica| instance.events.admit(|| replica.submit_then(update, then)))
    })
}

/// Reads a state that includes every update that has succeeded on any replica.
///
/// The call asks a majority, so it costs as much as an update. It then runs `read` with `argument` on the calling
/// thread, with the state locked. After an error, `read` has not run. `evensong_replica_submit_read` is the form that
/// does not wait, and `evensong_replica_read_local` asks no other replica.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The replica is not ready, or the timeout of the options has expired.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_read(
    handle: evensong_replica_handle_t,
    read: evensong_read_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    waiting(|| {
        let instance = find(handle)?;
        let read = read.ok_or_else(|| Failure::null("read"))?;
        // SAFETY: the program has supplied this callback for these pointers.
        let call = || unsafe { read(instance.context.get(), argument) };
        instance.with_replica(|replica| replica.read(|_| restricted(call)))
    })
}

/// Starts a consistent read without waiting.
///
/// Works like `evensong_replica_read`, but returns at once. `read` runs later on the library's thread, with the state
/// locked, and only if the read succeeds. `done` then runs as for `evensong_replica_submit`, without a result. Both get
/// `argument`, so `read` can leave its findings there for `done`. `done` may be NULL.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: Too many calls are outstanding, as for `evensong_replica_submit`.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_submit_read(
    handle: evensong_replica_handle_t,
    read: evensong_read_fn_t,
    done: evensong_done_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        let read = read.ok_or_else(|| Failure::null("read"))?;
        let events = Arc::clone(&instance.events);
        let context = instance.context;
        let argument = Pointer(argument);
        let then = move |passed: evensong_client::Result<()>| {
            // SAFETY: the program has supplied this callback for these pointers.
            let result = passed.map(|()| restricted(|| unsafe { read(context.get(), argument.get()) }));
            events.complete(Event::Done(done, argument, result.map(|()| Vec::new())));
        };
        instance.with_replica(|replica| instance.events.admit(|| replica.barrier_then(then)))
    })
}

/// Reads this replica's state without asking the others.
///
/// Runs `read` with `argument` on the calling thread, with the state locked. The state may be out of date, or still the
/// initial one. The call works without quorum, and after the replica has stopped, unless the apply or members callback
/// has failed.
///
/// It waits only for the lock, for `timeout_ms` as in poll(2). The library's thread also takes that lock for moments
/// when it is idle, so a poll loop should allow a few milliseconds.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The state was locked for the whole time.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_read_local(
    handle: evensong_replica_handle_t,
    timeout_ms: c_int,
    read: evensong_read_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    waiting(|| {
        let instance = find(handle)?;
        let read = read.ok_or_else(|| Failure::null("read"))?;
        // SAFETY: the program has supplied this callback for these pointers.
        let call = || unsafe { read(instance.context.get(), argument) };
        instance.with_replica(|replica| replica.read_within(timeout(timeout_ms), |_, _| restricted(call)))
    })
}

/// Lets the program save the state with its version.
///
/// Works like `evensong_replica_read_local`, and also passes the version to `save`. A program with a directory needs
/// this only for backups. Store the state and the version so that a crash cannot separate them, for example in one file
/// that is renamed. Updates wait while `save` runs, so copy a large state there, and write it afterwards. The copy
/// lacks all later updates, so only a directory protects those from a power failure.
///
/// To start from the copy, load the state, and pass the version to `evensong_replica_initialize` as `saved_version`. If
/// the group has gone on meanwhile, the replica gets a snapshot. If half of the replicas or more start from copies, the
/// loss callback runs, because the library cannot know whether those have the latest updates.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The state was locked for the whole time.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_save(
    handle: evensong_replica_handle_t,
    timeout_ms: c_int,
    save: evensong_save_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    waiting(|| {
        let instance = find(handle)?;
        let save = save.ok_or_else(|| Failure::null("save"))?;
        let context = instance.context.get();
        // SAFETY: the program has supplied this callback for these pointers, and the version outlives the call.
        let call = |version: String| restricted(|| unsafe { save(context, version.as_ptr().cast(), argument) });
        instance
            .with_replica(|replica| replica.read_within(timeout(timeout_ms), |_, version| call(format!("{version}\0"))))
    })
}

/// Gets the members of a replica or a candidate, and what it waits for or why it has stopped.
///
/// Set the `size` of `status` first. The call does not wait, and also succeeds after the replica has stopped.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_status_get(
    handle: evensong_replica_handle_t,
    status: *mut evensong_replica_status_t,
) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        let current = convert::status(instance.control.status(), |error| instance.explain(error));
        // SAFETY: the caller guarantees that the pointer is valid.
        unsafe { arguments::store_status(status, current) }
    })
}

/// Gets the descriptor that a poll loop watches for completions and changes.
///
/// Stores it in `fd`. It is readable exactly while `evensong_replica_dispatch` has an event to deliver, or would report
/// that the replica has stopped. The library owns it: do not read, write or close it, and remove it from the loop
/// before `evensong_replica_finalize`.
///
/// Edge-triggered epoll(7) and `SIGIO` work too, if the program dispatches after each wake-up. New events wake such a
/// waiter, although several can share a wake-up, and so does a dispatch call that leaves events pending.
#[no_mangle]
pub unsafe extern "C" fn evensong_replica_fd_get(handle: evensong_replica_handle_t, fd: *mut c_int) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        let out = required(fd, "fd")?;
        // SAFETY: the caller guarantees that the pointer is valid.
        unsafe { out.write(instance.events.descriptor()) };
        Ok(())
    })
}

/// Runs the callbacks for completions and changes.
///
/// They run on the calling thread, with no lock held, and may call any function of the library. `flags` works as for
/// cpg_dispatch(3). `CS_DISPATCH_ALL` delivers the events that were pending at its start, and never waits. A change is
/// an event even without a changed callback. The call returns `CS_OK` if the handle is finalized meanwhile.
///
/// The state is kept current without this function. A program needs it only after `evensong_replica_submit`,
/// `evensong_replica_submit_read` or `evensong_election_submit`, or to learn of changes.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: `CS_DISPATCH_ONE_NONBLOCKING` has found no event.
/// - `CS_ERR_LIBRARY`: The daemon is gone, and all events are delivered.
/// - `CS_ERR_FAILED_OPERATION`: The replica has stopped, and all events are delivered.
#[no_mangle]
pub extern "C" fn evensong_replica_dispatch(
    handle: evensong_replica_handle_t,
    flags: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    waiting(|| instance::dispatch(handle, unsafe { number(flags) }))
}

/// Describes the calling thread's last error.
///
/// The text names the cause and, where possible, the remedy. In a completion callback, it describes that callback's
/// error. A successful call does not clear it.
///
/// # Returns
///
/// A string that the library owns, never NULL. It fits `EVENSONG_REPLICA_TEXT_SIZE`, and changes with the thread's next
/// error in this library.
#[no_mangle]
pub extern "C" fn evensong_replica_last_error() -> *const c_char {
    failure::last()
}

/// Appends bytes to the result of an update, or to a snapshot.
///
/// Copies the `len` bytes at `data` to the end of `buffer`, which is valid only during the callback that has got it. If
/// this call fails, that callback counts as failed, whatever it returns.
///
/// With a directory, a snapshot goes to its file while it is appended, so it needs no second copy in memory. The call
/// can then wait for the disk, and only the callback's own thread may make it.
///
/// # Errors
///
/// - `CS_ERR_NO_MEMORY`: The buffer cannot grow.
/// - `CS_ERR_NO_SPACE`: The snapshot's file cannot be written.
#[no_mangle]
pub unsafe extern "C" fn evensong_buffer_append(
    buffer: *mut evensong_buffer_t,
    data: *const c_void,
    len: usize,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid, and the library does not use the buffer meanwhile.
    immediate(|| unsafe { (*required(buffer, "buffer")?).0.append(arguments::bytes(data, len)) })
}

/// Compares two stamps or fencing tokens.
///
/// It compares the histories of `first` and `second`, and then their positions.
///
/// # Returns
///
/// -1 if `first` is earlier than `second`, 0 if they are equal, and 1 if it is later.
#[no_mangle]
pub extern "C" fn evensong_stamp_compare(first: evensong_stamp_t, second: evensong_stamp_t) -> c_int {
    (first.history, first.position).cmp(&(second.history, second.position)) as c_int
}

/// Joins the election with this name as a candidate.
///
/// The arguments and errors are those of `evensong_replica_initialize`, and replicas and elections share their names.
/// The call neither waits for the other candidates nor stands for election: `evensong_election_campaign` does that.
///
/// A candidate is a replica whose state the library supplies. So its handle also works with
/// `evensong_replica_wait_ready`, `evensong_replica_stop_waiting`, `evensong_replica_status_get`,
/// `evensong_replica_fd_get`, `evensong_replica_dispatch` and `evensong_replica_finalize`.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The `size` of the options is wrong, the loss callback is NULL, or the lease is too short.
#[no_mangle]
pub unsafe extern "C" fn evensong_election_initialize(
    handle: *mut evensong_replica_handle_t,
    name: *const c_char,
    options: *const evensong_election_options_t,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    waiting(|| unsafe {
        let out = required(handle, "handle")?;
        let name = arguments::name(name)?;
        let given = arguments::options(options)?;
        instance::start_election(name, &given, arguments::election_options(&given)?).map(|made| out.write(made))
    })
}

/// Renews the lease, stands for election if there is no leader, and gets the leader.
///
/// Stores the leader in `leader`, and does not wait until this candidate leads. Every candidate should campaign after
/// each change, and at least twice a second. Nothing else renews the lease, so campaign from the thread whose hanging
/// should cause a failover. `evensong_election_submit` is the form that does not wait.
///
/// A program leads while its latest campaign has succeeded with `is_me`. After an error it does not know, and must not
/// act as the leader; `leader` is then all zero. A deposed leader learns of that late, so a shared resource must check
/// the token.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: No majority has answered. Campaign again as usual.
#[no_mangle]
pub unsafe extern "C" fn evensong_election_campaign(
    handle: evensong_replica_handle_t,
    leader: *mut evensong_leader_t,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointer is valid.
    unsafe { ask(handle, Action::Campaign, leader) }
}

/// Gets the leader, without renewing the lease or standing for election.
///
/// Asks a majority, and stores the leader in `leader`, which is all zero after an error. A process that calls only this
/// function never leads, but counts towards the majority.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no leader.
/// - `CS_ERR_TRY_AGAIN`: No majority has answered.
#[no_mangle]
pub unsafe extern "C" fn evensong_election_leader_get(
    handle: evensong_replica_handle_t,
    leader: *mut evensong_leader_t,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointer is valid.
    unsafe { ask(handle, Action::LeaderGet, leader) }
}

/// # Safety
/// `leader` is NULL or writable.
unsafe fn ask(handle: u64, action: Action, leader: *mut evensong_leader_t) -> cs_error_t {
    let mut found = evensong_leader_t::default();
    let code = waiting(|| {
        let instance = find(handle)?;
        required(leader, "leader")?;
        found = instance.candidate()?.run(action)?;
        Ok(())
    });
    // SAFETY: the caller guarantees that the pointer is valid.
    unsafe { store(leader, found) };
    code
}

/// Ends the lease, and waits until this candidate does not lead.
///
/// Stop the leader's work first, because a successor can be elected at once. The candidate stands again at its next
/// `evensong_election_campaign`, and may then win again.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: No majority has confirmed the resignation. The lease has ended nevertheless.
#[no_mangle]
pub extern "C" fn evensong_election_resign(handle: evensong_replica_handle_t) -> cs_error_t {
    waiting(|| find(handle)?.candidate()?.run(Action::Resign).map(drop))
}

/// Starts a campaign, a query of the leader or a resignation without waiting.
///
/// `action` is one of `EVENSONG_ELECTION_*`. After `CS_OK`, `done` runs exactly once with `argument` and the outcome,
/// in `evensong_replica_dispatch` or at the latest in `evensong_replica_finalize`. After an error, it does not run.
/// `done` may be NULL, but the program must dispatch even then.
///
/// A candidate performs one action at a time. None is queued, so that no campaign can renew the lease of a program that
/// has hung since. An outcome ages while it waits in the queue, so dispatch as soon as the descriptor is readable.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: Another action is in progress, or 4096 have not been dispatched yet.
#[no_mangle]
pub unsafe extern "C" fn evensong_election_submit(
    handle: evensong_replica_handle_t,
    action: u32,
    done: evensong_leader_fn_t,
    argument: *mut c_void,
) -> cs_error_t {
    immediate(|| {
        let instance = find(handle)?;
        let candidate = instance.candidate()?;
        let action = Action::from_number(action)?;
        let events = Arc::clone(&instance.events);
        let argument = Pointer(argument);
        let then = move |result| events.complete(Event::Leader(done, argument, result));
        instance.is_running()?;
        instance.events.admit(|| candidate.submit(action, then))
    })
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
