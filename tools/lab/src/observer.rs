//! A client that records when its node's membership and quorum change, and how late messages arrive. For that it sends
//! *probes*: numbered, timestamped cpg messages to all observers.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::compile::{compile, source, Against};
use crate::lab::Node;
use crate::process::Running;

/// The rate of [`Observer::send`].
pub const PROBES_PER_SECOND: f64 = 4.0;

/// The current time on the clock that all observers use, in seconds since 1970.
pub fn now() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

/// One quorum notification.
#[derive(Clone, Debug, PartialEq)]
pub struct View {
    /// When the client received it; see [`now`].
    pub time: f64,
    /// The sequence number of the ring.
    pub ring: u64,
    /// Whether the node has quorum.
    pub quorate: bool,
    /// Node ids, in ascending order.
    pub members: Vec<usize>,
}

/// The events that one node's client received.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In the order of their arrival.
    pub views: Vec<View>,
    /// The delay of each probe that arrived, in seconds, by the probe's number. If several observers send, a probe
    /// replaces an earlier one with the same number.
    pub delays: BTreeMap<usize, f64>,
    /// When each probe arrived, and the node that sent it.
    pub deliveries: Vec<(f64, usize)>,
    /// When a node was reported to have left the ring, even if it joined again in the same change.
    pub departures: Vec<(f64, usize)>,
}

impl History {
    /// The view that was current at this time.
    pub fn at(&self, time: f64) -> Option<&View> {
        self.views.iter().rfind(|view| view.time <= time)
    }

    /// Each node that left the membership, with the first view that lacks it.
    pub fn removals(&self) -> impl Iterator<Item = (usize, &View)> {
        self.views.iter().zip(self.views.iter().skip(1)).flat_map(|(before, after)| {
            before.members.iter().filter(|node| !after.members.contains(node)).map(move |node| (*node, after))
        })
    }

    /// Whether the latest view has exactly these members.
    pub fn has_members(&self, members: &[usize]) -> bool {
        self.views.last().is_some_and(|view| view.members == members)
    }

    /// Records an output line of `lab/observer.c`. Returns `None` if the line is malformed.
    fn take(&mut self, line: &str) -> Option<()> {
        let mut words = line.split(' ');
        match (words.next()?, words.next()?, words.next()?) {
            ("got", time, node) => {
                self.deliveries.push((time.parse().ok()?, node.parse().ok()?));
                self.delays.insert(words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            }
            ("left", time, node) => self.departures.push((time.parse().ok()?, node.parse().ok()?)),
            ("view", time, quorate) => {
                let ring = words.next()?.parse().ok()?;
                let mut members: Vec<usize> = words.map(|word| word.parse().ok()).collect::<Option<_>>()?;
                members.sort_unstable();
                self.views.push(View { time: time.parse().ok()?, ring, quorate: quorate != "0", members });
            }
            _ => return None,
        }
        Some(())
    }
}

/// The running client. It needs a quorum provider, and exits when its daemon does.
pub struct Observer {
    running: Running,
    history: History,
}

impl Observer {
    /// Starts an observer on a node. The node's daemon must already accept clients.
    pub fn start(node: &Node) -> Observer {
        let program = node.client(compile(&source("lab/observer.c"), Against::Staged));
        Observer { running: program.timeout(Duration::from_secs(3600)).spawn(), history: History::default() }
    }

    /// Starts to send this many probes to all observers.
    pub fn send(&mut self, probes: usize) {
        self.running.say(&probes.to_string());
    }

    /// Whether the observer is still connected to its daemon.
    pub fn is_running(&mut self) -> bool {
        self.running.ended().is_none()
    }

    /// All events that the observer has reported so far.
    pub fn history(&mut self) -> &History {
        while let Some(line) = self.running.line_within(Duration::ZERO) {
            self.history.take(&line).unwrap_or_else(|| panic!("unexpected output of the observer: {line}"));
        }
        &self.history
    }

    /// Drops all views but the current one.
    pub fn forget(&mut self) {
        let past = self.history().views.len().saturating_sub(1);
        self.history.views.drain(..past);
    }
}
