//! Cluster-wide ids of SA Forum calls and handles, and the version vector that records which calls a replica has
//! applied.

use evensong_proto::coded_struct;
use evensong_proto::ids::NodeId;

/// How many incarnations (daemon starts) of one node a version vector remembers.
const INCARNATIONS_MAX: usize = 64;

coded_struct! {
    /// Identifies a call, and the object, entry or lock that it created.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct Id {
        pub node: NodeId,
        /// Identifies one start of the daemon. It grows with each start, unless the stored ring sequence number was
        /// lost.
        pub incarnation: u64,
        pub number: u64,
    }
}

coded_struct! {
    /// An open handle.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct Handle { pub node: NodeId, pub session: u64, pub number: u64 }
}

coded_struct! {
    /// A call and its session.
    #[derive(Copy)]
    pub struct Call { pub id: Id, pub session: u64 }
}

impl Call {
    /// The caller's handle with this number.
    pub fn handle(self, number: u64) -> Handle {
        Handle { node: self.id.node, session: self.session, number }
    }
}

coded_struct! {
    /// A version vector: the last applied call of each daemon incarnation, sorted by node and incarnation. When
    /// partitions merge and one of them lacks an object, its vector shows why. If the vector contains the call that
    /// created the object, the partition has deleted the object. Otherwise it has never seen it.
    pub struct Seen { pub last: Vec<Id> }
}

impl Seen {
    fn find(&self, id: Id) -> Result<usize, usize> {
        self.last.binary_search_by_key(&(id.node, id.incarnation), |last| (last.node, last.incarnation))
    }

    pub fn contains(&self, id: Id) -> bool {
        self.find(id).is_ok_and(|at| self.last[at] >= id)
    }

    pub fn insert(&mut self, id: Id) {
        match self.find(id) {
            Ok(at) => self.last[at] = self.last[at].max(id),
            Err(at) => {
                self.last.insert(at, id);
                let oldest = self.last.partition_point(|last| last.node < id.node);
                // At the limit, forget the node's lowest incarnation, but never the one that was just inserted.
                if self.last.get(oldest + INCARNATIONS_MAX).is_some_and(|last| last.node == id.node) {
                    self.last.remove(oldest + usize::from(oldest == at));
                }
            }
        }
    }
}

/// Extends a hash chain. The result is never 0, which is the history hash of an unused replica.
pub fn chain(hash: u64, values: &[u64]) -> u64 {
    let step = |hash: u64, value: &u64| {
        let mixed = (hash ^ value).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        mixed ^ (mixed >> 29)
    };
    values.iter().fold(hash, step).max(1)
}
