//! Errors: their codes, and the text of each thread's last one.

use std::borrow::Cow;
use std::cell::Cell;
use std::ffi::c_char;

use evensong_client::{Error, Wait};
use evensong_types::cs_error_t;

use crate::types::EVENSONG_REPLICA_TEXT_SIZE;

pub type Result<T> = std::result::Result<T, Failure>;
pub type Text = [c_char; EVENSONG_REPLICA_TEXT_SIZE];

/// The reason with which `evensong_replica_finalize` stops a replica.
pub const FINALIZED: &str = "the handle was finalized";
pub const PANICKED: &str = "an internal error has occurred: finalize the handle, and report the error";

thread_local! {
    /// It has no destructor, so it needs no memory from the heap and does not keep the library loaded.
    static LAST: Cell<Text> = const { Cell::new([0; EVENSONG_REPLICA_TEXT_SIZE]) };
}

pub struct Failure {
    pub code: cs_error_t,
    pub text: Cow<'static, str>,
}

impl Failure {
    pub fn new(code: cs_error_t, text: impl Into<Cow<'static, str>>) -> Failure {
        Failure { code, text: text.into() }
    }

    pub fn invalid(text: impl Into<Cow<'static, str>>) -> Failure {
        Failure::new(cs_error_t::CS_ERR_INVALID_PARAM, text)
    }

    pub fn null(name: &str) -> Failure {
        Failure::invalid(format!("{name} is NULL, but is required"))
    }

    pub fn finalized() -> Failure {
        Failure::new(cs_error_t::CS_ERR_BAD_HANDLE, FINALIZED)
    }

    /// Makes this the thread's last error, and returns its code.
    pub fn publish(&self) -> cs_error_t {
        LAST.set(text(&self.text));
        self.code
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let code = match error {
            // No other error may have this code, because it alone means that an update may have been applied.
            Error::UnknownOutcome => cs_error_t::CS_ERR_TIMEOUT,
            Error::Unavailable(Wait::AbsentNodes(_)) => {
                // The remedy names the Rust method.
                let text = error.to_string().replace("stop_waiting", "evensong_replica_stop_waiting");
                return Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, text);
            }
            Error::Unavailable(_) | Error::Transfer(_) => cs_error_t::CS_ERR_TRY_AGAIN,
            Error::Timeout => {
                let text = "the local daemon or its ring has not answered in time: check `evensong status`";
                return Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, text);
            }
            Error::Full => {
                let text = "4096 calls or 16 MiB of updates are outstanding: dispatch, and then try again";
                return Failure::new(cs_error_t::CS_ERR_TRY_AGAIN, text);
            }
            Error::NoDaemon(_) => {
                let text = format!("{error}; this library does not work with corosync's daemon");
                return Failure::new(cs_error_t::CS_ERR_LIBRARY, text);
            }
            Error::Stopped(FINALIZED) => return Failure::finalized(),
            Error::Lost(_) => {
                let text = format!("{error}; the loss callback has not returned EVENSONG_LOSS_CONTINUE");
                return Failure::new(cs_error_t::CS_ERR_FAILED_OPERATION, text);
            }
            Error::Stopped(_) | Error::Storage(_) | Error::Foreign(_) | Error::Diverged(_) => {
                cs_error_t::CS_ERR_FAILED_OPERATION
            }
            Error::Incompatible | Error::TooOld { .. } => cs_error_t::CS_ERR_VERSION,
            Error::PermissionDenied | Error::Directory(_) => cs_error_t::CS_ERR_ACCESS,
            Error::Invalid(_) => cs_error_t::CS_ERR_INVALID_PARAM,
            Error::TooBig { .. } => cs_error_t::CS_ERR_TOO_BIG,
            Error::AlreadyJoined => cs_error_t::CS_ERR_EXIST,
            Error::UnknownSize => cs_error_t::CS_ERR_INIT,
            Error::Refused(_) => cs_error_t::CS_ERR_NO_RESOURCES,
            _ => cs_error_t::CS_ERR_LIBRARY,
        };
        Failure::new(code, error.to_string())
    }
}

/// The thread's last error, which lives as long as the thread.
pub fn last() -> *const c_char {
    LAST.with(|last| last.as_ptr().cast_const().cast())
}

/// Converts to a C string, and cuts off the characters that do not fit.
pub fn text(from: &str) -> Text {
    let mut text = [0; EVENSONG_REPLICA_TEXT_SIZE];
    let fitting = from.char_indices().take_while(|(at, character)| at + character.len_utf8() < text.len());
    let len = fitting.last().map_or(0, |(at, character)| at + character.len_utf8());
    for (to, byte) in text.iter_mut().zip(&from.as_bytes()[..len]) {
        *to = *byte as c_char;
    }
    text
}
