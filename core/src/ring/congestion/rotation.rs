//! The measurements of one token rotation, which are the input of the congestion controllers. A *visit* is one stay of
//! the token at a node.

use evensong_proto::ids::NodeId;

use super::Loss;
use crate::time::Span;

/// A visit with at least this many frames is *large*.
pub const LARGE_VISIT: u32 = 3;

/// The input of a congestion controller.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rotation {
    /// The duration of the rotation, without a hold at this node.
    pub took: Span,
    /// An upper bound of the time within `took` for which another member held the token of the idle ring.
    pub hold: Span,
    /// The time within `took` for which the token rested at senders. Their frames drained meanwhile.
    pub rested: Span,
    /// The number of the rotation, which is the same on all members.
    pub number: u32,
    pub load: RotationLoad,
    /// Frames of the previous rotation that have still not arrived.
    pub loss: Loss,
    /// Whether all members have the frames of earlier rotations.
    pub lossless: bool,
    /// Whether a light sender, which needs low latency, is expected to wait behind a heavy one.
    pub shared: bool,
    /// Whether large visits were relayed from member to member instead of being sent to all (see `ring::relay`).
    pub relayed: bool,
    /// Whether the token travelled ahead of new frames, so that `load` is that of the rotation before (see
    /// `ring::overlap`).
    pub overlapped: bool,
}

/// The new frames of one rotation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RotationLoad {
    /// Frames of all nodes, including lost ones.
    pub frames: u32,
    /// Frames of this node.
    pub own: u32,
    /// Frames of the largest visit, including an estimate of its lost ones.
    pub largest: u32,
    /// The number of large visits.
    pub large_visits: u32,
    /// The number of other nodes that compete for the window. A node competes if it has sent more than a quarter of the
    /// frames that this node may send per visit.
    pub competitors: u32,
    /// Bytes that arrived, of all visits.
    pub bytes: u64,
    /// Bytes of this node's visit.
    pub own_bytes: u64,
    /// Bytes that arrived of the largest visit among the other nodes.
    pub other_bytes: u64,
}

impl RotationLoad {
    /// Sums up a rotation of `frames` frames. `received` lists the batches that arrived as (origin, frames, bytes), in
    /// ring order or its reverse. `share` is the number of frames that this node may send per visit.
    pub fn of(me: NodeId, frames: u32, received: impl Iterator<Item = (NodeId, u32, u64)>, share: u32) -> RotationLoad {
        let mut load = RotationLoad::default();
        let mut seen = 0;
        let mut runs = received.peekable();
        while let Some((origin, mut visit, mut bytes)) = runs.next() {
            while let Some((_, frames, more_bytes)) = runs.next_if(|(next, ..)| *next == origin) {
                visit += frames;
                bytes += more_bytes;
            }
            seen += visit;
            load.bytes += bytes;
            load.largest = load.largest.max(visit);
            load.large_visits += u32::from(visit >= LARGE_VISIT);
            if origin == me {
                load.own += visit;
                load.own_bytes = load.own_bytes.max(bytes);
            } else {
                load.competitors += u32::from(visit > share / 4);
                load.other_bytes = load.other_bytes.max(bytes);
            }
        }
        load.frames = frames.max(seen);
        // The senders of lost frames are unknown, so assume that each competitor sent an equal part of them.
        load.largest += (load.frames - seen) / load.competitors.max(1);
        load
    }
}
