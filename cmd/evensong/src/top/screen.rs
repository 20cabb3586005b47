//! Draws the screen of `evensong top`, and handles its keys.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use evensong_command::output::status::{Client, Group, Severity, Snapshot};
use evensong_command::printable;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Clear, Paragraph, Wrap};
use ratatui::Frame;

use crate::table::{self, folded, Look, Table};

/// The refresh intervals in milliseconds that `+` and `-` step through.
const INTERVALS: [u64; 7] = [200, 500, 1000, 2000, 5000, 10_000, 60_000];
/// The daemon is shown as unresponsive once an update is this late.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The intended height of the problem list, in lines. Near this height, one line with the number of remaining problems
/// replaces them. A single remaining problem is shown in full.
const PROBLEM_LINES: usize = 6;
/// The minimum height of the list at the bottom, in lines.
const LIST_HEIGHT_MIN: u16 = 5;

const HELP: &str = "
 Tab         switch between clients (p), process groups (g) and knet links (l)
 s           change the sort order
 up, down    scroll (also page up, page down, home, end)
 space       pause or resume updates
 +, -        shorten or lengthen the refresh interval
 Ctrl-Z      suspend
 q, Esc      quit

 Problems are listed at the top, each followed by a suggested remedy.
 REQUESTS/S  requests from the client, including messages sent
 EVENTS/S    messages and membership changes delivered to the client
 LIBRARY     whose client library the process uses; evensong's is the fastest
 blocked     flow control: a member of the client's group reads too slowly";

/// An action that the main loop must carry out after a key press.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Quit.
    End,
    /// Suspend the process, as on Ctrl-Z.
    SuspendProcess,
    /// Change the refresh interval.
    Interval(Duration),
}

/// Which list is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum List {
    /// The local clients.
    Programs,
    Groups,
    Links,
}

/// The screen.
pub struct Screen {
    snapshot: Snapshot,
    /// The error of the last query, if it failed.
    error: Option<String>,
    /// When the last query finished.
    updated: Instant,
    interval: Duration,
    /// Whether the space key has frozen the display. This is unrelated to `Action::SuspendProcess`.
    paused: bool,
    help: bool,
    list: List,
    /// The number of times that `s` was pressed in this list. Modulo the list's number of sort orders, it selects one.
    order: usize,
    /// The scroll position: the number of rows above the first visible one.
    above: usize,
    /// The number of rows that fitted into the list at the last draw.
    visible: usize,
}

/// A sort order: its name on the screen, and the function that sorts the list.
type Order<T> = (&'static str, fn(&mut Vec<&T>));

const PROGRAM_ORDERS: [Order<Client>; 3] = [
    // The snapshot is already in this order.
    ("busiest first", |_| ()),
    ("by name", |clients| clients.sort_by(|one, other| (&one.program, one.pid).cmp(&(&other.program, other.pid)))),
    ("slowest readers first", |clients| clients.sort_by_key(|client| Reverse((client.waiting, client.held_back)))),
];
const GROUP_ORDERS: [Order<Group>; 2] =
    [("by name", |_| ()), ("largest first", |groups| groups.sort_by_key(|group| Reverse(group.members.len())))];

impl Screen {
    /// A screen that shows the first snapshot.
    pub fn new(snapshot: Snapshot, interval: Duration) -> Screen {
        let (error, updated, paused, help) = (None, Instant::now(), false, false);
        Screen {
            snapshot,
            error,
            updated,
            interval,
            paused,
            help,
            list: List::Programs,
            order: 0,
            above: 0,
            visible: 1,
        }
    }

    /// Records the result of a query.
    pub fn update(&mut self, result: Result<Snapshot, String>) {
        self.updated = Instant::now();
        match result {
            Ok(snapshot) => {
                self.error = None;
                if !self.paused {
                    self.snapshot = snapshot;
                }
            }
            Err(why) => self.error = Some(why),
        }
    }

    /// Handles a key press.
    pub fn key(&mut self, key: KeyEvent) -> Option<Action> {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        // Any key closes an open help text. Only Ctrl-C and Ctrl-Z then also have their usual effect.
        if std::mem::take(&mut self.help) && !(control && matches!(key.code, KeyCode::Char('c' | 'z'))) {
            return None;
        }
        match key.code {
            KeyCode::Char('c') if control => return Some(Action::End),
            KeyCode::Char('z') if control => return Some(Action::SuspendProcess),
            KeyCode::Char('q') | KeyCode::Esc => return Some(Action::End),
            KeyCode::Char('?' | 'h') => self.help = true,
            KeyCode::Tab if self.list == List::Programs => self.choose(List::Groups),
            KeyCode::Tab if self.list == List::Groups && self.links() > 0 => self.choose(List::Links),
            KeyCode::Char('l') if self.links() > 0 => self.choose(List::Links),
            KeyCode::Char('g') => self.choose(List::Groups),
            KeyCode::Tab | KeyCode::Char('p') => self.choose(List::Programs),
            KeyCode::Char('s') => (self.order, self.above) = (self.order + 1, 0),
            KeyCode::Char(' ') => self.paused = !self.paused,
            KeyCode::Char('+') => {
                return Some(
                    self.set_interval(INTERVALS.iter().rfind(|ms| Duration::from_millis(**ms) < self.interval)),
                )
            }
            KeyCode::Char('-') => {
                return Some(self.set_interval(INTERVALS.iter().find(|ms| Duration::from_millis(**ms) > self.interval)))
            }
            KeyCode::Up => self.above = self.above.saturating_sub(1),
            KeyCode::Down => self.above += 1,
            KeyCode::PageUp => self.above = self.above.saturating_sub(self.visible),
            KeyCode::PageDown => self.above += self.visible,
            KeyCode::Home => self.above = 0,
            KeyCode::End => self.above = usize::MAX,
            _ => {}
        }
        None
    }

    fn links(&self) -> usize {
        table::links(&self.snapshot).rows.len()
    }

    fn choose(&mut self, list: List) {
        (self.list, self.order, self.above) = (list, 0, 0);
    }

    /// Sets the refresh interval. `ms` is `None` if `INTERVALS` has no further step, and the interval then stays
    /// unchanged.
    fn set_interval(&mut self, ms: Option<&u64>) -> Action {
        self.interval = ms.map_or(self.interval, |ms| Duration::from_millis(*ms));
        Action::Interval(self.interval)
    }

    /// Draws the whole screen.
    pub fn draw(&mut self, frame: &mut Frame<'_>) {
        let area = frame.area();
        let problems = self.problems(usize::from(area.width));
        // The label of a summary line takes 10 columns, and its text is wrapped in the remaining width.
        let wrapped = |(name, text): (&'static str, String)| {
            [name]
                .into_iter()
                .chain(std::iter::repeat(""))
                .zip(folded(&text, usize::from(area.width).saturating_sub(10)))
        };
        let summary: Vec<Line<'_>> = table::summary(&self.snapshot)
            .into_iter()
            .flat_map(wrapped)
            .map(|(name, text)| Line::from(vec![Span::from(format!("{name:<10}")).bold(), Span::from(text)]))
            .collect();
        let (problem_lines, summary_lines) = (problems.len() as u16, summary.len() as u16);
        // The 2 lines are the headline and the key bar at the bottom.
        let taken = 2 + problem_lines + summary_lines + LIST_HEIGHT_MIN;
        let nodes = self.nodes(usize::from(area.height.saturating_sub(taken)));
        // Up to three spare lines become blank lines between the parts. `gap(n)` is used if at least n lines are spare.
        let spare = area.height.saturating_sub(taken + nodes.len() as u16);
        let gap = |number: u16| Constraint::Length(u16::from(spare >= number));
        let length = Constraint::Length;
        let rows = [
            length(1),
            length(problem_lines),
            gap(3),
            length(summary_lines),
            gap(2),
            length(nodes.len() as u16),
            gap(1),
            Constraint::Min(LIST_HEIGHT_MIN),
            length(1),
        ];
        let areas = Layout::vertical(rows).split(area);
        frame.render_widget(self.headline(), areas[0]);
        frame.render_widget(Paragraph::new(problems), areas[1]);
        frame.render_widget(Paragraph::new(summary), areas[3]);
        frame.render_widget(Paragraph::new(nodes), areas[5]);
        self.draw_list(frame, areas[7]);
        let keys = " q quit   Tab next list   s sort   space pause   +/- interval   ? help";
        frame.render_widget(Line::from(keys).reversed(), areas[8]);
        if self.help {
            let area = area.intersection(Rect { x: 0, y: 1, width: 80, height: HELP.lines().count() as u16 + 1 });
            frame.render_widget(Clear, area);
            frame.render_widget(Paragraph::new(HELP).wrap(Wrap { trim: false }), area);
        }
    }

    fn headline(&self) -> Line<'static> {
        let snapshot = &self.snapshot;
        let verdict = snapshot.verdict();
        let (word, colour) = match snapshot.severity() {
            _ if self.stale_reason().is_some() => ("unknown", Color::Red),
            Some(Severity::Critical) => (verdict, Color::Red),
            Some(Severity::Warning) => (verdict, Color::Yellow),
            None => (verdict, Color::Green),
        };
        let refresh =
            if self.paused { "paused".to_owned() } else { format!("every {} s", self.interval.as_secs_f64()) };
        let (members, all) = (snapshot.members(), snapshot.nodes.len());
        let rest = format!("  {members} of {all} nodes  seen from {}  {refresh}", snapshot.title(snapshot.node));
        let word = Span::from(format!(" {word} ")).style(Style::new().fg(Color::Black).bg(colour).bold());
        Line::from(vec![
            Span::from(format!("{}  ", printable(&snapshot.cluster))).bold(),
            word,
            Span::from(printable(rest)),
        ])
    }

    /// The reason why the snapshot on the screen may be out of date, if there is one.
    fn stale_reason(&self) -> Option<String> {
        let since_update = self.updated.elapsed();
        match &self.error {
            // Show the second line of the error if there is one, because it gives the cause.
            Some(why) => why.lines().take(2).last().map(str::to_owned),
            None if since_update > self.interval + RESPONSE_TIMEOUT => {
                Some(format!("The daemon has not responded for {} s: it is stopped or hung", since_update.as_secs()))
            }
            None => None,
        }
    }

    fn problems(&self, width: usize) -> Vec<Line<'static>> {
        let style = |severity| Style::new().fg(if severity == Severity::Critical { Color::Red } else { Color::Yellow });
        let stale_reason = self.stale_reason().map(|why| {
            let advice = "Showing the last known state while reconnecting";
            (Severity::Critical, why, advice.to_owned())
        });
        let known = self.snapshot.problems.iter();
        let known = known.map(|problem| (problem.severity, problem.what.clone(), problem.advice.clone()));
        let all: Vec<_> = stale_reason.into_iter().chain(known).collect();
        let mut lines = Vec::new();
        for (at, (severity, what, advice)) in all.iter().enumerate() {
            let more = all.len() - at;
            if lines.len() + 2 >= PROBLEM_LINES && more > 1 {
                lines.push(Line::from(format!("   and {more} more: evensong status")).style(style(*severity)));
                break;
            }
            for (mark, line) in
                ["!"].into_iter().chain(std::iter::repeat(" ")).zip(folded(what, width.saturating_sub(2)))
            {
                lines.push(Line::from(format!("{mark} {line}")).style(style(*severity).bold()));
            }
            lines.extend(folded(advice, width.saturating_sub(2)).map(|line| Line::from(format!("  {line}"))));
        }
        lines
    }

    /// The node table. If not all nodes fit into `height` lines, those with a fault come first.
    fn nodes(&self, height: usize) -> Vec<Line<'static>> {
        let (head, mut rows) = table::nodes(&self.snapshot).lines();
        let height = height.max(3);
        if rows.len() + 1 > height {
            rows.sort_by_key(|(look, _)| *look == Look::Plain);
            let hidden = rows.len() + 2 - height;
            rows.truncate(height - 2);
            rows.push((Look::Plain, format!("... and {hidden} more")));
        }
        std::iter::once(Line::from(head).bold().underlined()).chain(rows.into_iter().map(styled)).collect()
    }

    fn draw_list(&mut self, frame: &mut Frame<'_>, area: Rect) {
        let (table, order) = self.table();
        let (head, rows) = table.lines();
        self.visible = usize::from(area.height.saturating_sub(2)).max(1);
        self.above = self.above.min(rows.len().saturating_sub(self.visible));
        let tab = |list, name: &str, count: usize| {
            let title = Span::from(format!(" {name} {count} "));
            if self.list == list {
                title.reversed()
            } else {
                title
            }
        };
        let (programs, groups) = (self.snapshot.clients.len(), self.snapshot.groups.len());
        let mut title = vec![tab(List::Programs, "Clients", programs), tab(List::Groups, "Groups", groups)];
        title.extend(Some(self.links()).filter(|count| *count > 0).map(|count| tab(List::Links, "Links", count)));
        let last = (self.above + self.visible).min(rows.len());
        let part = if rows.len() > self.visible { format!("  {} to {last}", self.above + 1) } else { String::new() };
        title.push(Span::from(format!("  {order}{part}")));
        let shown = rows.into_iter().skip(self.above).take(self.visible).map(styled);
        let lines = [Line::from(title), Line::from(head).bold().underlined()].into_iter().chain(shown);
        frame.render_widget(Paragraph::new(lines.collect::<Vec<_>>()), area);
    }

    /// The chosen list in the chosen order, and the name of that order.
    fn table(&self) -> (Table, &'static str) {
        match self.list {
            List::Programs => {
                let mut clients: Vec<&Client> = self.snapshot.clients.iter().collect();
                let (name, sort) = PROGRAM_ORDERS[self.order % PROGRAM_ORDERS.len()];
                sort(&mut clients);
                (table::clients(clients), name)
            }
            List::Links => (table::links(&self.snapshot), "down first"),
            List::Groups => {
                let mut groups: Vec<&Group> = self.snapshot.groups.iter().collect();
                let (name, sort) = GROUP_ORDERS[self.order % GROUP_ORDERS.len()];
                sort(&mut groups);
                (table::groups(&self.snapshot, groups), name)
            }
        }
    }
}

fn styled((look, row): (Look, String)) -> Line<'static> {
    if look == Look::Bad {
        Line::from(row).red()
    } else {
        Line::from(row)
    }
}

#[cfg(test)]
mod tests {
    use ratatui::backend::TestBackend;
    use ratatui::Terminal;

    use super::*;
    use crate::examples::{alone, healthy, link_down};

    fn shown(screen: &mut Screen, width: u16, height: u16) -> Vec<String> {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("the test backend does not fail");
        terminal.draw(|frame| screen.draw(frame)).expect("the test backend does not fail");
        let buffer = terminal.backend().buffer();
        let row = |y| (0..width).map(|x| buffer[(x, y)].symbol()).collect::<String>().trim_end().to_owned();
        (0..height).map(row).collect()
    }

    fn press(screen: &mut Screen, keys: &str) -> Option<Action> {
        let press = |screen: &mut Screen, key| screen.key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE));
        keys.chars().map(|key| press(screen, key)).last().flatten()
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_healthy_cluster_on_a_small_terminal() {
        let lines = shown(&mut Screen::new(healthy(), SECOND), 80, 24);
        assert_eq!(lines[0], "lab   healthy   3 of 3 nodes  seen from node1  every 1 s");
        assert_eq!(lines[2], "Quorum    yes: 3 of 3 votes, 2 needed");
        assert_eq!(lines[8], "ID  NODE   STATE      VOTES  LINKS");
        assert_eq!(lines[13], " Clients 2  Groups 1   busiest first");
        assert!(lines[15].starts_with("pacemaker-attrd   81        1200      3600  cpg"), "{lines:#?}");
        assert!(lines[23].starts_with(" q quit"), "{lines:#?}");
    }

    #[test]
    fn problems_come_first_and_leave_space_for_the_tables() {
        let lines = shown(&mut Screen::new(alone(), SECOND), 80, 24);
        assert!(lines[0].starts_with("lab   not quorate   1 of 3 nodes"), "{lines:#?}");
        assert_eq!(lines[1], "! No quorum: 1 of 3 votes, 2 needed. Activity blocked");
        assert!(lines.iter().any(|line| line.contains("node3  offline")), "{lines:#?}");
        assert!(lines.iter().any(|line| line.starts_with("pacemaker-based")), "{lines:#?}");
    }

    #[test]
    fn a_long_problem_text_is_wrapped_and_still_names_the_node() {
        let mut snapshot = alone();
        snapshot.problems[0].what = format!("{}waiting for node 3", "Message delivery stalled. ".repeat(3));
        assert!(shown(&mut Screen::new(snapshot, SECOND), 80, 24)[2].ends_with("waiting for node 3"));
    }

    #[test]
    fn knet_links_have_their_own_list() {
        let mut screen = Screen::new(link_down(), SECOND);
        press(&mut screen, "l");
        let text = shown(&mut screen, 80, 24).join("\n");
        assert!(["degraded", "aes256", "Links 4", "0.25 ms  1397"].iter().all(|part| text.contains(part)), "{text}");
    }

    #[test]
    fn keys_choose_sort_and_scroll() {
        let mut snapshot = healthy();
        snapshot.clients =
            (0..50).map(|pid| Client { pid, program: format!("p{}", 49 - pid), ..Client::default() }).collect();
        let mut screen = Screen::new(snapshot, SECOND);
        assert!(shown(&mut screen, 80, 24)[15].starts_with("p49"));
        screen.key(KeyEvent::new(KeyCode::End, KeyModifiers::NONE));
        let lines = shown(&mut screen, 80, 24);
        assert!(lines[13].ends_with("43 to 50") && lines[22].starts_with("p0 "), "{lines:#?}");
        press(&mut screen, "s");
        assert!(shown(&mut screen, 80, 24)[15].starts_with("p0 "));
        press(&mut screen, "g");
        assert!(shown(&mut screen, 80, 24)[15].starts_with("attrd        3  node1 node2 node3"));
        assert_eq!(press(&mut screen, "+"), Some(Action::Interval(SECOND / 2)));
        assert_eq!(press(&mut screen, "?q"), None);
        assert_eq!(press(&mut screen, "q"), Some(Action::End));
    }

    #[test]
    fn a_lost_connection_is_shown_until_the_daemon_returns() {
        let mut screen = Screen::new(healthy(), SECOND);
        screen.update(Err("Could not\nCannot connect to ipc.sock: is evensongd running?".to_owned()));
        let lines = shown(&mut screen, 80, 24);
        assert!(lines[0].contains("unknown") && lines[1].starts_with("! Cannot connect"), "{lines:#?}");
        screen.update(Ok(healthy()));
        assert!(shown(&mut screen, 80, 24)[0].contains("healthy"));
    }

    #[test]
    fn every_size_is_drawn() {
        for (width, height) in [(1, 1), (20, 5), (79, 10), (200, 60)] {
            shown(&mut Screen::new(alone(), SECOND), width, height);
        }
    }
}
