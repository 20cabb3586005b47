//! The vote table: the nodes that have sent a nodeinfo message, whether or not they are still members, and the votes of
//! the quorum device.

use evensong_proto::ids::NodeId;

/// Bits of `flags` in a nodeinfo message.
pub mod flag {
    pub const QUORATE: u32 = 1;
    /// The node is shutting down with `allow_downscale`.
    pub const LEAVING: u32 = 2;
    /// `wait_for_all` withholds quorum.
    pub const WAITING: u32 = 4;
    /// The node has been alone since it started.
    pub const FIRST: u32 = 8;
    /// A quorum device is registered on the node.
    pub const DEVICE: u32 = 16;
    /// The device has called `votequorum_qdevice_poll` within its timeout.
    pub const DEVICE_ALIVE: u32 = 32;
    /// The device votes for the node's ring.
    pub const DEVICE_VOTES: u32 = 64;
    /// `master_wins`: the device's vote alone grants quorum.
    pub const DEVICE_WINS: u32 = 128;
    /// The device has published extra information.
    pub const DEVICE_EXTRA: u32 = 256;
    /// All bits that describe the device.
    pub const OF_DEVICE: u32 = DEVICE | DEVICE_ALIVE | DEVICE_VOTES | DEVICE_WINS | DEVICE_EXTRA;
}

/// The node id that denotes the quorum device in messages and requests.
pub const DEVICE_ID: NodeId = NodeId(0);
/// The size of the table, two more than the largest ring. When it is full, a new node replaces a dead one.
const NODES_MAX: usize = 386;

/// `VOTEQUORUM_NODESTATE_*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u32)]
pub enum Presence {
    Member = 1,
    Dead = 2,
    Leaving = 3,
}

/// A row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Voter {
    pub node: NodeId,
    pub presence: Presence,
    pub votes: u32,
    pub expected: u32,
    /// The [`flag`] bits of its last nodeinfo message.
    pub flags: u32,
}

/// The vote totals of a ring.
#[derive(Clone, Copy, Debug)]
pub struct Votes {
    pub total: u32,
    /// The number of members, plus one if the device is counted.
    pub voters: u32,
    /// The highest expected votes of any member.
    pub expected: u32,
}

impl Votes {
    /// A copy with other expected votes; 0 changes nothing.
    pub fn expecting(self, votes: u32) -> Votes {
        Votes { expected: if votes > 0 { votes } else { self.expected }, ..self }
    }

    /// The votes needed for quorum. With `two_node` and at most two voters, that is 1. Otherwise it is a majority of
    /// the expected or the present votes, whichever are more, but at least `least`.
    pub fn needed(self, least: u32, two_node: bool) -> u32 {
        if two_node && self.voters <= 2 {
            return 1;
        }
        (self.expected.max(self.total) / 2 + 1).max(least)
    }
}

/// The table. It always contains the local node.
#[derive(Clone, Debug)]
pub struct Nodes {
    me: NodeId,
    list: Vec<Voter>,
    /// The votes of the quorum device, cast or not.
    pub device_votes: u32,
}

impl Nodes {
    pub fn new(me: NodeId) -> Nodes {
        let local = Voter { node: me, presence: Presence::Member, votes: 1, expected: 0, flags: flag::FIRST };
        Nodes { me, list: vec![local], device_votes: 0 }
    }

    /// All nodes, in the order in which clients receive them.
    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.list.iter()
    }

    /// The nodes whose votes count.
    pub fn members(&self) -> impl Iterator<Item = &Voter> {
        self.list.iter().filter(|voter| voter.presence == Presence::Member)
    }

    /// Whether a member has all of these flags.
    pub fn any_member(&self, flags: u32) -> bool {
        self.members().any(|voter| voter.flags & flags == flags)
    }

    pub fn get(&self, node: NodeId) -> Option<&Voter> {
        self.list.iter().find(|voter| voter.node == node)
    }

    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Voter> {
        self.list.iter_mut().find(|voter| voter.node == node)
    }

    pub fn me(&self) -> &Voter {
        self.get(self.me).expect("the local node must be in the list")
    }

    pub fn me_mut(&mut self) -> &mut Voter {
        self.get_mut(self.me).expect("the local node must be in the list")
    }

    /// Records a nodeinfo message, and returns true if the votes must be recounted. If `expected` is `None`, the node's
    /// expected votes stay unchanged.
    pub fn update(&mut self, node: NodeId, votes: u32, expected: Option<u32>, flags: u32) -> bool {
        let own = node == self.me;
        let at = self.list.iter().position(|voter| voter.node == node).unwrap_or_else(|| self.insert(node));
        let old = self.list[at];
        let presence = if flags & flag::LEAVING != 0 { Presence::Leaving } else { Presence::Member };
        // The local node ignores the flags in its own message, because they may have changed since it sent that
        // message.
        let flags = if own { old.flags } else { flags };
        self.list[at] = Voter { node, presence, votes, expected: expected.unwrap_or(old.expected), flags };
        own || flags & flag::FIRST != 0 || self.list[at] != old
    }

    /// Adds a node, initially as dead. The table is sorted, except that corosync inserts a new highest id before the
    /// last row. Clients see that order, so it is reproduced here.
    fn insert(&mut self, node: NodeId) -> usize {
        if self.list.len() >= NODES_MAX {
            // A ring is smaller than the table, so some node is dead.
            let is_dead = |voter: &Voter| voter.presence == Presence::Dead && voter.node != self.me;
            if let Some(at) = self.list.iter().position(is_dead) {
                self.list.remove(at);
            }
        }
        let next = self.list.iter().position(|voter| sort_key(node) < sort_key(voter.node));
        let at = next.unwrap_or(self.list.len() - 1);
        self.list.insert(at, Voter { node, presence: Presence::Dead, votes: 0, expected: 0, flags: 0 });
        at
    }

    pub fn mark_dead(&mut self, nodes: &[NodeId]) {
        for voter in self.list.iter_mut().filter(|voter| nodes.contains(&voter.node)) {
            voter.presence = Presence::Dead;
        }
    }

    /// Sets the votes of a node or of the device and returns the old ones; `None` for an unknown node.
    pub fn replace_votes(&mut self, node: NodeId, votes: u32) -> Option<u32> {
        let place = if node == DEVICE_ID { &mut self.device_votes } else { &mut self.get_mut(node)?.votes };
        Some(std::mem::replace(place, votes))
    }

    /// Sets the expected votes of all members; 0 changes nothing.
    pub fn expect(&mut self, votes: u32) {
        for voter in self.list.iter_mut().filter(|voter| votes > 0 && voter.presence == Presence::Member) {
            voter.expected = votes;
        }
    }

    pub fn votes(&self, with_device: bool) -> Votes {
        let voters = u32::from(with_device);
        self.members().fold(Votes { total: voters * self.device_votes, voters, expected: 0 }, |sum, voter| Votes {
            total: sum.total.saturating_add(voter.votes),
            voters: sum.voters + 1,
            expected: sum.expected.max(voter.expected),
        })
    }

    /// The lowest and highest id among the members.
    pub fn id_range(&self) -> (NodeId, NodeId) {
        let ids = || self.members().map(|voter| voter.node).chain([self.me]);
        let lowest = ids().min_by_key(|node| sort_key(*node)).unwrap_or(self.me);
        let highest = ids().max_by_key(|node| sort_key(*node)).unwrap_or(self.me);
        (lowest, highest)
    }
}

/// Corosync compares ids as signed numbers, and all members must agree on the lowest.
fn sort_key(node: NodeId) -> i32 {
    node.0.cast_signed()
}
