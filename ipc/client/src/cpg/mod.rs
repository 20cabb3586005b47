//! Sending cpg messages, with fragmentation and reassembly of those above the atomic size.

mod assembly;
mod buffers;
mod offer;
mod send;

pub use assembly::{Assembly, Piece};
pub use buffers::{SharedBuffer, SharedBuffers};
pub use offer::send_in_place;
pub use send::{send_atomic, Fragmenter};
