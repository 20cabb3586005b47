//! The debug events of knet's links, and their texts.

use std::fmt;

use evensong_proto::ids::{LinkId, NodeId};

use super::ms;
use crate::time::Span;

/// What decides whether a link may carry data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkState {
    Good,
    Impaired,
    MtuTooSmall,
    Failing,
    Down,
}

/// What limits a link's MTU.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MtuLimit {
    Configured,
    Unmeasured,
    Route,
    LostProbes,
}

/// The evidence for a decision about a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    Up {
        node: NodeId,
        link: LinkId,
        round_trip: Span,
    },
    /// `pong` and `ping` are the ages of the peer's latest packets of these kinds.
    Down {
        node: NodeId,
        link: LinkId,
        pong: Span,
        ping: Option<Span>,
        timeout: Span,
    },
    Mtu {
        node: NodeId,
        link: LinkId,
        mtu: u32,
        limit: MtuLimit,
    },
    /// The links to a peer in order of preference, each with its priority.
    Choice {
        node: NodeId,
        links: Vec<(LinkId, u8, LinkState)>,
    },
}

impl fmt::Display for LinkEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LinkEvent::Up { node, link, round_trip } => {
                write!(
                    out,
                    "Link {} to node {} answers pings, with a round trip of {} us",
                    link.0,
                    node.0,
                    round_trip.0 / 1000
                )
            }
            LinkEvent::Down { node, link, pong, ping, timeout } => {
                write!(out, "Link {} to node {} last answered a ping {} ago", link.0, node.0, ms(*pong))?;
                write!(out, " (knet_ping_timeout is {})", ms(*timeout))?;
                let Some(ping) = *ping else { return write!(out, ", and that node has sent no ping") };
                write!(out, ", and that node's last ping arrived {} ago", ms(ping))?;
                // A fault in both directions ends the pings and the pongs at about the same time.
                if *pong >= *timeout && ping < *timeout / 4 {
                    write!(out, ": packets arrive from that node, but probably not at it")?;
                }
                Ok(())
            }
            LinkEvent::Mtu { node, link, mtu, limit } => {
                let limit = match limit {
                    MtuLimit::Configured => "knet_mtu sets it",
                    MtuLimit::Unmeasured => "that is the minimum, which applies until a search has ended",
                    MtuLimit::Route => "the local route allows no more",
                    MtuLimit::LostProbes => "larger probes are lost, while pings pass",
                };
                write!(out, "Link {} to node {} uses a path MTU of {mtu} bytes: {limit}", link.0, node.0)
            }
            LinkEvent::Choice { node, links } => {
                write!(out, "Choosing among the links to node {}", node.0)?;
                for (link, priority, state) in links {
                    let state = match state {
                        LinkState::Good => "is good",
                        LinkState::Impaired => "is slow or lossy",
                        LinkState::MtuTooSmall => "drops packets of the minimum MTU",
                        LinkState::Failing => "loses most packets",
                        LinkState::Down => "is down",
                    };
                    write!(out, "; link {} (priority {priority}) {state}", link.0)?;
                }
                Ok(())
            }
        }
    }
}
