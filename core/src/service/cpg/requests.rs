//! Maps synchronous cpg requests to calls of the service.

use evensong_proto::ids::ClientId;
use evensong_proto::{Guarantee, ReplyBody, Request, Status};

use super::Cpg;
use crate::service::Message;

/// Whether a synchronous request sends a ring message, and so goes to [`message`] instead of [`answer`].
pub fn sends(request: &Request) -> bool {
    matches!(request, Request::CpgJoin { .. } | Request::CpgLeave { .. } | Request::CpgPartialMcast { .. })
}

/// The ring message for a cpg client's request, and whether it needs safe delivery.
pub fn message(cpg: &mut Cpg, client: ClientId, request: Request) -> Result<(Message, bool), Status> {
    match request {
        Request::CpgJoin { pid, group, flags } => Ok((cpg.join(client, pid, &group, flags)?, false)),
        Request::CpgLeave { group, .. } => Ok((cpg.leave(client, &group)?, false)),
        Request::CpgPartialMcast { guarantee, part, total, payload } => {
            let (group, pid) = cpg.partial_sender(client, part)?;
            Ok((Message::CpgPartial { group, pid, part, total, payload }, guarantee == Guarantee::Safe))
        }
        _ => Err(Status::InvalidParam),
    }
}

/// The answer to a request that sends nothing.
pub fn answer(cpg: &mut Cpg, client: ClientId, request: Request) -> Result<ReplyBody, Status> {
    Ok(match request {
        Request::CpgMembership { group } => ReplyBody::CpgMembership(cpg.membership(client, &group)?),
        Request::CpgLocalGet => ReplyBody::NodeId(cpg.local(client)?),
        Request::CpgIterationStart { kind, group } => ReplyBody::Iteration(cpg.iteration_start(client, kind, &group)?),
        Request::CpgIterationNext { iteration } => {
            let item = cpg.iteration_next(client, iteration)?;
            ReplyBody::IterationItem { group: item.group, node: item.node, pid: item.pid }
        }
        Request::CpgIterationEnd { iteration } => {
            cpg.iteration_end(client, iteration)?;
            ReplyBody::None
        }
        Request::CpgFinalize => {
            cpg.finalize(client)?;
            ReplyBody::None
        }
        _ => return Err(Status::InvalidParam),
    })
}
