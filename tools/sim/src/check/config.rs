//! Checks configuration changes: which nodes installed each configuration, and that nodes which move on together have
//! delivered the same messages.
//!
//! As in extended virtual synchrony, a *regular* configuration is the membership of a ring. The *transitional*
//! configuration before it has the members that come from the same previous ring. A *channel* is one ordered sequence
//! of deliveries: channel 0 is evs, and each cpg group has its own.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use super::{wrong, Checked, Checker, Position, Property};

/// The deliveries on one channel of a configuration, in order.
///
/// A group that becomes empty and is joined again starts a new segment, because no client can observe the order between
/// the two parts.
#[derive(Debug, Default)]
pub struct Channel {
    /// The keys of the messages and group changes; see [`super::order`].
    pub segments: Vec<Vec<u64>>,
    /// The position of each join, by its key.
    pub joins: HashMap<u64, Position>,
    /// The joins whose position is unknown because no other member has received them yet, as (key, client).
    pub waiting: Vec<(u64, u32)>,
}

/// How one node left a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// The node is still in the configuration.
    Here,
    /// The node installed the configuration with this index.
    Config(usize),
    /// Its daemon crashed or stopped.
    Failed,
}

/// One node's stay in a configuration.
#[derive(Clone, Copy, Debug)]
pub struct Stay {
    /// The host.
    pub host: usize,
    /// The incarnation of its daemon.
    pub life: u32,
    /// How many evs messages the node had delivered when it left.
    pub at: Position,
    /// How the node left.
    pub next: Next,
}

/// A configuration.
#[derive(Debug)]
pub struct Config {
    /// The ring id. A transitional configuration has the id of the ring that follows it.
    pub ring: RingId,
    /// Members, sorted.
    pub members: Vec<NodeId>,
    /// The regular configuration that this transitional one comes from; `None` for a regular configuration, and for a
    /// node's first transitional one.
    pub from: Option<usize>,
    /// Whether this one is transitional.
    pub transitional: bool,
    /// Channel 0 for evs, then one for each group.
    pub channels: Vec<Channel>,
    /// The position at which nodes left this configuration. The key is (index of their next configuration, channel).
    pub left_at: BTreeMap<(usize, usize), Position>,
    /// For each sender, the number of its last message in this configuration. Only a transitional one records that.
    pub last_numbers: BTreeMap<u32, u32>,
    /// The nodes that installed it.
    pub stays: Vec<Stay>,
    /// The members of each group after service synchronization, as the first node to finish it reported them.
    pub opening: BTreeMap<usize, Vec<(NodeId, u32)>>,
    /// The host and incarnation of each member when the first member installed it; empty if it is transitional.
    pub lives: Vec<(usize, u32)>,
}

impl Config {
    pub(super) fn new(
        ring: RingId,
        members: &[NodeId],
        from: Option<usize>,
        transitional: bool,
        channels: usize,
    ) -> Config {
        let segments = || Channel { segments: vec![Vec::new()], ..Channel::default() };
        Config {
            ring,
            members: members.to_vec(),
            from,
            transitional,
            channels: (0..channels).map(|_| segments()).collect(),
            left_at: BTreeMap::new(),
            last_numbers: BTreeMap::new(),
            stays: Vec::new(),
            opening: BTreeMap::new(),
            lives: Vec::new(),
        }
    }

    /// Records that a member's daemon ended at position `at`.
    pub fn on_failure(&mut self, host: usize, life: u32, at: Position) {
        self.leave(host, life, at, Next::Failed);
    }

    fn leave(&mut self, host: usize, life: u32, at: Position, next: Next) {
        if let Some(visit) = self.stays.iter_mut().find(|visit| (visit.host, visit.life) == (host, life)) {
            visit.at = at;
            visit.next = next;
        }
    }

    /// Describes the configuration for error messages.
    pub fn name(&self) -> String {
        let members: Vec<u32> = self.members.iter().map(|node| node.0).collect();
        let kind = if self.transitional { "transitional to ring" } else { "ring" };
        format!("{kind} {}:{} {members:?}", self.ring.rep.0, self.ring.seq)
    }
}

fn is_sorted_set(nodes: &[NodeId]) -> bool {
    nodes.windows(2).all(|pair| pair[0] < pair[1])
}

fn without(nodes: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|node| !others.contains(node)).collect()
}

impl Checker {
    /// Checks a configuration change that a host's evs observer receives. An empty regular configuration before the
    /// node's first ring is ignored.
    pub fn on_config(&mut self, host: usize, change: &Arc<TotemConfchg>) -> Checked {
        self.drained(host)?;
        if self.views[host].config.is_none() && !change.transitional && change.members.is_empty() {
            return Ok(());
        }
        if !is_sorted_set(&change.members) {
            return self.bad_config(host, change, "members are not sorted");
        }
        if change.transitional {
            self.on_transitional(host, change)?;
        } else {
            self.on_regular(host, change)?;
        }
        self.views[host].change = Some(Arc::clone(change));
        Ok(())
    }

    /// The largest number of times that any one node was removed.
    pub fn most_removals(&self) -> usize {
        let removals = |node: NodeId| {
            let removes = |config: &&Config| {
                config.from.is_some_and(|from| self.configs[from].members.contains(&node))
                    && !config.members.contains(&node)
            };
            self.configs.iter().filter(removes).count()
        };
        self.views.iter().map(|view| removals(view.node)).max().unwrap_or(0)
    }

    fn bad_config(&self, host: usize, change: &TotemConfchg, text: &str) -> Checked {
        let view = &self.views[host];
        let before = view.config.map_or("nothing".to_owned(), |config| self.configs[config].name());
        wrong(Property::Configuration, format!("node {}: {text}: {change:?} after {before}", view.node.0))
    }

    fn on_transitional(&mut self, host: usize, change: &TotemConfchg) -> Checked {
        let bad = |checker: &Checker, text: &str| checker.bad_config(host, change, text);
        let view = &self.views[host];
        let before = view.config;
        let members = before.map_or(&[][..], |before| &self.configs[before].members);
        if before.is_some_and(|before| self.configs[before].transitional) {
            return bad(self, "two transitional configurations in a row");
        }
        if change.left != without(members, &change.members) || !change.joined.is_empty() {
            return bad(self, "the left or joined list does not match the change of members");
        }
        if !without(&change.members, members).is_empty() {
            return bad(self, "a transitional member was not in the previous configuration");
        }
        if before.is_some() && !change.members.contains(&view.node) {
            return bad(self, "the member list lacks the local node");
        }
        if change.ring.seq <= before.map_or(view.floor, |before| self.configs[before].ring.seq) {
            return bad(self, "the ring sequence number did not increase");
        }
        // Two transitional configurations between the same two rings must be equal or disjoint.
        let mut found = None;
        for (at, other) in self.configs.iter().enumerate() {
            if other.transitional && before.is_some() && other.from == before && other.ring == change.ring {
                if other.members == change.members {
                    found = Some(at);
                } else if without(&other.members, &change.members).len() != other.members.len() {
                    return bad(self, "a member installed this transitional configuration with other members");
                }
            }
        }
        let config = found.unwrap_or_else(|| {
            self.configs.push(Config::new(change.ring, &change.members, before, true, self.channels));
            self.configs.len() - 1
        });
        self.install(host, config)
    }

    fn on_regular(&mut self, host: usize, change: &TotemConfchg) -> Checked {
        let bad = |checker: &Checker, text: &str| checker.bad_config(host, change, text);
        let view = &self.views[host];
        let Some(before) = view.config.map(|config| &self.configs[config]).filter(|config| config.transitional) else {
            return bad(self, "a regular configuration without a preceding transitional one");
        };
        if before.ring != change.ring {
            return bad(self, "the transitional configuration led to another ring");
        }
        if change.joined != without(&change.members, &before.members) || !change.left.is_empty() {
            return bad(self, "the joined or left list does not match the change of members");
        }
        if !without(&before.members, &change.members).is_empty() {
            return bad(self, "a member of the transitional configuration is missing from the regular one");
        }
        if !change.members.contains(&view.node) {
            return bad(self, "the member list lacks the local node");
        }
        if change.members.first() != Some(&change.ring.rep) {
            return bad(self, "the representative is not the member with the lowest node id");
        }
        let mut known = self.rings.get(&change.ring).copied();
        if self.wiping {
            // A host that has lost its stored ring sequence number may reuse a ring id once no node is in that ring.
            known = known.filter(|at| self.configs[*at].stays.iter().any(|visit| visit.next == Next::Here));
        }
        let config = match known {
            Some(config) => config,
            None => {
                self.configs.push(Config::new(change.ring, &change.members, None, false, self.channels));
                let config = self.configs.len() - 1;
                let lives = self.views.iter().enumerate().filter(|(_, other)| change.members.contains(&other.node));
                self.configs[config].lives = lives.map(|(host, other)| (host, other.life)).collect();
                self.rings.insert(change.ring, config);
                config
            }
        };
        let existing = &self.configs[config];
        if existing.members != change.members {
            let text = format!("node {}: {change:?} reuses the id of {}", self.views[host].node.0, existing.name());
            return wrong(Property::RingIds, text);
        }
        if existing.stays.iter().any(|visit| visit.host == host) {
            return wrong(
                Property::RingIds,
                format!("node {} installed {} for the second time", self.views[host].node.0, existing.name()),
            );
        }
        self.install(host, config)
    }

    /// Moves a node to the configuration `to`. Nodes that make the same move must have delivered the same messages.
    fn install(&mut self, host: usize, to: usize) -> Checked {
        let view = &mut self.views[host];
        let life = view.life;
        let (from, at) = (view.config, view.at);
        view.config = Some(to);
        view.at = Position { segment: 0, entries: 0 };
        let was_synced = view.synced;
        let transitional = self.configs[to].transitional;
        if transitional {
            if was_synced {
                view.together = self.configs[to].members.clone();
            } else {
                view.together.retain(|node| self.configs[to].members.contains(node));
            }
        } else {
            view.synced = false;
            view.told.clear();
        }
        let members = view.members.clone();
        if let Some(from) = from {
            self.configs[from].leave(host, life, at, Next::Config(to));
            self.leave_channel(host, from, to, 0, at)?;
            for client in &members {
                let channel = self.senders[*client as usize].channel;
                if let Some(at) = self.stream(*client).and_then(|stream| stream.position()) {
                    self.leave_channel(host, from, to, channel, at)?;
                }
            }
        }
        for client in members {
            if let Some(stream) = self.stream_mut(client) {
                stream.enter();
            }
        }
        let at = Position { segment: 0, entries: 0 };
        self.configs[to].stays.push(Stay { host, life, at, next: Next::Here });
        Ok(())
    }

    fn leave_channel(&mut self, host: usize, from: usize, to: usize, channel: usize, at: Position) -> Checked {
        let before = *self.configs[from].left_at.entry((to, channel)).or_insert(at);
        if before == at {
            return Ok(());
        }
        let text = format!(
            "node {} left {} for {} after {} deliveries on channel {channel} (segment {}), \
             but another node did so after {} deliveries (segment {})",
            self.views[host].node.0,
            self.configs[from].name(),
            self.configs[to].name(),
            at.entries,
            at.segment,
            before.entries,
            before.segment
        );
        wrong(Property::FailureAtomicity, text)
    }
}
