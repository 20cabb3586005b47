//! Sending cpg messages, with fragmentation and reassembly of those above the atomic size.

mod assembly;
mod send;

pub use assembly::{Assembly, Piece};
pub use send::{send_atomic, Fragmenter};
