//! The debug events of service synchronization and of votequorum, and their texts.

use std::fmt;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::Service;

use super::{ms, nodes, ring_name};
use crate::time::Span;

/// A part of a synchronization, which ends when all members have sent their message for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SyncStep {
    /// The members exchange the lists of their services.
    #[default]
    Lists,
    /// The service with this id synchronizes.
    Service(u32),
}

impl fmt::Display for SyncStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SyncStep::Service(id) = *self else { return write!(out, "the list of services") };
        match Service::from_number(id) {
            Some(Service::Cmap) => write!(out, "cmap"),
            Some(Service::Cpg) => write!(out, "cpg"),
            Some(Service::Quorum) => write!(out, "quorum"),
            Some(Service::Votequorum) => write!(out, "votequorum"),
            // The members announce their capabilities under the id of evs, which has no state to synchronize.
            Some(Service::Evs) => write!(out, "the members' capabilities"),
            Some(Service::Saf) => write!(out, "the SA Forum services"),
            _ => write!(out, "service {id}"),
        }
    }
}

/// The progress of service synchronization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncEvent {
    Started {
        ring: RingId,
    },
    AwaitsDevice {
        step: SyncStep,
    },
    DeviceWaitEnded {
        step: SyncStep,
        waited: Span,
    },
    AwaitsMembers {
        step: SyncStep,
        waited: Span,
        missing: Vec<NodeId>,
    },
    /// `last` is the member whose message has completed a slow step.
    StepDone {
        step: SyncStep,
        took: Span,
        last: Option<NodeId>,
    },
    Aborted {
        step: SyncStep,
        waited: Span,
        missing: Vec<NodeId>,
    },
}

impl fmt::Display for SyncEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SyncEvent::Started { ring } => {
                write!(out, "Synchronizing the services on ring {}; clients' messages wait meanwhile", ring_name(*ring))
            }
            SyncEvent::AwaitsDevice { step } => {
                write!(out, "Synchronization of {step} waits for a poll of this node's quorum device on the new ring")
            }
            SyncEvent::DeviceWaitEnded { step, waited } => {
                write!(
                    out,
                    "Synchronization of {step} continues after {} of waiting for the quorum device",
                    ms(*waited)
                )
            }
            SyncEvent::AwaitsMembers { step, waited, missing } => {
                write!(out, "Synchronization of {step} has lasted {}, and waits for {}", ms(*waited), nodes(missing))
            }
            SyncEvent::StepDone { step, took, last } => {
                write!(out, "Synchronized {step} in {}", ms(*took))?;
                let Some(last) = last else { return Ok(()) };
                write!(out, "; node {} finished last", last.0)
            }
            SyncEvent::Aborted { step, waited, missing } => write!(
                out,
                "A membership change aborts the synchronization of {step} after {}; unfinished: {}",
                ms(*waited),
                nodes(missing)
            ),
        }
    }
}

/// The state of a member's quorum device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeviceState {
    Unregistered,
    Silent,
    Withholds,
    Votes,
}

/// What one member contributes to the count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voter {
    pub node: NodeId,
    pub votes: u32,
    pub expected: u32,
    pub device: DeviceState,
}

/// Whether a node reports quorum, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Quorate,
    NotQuorate,
    WaitsForAll,
    Suspended,
    NoAddress,
}

/// The count of a ring's votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tally {
    pub ring: RingId,
    /// The votes present, which include the `device` votes that are cast.
    pub total: u32,
    pub device: u32,
    pub expected: u32,
    pub needed: u32,
    pub verdict: Verdict,
}

/// A change of the votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VotesEvent {
    Voter(Voter),
    Tally(Tally),
}

impl fmt::Display for VotesEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            VotesEvent::Voter(Voter { node, votes, expected, device }) => {
                let device = match device {
                    DeviceState::Unregistered => "",
                    DeviceState::Silent => "; its quorum device is registered, but does not poll",
                    DeviceState::Withholds => "; its quorum device withholds its vote",
                    DeviceState::Votes => "; its quorum device casts its vote",
                };
                write!(out, "Votes of node {}: {votes}, of {expected} expected{device}", node.0)
            }
            VotesEvent::Tally(Tally { ring, total, device, expected, needed, verdict }) => {
                write!(out, "Votes on ring {}: {total} present", ring_name(ring))?;
                if device > 0 {
                    write!(out, " ({device} from the quorum device)")?;
                }
                let verdict = match verdict {
                    Verdict::Quorate if total < needed => "quorate by a tie-breaker or master_wins",
                    Verdict::Quorate => "quorate",
                    Verdict::NotQuorate if total >= needed => "not quorate, because another ring may be",
                    Verdict::NotQuorate => "not quorate",
                    Verdict::WaitsForAll => "not quorate, because of wait_for_all",
                    Verdict::Suspended => "enough votes, but quorum is suspended",
                    Verdict::NoAddress => "not quorate, because this node has no network address",
                };
                write!(out, ", {expected} expected, {needed} needed: {verdict}")
            }
        }
    }
}
