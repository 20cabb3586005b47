//! Sends Totem's joins and merge-detects, to as few nodes as the kind of ring allows.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use crate::ring::env::{send, successor, Env, Outputs, ALL};
use crate::ring::membership::decisions::routes;
use crate::ring::membership::nodes::without;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::lists::Lists;
use crate::ring::membership::totem::Totem;
use crate::wire::frame;
use crate::wire::join::Join;
use crate::wire::status::Mark;

/// Sends a join with these `lists`.
///
/// Joins from all nodes to all others have a quadratic cost, so a closed gather broadcasts only two: the
/// representative's, which starts the gather, and that of a merge's proposer, which invites the guests. Every other
/// node sends its join to the representative. It also sends it to its own successor, in case the successor has received
/// neither broadcast. In a classic gather, and in a closed one that has lasted `Env::gather_timeout`, every join is
/// broadcast.
pub fn send_join(situation: Situation<'_>, lists: Lists, env: &Env, outputs: &mut Outputs) {
    let me = env.me;
    let (proc, failed) = lists.into_parts();
    let is_for_all = situation.totem.round().broadcasts_joins(env) || situation.admission.is_proposer(me);
    let mut recipients = if is_for_all || proc[0] == me { vec![ALL] } else { vec![proc[0], successor(&proc, me)] };
    recipients.dedup();

    let join = Join { from: me, leaves: false, proc, failed, ring_seq: situation.totem.ring().seq };
    let frame = encode(&join, routes::mark(situation));
    for node in recipients {
        send(outputs, node, frame.clone());
    }
}

/// Sends the leave message of a daemon that stops. That join lists its sender as failed, and omits it from `proc`.
pub fn send_leave(totem: &Totem, me: NodeId, outputs: &mut Outputs) {
    let proc = without(totem.members(), &[me]);
    let join = Join { from: me, leaves: true, proc, failed: vec![me], ring_seq: totem.ring().seq };
    send(outputs, ALL, encode(&join, None));
}

/// Sends the join of a daemon that keeps running, but forms a ring of one. That join lists its sender as failed.
pub fn send_resignation(totem: &Totem, me: NodeId, outputs: &mut Outputs) {
    let proc = totem.members().to_vec();
    let join = Join { from: me, leaves: false, proc, failed: vec![me], ring_seq: totem.ring().seq };
    send(outputs, ALL, encode(&join, None));
}

/// Encodes a join. The `mark` is the trailer that identifies a node with fast membership.
fn encode(join: &Join, mark: Option<Mark>) -> Bytes {
    let mut frame = Vec::new();
    join.encode(Order::NATIVE, &mut frame);
    if let Some(mark) = mark {
        mark.encode(&mut frame);
    }
    frame.into()
}

/// Tells the nodes outside the installed ring that it exists.
pub fn send_merge_detect(situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
    let mut frame = frame::merge_detect(env.me, situation.totem.ring());
    if let Some(mark) = routes::mark(situation) {
        mark.encode(&mut frame);
    }
    let frame = Bytes::from(frame);
    for node in merge_detect_recipients(situation, env) {
        send(outputs, node, frame.clone());
    }
}

/// A leased ring that knows which nodes are absent can avoid the broadcast.
fn merge_detect_recipients(situation: Situation<'_>, env: &Env) -> Vec<NodeId> {
    let members = situation.totem.members();
    if !situation.totem.is_leased() {
        return vec![ALL];
    }
    let Some(absent) = env.absent(members) else { return vec![ALL] };

    let has_found_all = !absent.is_empty() && absent.iter().all(|node| situation.peers.is_in_contact(*node, env.now));
    if has_found_all {
        Vec::new()
    } else if absent.len() < members.len() {
        absent
    } else {
        vec![ALL]
    }
}
