//! The handles of open checkpoints, event channels, lock resources and message queues. The four SA Forum services open
//! and close these in the same way, so they share one type, `Object`.

use std::sync::Arc;

use evensong_proto::saf::Op;
use evensong_proto::Status;
use evensong_runtime::arguments::{status, to_result};
use evensong_types::saais::*;

use crate::arguments::ensure;
use crate::session::{status_of, ApiId, Completion, Session};
use crate::table::{unique, Table};
use crate::{time, Result};

static OBJECTS: Table<Object> = Table::new();

type OpenCallback = Option<unsafe extern "C-unwind" fn(SaInvocationT, u64, SaAisErrorT)>;

#[derive(Clone)]
pub(crate) struct Object {
    pub session: Arc<Session>,
    /// The object's id. The client uses it as the handle, and requests to the daemon carry the same number.
    pub handle: u64,
    flags: u32,
}

impl Object {
    /// Creates an object with a new handle. It is not registered or opened yet.
    pub fn new(api: ApiId, session: u64, flags: u32, known_flags: u32) -> Result<Object> {
        ensure(flags & !known_flags == 0, Status::BadFlags)?;
        Ok(Object { session: Session::get(api, session)?, handle: unique(), flags })
    }

    pub fn get(api: ApiId, handle: u64) -> Result<Object> {
        OBJECTS.with(handle, |object| object.session.is(api).then(|| object.clone()).ok_or(Status::BadHandle))
    }

    /// Whether it was opened with this flag.
    pub fn has(&self, flag: impl Into<u32>) -> bool {
        self.flags & flag.into() != 0
    }

    /// Opens the object with `op`. The call is asynchronous if the client gave an `invocation`, the id by which the
    /// client matches the callback to this call. The handle is registered first, because another thread may dispatch an
    /// event for it before the call returns.
    pub fn open(&self, op: Op, invocation: Option<SaInvocationT>, callback: OpenCallback) -> Result<u64> {
        self.open_then(op, invocation, callback, |_, result| result)
    }

    /// Like `open`, but `finish` may make further calls and replace the result before the client sees it.
    pub fn open_then(
        &self,
        op: Op,
        invocation: Option<SaInvocationT>,
        callback: OpenCallback,
        finish: impl Fn(&Object, Result) -> Result + Send + 'static,
    ) -> Result<u64> {
        ensure(invocation.is_none() || callback.is_some(), Status::Init)?;
        let handle = OBJECTS.insert(self.handle, self.clone())?;
        let result = if let Some((invocation, callback)) = invocation.zip(callback) {
            let completion: Completion = Box::new(move |_, event| {
                let result = to_result(status_of(&event));
                Some(Box::new(move |_, _| {
                    let error = status(|| {
                        let object = OBJECTS.with(handle, |object| Ok(object.clone()))?;
                        finish(&object, result).inspect_err(|_| OBJECTS.discard(handle))
                    });
                    let opened = if error == Status::Ok { handle } else { 0 };
                    // SAFETY: the client supplied the callback.
                    unsafe { callback(invocation, opened, SaAisErrorT::from_status(error)) }
                }))
            });
            self.session.submit(op, completion)
        } else {
            finish(self, self.session.run(op))
        };
        result.map(|()| handle).inspect_err(|_| OBJECTS.discard(handle))
    }
}

/// Closes an object. The handle is released even if the daemon reports an error, except for `SA_AIS_ERR_TRY_AGAIN`.
pub fn close(api: ApiId, handle: u64) -> Result {
    let session = Object::get(api, handle)?.session;
    let result = session.run(Op::Close { handle });
    if result != Err(Status::TryAgain) {
        OBJECTS.discard(handle);
        session.api.release(&|object| object.handle == handle);
    }
    result
}

pub fn set_retention(api: ApiId, handle: u64, retention: SaTimeT) -> Result {
    Object::get(api, handle)?.session.run(Op::SetRetention { handle, retention: time::duration(retention)? })
}

pub(crate) fn release_all(session: &Arc<Session>) {
    let is_closed = |object: &Object| Arc::ptr_eq(&object.session, session);
    OBJECTS.discard_if(is_closed);
    session.api.release(&is_closed);
}
