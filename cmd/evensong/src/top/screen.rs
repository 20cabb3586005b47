//! What is on the live screen, and what keys do to it.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use evensong_command::output::status::{Client, Group, Picture, Severity};
use evensong_command::printable;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Clear, Paragraph, Wrap};
use ratatui::Frame;

use crate::table::{self, folded, Look, Table};

/// Times between two looks that `+` and `-` go through.
const INTERVALS: [u64; 7] = [200, 500, 1000, 2000, 5000, 10_000, 60_000];
/// How long the daemon may take to answer before that is told.
const PATIENCE: Duration = Duration::from_secs(3);
/// Lines that problems take at most.
const PROBLEM_LINES: usize = 6;
/// Rows of the list that there must be room for, whatever else there is.
const LIST_LEAST: u16 = 5;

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
 blocked     flow control: a member of the client's group reads too slowly";

/// What a key asks of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Enough.
    End,
    /// Give the terminal to the shell until it wants this program back.
    Pause,
    /// Look that often.
    Interval(Duration),
}

/// Which list is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum List {
    Programs,
    Groups,
    Links,
}

/// The screen.
pub struct Screen {
    picture: Picture,
    /// Why there is nothing newer.
    trouble: Option<String>,
    /// When the daemon was heard last.
    heard: Instant,
    interval: Duration,
    held: bool,
    help: bool,
    list: List,
    /// Place in the orders of the list.
    order: usize,
    /// Rows of the list above its first visible one.
    above: usize,
    /// Rows of the list that were visible.
    visible: usize,
}

type Order<T> = (&'static str, fn(&mut Vec<&T>));

const PROGRAM_ORDERS: [Order<Client>; 3] = [
    // As the picture has them.
    ("busiest first", |_| ()),
    ("by name", |clients| clients.sort_by(|one, other| (&one.program, one.pid).cmp(&(&other.program, other.pid)))),
    ("slowest readers first", |clients| clients.sort_by_key(|client| Reverse((client.waiting, client.held_back)))),
];
const GROUP_ORDERS: [Order<Group>; 2] =
    [("by name", |_| ()), ("largest first", |groups| groups.sort_by_key(|group| Reverse(group.members.len())))];

impl Screen {
    /// With the first look.
    pub fn new(picture: Picture, interval: Duration) -> Screen {
        let (trouble, heard, held, help) = (None, Instant::now(), false, false);
        Screen { picture, trouble, heard, interval, held, help, list: List::Programs, order: 0, above: 0, visible: 1 }
    }

    /// Takes what the daemon said, or why it does not.
    pub fn hear(&mut self, news: Result<Picture, String>) {
        self.heard = Instant::now();
        match news {
            Ok(picture) => {
                self.trouble = None;
                if !self.held {
                    self.picture = picture;
                }
            }
            Err(why) => self.trouble = Some(why),
        }
    }

    /// What a key does.
    pub fn key(&mut self, key: KeyEvent) -> Option<Action> {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        if std::mem::take(&mut self.help) && !(control && matches!(key.code, KeyCode::Char('c' | 'z'))) {
            return None;
        }
        match key.code {
            KeyCode::Char('c') if control => return Some(Action::End),
            KeyCode::Char('z') if control => return Some(Action::Pause),
            KeyCode::Char('q') | KeyCode::Esc => return Some(Action::End),
            KeyCode::Char('?' | 'h') => self.help = true,
            KeyCode::Tab if self.list == List::Programs => self.choose(List::Groups),
            KeyCode::Tab if self.list == List::Groups && self.links() > 0 => self.choose(List::Links),
            KeyCode::Char('l') if self.links() > 0 => self.choose(List::Links),
            KeyCode::Char('g') => self.choose(List::Groups),
            KeyCode::Tab | KeyCode::Char('p') => self.choose(List::Programs),
            KeyCode::Char('s') => (self.order, self.above) = (self.order + 1, 0),
            KeyCode::Char(' ') => self.held = !self.held,
            KeyCode::Char('+') => {
                return Some(self.look_every(INTERVALS.iter().rfind(|ms| Duration::from_millis(**ms) < self.interval)))
            }
            KeyCode::Char('-') => {
                return Some(self.look_every(INTERVALS.iter().find(|ms| Duration::from_millis(**ms) > self.interval)))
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
        table::links(&self.picture).rows.len()
    }

    fn choose(&mut self, list: List) {
        (self.list, self.order, self.above) = (list, 0, 0);
    }

    fn look_every(&mut self, ms: Option<&u64>) -> Action {
        self.interval = ms.map_or(self.interval, |ms| Duration::from_millis(*ms));
        Action::Interval(self.interval)
    }

    /// Draws it all.
    pub fn draw(&mut self, frame: &mut Frame<'_>) {
        let area = frame.area();
        let problems = self.problems(usize::from(area.width));
        let wrapped = |(name, text): (&'static str, String)| {
            [name]
                .into_iter()
                .chain(std::iter::repeat(""))
                .zip(folded(&text, usize::from(area.width).saturating_sub(10)))
        };
        let summary: Vec<Line<'_>> = table::summary(&self.picture)
            .into_iter()
            .flat_map(wrapped)
            .map(|(name, text)| Line::from(vec![Span::from(format!("{name:<10}")).bold(), Span::from(text)]))
            .collect();
        let (problem_lines, summary_lines) = (problems.len() as u16, summary.len() as u16);
        let taken = 2 + problem_lines + summary_lines + LIST_LEAST;
        let nodes = self.nodes(usize::from(area.height.saturating_sub(taken)));
        // Blank lines, as far as there is room.
        let room = area.height.saturating_sub(taken + nodes.len() as u16);
        let gap = |number: u16| Constraint::Length(u16::from(room >= number));
        let length = Constraint::Length;
        let rows = [
            length(1),
            length(problem_lines),
            gap(3),
            length(summary_lines),
            gap(2),
            length(nodes.len() as u16),
            gap(1),
            Constraint::Min(LIST_LEAST),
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
        let picture = &self.picture;
        let verdict = picture.verdict();
        let (word, colour) = match picture.severity() {
            _ if self.silence().is_some() => ("unknown", Color::Red),
            Some(Severity::Critical) => (verdict, Color::Red),
            Some(Severity::Warning) => (verdict, Color::Yellow),
            None => (verdict, Color::Green),
        };
        let pace = if self.held { "paused".to_owned() } else { format!("every {} s", self.interval.as_secs_f64()) };
        let (members, all) = (picture.members(), picture.nodes.len());
        let rest = format!("  {members} of {all} nodes  seen from {}  {pace}", picture.title(picture.node));
        let word = Span::from(format!(" {word} ")).style(Style::new().fg(Color::Black).bg(colour).bold());
        Line::from(vec![
            Span::from(format!("{}  ", printable(&picture.cluster))).bold(),
            word,
            Span::from(printable(rest)),
        ])
    }

    /// Why what is shown may no longer be so.
    fn silence(&self) -> Option<String> {
        let silent = self.heard.elapsed();
        match &self.trouble {
            // The first line says what failed, the second why.
            Some(why) => why.lines().take(2).last().map(str::to_owned),
            None if silent > self.interval + PATIENCE => {
                Some(format!("The daemon has not responded for {} s: it is stopped or hung", silent.as_secs()))
            }
            None => None,
        }
    }

    fn problems(&self, width: usize) -> Vec<Line<'static>> {
        let style = |severity| Style::new().fg(if severity == Severity::Critical { Color::Red } else { Color::Yellow });
        let silence = self.silence().map(|why| {
            let advice = "Showing the last known state while reconnecting";
            (Severity::Critical, why, advice.to_owned())
        });
        let known = self.picture.problems.iter();
        let known = known.map(|problem| (problem.severity, problem.what.clone(), problem.advice.clone()));
        let all: Vec<_> = silence.into_iter().chain(known).collect();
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

    /// The nodes; where there is no room for all, those with trouble come first.
    fn nodes(&self, room: usize) -> Vec<Line<'static>> {
        let (head, mut rows) = table::nodes(&self.picture).lines();
        let room = room.max(3);
        if rows.len() + 1 > room {
            rows.sort_by_key(|(look, _)| *look == Look::Plain);
            let hidden = rows.len() + 2 - room;
            rows.truncate(room - 2);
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
        let (programs, groups) = (self.picture.clients.len(), self.picture.groups.len());
        let mut title = vec![tab(List::Programs, "Clients", programs), tab(List::Groups, "Groups", groups)];
        title.extend(Some(self.links()).filter(|count| *count > 0).map(|count| tab(List::Links, "Links", count)));
        let last = (self.above + self.visible).min(rows.len());
        let part = if rows.len() > self.visible { format!("  {} to {last}", self.above + 1) } else { String::new() };
        title.push(Span::from(format!("  {order}{part}")));
        let shown = rows.into_iter().skip(self.above).take(self.visible).map(styled);
        let lines = [Line::from(title), Line::from(head).bold().underlined()].into_iter().chain(shown);
        frame.render_widget(Paragraph::new(lines.collect::<Vec<_>>()), area);
    }

    /// The chosen list in the chosen order.
    fn table(&self) -> (Table, &'static str) {
        match self.list {
            List::Programs => {
                let mut clients: Vec<&Client> = self.picture.clients.iter().collect();
                let (name, sort) = PROGRAM_ORDERS[self.order % PROGRAM_ORDERS.len()];
                sort(&mut clients);
                (table::clients(clients), name)
            }
            List::Links => (table::links(&self.picture), "down first"),
            List::Groups => {
                let mut groups: Vec<&Group> = self.picture.groups.iter().collect();
                let (name, sort) = GROUP_ORDERS[self.order % GROUP_ORDERS.len()];
                sort(&mut groups);
                (table::groups(&self.picture, groups), name)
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
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("memory");
        terminal.draw(|frame| screen.draw(frame)).expect("memory");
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
    fn trouble_stands_at_the_top_and_leaves_room_for_the_rest() {
        let lines = shown(&mut Screen::new(alone(), SECOND), 80, 24);
        assert!(lines[0].starts_with("lab   not quorate   1 of 3 nodes"), "{lines:#?}");
        assert_eq!(lines[1], "! No quorum: 1 of 3 votes, 2 needed. Activity blocked");
        assert!(lines.iter().any(|line| line.contains("node3  offline")), "{lines:#?}");
        assert!(lines.iter().any(|line| line.starts_with("pacemaker-based")), "{lines:#?}");
    }

    #[test]
    fn case_u11_a_long_problem_keeps_the_node() {
        let mut picture = alone();
        picture.problems[0].what = format!("{}waiting for node 3", "Message delivery stalled. ".repeat(3));
        assert!(shown(&mut Screen::new(picture, SECOND), 80, 24)[2].ends_with("waiting for node 3"));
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
        let mut picture = healthy();
        picture.clients =
            (0..50).map(|pid| Client { pid, program: format!("p{}", 49 - pid), ..Client::default() }).collect();
        let mut screen = Screen::new(picture, SECOND);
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
    fn a_daemon_that_is_gone_is_told_and_comes_back() {
        let mut screen = Screen::new(healthy(), SECOND);
        screen.hear(Err("Could not\nCannot connect to ipc.sock: is evensongd running?".to_owned()));
        let lines = shown(&mut screen, 80, 24);
        assert!(lines[0].contains("unknown") && lines[1].starts_with("! Cannot connect"), "{lines:#?}");
        screen.hear(Ok(healthy()));
        assert!(shown(&mut screen, 80, 24)[0].contains("healthy"));
    }

    #[test]
    fn every_size_is_drawn() {
        for (width, height) in [(1, 1), (20, 5), (79, 10), (200, 60)] {
            shown(&mut Screen::new(alone(), SECOND), width, height);
        }
    }
}
