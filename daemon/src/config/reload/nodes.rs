//! Rejects a reload that gives the local node another id, or any node another address.
//!
//! The way to make such a change depends on what the operator intends, and on which nodes run. An id alone does not show
//! the intent, so names and addresses are compared too. If the intent stays unclear, the error has no hint.

use std::collections::BTreeSet;
use std::net::IpAddr;

use evensong_core::health::Remedy;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use crate::config::host::Host;
use crate::config::problem::{Concern, Place, Problem, Problems, Severity};
use crate::config::settings::map::Keys;
use crate::config::settings::nodes::{Node, LINKS_MAX};

/// A node of the active configuration.
struct Active<'a> {
    id: NodeId,
    name: Option<&'a str>,
    addresses: [Option<&'a str>; LINKS_MAX],
    is_member: bool,
}

/// An id that has another address in the file.
struct Move<'a> {
    node: &'a Node,
    old: &'a Active<'a>,
    at: &'a Place,
    key: String,
    /// The old and the new address, for a message.
    change: String,
}

/// `id` is the local node's id in the new file, and `ids` are the ids of `nodes`.
pub fn check(id: NodeId, nodes: &[Node], ids: &[NodeId], before: &Keys, host: &Host, problems: &mut Problems) {
    let active: Vec<Active<'_>> = active_nodes(before);
    let own = before.get("nodelist.local_node_pos").and_then(Value::as_u64).and_then(|at| active.get(at as usize));
    if let Some(own) = own.filter(|own| own.id != id) {
        let at = nodes.iter().zip(ids).find(|(_, other)| **other == id).map(|(node, _)| &node.at);
        let text = format!("a reload cannot change the local nodeid from {} to {}", own.id.0, id.0);
        let problem = problems.add(Severity::Error, at, "nodelist.node.nodeid", text).concern(Concern::Refused);
        // A restart with the id of a running member would put two nodes of that id on the network.
        if !active.iter().any(|other| other.id == id && other.is_member) {
            problem.hint(Remedy::RestartDaemon.wording());
        }
    }

    let mut moves: Vec<Move<'_>> = Vec::new();
    for (node, id) in nodes.iter().zip(ids) {
        if let Some(old) = active.iter().find(|old| old.id == *id) {
            moves.extend(moves_of(node, old, host, problems));
        }
    }
    let doubt: Option<String> = if active.len() > 1 { moves.iter().find_map(|it| doubt(it, &active)) } else { None };
    let running: BTreeSet<NodeId> = moves.iter().filter(|it| it.old.is_member).map(|it| it.old.id).collect();
    for Move { at, key, change, .. } in &moves {
        let problem = problems.error(at, key, format!("a reload cannot change {change}")).concern(Concern::Refused);
        match &doubt {
            Some(doubt) => problem.text += &format!("; {doubt}"),
            None => advise(problem, active.len(), running.len(), before),
        }
    }
}

fn active_nodes(before: &Keys) -> Vec<Active<'_>> {
    let text = |key: String| before.get(&key).and_then(Value::as_text);
    let mut nodes = Vec::new();
    while let Some(Value::U32(id)) = before.get(&format!("nodelist.node.{}.nodeid", nodes.len())) {
        let at: usize = nodes.len();
        nodes.push(Active {
            id: NodeId(*id),
            name: text(format!("nodelist.node.{at}.name")),
            addresses: std::array::from_fn(|link| text(format!("nodelist.node.{at}.ring{link}_addr"))),
            is_member: text(format!("runtime.members.{id}.status")) == Some("joined"),
        });
    }
    nodes
}

/// The links on which `node` has another address than `old`. Changes that cannot be checked are reported here.
fn moves_of<'a>(node: &'a Node, old: &'a Active<'a>, host: &Host, problems: &mut Problems) -> Vec<Move<'a>> {
    let mut moves = Vec::new();
    for link in 0..LINKS_MAX {
        let (Some(from), Some((to, at))) = (old.addresses[link], &node.addresses[link]) else { continue };
        if from == to {
            continue;
        }
        let key = format!("nodelist.node.ring{link}_addr");
        let change = format!("the address of {} from {from} to {to}", node.label());
        match compare_hosts(from, to, host) {
            Hosts::Same => {}
            Hosts::OldUnknown(reason) => {
                let text = format!("changing {change} without checking that both are one host: {reason}");
                problems.warning(at, &key, text);
            }
            Hosts::NewUnknown(reason) => {
                let text = format!("cannot check the change of {change}: {reason}");
                let problem = problems.error(at, &key, text).concern(Concern::Refused);
                problem.hint(Remedy::AddNewName.wording());
            }
            Hosts::Different => moves.push(Move { node, old, at, key, change }),
        }
    }
    moves
}

/// Why this may be something other than a node that gets a new address.
fn doubt(Move { node, old, .. }: &Move<'_>, active: &[Active<'_>]) -> Option<String> {
    let name: Option<&str> = node.name.as_deref();
    let is_same_host = |other: &Active<'_>| {
        let mut addresses = node.addresses.iter().flatten().map(|(address, _)| Some(address.as_str()));
        (name.is_some() && other.name == name) || addresses.any(|address| other.addresses.contains(&address))
    };
    if let Some(other) = active.iter().find(|other| other.id != old.id && is_same_host(other)) {
        return Some(format!("the file gives id {} the name or an address that id {} has now", old.id.0, other.id.0));
    }
    match (old.name, name) {
        (Some(from), Some(to)) if from != to && old.is_member => {
            Some(format!("the file gives id {} to {to}, while {from} is running with it", old.id.0))
        }
        _ => None,
    }
}

/// Adds the hint how to give nodes other addresses. `running` of those are members, and `nodes` are configured.
fn advise(problem: &mut Problem, nodes: usize, running: usize, before: &Keys) {
    let is_knet = matches!(before.get("totem.transport").and_then(Value::as_text), None | Some("knet"));
    if nodes == 1 {
        // A single node, such as one that has started with a distribution's example file, has no ring to preserve.
        problem.hint(Remedy::RestartDaemon.wording());
    } else if running == 0 {
        problem.hint(Remedy::MoveStoppedNode.wording());
    } else if is_knet && running > 1 {
        problem.hint(Remedy::MoveThroughNewLink.wording());
    } else {
        problem.hint(Remedy::MoveRunningNode.wording());
    }
}

/// How the old and the new name or address of a node relate.
enum Hosts {
    /// They resolve to a common address.
    Same,
    Different,
    /// The old name does not resolve, for this reason. It may be replaced by anything, so that an operator can repair
    /// the file.
    OldUnknown(String),
    /// Only the new name does not resolve.
    NewUnknown(String),
}

/// Compares two names or addresses. The address that the link uses is not compared. Neither name need resolve to it any
/// more, because the transport keeps a working link's address even if its name has moved to another.
fn compare_hosts(old: &str, new: &str, host: &Host) -> Hosts {
    let names = [old, new].into_iter().filter(|name| name.parse::<IpAddr>().is_err());
    let found = host.resolve(&Vec::from_iter(names.map(str::to_owned)));
    let addresses = |name: &str| match (name.parse::<IpAddr>(), found.get(name)) {
        (Ok(address), _) => Ok(vec![address]),
        (_, Some(addresses)) => Ok(addresses.clone()),
        (_, None) => Err(format!("cannot resolve {name}: {}", found.failure(name).unwrap_or_default())),
    };
    match (addresses(old), addresses(new)) {
        (Err(reason), _) => Hosts::OldUnknown(reason),
        (_, Err(reason)) => Hosts::NewUnknown(reason),
        (Ok(old), Ok(new)) if old.iter().any(|address| new.contains(address)) => Hosts::Same,
        _ => Hosts::Different,
    }
}
