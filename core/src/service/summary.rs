//! Multicasts each member's health summary, so that every node can report on the whole cluster: service 20, function 5.
//!
//! After the service header comes the summary, which only the daemon interprets. It is sent only to a ring in which
//! another member has announced [`SUMMARY`]; corosync and earlier releases ignore the message. If all that read
//! summaries have announced [`SUMMARY_PIECES`], only the first one on a ring is sent whole (see `piece`).

mod piece;

use std::collections::BTreeMap;

use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::NodeId;

use self::piece::Shared;
use super::capability::{SERVICE, SUMMARY, SUMMARY_PIECES};
use super::context::{Context, ControlService, Outgoing};
use crate::health::Refusal;
use crate::observation::Observation;
use crate::wire::service::{begin, Incoming, SERVICE_HEADER};

/// The function id.
pub const FUNCTION: u32 = 5;
/// The maximum size of a summary, in bytes.
pub const SUMMARY_MAX: usize = 16 * 1024;

/// The service. At most one message is queued at a time, so a stalled ring does not accumulate them.
#[derive(Debug, Default)]
pub struct Summaries {
    /// Whether another member has announced that it reads summaries.
    has_audience: bool,
    /// Whether all such members read pieces.
    sends_pieces: bool,
    /// Whether a message has been sent and not yet delivered back to this node.
    in_flight: bool,
    /// The latest summary, until all members have it.
    pending: Option<Vec<u8>>,
    /// The size of the latest summary, if it was too large to send.
    oversize: Option<usize>,
    /// The summaries of this ring's members, including this node's.
    shared: BTreeMap<NodeId, Shared>,
}

impl Summaries {
    /// Sends a summary as soon as the previous one has been delivered. It replaces any summary that still waits, and is
    /// dropped if it is too large or no other member reads it.
    pub fn publish(&mut self, summary: Vec<u8>, context: &mut Context<'_>) {
        self.oversize = Some(summary.len()).filter(|bytes| self.has_audience && *bytes > SUMMARY_MAX);
        self.pending = Some(summary).filter(|_| self.has_audience && self.oversize.is_none());
        self.send(context);
    }

    fn send(&mut self, context: &mut Context<'_>) {
        let Some(summary) = self.pending.as_ref().filter(|_| !self.in_flight) else { return };
        let shared = self.shared.get(&context.config.node).filter(|shared| self.sends_pieces && !shared.is_empty());
        let body = shared.map_or_else(|| summary.clone(), |shared| shared.next_piece(summary));
        let encode = |out: &mut Vec<u8>| {
            begin(out, SERVICE, FUNCTION, SERVICE_HEADER + body.len());
            out.extend_from_slice(&body);
        };
        context.sends.push(Outgoing { resent_each_sync: true, ..Outgoing::new(encode) });
        self.in_flight = true;
    }
}

impl ControlService for Summaries {
    fn capabilities(&self) -> u64 {
        SUMMARY | SUMMARY_PIECES
    }

    fn refusals(&self) -> Vec<Refusal> {
        Vec::from_iter(self.oversize.map(Refusal::SummaryTooLarge))
    }

    /// Starts afresh on each ring. The daemon responds to `Observation::Synchronized` by publishing a new summary.
    fn on_synchronized(&mut self, members: &[(NodeId, u64)], context: &mut Context<'_>) {
        let has_audience = members.iter().any(|(node, flags)| *node != context.config.node && flags & SUMMARY != 0);
        let sends_pieces = members.iter().all(|(_, flags)| flags & SUMMARY == 0 || flags & SUMMARY_PIECES != 0);
        let shared = members.iter().map(|(node, _)| (*node, Shared::default())).collect();
        *self = Summaries { has_audience, sends_pieces, shared, ..Summaries::default() };
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let body = message.bytes.get(SERVICE_HEADER..).unwrap_or_default();
        let summary = self.shared.get_mut(&origin).and_then(|shared| shared.apply(body));
        if origin == context.config.node {
            self.pending.take_if(|pending| summary == Some(&pending[..]));
            self.in_flight = false;
            self.send(context);
        } else if let Some(summary) = summary {
            context.observe(Observation::Summary(origin, summary.to_vec()));
        }
        Ok(())
    }
}
