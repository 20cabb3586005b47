//! Answers a call that has waited too long behind its client's queued messages.
//!
//! A native client can queue megabytes, which take many seconds on a slow link, and it cannot dispatch during a call.
//! A query does not depend on those messages, so it is executed at once. A leave and a finalize succeed at once, but
//! take effect after the messages. A join must follow them too, and is refused.

use evensong_core::node::Node;
use evensong_core::submit::{SliceSource, Submission};
use evensong_proto::ids::ClientId;
use evensong_proto::{Reply, ReplyBody, Request, Status};

use super::burst::Submitted;
use super::connection::Leave;
use super::fault::Fault;
use super::router::Router;
use super::server::{Now, Server};

/// Answers the client's overdue call, if it has one.
pub fn answer_overdue_call(
    id: ClientId,
    server: &mut Server,
    node: &mut Node,
    router: &mut impl Router,
    now: Now,
) -> Result<(), Fault> {
    let Some(client) = server.clients.get(id).filter(|client| !client.closing && !client.gone) else { return Ok(()) };
    let connection = &mut client.connection;
    let Some(request) = connection.overdue_call(now.system)? else { return Ok(()) };
    client.counters.requests += 1;
    let result = match &request {
        Request::CpgLeave { .. } if connection.leave() == Leave::Deferred => Err(Status::NotExist),
        Request::CpgLeave { group, .. } => match node.check_leave(id, group) {
            // The leave will wait until the client's join is complete.
            Err(Status::Busy) => Ok(()),
            result => result,
        },
        // The client closes the connection next, and the node learns of that after the messages.
        Request::CpgFinalize => Ok(()),
        _ => {
            connection.overtake(false);
            node.submit(id, Submission::Request(request, &mut SliceSource::new(&[])), now.core);
            router.route(node, server, Submitted::default());
            return Ok(());
        }
    };
    connection.overtake(result.is_ok() && matches!(request, Request::CpgLeave { .. }));
    server.reply(id, &Reply::from(result.map(|()| ReplyBody::None)));
    Ok(())
}
