//! `evs.h` as openais had it, 2005 to 0.80.

mod address;
mod callbacks;
mod types;

use evensong_proto::Status;

use crate::Mode;

pub use address::evs_address;
pub use callbacks::{evs_callbacks_t, evs_confchg_fn_t, evs_deliver_fn_t};
pub use types::{evs_dispatch_t, evs_error_t};

/// What a dispatch answers when its handle was finalized meanwhile.
pub const FINALIZED: Status = Status::Ok;

/// The mode of a C value; values that mean nothing act as blocking, as in the original.
pub fn mode(number: u32) -> Mode {
    match number {
        0 => Mode::One,
        1 => Mode::All,
        _ => Mode::Blocking,
    }
}
