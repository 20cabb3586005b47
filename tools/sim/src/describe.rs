//! Describes a node's inputs and outputs as text, for the trace.

use evensong_core::input::Input;
use evensong_core::output::Output;
use evensong_core::wire::acknowledgement::{is_acknowledgement, Acknowledgement};
use evensong_core::wire::status::{is_status, Body, Status, StatusFrame};
use evensong_core::wire::token::Token;
use evensong_proto::cursor::Order;
use evensong_proto::ids::ClientId;
use evensong_proto::Payload;

use crate::payload::Content;
use crate::submission::Requests;

/// Describes a frame. Byte 3 is its type, and the arguments of `number`, `ring` and `list` are byte offsets in the wire
/// format.
pub fn frame(bytes: &[u8]) -> String {
    let number = |at: usize| {
        bytes.get(at..at + 4).map_or(0, |field| u32::from_ne_bytes([field[0], field[1], field[2], field[3]]))
    };
    let ring = |at: usize| format!("{}:{}", number(at), number(at + 4));
    let list = |at: usize, count: u32| (0..count.min(400) as usize).map(|n| number(at + 4 * n)).collect::<Vec<_>>();
    let length = bytes.len();
    match bytes.get(3) {
        Some(0) => format!(
            "token of ring {}, token_seq {}, seq {}, aru {}, aru_addr {}, retrans_flg {}, {} retransmit requests{}",
            ring(29),
            number(17),
            number(13),
            number(21) as i32,
            number(25),
            number(49),
            number(53),
            withholder(bytes)
        ),
        Some(1) => {
            let copy = if bytes.get(4) == Some(&1) { " (encapsulated)" } else { "" };
            let chain = bytes.get(49..51).map_or(String::new(), |chain| match chain {
                [0, 0] => String::new(),
                [goes_on, comes_from] => format!(", continuation {comes_from}, fragmented {goes_on}"),
                _ => String::new(),
            });
            format!("mcast{copy} {} of ring {} from {}, {length} bytes{chain}", number(17), ring(25), number(13))
        }
        Some(2) => format!("merge detect from {}, ring {}", number(13), ring(17)),
        Some(3) => {
            let (members, failed) = (number(17), number(21));
            format!(
                "join from {} (header {}), ring_seq {}, proc_list {:?}, failed_list {:?}",
                number(13),
                number(5),
                number(25),
                list(33, members),
                list(33 + 4 * members.min(400) as usize, failed)
            )
        }
        Some(4) => {
            format!("commit token of {}, token_seq {}, entry {} of {}", ring(17), number(13), number(33), number(37))
        }
        Some(5) if is_acknowledgement(bytes) => {
            Acknowledgement::decode(bytes).map_or("truncated acknowledgement".to_owned(), |it| it.to_string())
        }
        Some(5) if is_status(bytes) => StatusFrame::decode(bytes).map_or("truncated status".to_owned(), status),
        Some(5) if evensong_core::wire::bundle::is_bundle(bytes) => format!("bundle of {length} bytes"),
        Some(5) => format!("hold cancel for {}", ring(13)),
        _ => format!("unrecognized frame of {length} bytes"),
    }
}

/// Names the last member that made no lease promise when it had the token; empty if all members made one.
fn withholder(token: &[u8]) -> String {
    let node = Token::decode(token, Order::NATIVE).map_or(0, |token| token.withholder.0);
    if node == 0 {
        String::new()
    } else {
        format!(", lease promise withheld by node {node}")
    }
}

fn status(StatusFrame { from, incarnation, ring, body, .. }: StatusFrame) -> String {
    let start = format!("from {} (incarnation {:x}) of ring {}:{}", from.0, incarnation.0, ring.rep.0, ring.seq);
    let Body::Status(status) = body else { return format!("{body:?} {start}") };
    let mut text =
        format!("status {start}, flags {:#b}, {} replies, promise {}", status.flags, status.replies, status.promise_ms);
    let Status { rejected, released, members, hears, .. } = status;
    for (name, nodes) in [("rejected", rejected), ("released", released), ("members", members), ("hears", hears)] {
        if !nodes.is_empty() {
            text += &format!(", {name} {:?}", nodes.iter().map(|node| node.0).collect::<Vec<_>>());
        }
    }
    text
}

/// Describes an input.
pub fn input(input: &Input) -> String {
    match input {
        Input::Packet { bytes } => format!("<- {}", frame(bytes)),
        Input::Packets { run } => {
            run.frames().map(|bytes| format!("<- {}", frame(bytes))).collect::<Vec<_>>().join(", ")
        }
        other => format!("{other:?}"),
    }
}

/// Describes a client's requests.
pub fn requests(client: ClientId, requests: &Requests) -> String {
    format!("client {} {}", client.0, format!("{requests:?}").chars().take(80).collect::<String>())
}

/// Describes an output. `bytes` returns the content of a payload.
pub fn output<'a>(output: &Output, bytes: impl Fn(Payload) -> &'a [u8]) -> Option<String> {
    let message = |payload: Payload| {
        let bytes = bytes(payload);
        let number = Content::number(bytes).map_or_else(|| format!("{bytes:?}"), |number| number.to_string());
        format!("{number} ({} bytes)", bytes.len())
    };
    Some(match output {
        Output::Send { to, frames } => format!("to {}: {}", to.0, frame(frames.bytes())),
        Output::CpgDeliver { to, node, pid, payload } => {
            format!("client {}: cpg message {} of {}.{pid}", to.0, message(*payload), node.0)
        }
        Output::CpgPartialDeliver { to, node, pid, payload, .. } => {
            format!("client {}: cpg fragment {} of {}.{pid}", to.0, message(*payload), node.0)
        }
        Output::EvsDeliver { to, node, payload } => {
            format!("client {}: evs message {} of {}", to.0, message(*payload), node.0)
        }
        Output::Sentinel(orders) => format!("sentinel for {} peers", orders.peers.len()),
        Output::Log(event) => format!("log {}: {}", event.subsystem, event.text),
        Output::CpgConfchg { to, change } => {
            let list = |members: &[evensong_proto::CpgMember]| {
                members
                    .iter()
                    .map(|member| format!("{}.{}/{}", member.node.0, member.pid, member.reason))
                    .collect::<Vec<_>>()
                    .join(" ")
            };
            format!(
                "client {}: cpg members [{}] left [{}] joined [{}]",
                to.0,
                list(&change.members),
                list(&change.left),
                list(&change.joined)
            )
        }
        other => format!("{other:?}"),
    })
}
