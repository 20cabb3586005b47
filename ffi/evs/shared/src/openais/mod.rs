//! The types and dispatch conventions of `evs.h` in openais, from June 2005 to 0.80.

mod address;
mod callbacks;
mod types;

use evensong_proto::Status;

use crate::Mode;

pub use address::evs_address;
pub use callbacks::{evs_callbacks_t, evs_confchg_fn_t, evs_deliver_fn_t};
pub use types::{evs_dispatch_t, evs_error_t};

/// The result of a dispatch call whose handle is finalized during the call.
pub const FINALIZED: Status = Status::Ok;

/// Converts an `evs_dispatch_t` value. Unknown values act as blocking, as in openais.
pub fn mode(number: u32) -> Mode {
    match number {
        0 => Mode::One,
        1 => Mode::All,
        _ => Mode::Blocking,
    }
}
