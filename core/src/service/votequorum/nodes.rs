//! Every node that was ever heard of, with what it said about itself.

use evensong_proto::ids::NodeId;

use super::decision::Votes;

/// Bits of `flags` in a node's message about itself.
pub mod flag {
    /// It has quorum.
    pub const QUORATE: u32 = 1;
    /// It is about to leave for good.
    pub const LEAVING: u32 = 2;
    /// It waits until all were there once.
    pub const WAITING: u32 = 4;
    /// It has never been with others.
    pub const FIRST: u32 = 8;
    /// A quorum device is registered on it.
    pub const DEVICE: u32 = 16;
    /// The device gives signs of life.
    pub const DEVICE_ALIVE: u32 = 32;
    /// The device votes for this node's partition.
    pub const DEVICE_VOTES: u32 = 64;
    /// A partition whose device votes for it has quorum, however few it is.
    pub const DEVICE_WINS: u32 = 128;
    /// All about the device.
    pub const OF_DEVICE: u32 = DEVICE | DEVICE_ALIVE | DEVICE_VOTES | DEVICE_WINS;
}

/// Most nodes that are remembered; one that is gone makes room for a new one.
const NODES_MAX: usize = 386;

/// Where a node is; the numbers are `VOTEQUORUM_NODESTATE_*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u32)]
pub enum State {
    /// On this ring.
    Member = 1,
    /// Gone.
    Dead = 2,
    /// Said that it leaves.
    Leaving = 3,
}

/// One node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Known {
    /// The node.
    pub node: NodeId,
    /// Where it is.
    pub state: State,
    /// Its votes.
    pub votes: u32,
    /// How many votes it expects in the whole cluster.
    pub expected: u32,
    /// What it said, [`flag`].
    pub flags: u32,
}

/// All nodes; this one is always among them.
#[derive(Clone, Debug)]
pub struct Nodes {
    me: NodeId,
    list: Vec<Known>,
}

impl Nodes {
    /// This node by itself.
    pub fn new(me: NodeId) -> Nodes {
        Nodes { me, list: vec![Known { node: me, state: State::Member, votes: 1, expected: 0, flags: flag::FIRST }] }
    }

    /// All of them, in the order that clients are told.
    pub fn iter(&self) -> impl Iterator<Item = &Known> {
        self.list.iter()
    }

    /// Those that vote.
    pub fn members(&self) -> impl Iterator<Item = &Known> {
        self.list.iter().filter(|known| known.state == State::Member)
    }

    /// Those that vote.
    pub fn members_mut(&mut self) -> impl Iterator<Item = &mut Known> {
        self.list.iter_mut().filter(|known| known.state == State::Member)
    }

    /// A node.
    pub fn get(&self, node: NodeId) -> Option<&Known> {
        self.list.iter().find(|known| known.node == node)
    }

    /// A node.
    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Known> {
        self.list.iter_mut().find(|known| known.node == node)
    }

    /// This node.
    pub fn me(&self) -> &Known {
        self.get(self.me).expect("it is put in first and never taken out")
    }

    /// This node.
    pub fn me_mut(&mut self) -> &mut Known {
        let me = self.me;
        self.get_mut(me).expect("it is put in first and never taken out")
    }

    /// A node, which is new if it was not heard of. The original puts one with the highest id so
    /// far before the last, not behind it, and programs get the list as it is.
    pub fn open(&mut self, node: NodeId) -> &mut Known {
        if let Some(at) = self.list.iter().position(|known| known.node == node) {
            return &mut self.list[at];
        }
        if self.list.len() >= NODES_MAX {
            // Rings are smaller than this, so one is gone.
            let gone = |known: &Known| known.state == State::Dead && known.node != self.me;
            if let Some(at) = self.list.iter().position(gone) {
                self.list.remove(at);
            }
        }
        let next = self.list.iter().position(|known| in_order(node) < in_order(known.node));
        let at = next.unwrap_or(self.list.len() - 1);
        self.list.insert(at, Known { node, state: State::Dead, votes: 0, expected: 0, flags: 0 });
        &mut self.list[at]
    }

    /// The votes of all members, and those of the device if it votes for this node.
    pub fn votes(&self, of_device: Option<u32>) -> Votes {
        let none = Votes { total: of_device.unwrap_or(0), voters: u32::from(of_device.is_some()), expected: 0 };
        self.members().fold(none, |votes, known| Votes {
            total: votes.total.saturating_add(known.votes),
            voters: votes.voters + 1,
            expected: votes.expected.max(known.expected),
        })
    }

    /// Lowest and highest id among the members.
    pub fn ends(&self) -> (NodeId, NodeId) {
        let ids = || self.members().map(|known| known.node).chain([self.me]);
        let lowest = ids().min_by_key(|node| in_order(*node)).unwrap_or(self.me);
        let highest = ids().max_by_key(|node| in_order(*node)).unwrap_or(self.me);
        (lowest, highest)
    }
}

/// The original compares ids as signed numbers; all members have to agree who is lowest.
fn in_order(node: NodeId) -> i32 {
    node.0.cast_signed()
}
