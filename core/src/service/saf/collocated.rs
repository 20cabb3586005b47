//! Enforces that a collocated checkpoint cannot be used before `saCkptActiveReplicaSet`.
//!
//! Version 1 of the replication protocol does not record the active replica in the replicated state. Each node
//! therefore keeps a local set of the checkpoints that have none. It clears that set at a membership change, because
//! another partition may then activate them.
//!
//! The set can lag behind an activation that has already returned on another node. So before a node rejects a call, it
//! sends a status query through the ring, and checks the set again when that is delivered.

use evensong_proto::saf::ckpt::{Op, ACTIVE_REPLICA, ACTIVE_REPLICA_WEAK, COLLOCATED};
use evensong_proto::saf::{self, Kind};

use super::ckpt;
use super::id::{Call, Handle};
use super::local::Local;
use super::outcome::Applied;
use super::store::Store;

/// Applies a checkpoint call, and updates the set of checkpoints without an active replica.
pub fn apply(store: &mut Store, call: Call, op: Op, local: &mut Local) -> Applied {
    // A checkpoint counts as collocated only if it has `COLLOCATED`, one of the two `ACTIVE_REPLICA` flags, and no
    // other flag. That exempts the checkpoints of `libSaCkpt.so.1`, which carry an additional flag. They must be exempt
    // because that library reads and writes a checkpoint while it opens it, before the client can set a replica active.
    let is_collocated = matches!(&op, Op::Open { create: Some(attributes), .. }
        if matches!(attributes.flags ^ COLLOCATED, ACTIVE_REPLICA | ACTIVE_REPLICA_WEAK));
    let activated = if let Op::SetActiveReplica { handle } = op { Some(call.handle(handle)) } else { None };
    let progress = ckpt::apply(store, call, op, local)?;
    let inactive = &mut local.inactive;
    if let Some(handle) = activated {
        inactive.remove(&store.of_handle(handle)?.header.id);
    } else if is_collocated && store.get(call.id).is_some() {
        // A checkpoint has the id of the call that created it, so this call has created a new one.
        inactive.insert(call.id);
        // Deleting a checkpoint leaves its id in the set, so remove such ids when the set has grown too large.
        if inactive.len() > 2 * store.usage(Kind::Checkpoint).objects {
            inactive.retain(|id| store.get(*id).is_some());
        }
    }
    Ok(progress)
}

/// The handle of a local client's call, if the call needs an active replica and its checkpoint is known to have none.
pub fn inactive_handle(store: &Store, session: u64, op: &saf::Op, local: &Local) -> Option<u64> {
    let saf::Op::Ckpt { op } = op else { return None };
    let number = match *op {
        Op::Open { .. } | Op::SetActiveReplica { .. } => return None,
        Op::Status { handle }
        | Op::Synchronize { handle }
        | Op::Create { handle, .. }
        | Op::Delete { handle, .. }
        | Op::SetExpiry { handle, .. }
        | Op::List { handle }
        | Op::Write { handle, .. }
        | Op::Overwrite { handle, .. }
        | Op::Read { handle, .. } => handle,
    };
    let checkpoint = store.of_handle(Handle { node: local.node, session, number });
    checkpoint.is_ok_and(|checkpoint| local.inactive.contains(&checkpoint.header.id)).then_some(number)
}
