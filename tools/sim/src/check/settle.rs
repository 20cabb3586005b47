//! The checks for the end of a run, when the faults are over. The cluster must *settle*: all running nodes form one
//! ring, deliver all messages and agree on the group members. Safe messages must have reached all members that did not
//! fail, and the partitions of a ring that has split must agree on the order of the messages that they share.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use super::config::Next;
use super::order::SHORT;
use super::{wrong, Checked, Checker, Property};

impl Checker {
    /// Describes why the running nodes are not yet in one synchronized ring; `None` if they are.
    pub fn missing_ring(&self) -> Option<String> {
        let mut running: Vec<NodeId> = self.views.iter().filter(|view| view.alive).map(|view| view.node).collect();
        running.sort_unstable();
        for view in self.views.iter().filter(|view| view.alive) {
            let node = view.node.0;
            let Some(config) = view.config.map(|config| &self.configs[config]) else {
                return Some(format!("node {node} has no configuration"));
            };
            if config.transitional || config.members != running {
                let running: Vec<u32> = running.iter().map(|node| node.0).collect();
                return Some(format!("node {node} is in {}, but the running nodes are {running:?}", config.name()));
            }
            if !view.synced {
                return Some(format!("node {node} has not completed service synchronization in {}", config.name()));
            }
        }
        None
    }

    /// Describes the first reason why the running nodes have not settled; `None` if they have.
    pub fn missing(&self) -> Option<String> {
        self.missing_since(0)
    }

    /// Like [`Checker::missing`], but skips the self-delivery check for `messages[..first]`.
    pub fn missing_since(&self, first: usize) -> Option<String> {
        if let Some(text) = self.missing_ring() {
            return Some(text);
        }
        for view in self.views.iter().filter(|view| view.alive) {
            let node = view.node.0;
            let Some(config) = view.config.map(|config| &self.configs[config]) else { continue };
            let all = config.channels[0].segments[0].len();
            if view.at.entries as usize != all {
                return Some(format!("node {node} delivered {} of {all} evs messages", view.at.entries));
            }
            for client in &view.members {
                let sender = &self.senders[*client as usize];
                let channel = &config.channels[sender.channel];
                let position = self.stream(*client).and_then(|stream| stream.position());
                if position.is_some_and(|position| {
                    position.entries as usize != channel.segments[position.segment as usize].len()
                }) {
                    return Some(format!("process {} on node {node} lacks events that its group received", sender.pid));
                }
            }
        }
        self.missing_message(first)
    }

    /// Finds a message that was not delivered back to its sender. Any cpg message is exempt once its sender has
    /// disconnected. One that is long enough to carry its number is also exempt once its sender has asked to leave the
    /// group. An evs message is exempt once its sender's daemon has ended.
    fn missing_message(&self, first: usize) -> Option<String> {
        for sender in self.senders.iter().filter(|sender| !sender.gone && sender.channel != 0) {
            if sender.short.0 != sender.short.1 {
                let (sent, back) = sender.short;
                return Some(format!("process {} received {back} of its own {sent} unnumbered messages", sender.pid));
            }
        }
        let lost = self.messages[first..].iter().position(|message| {
            !message.own && {
                let sender = &self.senders[message.sender as usize];
                if sender.channel == 0 {
                    let view = &self.views[sender.host];
                    view.alive && view.life == sender.life
                } else {
                    !sender.gone && !sender.leaves
                }
            }
        });
        lost.map(|at| {
            let key = first + at;
            let message = &self.messages[key];
            let sender = &self.senders[message.sender as usize];
            let seen = self
                .configs
                .get(message.regular as usize)
                .map_or("no node delivered it".to_owned(), |config| format!("others received it in {}", config.name()));
            let name = self.name_of(key as u64);
            format!("{name}, channel {}, was not delivered to its sender; {seen}", sender.channel)
        })
    }

    /// Checks the member list that each cpg client last received against `actual`, the real members of each channel.
    pub fn check_groups(&self, actual: &BTreeMap<usize, Vec<(NodeId, u32)>>) -> Checked {
        for view in self.views.iter().filter(|view| view.alive) {
            for client in &view.members {
                let sender = &self.senders[*client as usize];
                let members = self.stream(*client).map(|stream| &stream.members);
                if members != actual.get(&sender.channel) {
                    let actual = actual.get(&sender.channel);
                    let text = format!(
                        "process {} on node {}, group {}: the last confchg listed {members:?}, expected {actual:?}",
                        sender.pid, sender.node.0, sender.channel
                    );
                    return wrong(Property::Groups, text);
                }
            }
        }
        Ok(())
    }

    /// The checks that need the complete history of the run.
    pub fn at_end(&self) -> Checked {
        for config in 0..self.configs.len() {
            if !self.configs[config].transitional {
                if self.honour_safe {
                    self.check_safe(config)?;
                }
                self.check_partitions(config)?;
            }
        }
        Ok(())
    }

    /// A safe message that any node delivered in a regular configuration must reach all members that do not fail. Only
    /// evs messages that are long enough to carry their number are checked.
    fn check_safe(&self, config: usize) -> Checked {
        let regular = &self.configs[config];
        let sequence = &regular.channels[0].segments[0];
        let is_safe = |key: u64| key & SHORT == 0 && self.messages[key as usize].safe;
        let Some(last) = sequence.iter().rposition(|key| is_safe(*key)) else { return Ok(()) };
        let missed = |host: usize, key: u64| {
            let node = self.views[host].node.0;
            let text = format!("node {node} missed {}, delivered as safe in {}", self.name_of(key), regular.name());
            wrong(Property::SafeDelivery, text)
        };
        for (host, life) in &regular.lives {
            let Some(visit) = regular.stays.iter().find(|visit| visit.host == *host) else {
                let view = &self.views[*host];
                if view.alive && view.life == *life {
                    return missed(*host, sequence[last]);
                }
                continue;
            };
            let after = &sequence[(visit.at.entries as usize).min(sequence.len())..];
            let after: Vec<u64> = after.iter().copied().filter(|key| is_safe(*key)).collect();
            if after.is_empty() {
                continue;
            }
            match visit.next {
                Next::Failed => {}
                Next::Here => {
                    let view = &self.views[*host];
                    if view.alive && (view.at.entries as usize) < last + 1 {
                        return missed(*host, after[0]);
                    }
                }
                Next::Config(next) => {
                    let next = &self.configs[next];
                    let next_visit = next.stays.iter().find(|visit| visit.host == *host);
                    if next_visit.is_some_and(|visit| matches!(visit.next, Next::Config(_))) {
                        let later = &next.channels[0].segments[0];
                        if let Some(key) = after.iter().find(|key| !later.contains(key)) {
                            return missed(*host, *key);
                        }
                    }
                }
            }
        }
        Ok(())
    }
}
