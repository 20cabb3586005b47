//! The replicated state of an election.
//!
//! Every update is a candidacy, whatever its bytes. Snapshots are stored, so their format is permanent. A snapshot is
//! empty if there is no leader. Otherwise it has five little-endian 64-bit fields: the leader's node, pid and
//! incarnation, and its token's history and position.

use std::io;

use crate::{ReplicaId, Stamp, StateMachine, Update};

pub const CANDIDACY: &[u8] = b"candidacy";

/// The leader and its token.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Office(Option<(ReplicaId, Stamp)>);

impl Office {
    pub fn holder(&self) -> Option<(ReplicaId, Stamp)> {
        self.0
    }
}

impl StateMachine for Office {
    type Output = ();

    /// The first candidacy in the order wins, and its place in the order is its token.
    fn execute(&mut self, update: Update<'_>) {
        self.0.get_or_insert((update.sender, update.stamp));
    }

    /// Deposes a leader that has departed. It also deposes one from an earlier history, because a lost update may have
    /// elected a successor with a greater token.
    fn set_members(&mut self, members: &[ReplicaId], stamp: Stamp) {
        self.0.take_if(|(leader, token)| !members.contains(leader) || token.history != stamp.history);
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        let fields = |(id, token): (ReplicaId, Stamp)| {
            [id.node.into(), id.pid.into(), id.incarnation, token.history, token.position]
        };
        Ok(self.0.into_iter().flat_map(fields).flat_map(u64::to_le_bytes).collect())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        let (fields, rest) = snapshot.as_chunks();
        let narrow = |field| u32::try_from(field).map_err(io::Error::other);
        self.0 = match (&Vec::from_iter(fields.iter().copied().map(u64::from_le_bytes))[..], rest) {
            ([], []) => None,
            (&[node, pid, incarnation, history, position], []) => {
                Some((ReplicaId { node: narrow(node)?, pid: narrow(pid)?, incarnation }, Stamp { history, position }))
            }
            _ => return Err(io::Error::other("not a snapshot of an election")),
        };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_snapshot_of_release_0_4_0_is_read_and_written_and_any_other_length_is_refused() {
        let snapshot = Vec::from_iter((1..=5).flat_map(u64::to_le_bytes));
        let holder = (ReplicaId { node: 1, pid: 2, incarnation: 3 }, Stamp { history: 4, position: 5 });
        let mut office = Office::default();
        assert!(office.load(snapshot.clone()).is_ok());
        assert!((1..snapshot.len()).all(|len| office.load(snapshot[..len].to_vec()).is_err()));
        assert_eq!((office.holder(), office.save().expect("a snapshot")), (Some(holder), snapshot));
    }
}
