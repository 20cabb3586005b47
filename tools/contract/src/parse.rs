//! The parser for scenario files. `docs/reference/SCENARIOS.md` describes their format.

use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::cluster::{Cluster, Quorum, Transport};
use crate::expectation::{Claim, Expectation};
use crate::nodes::Nodes;
use crate::scenario::{Action, Edit, Limit, Paths, Scenario, Step};
use crate::state::State;
use crate::verdict::Engine;

/// The largest time that a scenario file may contain, in seconds.
const DAY: f64 = 86_400.0;
/// The most times that `every` may yield.
const MOST_REPEATS: u32 = 10_000;

/// An error in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// Counted from 1.
    pub line: usize,
    /// The problem and its remedy.
    pub text: String,
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.text)
    }
}

/// The scenario files of the repository, sorted.
pub fn scenario_files() -> Vec<PathBuf> {
    let entries = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios").read_dir().expect("the directory must exist");
    let mut files = Vec::from_iter(entries.map(|entry| entry.expect("the scenario directory must be readable").path()));
    files.sort();
    files
}

/// Reads a scenario.
pub fn parse(text: &str) -> Result<Scenario, ParseError> {
    let mut lines = (1..).zip(text.lines()).filter_map(|(line, text): (usize, &str)| {
        let words = Vec::from_iter(text.split('#').next()?.split_whitespace().map(|word| word.trim_end_matches(':')));
        (!words.is_empty()).then_some((line, words))
    });
    let (line, first) = lines.next().unwrap_or((1, Vec::new()));
    let mut parser = Parser::new(&first).map_err(|text| ParseError { line, text })?;
    for (line, words) in lines {
        parser.read(line, &words).map_err(|text| ParseError { line, text })?;
    }
    parser.finish(text.lines().count())
}

/// The contents of the lines read so far. Steps and expectations keep their line numbers for error messages.
struct Parser {
    cluster: Cluster,
    steps: Vec<(usize, Step)>,
    end: Option<Duration>,
    expectations: Vec<(usize, Expectation)>,
    guards_a_gain: bool,
}

impl Parser {
    fn new(first: &[&str]) -> Result<Parser, String> {
        let nodes = if let ["nodes", count] = first { count.parse().ok() } else { None };
        let nodes = nodes.filter(|nodes| (2..=Nodes::MAX).contains(nodes));
        let nodes = nodes.ok_or(format!("begin with \"nodes N\", where N is from 2 to {}", Nodes::MAX))?;
        let cluster = Cluster::new(nodes);
        Ok(Parser { cluster, steps: Vec::new(), end: None, expectations: Vec::new(), guards_a_gain: false })
    }

    fn read(&mut self, line: usize, words: &[&str]) -> Result<(), String> {
        match *words {
            ["at", ref rest @ ..] => {
                let steps = self.timed(rest)?;
                self.steps.extend(steps.into_iter().map(|step| (line, step)));
            }
            ["end", "at", at] => self.end = Some(time(at)?),
            ["expect", "no", "worse", "than", "corosync"] => self.guards_a_gain = true,
            ["expect", ref rest @ ..] => self.expectations.push((line, self.expectation(rest)?)),
            _ if !self.steps.is_empty() => {
                return Err("after the first step, a line begins with at, end or expect".into())
            }
            _ => self.setting(words)?,
        }
        Ok(())
    }

    fn setting(&mut self, words: &[&str]) -> Result<(), String> {
        match *words {
            ["two_node"] if self.cluster.nodes != 2 => return Err("two_node needs \"nodes 2\"".into()),
            ["two_node"] => self.cluster.quorum.two_node = true,
            ["auto_tie_breaker"] => self.cluster.quorum.auto_tie_breaker = true,
            ["wait_for_all"] => self.cluster.quorum.wait_for_all = true,
            ["last_man_standing"] => self.cluster.quorum.last_man_standing = true,
            ["device", "sync_timeout", timeout] => self.cluster.quorum.device = Some(time(timeout)?),
            ["node", node, "has", "two", "votes"] => self.cluster.quorum.heavy = Some(self.node(node)?),
            ["node", node, "is", delay, "away"] => self.cluster.distant = Some((self.node(node)?, time(delay)?)),
            ["transport", "knet"] => self.cluster.transport = Transport::Knet,
            ["transport", "udpu"] => self.cluster.transport = Transport::Udpu,
            ["token", token] => self.cluster.token = timeout(token)?,
            ["failure_timeout", failure] => self.cluster.failure_timeout = Some(timeout(failure)?),
            ["node", node, "has", "failure_timeout", failure] => {
                self.cluster.own_timeout = Some((self.node(node)?, timeout(failure)?));
            }
            ["token_coefficient", coefficient] => self.cluster.token_coefficient = time(coefficient)?,
            ["links", links] => self.cluster.links = within("a number of links", links, 1..=3)? as u8,
            ["stall_budget"] => self.cluster.stall_budget = true,
            ["fast_membership", "no"] => self.cluster.fast_membership = false,
            ["node", node, "runs", "corosync"] => self.cluster.corosync = Some(self.node(node)?),
            _ => return Err(unknown("setting", words)),
        }
        if self.cluster.links > 1 && self.cluster.transport != Transport::Knet {
            return Err("only knet has several links: remove \"links\" or \"transport\"".into());
        }
        let Quorum { two_node, auto_tie_breaker, last_man_standing, device, .. } = self.cluster.quorum;
        if device.is_some() && (two_node || auto_tie_breaker || last_man_standing) {
            return Err("a device replaces two_node, auto_tie_breaker and last_man_standing: remove one".into());
        }
        if auto_tie_breaker && last_man_standing && self.cluster.nodes % 2 == 1 {
            return Err("with an odd number of nodes, choose auto_tie_breaker or last_man_standing".into());
        }
        Ok(())
    }

    /// Reads `TIMES: ACTION`, perhaps followed by `for DURATION`.
    fn timed(&self, words: &[&str]) -> Result<Vec<Step>, String> {
        let (times, rest) = times(words)?;
        let (actions, lasts) = match *rest {
            [ref action @ .., "for", lasts] => (self.actions(action)?, Some(time(lasts)?)),
            _ => (self.actions(rest)?, None),
        };
        let mut steps = Vec::new();
        for (at, action) in times.into_iter().flat_map(|at| actions.iter().map(move |action| (at, *action))) {
            match (lasts, action.repair()) {
                (None, _) => steps.push(Step { at, action }),
                (Some(lasts), Some(_)) => steps.extend(action.lasting(at, lasts)),
                (Some(_), None) => return Err(format!("\"{action}\" is no fault that can end: remove \"for\"")),
            }
        }
        Ok(steps)
    }

    /// An action on a list of nodes gives one action for each.
    fn actions(&self, words: &[&str]) -> Result<Vec<Action>, String> {
        let on_node: fn(usize) -> Action = match *words {
            ["kill", _] => Action::Kill,
            ["power-off", _] => Action::PowerOff,
            ["stop", _] => Action::Stop,
            ["start", _] => Action::Start,
            ["hang", _] => Action::Hang,
            ["pause", _] => Action::Pause,
            ["suspend", _] => Action::Suspend,
            ["resume", _] => Action::Resume,
            _ => return Ok(vec![self.action(words)?]),
        };
        Ok(list(words[1], self.cluster.nodes)?.iter().map(on_node).collect())
    }

    fn action(&self, words: &[&str]) -> Result<Action, String> {
        let all = Nodes::up_to(self.cluster.hosts());
        let rate = |word: &str| within("a rate", word, 1..=1_000_000);
        Ok(match *words {
            ["heal"] => Action::Loss(0, Paths::between(all, all)),
            ["heal", ref paths @ ..] => Action::Loss(0, self.paths(paths)?),
            ["cut", ref paths @ ..] => Action::Loss(100, self.paths(paths)?),
            ["lose", share, ref paths @ ..] => Action::Loss(percent(share)?, self.paths(paths)?),
            ["duplicate", share, ref paths @ ..] => Action::Duplicate(percent(share)?, self.paths(paths)?),
            ["delay", least, "to", most, ..] if time(least)? > time(most)? => {
                return Err("write the shorter delay first".into())
            }
            ["delay", least, "to", most, ref paths @ ..] => {
                Action::Delay(time(least)?, time(most)?, self.paths(paths)?)
            }
            ["delay", delay, ref paths @ ..] => Action::Delay(time(delay)?, time(delay)?, self.paths(paths)?),
            ["queue", ref paths @ ..] => Action::Queue(true, self.paths(paths)?),
            ["release", ref paths @ ..] => Action::Queue(false, self.paths(paths)?),
            ["limit", node, "to", to, "kbit/s"] => Action::Limit(self.node(node)?, Some(Limit::Kilobits(rate(to)?))),
            ["limit", node, "to", to, "packets/s"] => Action::Limit(self.node(node)?, Some(Limit::Packets(rate(to)?))),
            ["unlimit", node] => Action::Limit(self.node(node)?, None),
            ["expected_votes", votes, "on", node] => {
                Action::Override { node: self.node(node)?, votes: within("a number of votes", votes, 1..=100)? }
            }
            _ => Action::Reload(self.edit(words)?),
        })
    }

    fn edit(&self, words: &[&str]) -> Result<Edit, String> {
        let mut edit = Edit::default();
        for change in words.split(|word| *word == "and") {
            match *change {
                ["reload"] => {}
                ["remove", nodes] => edit.remove = edit.remove | list(nodes, self.cluster.nodes)?,
                ["add", nodes] => edit.add = edit.add | list(nodes, self.cluster.nodes)?,
                ["token", token] => edit.token = Some(timeout(token)?),
                _ => return Err(unknown("action", change)),
            }
        }
        Ok(edit)
    }

    fn paths(&self, words: &[&str]) -> Result<Paths, String> {
        match *words {
            [from, way, to, "on", "link", link] => {
                let link = within("a link", link, 0..=u32::from(self.cluster.links) - 1)? as u8;
                Ok(Paths { link: Some(link), ..self.paths(&[from, way, to])? })
            }
            [from, "-", to] => Ok(Paths::between(self.hosts(from)?, self.hosts(to)?)),
            [from, ">", to] => Ok(Paths::one_way(self.hosts(from)?, self.hosts(to)?)),
            _ => Err(format!("write - for both directions or > for one, as in \"1 - 2\", not {:?}", words.join(" "))),
        }
    }

    fn expectation(&self, words: &[&str]) -> Result<Expectation, String> {
        let (engine, words) = match words {
            ["evensong", rest @ ..] => (Some(Engine::Evensong), rest),
            ["corosync", rest @ ..] => (Some(Engine::Corosync), rest),
            _ => (None, words),
        };
        let claim = match *words {
            ["at", at, node, "sees", members, with @ ("with" | "without"), "quorum"] => Claim::Sees {
                at: time(at)?,
                node: self.node(node)?,
                members: self.hosts(members)? & self.cluster.all(),
                quorate: with == "with",
            },
            [node, "keeps", "quorum"] => Claim::KeepsQuorum(self.node(node)?),
            [node, "stays"] => Claim::Stays(self.node(node)?),
            ["gap", least, "to", most] => Claim::Gap(time(least)?, time(most)?),
            _ => return Err(unknown("expectation", words)),
        };
        Ok(Expectation { engine, claim })
    }

    fn node(&self, word: &str) -> Result<usize, String> {
        number(word, self.cluster.nodes)
    }

    fn hosts(&self, word: &str) -> Result<Nodes, String> {
        list(word, self.cluster.hosts())
    }

    fn finish(mut self, last_line: usize) -> Result<Scenario, ParseError> {
        let end = self.end.ok_or(ParseError { line: last_line, text: "add a line \"end at SECONDS\"".into() })?;
        let mut state = State::new(&self.cluster);
        self.steps.sort_by_key(|(_, step)| step.at);
        for &(line, step) in &self.steps {
            let problem = match state.apply(step) {
                Err(why) => why,
                Ok(()) if step.at > end => "the scenario has ended",
                Ok(()) => continue,
            };
            return Err(ParseError { line, text: format!("cannot {} at {:?}: {problem}", step.action, step.at) });
        }
        let is_late = |(_, it): &&(usize, Expectation)| matches!(it.claim, Claim::Sees { at, .. } if at > end);
        if let Some(&(line, _)) = self.expectations.iter().find(is_late) {
            return Err(ParseError { line, text: "the scenario has ended by then; move \"end at\"".into() });
        }
        let mut scenario = Scenario::new(self.cluster, self.steps.into_iter().map(|(_, step)| step).collect(), end);
        scenario.expectations = self.expectations.into_iter().map(|(_, expectation)| expectation).collect();
        scenario.guards_a_gain = self.guards_a_gain;
        Ok(scenario)
    }
}

/// Parses a comma-separated list of hosts, or `*` for all up to `last`.
fn list(word: &str, last: usize) -> Result<Nodes, String> {
    match word {
        "*" => Ok(Nodes::up_to(last)),
        _ => word.split(',').map(|word| number(word, last)).collect(),
    }
}

fn number(word: &str, last: usize) -> Result<usize, String> {
    Ok(within("a node", word, 1..=last as u32)? as usize)
}

fn within(what: &str, word: &str, range: RangeInclusive<u32>) -> Result<u32, String> {
    let number = word.parse().ok().filter(|number| range.contains(number));
    number.ok_or(format!("write {what} from {} to {}, not {word:?}", range.start(), range.end()))
}

fn percent(word: &str) -> Result<u8, String> {
    let number = word.strip_suffix('%').and_then(|it| it.parse().ok()).filter(|it| *it <= 100);
    number.ok_or(format!("write 0% to 100%, not {word:?}"))
}

/// Parses the `TIME...` or `FIRST to LAST every INTERVAL` at the start of `words`, and also returns the other words.
fn times<'a>(words: &'a [&'a str]) -> Result<(Vec<Duration>, &'a [&'a str]), String> {
    if let [first, "to", last, "every", interval, rest @ ..] = words {
        let (first, last, interval) = (time(first)?, time(last)?, time(interval)?);
        if !(first..first + interval * MOST_REPEATS).contains(&last) {
            return Err(format!("write times and an interval that give 1 to {MOST_REPEATS} steps"));
        }
        return Ok(((0..).map(|count| first + interval * count).take_while(|at| *at <= last).collect(), rest));
    }
    match words.iter().take_while(|word| word.starts_with(|c: char| c.is_ascii_digit())).count() {
        0 => Err("write a time in seconds after \"at\"".into()),
        count => Ok((words[..count].iter().map(|word| time(word)).collect::<Result<_, _>>()?, &words[count..])),
    }
}

fn time(word: &str) -> Result<Duration, String> {
    let seconds = word.parse().ok().filter(|seconds: &f64| (0.0..=DAY).contains(seconds));
    let seconds = seconds.ok_or(format!("write a time in seconds, from 0 to {DAY}, not {word:?}"))?;
    Ok(Duration::from_nanos((seconds * 1e9).round() as u64))
}

/// Parses `token` or `failure_timeout`. Both are limited to the range that the daemon accepts for the failure timeout.
fn timeout(word: &str) -> Result<Duration, String> {
    let timeout = Some(time(word)?).filter(|timeout| (0.5..=3600.0).contains(&timeout.as_secs_f64()));
    timeout.ok_or(format!("write a timeout from 0.5 to 3600 seconds, not {word}"))
}

fn unknown(what: &str, words: &[&str]) -> String {
    format!("unknown {what} {:?}; docs/reference/SCENARIOS.md lists them", words.join(" "))
}
