//! Formats the text output of `evensong status`. The subcommand `evensong report` is in the module `support`.

use std::fmt::Write;
use std::io::IsTerminal;

use evensong_command::output::status::{Problem, Severity, Snapshot};
use evensong_command::printable;
use ratatui::crossterm::style::{Color, ContentStyle, Stylize};

use crate::table::{self, Look, Table};

/// The maximum number of rows in each of the link, group and client tables, so that the output fits on a screen.
const ROWS: usize = 8;

/// Whether text is coloured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colours {
    Yes,
    No,
}

impl Colours {
    /// Uses colours if standard output is a terminal, unless `NO_COLOR` is set to a non-empty value.
    pub fn of_output() -> Colours {
        let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        if std::io::stdout().is_terminal() && !no_color {
            Colours::Yes
        } else {
            Colours::No
        }
    }

    fn paint(self, text: &str, style: ContentStyle) -> String {
        match self {
            Colours::Yes => style.apply(text).to_string(),
            Colours::No => text.to_owned(),
        }
    }
}

/// The complete status text.
pub fn text(snapshot: &Snapshot, colours: Colours) -> String {
    let mut text = headline(snapshot, colours);
    for problem in &snapshot.problems {
        text += &problem_text(problem, colours);
    }
    text.push('\n');
    for (name, line) in table::summary(snapshot) {
        let _infallible = writeln!(text, "{name:<10}{line}");
    }
    put(&mut text, &table::nodes(snapshot), 0, "", colours);
    let mut links = table::links(snapshot);
    let count = links.rows.len();
    links.rows.truncate(ROWS);
    put(&mut text, &links, count, "links", colours);
    let clients = &snapshot.clients;
    put(&mut text, &table::clients(clients.iter().take(ROWS)), clients.len(), "clients", colours);
    let groups = &snapshot.groups;
    put(&mut text, &table::groups(snapshot, groups.iter().take(ROWS)), groups.len(), "groups", colours);
    text
}

fn headline(snapshot: &Snapshot, colours: Colours) -> String {
    let verdict = snapshot.verdict();
    let (word, colour) = match snapshot.severity() {
        Some(Severity::Critical) => (verdict, Color::Red),
        Some(Severity::Warning) => (verdict, Color::Yellow),
        None => (verdict, Color::Green),
    };
    let (members, all) = (snapshot.members(), snapshot.nodes.len());
    let word = colours.paint(word, ContentStyle::new().with(colour).bold());
    let name = printable(if snapshot.cluster.is_empty() { "(unnamed)" } else { &snapshot.cluster });
    format!("Cluster {name}: {word}; {members} of {all} nodes online\n")
}

fn problem_text(problem: &Problem, colours: Colours) -> String {
    let (mark, colour) = match problem.severity {
        Severity::Critical => ("!!", Color::Red),
        Severity::Warning => (" !", Color::Yellow),
    };
    let what = colours.paint(&format!("{mark} {}", problem.what), ContentStyle::new().with(colour));
    if problem.advice.is_empty() {
        return format!("{what}\n");
    }
    format!("{what}\n   {}\n", problem.advice)
}

/// Appends a table. `all` is the number of rows before truncation, and `what` names them in the line about the omitted
/// ones.
fn put(text: &mut String, table: &Table, all: usize, what: &str, colours: Colours) {
    if table.rows.is_empty() {
        return;
    }
    let (head, rows) = table.lines();
    let _infallible = writeln!(text, "\n{}", colours.paint(&head, ContentStyle::new().bold()));
    for (look, row) in rows {
        let style = if look == Look::Bad { ContentStyle::new().red() } else { ContentStyle::new() };
        let _infallible = writeln!(text, "{}", colours.paint(&row, style));
    }
    if all > table.rows.len() {
        let _infallible = writeln!(text, "... and {} more {what}: evensong top shows all", all - table.rows.len());
    }
}

#[cfg(test)]
mod tests {
    use evensong_command::output::record::Daemon;

    use super::*;
    use crate::examples::{alone, healthy, link_down};

    #[test]
    fn a_healthy_cluster_fits_on_one_screen() {
        let shown = text(&healthy(), Colours::No);
        let expected = "\
Cluster lab: healthy; 3 of 3 nodes online

Quorum    yes: 3 of 3 votes, 2 needed
Ring      1.1c, udpu, token timeout 1650 ms, window 75 kB
Version   evensong 0.3.0+1a
Messages  1200/s sent, 3600/s delivered
Packets   400/s sent, 800/s received, 0/s retransmits

ID  NODE   STATE      VOTES  LINKS
 1  node1  this node      1  192.0.2.1
 2  node2  online         1  192.0.2.2
 3  node3  online         1  192.0.2.3

CLIENT           PID  REQUESTS/S  EVENTS/S  SERVICES  STATE  LIBRARY
pacemaker-attrd   81        1200      3600  cpg              evensong
pacemaker-based   82         0.5       1.5  cpg              evensong

GROUP  MEMBERS  NODES
attrd        3  node1 node2 node3
";
        assert_eq!(shown, expected);
        assert!(shown.lines().count() <= 24 && shown.lines().all(|line| line.len() <= 80));
    }

    #[test]
    fn knet_links_and_encryption_are_shown() {
        let shown = text(&link_down(), Colours::No);
        for expected in [
            "Cluster lab: degraded; 3 of 3 nodes online\n ! Link 2 to node1 is down; traffic uses another link",
            "the route to 198.51.100.1\n",
            "\nCrypto    encrypted (aes256), authenticated (sha256)\n",
            "  192.0.2.2  198.51.100.2 DOWN\n",
            "\n   2  node3  198.51.100.3  DOWN\n   0  node2  192.0.2.2     up     0.25 ms  1397\n",
        ] {
            assert!(shown.contains(expected), "{expected}\n{shown}");
        }
    }

    #[test]
    fn fast_membership_shows_failure_timeout_and_stalls_and_probation() {
        let mut snapshot = healthy();
        (snapshot.ring.failure_timeout_ms, snapshot.ring.sentinel) = (Some(1000), Some(true));
        (snapshot.nodes[1].stalls, snapshot.nodes[1].stalled_ms) = (2, 1500);
        (snapshot.nodes[2].member, snapshot.nodes[2].probation_ms) = (false, 4000);
        let shown = text(&snapshot, Colours::No);
        let expected = "\nFailover  failure timeout 1000 ms, sentinel running\nStalls    2 by node2 (1500 ms)\n";
        assert!(shown.contains(expected) && shown.contains(" 3  node3  on probation "), "{shown}");
    }

    #[test]
    fn a_mixed_ring_shows_what_each_member_runs() {
        let mut snapshot = healthy();
        snapshot.nodes[2].daemon = Some(Daemon { implementation: "corosync".to_owned(), ..Daemon::default() });
        let expected = "\nVersion   corosync on node3\n          evensong 0.3.0+1a on node1, node2\n\
                        Unknown   settings, reloads, clients and next start on node3\n";
        assert!(text(&snapshot, Colours::No).contains(expected), "{}", text(&snapshot, Colours::No));
    }

    #[test]
    fn a_node_by_itself_has_no_transport() {
        let mut snapshot = healthy();
        snapshot.cluster.clear();
        snapshot.nodes.truncate(1);
        snapshot.ring.transport = "none".to_owned();
        let shown = text(&snapshot, Colours::No);
        assert!(shown.starts_with("Cluster (unnamed): healthy; 1 of 1 nodes online\n"), "{shown}");
        assert!(shown.contains("\nRing      1.1c, single node\n"), "{shown}");
    }

    #[test]
    fn problems_are_listed_first() {
        let shown = text(&alone(), Colours::No);
        let lines: Vec<&str> = shown.lines().collect();
        assert_eq!(lines[0], "Cluster lab: not quorate; 1 of 3 nodes online");
        assert_eq!(lines[1], "!! No quorum: 1 of 3 votes, 2 needed. Activity blocked");
        assert!(lines[2].starts_with("   Bring nodes back"), "{shown}");
        assert!(shown.contains(" 2  node2  offline "), "{shown}");
        assert!(text(&alone(), Colours::Yes).contains("\u{1b}["));
    }
}
