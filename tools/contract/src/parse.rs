//! The parser for scenario files. `docs/CONTRACT.md` describes their format.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::cluster::{Cluster, Quorum, Transport};
use crate::conditions::State;
use crate::expectation::{Claim, Expectation};
use crate::nodes::Nodes;
use crate::scenario::{Action, Paths, Scenario, Step};
use crate::verdict::Engine;

/// The largest time that a scenario file may contain, in seconds.
const DAY: f64 = 86_400.0;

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
}

impl Parser {
    fn new(first: &[&str]) -> Result<Parser, String> {
        let nodes = if let ["nodes", count] = first { count.parse().ok() } else { None };
        let nodes = nodes.filter(|nodes| (2..=Nodes::MAX).contains(nodes));
        let nodes = nodes.ok_or(format!("begin with \"nodes N\", where N is from 2 to {}", Nodes::MAX))?;
        Ok(Parser { cluster: Cluster::new(nodes), steps: Vec::new(), end: None, expectations: Vec::new() })
    }

    fn read(&mut self, line: usize, words: &[&str]) -> Result<(), String> {
        match *words {
            ["at", ref rest @ ..] => {
                let steps = self.timed(rest)?;
                self.steps.extend(steps.into_iter().map(|step| (line, step)));
            }
            ["end", "at", at] => self.end = Some(time(at)?),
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
            _ => return Err(unknown("setting", words)),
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

    /// Reads `TIME...: ACTION`, perhaps followed by `for DURATION`.
    fn timed(&self, words: &[&str]) -> Result<Vec<Step>, String> {
        let times = words.iter().take_while(|word| word.starts_with(|c: char| c.is_ascii_digit())).count();
        let (times, rest) = words.split_at(times);
        if times.is_empty() {
            return Err("write a time in seconds after \"at\"".into());
        }
        let (action, lasts) = match *rest {
            [ref action @ .., "for", lasts] => (self.action(action)?, Some(time(lasts)?)),
            _ => (self.action(rest)?, None),
        };
        let mut steps = Vec::new();
        for at in times {
            let at = time(at)?;
            steps.push(Step { at, action });
            if let Some(lasts) = lasts {
                let repair = action.repair().ok_or(format!("\"{action}\" is no fault that can end: remove \"for\""))?;
                steps.push(Step { at: at + lasts, action: repair });
            }
        }
        Ok(steps)
    }

    fn action(&self, words: &[&str]) -> Result<Action, String> {
        let all = Nodes::up_to(self.cluster.hosts());
        Ok(match *words {
            ["heal"] => Action::Loss(0, Paths::between(all, all)),
            ["heal", from, way, to] => Action::Loss(0, self.paths(from, way, to)?),
            ["cut", from, way, to] => Action::Loss(100, self.paths(from, way, to)?),
            ["lose", percent, from, way, to] => {
                let number = percent.strip_suffix('%').and_then(|it| it.parse().ok()).filter(|it| *it <= 100);
                Action::Loss(number.ok_or(format!("write 0% to 100%, not \"{percent}\""))?, self.paths(from, way, to)?)
            }
            ["kill", node] => Action::Kill(self.node(node)?),
            ["power-off", node] => Action::PowerOff(self.node(node)?),
            ["stop", node] => Action::Stop(self.node(node)?),
            ["start", node] => Action::Start(self.node(node)?),
            ["hang", node] => Action::Hang(self.node(node)?),
            ["pause", node] => Action::Pause(self.node(node)?),
            ["resume", node] => Action::Resume(self.node(node)?),
            ["remove", node] => Action::Remove(self.node(node)?),
            _ => return Err(unknown("action", words)),
        })
    }

    fn paths(&self, from: &str, way: &str, to: &str) -> Result<Paths, String> {
        let (from, to) = (self.hosts(from)?, self.hosts(to)?);
        match way {
            "-" => Ok(Paths::between(from, to)),
            ">" => Ok(Paths::one_way(from, to)),
            _ => Err(format!("write - for both directions or > for one, not \"{way}\"")),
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

    /// Parses a comma-separated list of hosts, or `*` for all hosts.
    fn hosts(&self, word: &str) -> Result<Nodes, String> {
        match word {
            "*" => Ok(Nodes::up_to(self.cluster.hosts())),
            _ => word.split(',').map(|word| number(word, self.cluster.hosts())).collect(),
        }
    }

    fn finish(mut self, last_line: usize) -> Result<Scenario, ParseError> {
        let end = self.end.ok_or(ParseError { line: last_line, text: "add a line \"end at SECONDS\"".into() })?;
        let mut state = State::new(&self.cluster);
        self.steps.sort_by_key(|(_, step)| step.at);
        for (index, &(line, step)) in self.steps.iter().enumerate() {
            let removes_node =
                |(_, earlier): &(usize, Step)| Some(earlier.action) == step.action.node().map(Action::Remove);
            let problem = match state.apply(step) {
                _ if self.steps[..index].iter().any(removes_node) => "the node has been removed for good".to_owned(),
                Err(why) => format!("the node {why}"),
                Ok(()) if step.at > end => "the scenario has ended".to_owned(),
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
        Ok(scenario)
    }
}

fn number(word: &str, last: usize) -> Result<usize, String> {
    let number = word.parse().ok().filter(|number| (1..=last).contains(number));
    number.ok_or(format!("write a node from 1 to {last}, not {word:?}"))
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
    format!("unknown {what} {:?}; docs/CONTRACT.md lists them under \"Scenarios\"", words.join(" "))
}
