//! How much the nodes sent in a rotation.

use evensong_proto::ids::NodeId;

/// The new frames of one rotation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Frames of all nodes.
    pub frames: u32,
    /// Frames of this node.
    pub own: u32,
    /// Frames of the largest visit.
    pub largest: u32,
    /// Other nodes that compete for the window.
    pub competitors: u32,
}

impl Load {
    /// Sums up a rotation of `frames` frames; `received` lists the origin and length of the runs that arrived,
    /// in ring order or its reverse. `share` is this node's allowance per visit.
    pub fn of(me: NodeId, frames: u32, received: impl Iterator<Item = (NodeId, u32)>, share: u32) -> Load {
        let (mut load, mut seen) = (Load::default(), 0);
        let mut runs = received.peekable();
        while let Some((origin, mut visit)) = runs.next() {
            while let Some((_, more)) = runs.next_if(|(other, _)| *other == origin) {
                visit += more;
            }
            seen += visit;
            load.largest = load.largest.max(visit);
            if origin == me {
                load.own += visit;
            } else if visit > share / 4 {
                load.competitors += 1;
            }
        }
        load.frames = frames.max(seen);
        // The origin of lost frames is unknown.
        load.largest += (load.frames - seen) / load.competitors.max(1);
        load
    }
}
