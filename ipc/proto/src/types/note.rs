//! Notes: short datagrams between two members of a cpg group, which replicas use for their acknowledgements.
//!
//! A note does not wait for the token. It may be lost, and it may overtake or fall behind any other event.

use crate::ids::NodeId;

/// The most bytes in a note.
pub const NOTE_MAX: usize = 32;

/// A note, with the process at its other end: the addressee in a request, and the sender in an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The node of that process.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
    /// At most [`NOTE_MAX`] bytes.
    pub data: Vec<u8>,
}
