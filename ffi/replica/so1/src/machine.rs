//! The state machine and the loss handler that call a C program's callbacks.

use std::ffi::{c_int, c_void};
use std::io::{self, Read};
use std::num::NonZeroUsize;
use std::sync::{Arc, OnceLock};

use evensong_client::{Loss, OnLoss, ReplicaId, SnapshotReader, Stamp, StateMachine, Update};

use crate::buffer::{Buffer, Sink};
use crate::convert;
use crate::entry::restricted;
use crate::failure::{self, Failure, Result};
use crate::mapping::Mapping;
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
    digest: evensong_digest_fn_t,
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
            digest: options.digest,
            breakage: Arc::default(),
        })
    }

    /// Stops the replica as a panic of a Rust state does, but prints nothing. The callback has already returned, so the
    /// unwinding passes only Rust frames, up to where the replica catches it.
    fn break_down(&self, reason: &io::Error, at: Stamp) -> ! {
        self.breakage.get_or_init(|| format!("at position {at} {reason}"));
        std::panic::resume_unwind(Box::new(()))
    }

    fn take_snapshot(&self, sink: Sink<'_>) -> io::Result<()> {
        // SAFETY: the program has supplied this callback for this context, and the buffer outlives the call.
        collect("snapshot", sink, |buffer| unsafe { (self.snapshot)(self.context.get(), buffer) })
    }

    /// # Safety
    /// `data` has `len` readable bytes.
    unsafe fn restore_from(&mut self, data: *const c_void, len: usize) -> io::Result<()> {
        // SAFETY: the program has supplied this callback for this context, and the caller guarantees the bytes.
        check("restore", || unsafe { (self.restore)(self.context.get(), data, len) })
    }
}

impl StateMachine for Machine {
    type Output = Vec<u8>;

    fn execute(&mut self, update: Update<'_>) -> Vec<u8> {
        let sender = convert::id(update.sender);
        let at = update.stamp;
        let stamp = convert::stamp(at);
        let update = evensong_update_t {
            data: update.data.as_ptr().cast(),
            len: update.data.len(),
            sender,
            stamp,
            program_version: update.program_version,
            reserved: 0,
        };
        let mut output = Vec::new();
        let applied = collect("apply", Sink::Memory(&mut output), |result| {
            // SAFETY: the program has supplied this callback for this context, and the other arguments outlive the
            // call.
            unsafe { (self.apply)(self.context.get(), &raw const update, result) }
        });
        if let Err(reason) = applied {
            self.break_down(&reason, at);
        }
        output
    }

    fn set_members(&mut self, members: &[ReplicaId], at: Stamp) {
        let Some(callback) = self.members else { return };
        let members = Vec::from_iter(members.iter().copied().map(convert::id));
        let stamp = convert::stamp(at);
        // SAFETY: the program has supplied this callback for this context, and the other arguments outlive the call.
        let call = || unsafe { callback(self.context.get(), members.as_ptr(), members.len(), &raw const stamp) };
        check("members", call).unwrap_or_else(|reason| self.break_down(&reason, at));
    }

    fn state_digest(&self) -> Option<u64> {
        let callback = self.digest?;
        let mut digest = 0;
        // SAFETY: the program has supplied this callback for this context, and the digest outlives the call.
        check("digest", || unsafe { callback(self.context.get(), &raw mut digest) }).ok()?;
        Some(digest)
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        let mut snapshot = Vec::new();
        self.take_snapshot(Sink::Memory(&mut snapshot))?;
        Ok(snapshot)
    }

    fn save_to(&self, out: &mut dyn io::Write) -> io::Result<()> {
        self.take_snapshot(Sink::File(out))
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        // SAFETY: the vector has these bytes, and outlives the call.
        unsafe { self.restore_from(snapshot.as_ptr().cast(), snapshot.len()) }
    }

    fn load_from(&mut self, snapshot: &mut SnapshotReader) -> io::Result<()> {
        let size = snapshot.size();
        let Ok(len) = usize::try_from(size) else {
            return Err(io::Error::other(format!("the snapshot of {size} bytes exceeds this program's address space")));
        };
        // An empty range cannot be mapped.
        if let (Some(file), Some(mapped_len)) = (snapshot.file(), NonZeroUsize::new(len)) {
            let mapping = Mapping::new(file, mapped_len)?;
            // SAFETY: the mapping has these bytes, and outlives the call.
            return unsafe { self.restore_from(mapping.start(), len) };
        }
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(len)?;
        snapshot.read_to_end(&mut bytes)?;
        self.load(bytes)
    }
}

/// Runs the callback with this name, and describes its failure.
fn check(name: &str, callback: impl FnOnce() -> c_int) -> io::Result<()> {
    let text = match restricted(callback) {
        0 => return Ok(()),
        1 => format!("the {name} callback has returned 1, which is CS_OK, but only 0 means success"),
        code => format!("the {name} callback has returned {code}"),
    };
    Err(io::Error::other(text))
}

/// As `check`, for a callback that appends to `sink`. A failed append is the cause of whatever the callback returns.
fn collect(name: &str, sink: Sink<'_>, callback: impl FnOnce(*mut evensong_buffer_t) -> c_int) -> io::Result<()> {
    let mut buffer = evensong_buffer_t(Buffer::new(sink));
    let checked = check(name, || callback(&raw mut buffer));
    buffer.0.finish(name)?;
    checked
}

pub fn loss_handler(callback: evensong_loss_fn_t, context: Pointer) -> Result<impl FnMut(&Loss) -> OnLoss + Send> {
    let callback = callback.ok_or_else(|| Failure::null("options->loss"))?;
    Ok(move |loss: &Loss| {
        let (kind, absent, stamp) = match loss {
            Loss::StartsEmpty { absent } => (EVENSONG_LOSS_KIND_STARTS_EMPTY, *absent, Stamp::default()),
            Loss::Restarts { from, absent } => (EVENSONG_LOSS_KIND_RESTARTS, *absent, from.stamp()),
            Loss::Discards { adopted, .. } => (EVENSONG_LOSS_KIND_DISCARDS, 0, adopted.stamp()),
            Loss::Recovered { from } => (EVENSONG_LOSS_KIND_RECOVERED, 0, from.stamp()),
            _ => (0, 0, Stamp::default()),
        };
        let absent = absent.try_into().unwrap_or(u32::MAX);
        let text = failure::text(&loss.to_string());
        let loss = evensong_loss_t { kind, absent, stamp: convert::stamp(stamp), text: text.as_ptr() };
        // SAFETY: the program has supplied this callback for this context, and the loss outlives the call.
        match restricted(|| unsafe { callback(context.get(), &raw const loss) }) {
            EVENSONG_LOSS_CONTINUE => OnLoss::Continue,
            _ => OnLoss::Stop,
        }
    })
}
