//! Packing and fragmentation, as in corosync's totempg: small messages share a frame, and a large one spans several.
//!
//! A frame's payload is a list of *pieces*, each a complete message or a fragment. The frames of a fragmented message
//! form a *chain*, and are numbered so that a receiver notices a missing one. Integers are in the sender's byte order:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 2 | version, 0 |
//! | 2 | 2 | type, 0 |
//! | 4 | 1 | fragmented: 0 if the last message ends here, else this frame's number in the chain |
//! | 5 | 1 | continuation: 0 if the first message starts here, else `fragmented` of the previous frame |
//! | 6 | 2 | number n of pieces |
//! | 8 | 2n | their lengths |
//! | 8+2n | | the pieces, back to back |

mod assembler;
mod batch;
mod blocks;
mod packed;
mod packer;

pub(crate) use assembler::is_same;
pub use assembler::{Assembler, Chain, MessageLocation, ASSEMBLY_MAX};
pub use batch::Batch;
pub use blocks::Blocks;
pub use packed::{check_mcast, Packed};
pub use packer::{chain_payload, frames_for, next_fragment_number, Packer};

/// Size of the fixed part of a packed payload.
pub const PACK_HEADER: usize = 8;
/// The overhead of each piece: its length field.
pub const PIECE_COST: usize = 2;
/// The lower bound of a packer's limit on the payload size. A lower limit is raised to this value.
pub const PAYLOAD_MIN: usize = 64;
/// The largest payload of a frame: 64 KiB, less two frame headers, because recovery wraps the frame in another one. A
/// payload is below 64 KiB, so the length of any piece fits its 16-bit field.
pub const PAYLOAD_MAX: usize = 65446;

#[cfg(test)]
mod tests;
