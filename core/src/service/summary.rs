//! Multicasts each member's health summary, so that every node can report on the whole cluster: service 20, function 5.
//!
//! After the service header comes the summary, which only the daemon interprets. It is sent only to a ring in which
//! another member has announced [`SUMMARY`]; corosync and earlier releases ignore the message.

use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::NodeId;

use super::capability::{SERVICE, SUMMARY};
use super::context::{Context, ControlService, Outgoing, Verdict};
use crate::observation::Observation;
use crate::wire::service::{begin, Incoming, SERVICE_HEADER};

/// The function id.
pub const FUNCTION: u32 = 5;
/// The maximum size of a summary, in bytes.
pub const SUMMARY_MAX: usize = 16 * 1024;

/// The service. At most one summary is queued at a time, so a stalled ring does not accumulate them.
#[derive(Debug, Default)]
pub struct Summaries {
    /// Whether another member has announced that it reads summaries.
    has_audience: bool,
    /// Whether a summary has been sent and not yet delivered back to this node.
    in_flight: bool,
    pending: Option<Vec<u8>>,
}

impl Summaries {
    /// Sends a summary as soon as the previous one has been delivered. It replaces any summary that still waits, and is
    /// dropped if it is too large or no other member reads it.
    pub fn publish(&mut self, summary: Vec<u8>, context: &mut Context<'_>) {
        self.pending = Some(summary).filter(|summary| self.has_audience && summary.len() <= SUMMARY_MAX);
        self.send(context);
    }

    fn send(&mut self, context: &mut Context<'_>) {
        let Some(summary) = self.pending.take_if(|_| !self.in_flight) else { return };
        let encode = |out: &mut Vec<u8>| {
            begin(out, SERVICE, FUNCTION, SERVICE_HEADER + summary.len());
            out.extend_from_slice(&summary);
        };
        context.sends.push(Outgoing { resent_each_sync: true, ..Outgoing::new(encode) });
        self.in_flight = true;
    }
}

impl ControlService for Summaries {
    fn capabilities(&self) -> u64 {
        SUMMARY
    }

    /// Starts afresh on each ring. The daemon responds to `Observation::Synchronized` by publishing a new summary.
    fn on_synchronized(&mut self, members: &[(NodeId, u64)], context: &mut Context<'_>) {
        let has_audience = members.iter().any(|(node, flags)| *node != context.config.node && flags & SUMMARY != 0);
        *self = Summaries { has_audience, ..Summaries::default() };
        context.observe(Observation::Synchronized(members.to_vec()));
    }

    fn on_verdict(&mut self, verdict: &Verdict, context: &mut Context<'_>) {
        context.observe(Observation::Quorum(verdict.quorate));
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let summary = message.bytes.get(SERVICE_HEADER..).unwrap_or_default();
        if origin == context.config.node {
            self.in_flight = false;
            self.send(context);
        } else if summary.len() <= SUMMARY_MAX {
            context.observe(Observation::Summary(origin, summary.to_vec()));
        }
        Ok(())
    }
}
