//! The contents and layout of the tables and summary lines that `evensong status` and `evensong top` share.

use std::collections::BTreeMap;

use evensong_command::output::quorum::ring_text;
use evensong_command::output::record::Daemon;
use evensong_command::output::status::{Client, Group, Link, Node, Snapshot};
use evensong_command::printable;

/// Maximum number of nodes that a summary line lists by name.
const NAMED: usize = 4;

/// How a row looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Look {
    /// A normal row.
    Plain,
    /// A row that shows a fault, and is highlighted.
    Bad,
}

/// A table.
#[derive(Clone, Debug)]
pub struct Table {
    /// The column titles. A leading space marks a numeric column, which is right-aligned.
    pub head: &'static [&'static str],
    pub rows: Vec<(Look, Vec<String>)>,
}

impl Table {
    /// The heading and the rows as text, with aligned columns.
    pub fn lines(&self) -> (String, Vec<(Look, String)>) {
        let width = |(at, head): (usize, &&str)| {
            let cells =
                self.rows.iter().filter_map(|(_, cells)| cells.get(at)).map(|cell| printable(cell).chars().count());
            cells.max().unwrap_or_default().max(head.trim().len())
        };
        let widths: Vec<usize> = self.head.iter().enumerate().map(width).collect();
        let line = |cells: &mut dyn Iterator<Item = &str>| {
            let columns = cells.map(printable).zip(&widths).zip(self.head).map(|((cell, width), head)| {
                match head.starts_with(' ') {
                    true => format!("{cell:>width$}"),
                    false => format!("{cell:<width$}"),
                }
            });
            columns.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        let rows = self.rows.iter().map(|(look, cells)| (*look, line(&mut cells.iter().map(String::as_str))));
        (line(&mut self.head.iter().map(|name| name.trim())), rows.collect())
    }
}

/// All nodes.
pub fn nodes(snapshot: &Snapshot) -> Table {
    let row = |node: &Node| {
        let state = match node {
            Node { local: true, .. } => "this node",
            Node { member: true, .. } => "online",
            Node { speaks: Some(_), .. } => "incompatible",
            Node { probation_ms: 1.., .. } => "on probation",
            Node { seen: true, .. } => "offline",
            Node { .. } => "offline (never seen)",
        };
        let address = |address: &String| {
            let down = node.member && node.links.iter().any(|link| link.address == *address && !link.connected);
            format!("{}{}", node.label(address), if down { " DOWN" } else { "" })
        };
        let addresses: Vec<String> = node.addresses.iter().map(address).collect();
        let is_bad = !node.member || node.links.iter().any(|link| !link.connected);
        let votes = node.votes.map(|votes| votes.to_string()).unwrap_or_default();
        let cells = vec![node.node.to_string(), node.name.clone(), state.to_owned(), votes, addresses.join("  ")];
        (if is_bad { Look::Bad } else { Look::Plain }, cells)
    };
    Table { head: &[" ID", "NODE", "STATE", " VOTES", "LINKS"], rows: snapshot.nodes.iter().map(row).collect() }
}

/// The knet links to other nodes. Links that are down or impaired come first. With other transports the table is empty,
/// because they do not monitor links.
pub fn links(snapshot: &Snapshot) -> Table {
    let row = |node: &Node, link: &Link| {
        let (look, state) = match &link.impairment {
            _ if !link.connected => (Look::Bad, "DOWN".to_owned()),
            Some(impairment) => (Look::Bad, impairment.condition.to_uppercase()),
            None => (Look::Plain, "up".to_owned()),
        };
        let latency = link.latency_us.map(|us| format!("{:.2} ms", us as f64 / 1000.0)).unwrap_or_default();
        let mtu = link.mtu.map(|mtu| mtu.to_string()).unwrap_or_default();
        (look, vec![link.link.to_string(), node.title(), node.label(&link.address), state, latency, mtu])
    };
    let nodes = snapshot.nodes.iter().filter(|_| snapshot.ring.transport == "knet");
    let mut rows: Vec<_> = nodes.flat_map(|node| node.links.iter().map(move |link| row(node, link))).collect();
    rows.sort_by_key(|(look, _)| *look == Look::Plain);
    Table { head: &[" LINK", "TO", "ADDRESS", "STATE", " LATENCY", " MTU"], rows }
}

/// The local clients.
pub fn clients<'a>(clients: impl IntoIterator<Item = &'a Client>) -> Table {
    let row = |client: &Client| {
        let state = match client {
            Client { held_back: true, .. } => "blocked",
            Client { waiting: 1.., .. } => "behind",
            _ => "",
        };
        let rates = [client.requests_per_second, client.events_per_second].map(rate);
        let [requests, events] = rates;
        let (pid, program) = (client.pid.to_string(), client.program.clone());
        let (services, libraries) = (client.services.join(" "), client.libraries.join(" "));
        let cells = vec![program, pid, requests, events, services, state.to_owned(), libraries];
        (if client.waiting > 0 { Look::Bad } else { Look::Plain }, cells)
    };
    let head = &["CLIENT", " PID", " REQUESTS/S", " EVENTS/S", "SERVICES", "STATE", "LIBRARY"];
    Table { head, rows: clients.into_iter().map(row).collect() }
}

/// Process groups, with the nodes that have members.
pub fn groups<'a>(snapshot: &Snapshot, groups: impl IntoIterator<Item = &'a Group>) -> Table {
    let row = |group: &Group| {
        let member = |node: u32, count: usize| match count {
            1 => snapshot.title(node),
            count => format!("{} ({count})", snapshot.title(node)),
        };
        let by_node = group.members.chunk_by(|one, other| one.node == other.node);
        let members: Vec<String> = by_node.map(|run| member(run[0].node, run.len())).collect();
        (Look::Plain, vec![without_nul(&group.name).to_owned(), group.members.len().to_string(), members.join(" ")])
    };
    Table { head: &["GROUP", " MEMBERS", "NODES"], rows: groups.into_iter().map(row).collect() }
}

/// An escaped group name without the terminating NUL that clients such as Pacemaker include. A name that consists of
/// only a NUL is left unchanged.
fn without_nul(name: &str) -> &str {
    // If an odd number of backslashes precedes `\x00`, its backslash is the second half of an escaped backslash, so the
    // name does not end in a NUL.
    let is_complete = |rest: &&str| rest.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 0;
    name.strip_suffix(r"\x00").filter(|rest| !rest.is_empty()).filter(is_complete).unwrap_or(name)
}

/// Wraps text at spaces into lines of at most `width` characters. A longer word is not split, and exceeds the width.
pub fn folded(text: &str, width: usize) -> std::vec::IntoIter<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let last = lines.last_mut().expect("there must be at least one line");
        if last.is_empty() {
            last.push_str(word);
        } else if last.chars().count() + 1 + word.chars().count() <= width {
            last.push(' ');
            last.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
    }
    lines.into_iter()
}

/// Formats a rate per second compactly, such as `0.5`, `100k` or `2.3M`.
pub fn rate(rate: f64) -> String {
    match rate {
        ..0.05 => "0".to_owned(),
        ..9.95 => format!("{rate:.1}"),
        ..9999.5 => format!("{rate:.0}"),
        ..999_500.0 => format!("{:.0}k", rate / 1000.0),
        _ => format!("{:.1}M", rate / 1_000_000.0),
    }
}

/// The summary lines for the members' daemon versions, and for the members that do not report their own health. If the
/// local daemon is too old to report versions, a single line says so instead.
fn versions(snapshot: &Snapshot) -> Vec<(&'static str, String)> {
    if snapshot.nodes.iter().any(|node| node.local && node.daemon.is_none()) {
        return vec![(
            "Version",
            "the local daemon is older than this command; restart it for the full diagnosis".to_owned(),
        )];
    }
    let (mut running, mut unchecked) = (BTreeMap::<String, Vec<String>>::new(), Vec::new());
    for node in snapshot.nodes.iter().filter(|node| node.member) {
        let name =
            |daemon: &Daemon| format!("{} {}", daemon.implementation, daemon.version.as_deref().unwrap_or_default());
        running.entry(node.daemon.as_ref().map_or("unknown".to_owned(), name)).or_default().push(node.title());
        unchecked.extend(node.daemon.as_ref().is_some_and(|daemon| !daemon.reports).then(|| node.title()));
    }
    let list = |names: &[String]| match names.len().checked_sub(NAMED + 1) {
        None => names.join(", "),
        Some(more) => format!("{} and {} more", names[..NAMED].join(", "), more + 1),
    };
    let line = |(daemon, names): (&String, &Vec<String>)| match running.len() {
        1 => daemon.trim_end().to_owned(),
        _ => format!("{} on {}", daemon.trim_end(), list(names)),
    };
    let unknown = (!unchecked.is_empty())
        .then(|| ("Unknown", format!("settings, reloads, clients and next start on {}", list(&unchecked))));
    ["Version"].into_iter().chain(std::iter::repeat("")).zip(running.iter().map(line)).chain(unknown).collect()
}

/// The summary of quorum, ring and traffic, as pairs of a label and a text.
pub fn summary(snapshot: &Snapshot) -> Vec<(&'static str, String)> {
    let (quorum, ring) = (&snapshot.quorum, &snapshot.ring);
    let flags: Vec<&str> = quorum.flags.iter().filter(|flag| **flag != "Quorate").copied().collect();
    let flags = if flags.is_empty() { String::new() } else { format!("  ({})", flags.join(", ")) };
    let votes = match &quorum.provider {
        Some(_) => format!(
            "{}: {} of {} votes, {} needed{flags}",
            if quorum.quorate { "yes" } else { "NO" },
            quorum.total_votes,
            quorum.expected_votes,
            quorum.needed_votes
        ),
        None => "no provider: every partition is quorate".to_owned(),
    };
    let window = match ring.window_bytes {
        0 => String::new(),
        bytes => format!(", window {} kB", bytes.div_ceil(1000)),
    };
    let mut lines = vec![("Quorum", votes)];
    lines.push((
        "Ring",
        match snapshot.nodes.len() {
            0 | 1 => format!("{}, single node", ring_text(&ring.id)),
            _ => format!(
                "{}, {}, token timeout {} ms{window}",
                ring_text(&ring.id),
                ring.transport,
                ring.token_timeout_ms
            ),
        },
    ));
    lines.extend(versions(snapshot));
    if let Some(ms) = ring.failure_timeout_ms {
        let sentinel = if ring.sentinel == Some(true) { "sentinel running" } else { "NO sentinel" };
        lines.push(("Failover", format!("failure timeout {ms} ms, {sentinel}")));
    }
    let stalled_nodes = snapshot.nodes.iter().filter(|node| node.stalls > 0);
    let stall_counts: Vec<String> =
        stalled_nodes.map(|node| format!("{} by {} ({} ms)", node.stalls, node.title(), node.stalled_ms)).collect();
    if !stall_counts.is_empty() {
        lines.push(("Stalls", stall_counts.join(", ")));
    }
    if ring.transport == "knet" {
        let crypto = match (&ring.cipher, &ring.hash) {
            (Some(cipher), Some(hash)) => match &ring.session_cipher {
                Some(session) => format!("encrypted ({cipher}), authenticated ({hash}); session keys ({session})"),
                None => format!("encrypted ({cipher}), authenticated ({hash})"),
            },
            (None, Some(hash)) => format!("not encrypted, authenticated ({hash})"),
            (_, None) => "not encrypted, not authenticated".to_owned(),
        };
        lines.push(("Crypto", crypto));
    }
    if let Some(rates) = &snapshot.rates {
        let [sent, delivered, packets_sent, packets_received, resent] = [
            rates.messages_sent,
            rates.messages_delivered,
            rates.packets_sent,
            rates.packets_received,
            rates.packets_resent,
        ]
        .map(rate);
        lines.push(("Messages", format!("{sent}/s sent, {delivered}/s delivered")));
        let packets = format!("{packets_sent}/s sent, {packets_received}/s received, {resent}/s retransmits");
        lines.push(("Packets", packets));
    }
    lines.into_iter().map(|(name, text)| (name, printable(text))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_terminating_nul_is_hidden() {
        let shown = |name: &str| {
            let group = Group { name: name.to_owned(), members: Vec::new() };
            groups(&Snapshot::default(), [&group]).rows[0].1[0].clone()
        };
        assert_eq!([r"crmd\x00", r"a\\\x00"].map(shown), ["crmd", r"a\\"]);
        let unchanged = ["crmd", r"a\x00b", r"a\\x00", r"\x00"];
        assert_eq!(unchanged.map(shown), unchanged);
    }

    #[test]
    fn rates_are_short() {
        let shown: Vec<String> = [0.0, 0.5, 9.97, 1234.4, 99_600.0, 2_340_000.0].map(rate).into();
        assert_eq!(shown, ["0", "0.5", "10", "1234", "100k", "2.3M"]);
    }
}
