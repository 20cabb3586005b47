//! Checks the `quorum` options against the nodelist and against each other (votequorum(5)).
//!
//! No problem found here prevents the daemon from starting. The configuration test (`evensongd -t`) fails if the
//! cluster could never be quorate, if two partitions could both be quorate, or if an option cannot work as written.

use std::collections::BTreeSet;

use evensong_core::config::quorum::QuorumOptions;

use crate::config::keys::tree::Section;
use crate::config::problem::Problems;
use crate::config::problem::Severity::{self, Flaw, Warning};
use crate::config::text::quote::quoted;

const SWITCHES: [&str; 7] = [
    "two_node",
    "wait_for_all",
    "last_man_standing",
    "auto_tie_breaker",
    "allow_downscale",
    "expected_votes_tracking",
    "device.master_wins",
];

/// Checks options that have already passed the votequorum service's own checks.
pub fn check(root: &Section, options: &QuorumOptions, problems: &mut Problems) {
    let mut checker = Checker { root, options, problems };
    checker.values();
    checker.two_node();
    checker.last_man_standing();
    checker.tie_breaker();
    checker.device();
    if !options.nodes.is_empty() {
        checker.totals();
    }
}

struct Checker<'a> {
    root: &'a Section,
    options: &'a QuorumOptions,
    problems: &'a mut Problems,
}

impl<'a> Checker<'a> {
    fn text(&self, key: &str) -> Option<&'a str> {
        self.root.find(&format!("quorum.{key}")).map(|entry| entry.value.as_str()).filter(|text| !text.is_empty())
    }

    fn number(&self, key: &str) -> Option<u32> {
        self.text(key)?.parse().ok()
    }

    /// Reports a problem with `key` of the `quorum` section. Does nothing if that key is not set.
    fn report(&mut self, severity: Severity, key: &str, text: impl Into<String>) {
        let path = format!("quorum.{key}");
        if let Some(entry) = self.root.find(&path) {
            self.problems.add(severity, Some(&entry.at), &path, text);
        }
    }

    /// Whether `id` is in the nodelist. Without a nodelist, every id except 0 is accepted.
    fn is_node(&self, id: u32) -> bool {
        id != 0 && (self.options.nodes.is_empty() || self.options.nodes.iter().any(|listed| listed.node.0 == id))
    }

    /// Whether `two_node` applies. A larger cluster ignores it, so it must not hide or cause another problem there.
    fn is_two_node(&self) -> bool {
        self.options.two_node && self.options.nodes.len() <= 2
    }

    fn waits_for_all(&self) -> bool {
        self.options.wait_for_all.unwrap_or(self.is_two_node())
    }

    fn values(&mut self) {
        for key in SWITCHES {
            if let Some(value @ 2..=255) = self.number(key) {
                self.report(Warning, key, format!("expected 0 or 1; {value} counts as 1"));
            }
        }
        for key in ["last_man_standing_window", "device.timeout", "device.sync_timeout"] {
            if self.number(key) == Some(0) {
                self.report(Flaw, key, "a timer of 0 ms expires at once; remove the line to get the default");
            }
        }
        if self.options.expected_votes == Some(0) {
            self.report(Warning, "expected_votes", "0 selects the total of the nodelist");
        }
    }

    fn totals(&mut self) {
        self.report(Warning, "votes", "ignored: set quorum_votes in the nodelist");
        let listed: u64 = self.options.nodes.iter().map(|node| u64::from(node.votes)).sum();
        let total = listed + u64::from(self.options.device.as_ref().and_then(|device| device.votes).unwrap_or(0));
        if !(1..=u64::from(u32::MAX)).contains(&total) {
            let path = "nodelist.node.quorum_votes";
            let text = format!("the votes add up to {total}; quorum needs a total between 1 and {}", u32::MAX);
            self.problems.add(Flaw, self.root.find(path).map(|entry| &entry.at), path, text);
            return;
        }
        let Some(expected) = self.options.expected_votes.map(u64::from).filter(|votes| *votes != 0) else { return };
        let quorum = expected / 2 + 1;
        // With vote tracking, which `allow_downscale` implies, a lower `expected_votes` is raised to the total of the
        // nodelist.
        let is_raised = expected < total && (self.options.allow_downscale || self.options.expected_votes_tracking);
        let (severity, effect) = if expected == total || is_raised {
            return;
        } else if quorum * 2 <= total {
            (Flaw, "two partitions can both be quorate")
        } else if expected > total && self.waits_for_all() {
            (Flaw, "wait_for_all never ends")
        } else if quorum > total && !self.is_two_node() {
            (Flaw, "the cluster can never be quorate")
        } else {
            (Warning, "remove the line to use that total")
        };
        self.report(severity, "expected_votes", format!("is {expected}, but the cluster has {total} votes: {effect}"));
    }

    fn two_node(&mut self) {
        if !self.options.two_node || self.options.auto_tie_breaker {
            return;
        }
        match self.options.nodes.len() {
            0 | 2 => {}
            1 => self.report(Warning, "two_node", "is set, but the nodelist has only 1 node"),
            count => {
                let text =
                    format!("is set, but the nodelist has {count} nodes: it is ignored with more than two nodes");
                self.report(Flaw, "two_node", text);
            }
        }
    }

    fn last_man_standing(&mut self) {
        if !self.options.last_man_standing {
            return self.report(Warning, "last_man_standing_window", "has no effect without last_man_standing");
        }
        if let Some(listed) = self.options.nodes.iter().find(|listed| listed.votes != 1) {
            let text = format!("requires 1 vote per node, but node {} has {}", listed.node.0, listed.votes);
            self.report(Flaw, "last_man_standing", text);
        }
        if !self.waits_for_all() {
            let text = "without wait_for_all: 1, restarted nodes can form a second quorate partition";
            self.report(Warning, "last_man_standing", text);
        }
    }

    fn tie_breaker(&mut self) {
        let key = "auto_tie_breaker_node";
        let Some(list) = self.text(key).filter(|_| self.options.auto_tie_breaker) else { return };
        // A value that is not a list of ids is left to the votequorum service's own checks.
        if !list.starts_with(|c: char| c.is_ascii_digit()) {
            return;
        }
        let mut seen = BTreeSet::new();
        for word in list.split_ascii_whitespace().take_while(|word| !word.starts_with('#')) {
            match word.parse() {
                Ok(id) if !self.is_node(id) => self.report(Flaw, key, format!("no node has the id {id}")),
                Ok(id) if !seen.insert(id) => self.report(Warning, key, format!("lists node {id} twice")),
                Ok(_) => {}
                Err(_) => {
                    let text = format!("the list is cut off at {}; separate node ids with spaces", quoted(word));
                    return self.report(Flaw, key, text);
                }
            }
        }
    }

    fn device(&mut self) {
        let Some(section) = self.root.all("quorum.device").pop() else { return };
        let Some(device) = &self.options.device else {
            self.problems.warning(&section.at, "quorum.device", "has no effect without a model");
            return;
        };
        if device.votes == Some(0) {
            self.report(Warning, "device.votes", "a device with 0 votes does not affect quorum");
        }
        if self.text("device.model") != Some("net") {
            return self.report(Warning, "device.model", "corosync-qdevice supports only the model net");
        }
        if self.text("device.net.host").is_none() {
            self.report(Flaw, "device.model", "net requires the address of corosync-qnetd in quorum.device.net.host");
        }
        if !matches!(self.number("device.net.port"), Some(1..=65_535)) {
            self.report(Flaw, "device.net.port", "expected a port between 1 and 65535");
        }
        let key = "device.net.tie_breaker";
        if !matches!(self.text(key), Some("lowest" | "highest")) && !self.number(key).is_some_and(|id| self.is_node(id))
        {
            self.report(Flaw, key, "expected lowest, highest or the id of a node");
        }
        let key = "device.net.algorithm";
        let votes = device.votes.map_or(self.options.nodes.len().saturating_sub(1), |votes| votes as usize);
        match self.text(key) {
            Some("ffsplit") if votes != 1 => {
                self.report(Flaw, key, format!("ffsplit requires 1 device vote, not {votes}"))
            }
            None | Some("ffsplit" | "lms" | "2nodelms" | "test") => {}
            Some(other) => self.report(Flaw, key, format!("expected ffsplit or lms, not {}", quoted(other))),
        }
    }
}
