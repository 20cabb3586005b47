//! The state machine and the loss handler that call a C program's callbacks.

use std::ffi::{c_int, c_void};
use std::io;
use std::sync::{Arc, OnceLock};

use evensong_client::{Loss, OnLoss, ReplicaId, Stamp, StateMachine, Update};
use evensong_types::cs_error_t;

use crate::convert;
use crate::entry::restricted;
use crate::failure::{self, Failure, Result};
use crate::types::*;

/// A context or an argument of the program.
#[derive(Clone, Copy)]
pub struct Pointer(pub *mut c_void);

// SAFETY: the library never follows the pointer. It only passes it to callbacks, on the threads that the manual names.
unsafe impl Send for Pointer {}
// SAFETY: as above.
unsafe impl Sync for Pointer {}

impl Pointer {
    /// Unlike the field, this makes a closure capture the whole `Pointer`.
    pub fn get(self) -> *mut c_void {
        self.0
    }
}

pub struct Machine {
    context: Pointer,
    apply: unsafe extern "C" fn(*mut c_void, *const evensong_update_t, *mut evensong_buffer_t) -> c_int,
    snapshot: unsafe extern "C" fn(*mut c_void, *mut evensong_buffer_t) -> c_int,
    restore: unsafe extern "C" fn(*mut c_void, *const c_void, usize) -> c_int,
    members: evensong_members_fn_t,
    /// Why a callback has stopped the replica.
    pub breakage: Arc<OnceLock<String>>,
}

impl Machine {
    pub fn new(options: &evensong_replica_options_t) -> Result<Machine> {
        Ok(Machine {
            context: Pointer(options.context),
            apply: options.apply.ok_or_else(|| Failure::null("options->apply"))?,
            snapshot: options.snapshot.ok_or_else(|| Failure::null("options->snapshot"))?,
            restore: options.restore.ok_or_else(|| Failure::null("options->restore"))?,
            members: options.members,
            breakage: Arc::default(),
        })
    }

    /// Stops the replica as a panic of a Rust state does, but prints nothing. The callback has already returned, so the
    /// unwinding passes only Rust frames, up to where the replica catches it.
    fn break_down(&self, reason: String) -> ! {
        self.breakage.get_or_init(|| reason);
        std::panic::resume_unwind(Box::new(()))
    }
}

impl StateMachine for Machine {
    type Output = Vec<u8>;

    fn execute(&mut self, update: Update<'_>) -> Vec<u8> {
        let (sender, stamp) = (convert::id(update.sender), convert::stamp(update.stamp));
        let update = evensong_update_t { data: update.data.as_ptr().cast(), len: update.data.len(), sender, stamp };
        // SAFETY: the program has supplied this callback for this context, and the other arguments outlive the call.
        let applied = collect("apply", |result| unsafe { (self.apply)(self.context.get(), &raw const update, result) });
        applied.unwrap_or_else(|reason| self.break_down(reason))
    }

    fn set_members(&mut self, members: &[ReplicaId], stamp: Stamp) {
        let Some(callback) = self.members else { return };
        let (members, stamp) = (Vec::from_iter(members.iter().copied().map(convert::id)), convert::stamp(stamp));
        // SAFETY: the program has supplied this callback for this context, and the other arguments outlive the call.
        let call = || unsafe { callback(self.context.get(), members.as_ptr(), members.len(), &raw const stamp) };
        check("members", call).unwrap_or_else(|reason| self.break_down(reason));
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        // SAFETY: the program has supplied this callback for this context, and the buffer outlives the call.
        collect("snapshot", |buffer| unsafe { (self.snapshot)(self.context.get(), buffer) }).map_err(io::Error::other)
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        // SAFETY: the program has supplied this callback for this context, and the snapshot outlives the call.
        let call = || unsafe { (self.restore)(self.context.get(), snapshot.as_ptr().cast(), snapshot.len()) };
        check("restore", call).map_err(io::Error::other)
    }
}

/// Runs the callback with this name, and describes its failure.
fn check(name: &str, callback: impl FnOnce() -> c_int) -> std::result::Result<(), String> {
    match restricted(callback) {
        0 => Ok(()),
        1 => Err(format!("the {name} callback has returned 1, which is CS_OK, but only 0 means success")),
        code => Err(format!("the {name} callback has returned {code}")),
    }
}

/// As `check`, and returns what the callback has appended to its buffer.
fn collect(name: &str, callback: impl FnOnce(*mut evensong_buffer_t) -> c_int) -> std::result::Result<Vec<u8>, String> {
    let mut buffer = evensong_buffer_t { bytes: Vec::new(), is_incomplete: false };
    let checked = check(name, || callback(&raw mut buffer));
    match buffer.is_incomplete {
        true => Err(format!("evensong_buffer_append has failed in the {name} callback")),
        false => checked.map(|()| buffer.bytes),
    }
}

impl evensong_buffer_t {
    /// Any failure spoils the buffer, so that a callback which ignores it cannot pass on a part of its bytes.
    pub(crate) fn append(&mut self, bytes: Result<&[u8]>) -> Result<()> {
        let appended = bytes.and_then(|bytes| {
            let total = self.bytes.len().saturating_add(bytes.len());
            let failure =
                |_| Failure::new(cs_error_t::CS_ERR_NO_MEMORY, format!("there is no memory for {total} bytes"));
            self.bytes.try_reserve(bytes.len()).map_err(failure).map(|()| self.bytes.extend_from_slice(bytes))
        });
        self.is_incomplete |= appended.is_err();
        appended
    }
}

pub fn loss_handler(callback: evensong_loss_fn_t, context: Pointer) -> Result<impl FnMut(&Loss) -> OnLoss + Send> {
    let callback = callback.ok_or_else(|| Failure::null("options->loss"))?;
    Ok(move |loss: &Loss| {
        let (kind, absent, stamp) = match loss {
            Loss::StartsEmpty { absent } => (EVENSONG_LOSS_KIND_STARTS_EMPTY, *absent, Stamp::default()),
            Loss::Restarts { from, absent } => (EVENSONG_LOSS_KIND_RESTARTS, *absent, from.stamp()),
            Loss::Discards { adopted, .. } => (EVENSONG_LOSS_KIND_DISCARDS, 0, adopted.stamp()),
            _ => (0, 0, Stamp::default()),
        };
        let (absent, text) = (absent.try_into().unwrap_or(u32::MAX), failure::text(&loss.to_string()));
        let loss = evensong_loss_t { kind, absent, stamp: convert::stamp(stamp), text: text.as_ptr() };
        // SAFETY: the program has supplied this callback for this context, and the loss outlives the call.
        match restricted(|| unsafe { callback(context.get(), &raw const loss) }) {
            EVENSONG_LOSS_CONTINUE => OnLoss::Continue,
            _ => OnLoss::Stop,
        }
    })
}
