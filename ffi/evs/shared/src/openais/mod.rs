//! `evs.h` as openais had it, 2005 to 0.80.

mod address;
mod callbacks;
mod types;

use evensong_proto::Status;

use crate::Extent;

pub use address::evs_address;
pub use callbacks::{evs_callbacks_t, evs_confchg_fn_t, evs_deliver_fn_t};
pub use types::{evs_dispatch_t, evs_error_t};

/// What a dispatch answers when its handle was finalized meanwhile.
pub const FINALIZED: Status = Status::Ok;

/// The extent of a C value; values that mean nothing act as blocking, as in the original.
pub fn extent(number: u32) -> Extent {
    match number {
        0 => Extent::One,
        1 => Extent::All,
        _ => Extent::Blocking,
    }
}
