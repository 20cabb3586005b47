//! Which nodes sent how much in a rotation.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use crate::time::{Instant, Span};

/// The most frames in a visit of a light sender.
const LIGHT_FRAMES: u32 = 2;
/// A short visit this soon after a long one is a gap in a flood, not a light sender.
const HEAVY_FOR: Span = Span::from_millis(100);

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
    /// A light sender was active while another node was heavy.
    pub light: bool,
}

/// Classifies the members of one ring as light or heavy senders.
#[derive(Debug, Default)]
pub struct Senders {
    heavy_until: BTreeMap<NodeId, Instant>,
}

impl Senders {
    /// Sums up a rotation of `frames` frames; `received` lists the origin and length of the runs that arrived,
    /// in ring order or its reverse. `share` is this node's allowance per visit.
    pub fn load(
        &mut self,
        me: NodeId,
        frames: u32,
        received: impl Iterator<Item = (NodeId, u32)>,
        share: u32,
        now: Instant,
    ) -> Load {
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
            if visit > LIGHT_FRAMES {
                self.heavy_until.insert(origin, now.after(HEAVY_FOR));
            } else {
                load.light |= self.heavy_until.get(&origin).is_none_or(|until| *until < now);
            }
        }
        load.light = load.light && self.heavy_until.values().any(|until| *until >= now);
        load.frames = frames.max(seen);
        // The origin of lost frames is unknown.
        load.largest += (load.frames - seen) / load.competitors.max(1);
        load
    }
}
