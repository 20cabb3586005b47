//! Converts the values of `evensong-client` to their C structures.

use evensong_client::{Error, Found, Leader, ReplicaId, Stamp, Status, Wait};
use evensong_types::cs_error_t;

use crate::failure::{self, Failure};
use crate::types::*;

pub fn id(ReplicaId { node, pid, incarnation }: ReplicaId) -> evensong_replica_id_t {
    evensong_replica_id_t { node, pid, incarnation }
}

pub fn stamp(Stamp { history, position }: Stamp) -> evensong_stamp_t {
    evensong_stamp_t { history, position }
}

pub fn leader(leader: Leader) -> evensong_leader_t {
    evensong_leader_t { id: id(leader.id), token: stamp(leader.token), is_me: leader.is_me.into(), reserved: 0 }
}

/// `explain` converts the error with which the replica has stopped.
pub fn status(status: Status, explain: impl FnOnce(Error) -> Failure) -> evensong_replica_status_t {
    let waiting = status.waiting.as_ref().map_or(EVENSONG_WAIT_NONE, wait);
    let (error, text) = match (status.failure.map(explain), status.waiting) {
        (Some(failure), _) => (failure.code, failure.text),
        (None, Some(wait)) => {
            let cause = status.retrying.filter(|error| matches!(error, Error::Transfer(_) | Error::Storage(_)));
            (cs_error_t::CS_ERR_TRY_AGAIN, Failure::from(cause.unwrap_or(Error::Unavailable(wait))).text)
        }
        (None, None) => (cs_error_t::CS_OK, status.retrying.map(|error| Failure::from(error).text).unwrap_or_default()),
    };
    evensong_replica_status_t {
        size: size_of::<evensong_replica_status_t>(),
        error,
        waiting,
        id: id(status.id),
        stamp: stamp(status.version.stamp()),
        member_count: status.members.len().min(EVENSONG_REPLICA_MEMBERS_MAX),
        members: std::array::from_fn(|index| status.members.get(index).copied().map(id).unwrap_or_default()),
        text: failure::text(&text),
        directory: status.directory.as_ref().map_or(EVENSONG_DIRECTORY_NONE, found),
        is_durable: status.is_durable.into(),
        program_version: status.version.program_version(),
        reserved: 0,
        damage: failure::text(status.damage.as_deref().unwrap_or_default()),
        remark: failure::text(&Vec::from_iter(status.remarks.iter().map(ToString::to_string)).join("; ")),
    }
}

fn found(found: &Found) -> u32 {
    match found {
        Found::Intact => EVENSONG_DIRECTORY_INTACT,
        Found::Empty => EVENSONG_DIRECTORY_EMPTY,
        _ => EVENSONG_DIRECTORY_DAMAGED,
    }
}

fn wait(wait: &Wait) -> u32 {
    match wait {
        Wait::Quorum => EVENSONG_WAIT_QUORUM,
        Wait::MoreReplicas { .. } | Wait::MoreDirectories { .. } => EVENSONG_WAIT_MORE_REPLICAS,
        Wait::AbsentNodes(_) => EVENSONG_WAIT_ABSENT_NODES,
        Wait::Replicas(_) => EVENSONG_WAIT_REPLICAS,
        Wait::Snapshot(_) => EVENSONG_WAIT_SNAPSHOT,
        Wait::State => EVENSONG_WAIT_CALLBACK,
        Wait::InitialStates(_) => EVENSONG_WAIT_INITIAL_STATES,
        Wait::Updates(_) => EVENSONG_WAIT_UPDATES,
        Wait::Directory => EVENSONG_WAIT_DIRECTORY,
        Wait::OlderReplicas(_) => EVENSONG_WAIT_OLDER_REPLICAS,
        Wait::Lineages(_) => EVENSONG_WAIT_LINEAGES,
        Wait::SetAside(_) => EVENSONG_WAIT_SET_ASIDE,
        _ => EVENSONG_WAIT_DAEMON,
    }
}
