//! One token rotation, as a node observed it.

use evensong_proto::ids::NodeId;

use super::Loss;
use crate::time::Span;

/// The input of a congestion controller.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rotation {
    pub took: Span,
    /// The most of that time for which the representative may have held the token.
    pub hold: Span,
    /// Counts rotations, equally on all members.
    pub number: u32,
    pub load: RotationLoad,
    /// Frames of the previous rotation that have still not arrived.
    pub loss: Loss,
    /// All members have the frames of earlier rotations.
    pub lossless: bool,
    /// A light sender is expected to wait for a heavy one.
    pub shared: bool,
    /// Its large visits were relayed.
    pub relayed: bool,
}

/// The new frames of one rotation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RotationLoad {
    /// Frames of all nodes, of this node, and of the largest visit.
    pub frames: u32,
    pub own: u32,
    pub largest: u32,
    /// Other nodes that compete for the window.
    pub competitors: u32,
    /// Bytes that arrived: of all visits, of this node's, and of the largest other one.
    pub bytes: u64,
    pub own_bytes: u64,
    pub other_bytes: u64,
}

impl RotationLoad {
    /// Sums up a rotation of `frames` frames. `received` lists the origin, frames and bytes of the runs that arrived,
    /// in ring order or its reverse. `share` is this node's allowance per visit.
    pub fn of(me: NodeId, frames: u32, received: impl Iterator<Item = (NodeId, u32, u64)>, share: u32) -> RotationLoad {
        let (mut load, mut seen) = (RotationLoad::default(), 0);
        let mut runs = received.peekable();
        while let Some((origin, mut visit, mut bytes)) = runs.next() {
            while let Some(run) = runs.next_if(|run| run.0 == origin) {
                (visit, bytes) = (visit + run.1, bytes + run.2);
            }
            (seen, load.bytes, load.largest) = (seen + visit, load.bytes + bytes, load.largest.max(visit));
            if origin == me {
                (load.own, load.own_bytes) = (load.own + visit, load.own_bytes.max(bytes));
            } else {
                load.competitors += u32::from(visit > share / 4);
                load.other_bytes = load.other_bytes.max(bytes);
            }
        }
        load.frames = frames.max(seen);
        // The origin of lost frames is unknown.
        load.largest += (load.frames - seen) / load.competitors.max(1);
        load
    }
}
