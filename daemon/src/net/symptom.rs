//! Send and receive failures that a transport observes for a peer or link. The health diagnosis uses them to explain
//! why a link is down.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};
use nix::errno::Errno;

/// A packet that could not be sent or accepted. The variants are ordered by how well they explain a dead link, the best
/// first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// The peer uses this incompatible protocol.
    Protocol(&'static str),
    /// Its packets fail authentication, or are encrypted although this node has no key.
    Authentication,
    /// Its packets contradict the nodelist or are otherwise invalid. The text says how.
    Rejected(String),
    /// The local kernel refuses to send to it.
    Refused(Errno),
}

impl Symptom {
    /// The index of its variant; 0 is the best explanation.
    pub fn rank(&self) -> u8 {
        match self {
            Symptom::Protocol(_) => 0,
            Symptom::Authentication => 1,
            Symptom::Rejected(_) => 2,
            Symptom::Refused(_) => 3,
        }
    }

    /// The symptom for a sender whose address is not in the nodelist.
    pub fn unlisted(from: IpAddr) -> Symptom {
        Symptom::Rejected(format!("packets arrive from {from}, which is not in the nodelist"))
    }

    /// Returns the symptom of a failed send, or `None` if the failure is ordinary: a full queue, a lack of memory, an
    /// oversized MTU probe or a missing socket. The transports record a missing socket as `ENETDOWN`.
    pub fn of_send(errno: Errno) -> Option<Symptom> {
        let ordinary_errors = [Errno::EAGAIN, Errno::ENOBUFS, Errno::ENOMEM, Errno::EMSGSIZE, Errno::ENETDOWN];
        (!ordinary_errors.contains(&errno)).then_some(Symptom::Refused(errno))
    }
}

/// The latest symptom for each peer, link and [`Symptom::rank`]. Keeping only the latest bounds the size of the map.
/// Node 0 stands for unlisted senders and for the multicast group.
pub type Symptoms = BTreeMap<(NodeId, LinkId, u8), Symptom>;
