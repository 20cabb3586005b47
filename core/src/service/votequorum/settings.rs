//! Derives the effective votequorum settings from the configured options, by corosync's rules (votequorum(5)).
//!
//! Most options are read once, at the start. The nodelist and its votes, `expected_votes`, `two_node` and the quorum
//! device can change at run time. Conflicting options prevent the start. At run time, a conflict with the quorum device
//! disables the device, except that a conflict between `two_node` and a registered device disables `two_node`. After
//! any other conflict at run time, the old settings stay in effect.

use evensong_proto::ids::NodeId;

use crate::config::quorum::{DeviceOptions, QuorumOptions};
use crate::time::Span;

/// The default of `quorum.device.timeout`: the longest time between two polls of the device.
const DEVICE_TIMEOUT_MS: u32 = 10_000;
/// The default of `quorum.device.sync_timeout`, which applies instead during a membership change.
const DEVICE_SYNC_TIMEOUT_MS: u32 = 30_000;
/// The default of `last_man_standing_window`, after which absent nodes are no longer expected.
const WINDOW_MS: u32 = 10_000;

/// An invalid combination of options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// There is neither a nodelist nor `expected_votes`.
    NoVotes,
    /// `two_node` and a device.
    DeviceAndTwoNode,
    /// `last_man_standing` and `auto_tie_breaker` on an odd number of votes, without `wait_for_all`.
    LastManAndTieBreaker,
    /// `last_man_standing` and a device.
    DeviceAndLastMan,
    /// `auto_tie_breaker` and a device.
    DeviceAndTieBreaker,
    /// `allow_downscale` and a device.
    DeviceAndDownscale,
    /// `expected_votes` is set, but the device's votes are not.
    DeviceVotesWithExpected,
    /// Nodes do not have one vote each, and the device's votes are not set.
    DeviceVotesWithUneven,
    /// The device's votes leave fewer than two for the nodes.
    DeviceVotesTooMany,
}

impl Conflict {
    /// The keys below `quorum` that conflict. The error is reported for the first.
    pub fn keys(self) -> [&'static str; 2] {
        match self {
            Conflict::NoVotes => ["expected_votes", ""],
            Conflict::DeviceAndTwoNode => ["two_node", "device.model"],
            Conflict::LastManAndTieBreaker => ["last_man_standing", "auto_tie_breaker"],
            Conflict::DeviceAndLastMan => ["last_man_standing", "device.model"],
            Conflict::DeviceAndTieBreaker => ["auto_tie_breaker", "device.model"],
            Conflict::DeviceAndDownscale => ["allow_downscale", "device.model"],
            Conflict::DeviceVotesWithExpected => ["expected_votes", "device.votes"],
            Conflict::DeviceVotesWithUneven => ["device.model", "device.votes"],
            Conflict::DeviceVotesTooMany => ["device.votes", "expected_votes"],
        }
    }

    /// The message for the operator.
    pub fn text(self) -> &'static str {
        match self {
            Conflict::NoVotes => "a nodelist or quorum.expected_votes is required",
            Conflict::DeviceAndTwoNode => "two_node and a quorum device are mutually exclusive",
            Conflict::LastManAndTieBreaker => {
                "last_man_standing and auto_tie_breaker require wait_for_all when the number of votes is odd"
            }
            Conflict::DeviceAndLastMan => "last_man_standing and a quorum device are mutually exclusive",
            Conflict::DeviceAndTieBreaker => "auto_tie_breaker and a quorum device are mutually exclusive",
            Conflict::DeviceAndDownscale => "allow_downscale and a quorum device are mutually exclusive",
            Conflict::DeviceVotesWithExpected => "quorum.device.votes is required when expected_votes is set",
            Conflict::DeviceVotesWithUneven => "quorum.device.votes is required unless every node has one vote",
            Conflict::DeviceVotesTooMany => {
                "quorum.device.votes must leave at least two of the expected votes to nodes"
            }
        }
    }
}

/// A warning that an option was not applied as configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remark {
    /// A conflict of options. At run time it disables the device, unless the conflict is fatal or is between `two_node`
    /// and a registered device.
    Conflict(Conflict),
    /// `two_node` is disabled because `auto_tie_breaker` is set.
    TwoNodeOff,
    /// `two_node` is disabled because the cluster has more than two nodes.
    TwoNodeOutgrown,
    /// `auto_tie_breaker` is disabled because it needs `wait_for_all` if the number of votes is odd.
    TieBreakerOff,
    /// `auto_tie_breaker` is disabled because `auto_tie_breaker_node` is invalid.
    TieBreakerNode,
    /// `auto_tie_breaker_node` without `auto_tie_breaker`.
    TieBreakerNodeAlone,
}

impl Remark {
    /// Whether the new options must be rejected entirely.
    pub fn is_fatal(self) -> bool {
        [Conflict::NoVotes, Conflict::LastManAndTieBreaker].map(Remark::Conflict).contains(&self)
    }

    /// The key below `quorum` that the warning refers to.
    pub fn key(self) -> &'static str {
        match self {
            Remark::Conflict(conflict) => conflict.keys()[0],
            Remark::TwoNodeOff | Remark::TwoNodeOutgrown => "two_node",
            Remark::TieBreakerOff => "auto_tie_breaker",
            Remark::TieBreakerNode | Remark::TieBreakerNodeAlone => "auto_tie_breaker_node",
        }
    }

    /// The message for the operator.
    pub fn text(self) -> &'static str {
        match self {
            Remark::Conflict(conflict) => conflict.text(),
            Remark::TwoNodeOff => "has no effect together with auto_tie_breaker",
            Remark::TwoNodeOutgrown => "is ignored because the cluster has more than two nodes; remove it",
            Remark::TieBreakerOff => "has no effect: it requires wait_for_all when the number of votes is odd",
            Remark::TieBreakerNode => "must be lowest, highest or a list of node ids; the tie-breaker is disabled",
            Remark::TieBreakerNodeAlone => "has no effect without auto_tie_breaker",
        }
    }
}

/// Which half stays quorate when the cluster splits evenly.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TieBreaker {
    /// The half with the lowest node id of the last quorate membership.
    Lowest,
    /// The half with the highest node id of the last quorate membership.
    Highest,
    /// The half with the first of these nodes that was in the last quorate membership.
    Nodes(Vec<NodeId>),
}

impl TieBreaker {
    /// Parses `auto_tie_breaker_node`. A list ends at the first character other than a digit or a space, such as a
    /// comma. It also ends at the id 0.
    fn parse(text: &str) -> Option<TieBreaker> {
        match text.trim() {
            "lowest" => Some(TieBreaker::Lowest),
            "highest" => Some(TieBreaker::Highest),
            list => {
                let end = list.find(|c: char| !c.is_ascii_digit() && !c.is_ascii_whitespace()).unwrap_or(list.len());
                let ids = list[..end].split_whitespace().map_while(|id| id.parse().ok().filter(|id| *id != 0));
                let nodes: Vec<NodeId> = ids.map(NodeId).collect();
                (!nodes.is_empty()).then_some(TieBreaker::Nodes(nodes))
            }
        }
    }

    /// The first node of the list; `None` if the configuration names no node.
    pub fn first_listed(&self) -> Option<NodeId> {
        match self {
            TieBreaker::Lowest | TieBreaker::Highest => None,
            TieBreaker::Nodes(list) => list.first().copied(),
        }
    }

    /// The value for `runtime.votequorum.atb_type`, where 0 means no tie-breaker.
    pub fn number(&self) -> u32 {
        match self {
            TieBreaker::Lowest => 1,
            TieBreaker::Highest => 2,
            TieBreaker::Nodes(_) => 3,
        }
    }
}

/// The settings of the quorum device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Device {
    /// The device's votes. If this is `None`, applying the settings leaves the device's current votes unchanged.
    pub votes: Option<u32>,
    /// The longest time between two polls.
    pub timeout: Span,
    /// The longest wait for a poll during a membership change.
    pub sync_timeout: Span,
    /// Whether it may vote.
    pub may_vote: bool,
}

impl Default for Device {
    /// A device may register even if none is configured, but it has no votes.
    fn default() -> Device {
        Device {
            votes: Some(0),
            timeout: millis(None, DEVICE_TIMEOUT_MS),
            sync_timeout: millis(None, DEVICE_SYNC_TIMEOUT_MS),
            may_vote: true,
        }
    }
}

/// The longest time for which a membership change waits for the device.
pub fn device_sync_timeout(device: &DeviceOptions) -> Span {
    millis(device.sync_timeout_ms, DEVICE_SYNC_TIMEOUT_MS)
}

/// The effective settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Votes of this node.
    pub votes: u32,
    /// The expected votes of the cluster.
    pub expected: u32,
    /// Whether one of two nodes is quorate on its own.
    pub two_node: bool,
    /// Whether quorum is withheld until all nodes have been members at the same time.
    pub wait_for_all: bool,
    /// Whether `wait_for_all` is not configured, and so takes the value of `two_node`.
    pub wait_for_all_is_default: bool,
    /// Whether absent nodes are no longer expected once `window` has passed.
    pub last_man_standing: bool,
    /// `last_man_standing_window`.
    pub window: Span,
    /// The tie-breaker in effect.
    pub tie_breaker: Option<TieBreaker>,
    /// The configured tie-breaker. Whether it takes effect depends on the number of votes.
    wanted_tie_breaker: Option<TieBreaker>,
    /// Whether nodes that shut down cleanly are no longer expected.
    pub allow_downscale: bool,
    /// Whether the highest expected votes are stored across restarts.
    pub tracking: bool,
    /// The quorum device.
    pub device: Device,
}

/// The inputs from which the settings are derived.
#[derive(Clone, Copy, Debug)]
struct Inputs<'a> {
    node: NodeId,
    options: &'a QuorumOptions,
    /// The total votes in the nodelist.
    listed: u32,
    /// `expected_votes`, if it is set and not 0.
    expected: Option<u32>,
    /// The highest expected votes so far.
    tracked: u32,
    /// Whether a quorum device is registered.
    registered: bool,
}

impl Settings {
    /// Derives the settings at the start of a node. Any conflict is an error.
    pub fn at_start(node: NodeId, options: &QuorumOptions) -> Result<(Settings, Vec<Remark>), Conflict> {
        let chosen = options.auto_tie_breaker_node.as_deref();
        let (tie_breaker, remark) = match (options.auto_tie_breaker, chosen.map(TieBreaker::parse)) {
            (true, None) => (Some(TieBreaker::Lowest), None),
            (true, Some(Some(chosen))) => (Some(chosen), None),
            (true, Some(None)) => (None, Some(Remark::TieBreakerNode)),
            (false, Some(_)) => (None, Some(Remark::TieBreakerNodeAlone)),
            (false, None) => (None, None),
        };
        let mut settings = Settings {
            wait_for_all: options.wait_for_all.unwrap_or(false),
            wait_for_all_is_default: options.wait_for_all.is_none(),
            last_man_standing: options.last_man_standing,
            window: millis(options.last_man_standing_window_ms, WINDOW_MS),
            wanted_tie_breaker: tie_breaker,
            allow_downscale: options.allow_downscale,
            tracking: options.expected_votes_tracking || options.allow_downscale,
            ..Settings::default()
        };
        let mut remarks: Vec<Remark> = remark.into_iter().collect();
        remarks.extend(settings.derive(&Inputs::new(node, options, options.tracked_votes, false)));
        let conflict = |remark: &Remark| match remark {
            Remark::Conflict(conflict) => Some(*conflict),
            _ => None,
        };
        remarks.iter().find_map(conflict).map_or(Ok((settings, remarks)), Err)
    }

    /// Derives the settings again at run time, and keeps the old ones after a fatal conflict. `tracked` is the highest
    /// expected votes so far, and `registered` says whether a quorum device is registered.
    pub fn renew(&mut self, node: NodeId, options: &QuorumOptions, tracked: u32, registered: bool) -> Vec<Remark> {
        let mut renewed = self.clone();
        let remarks = renewed.derive(&Inputs::new(node, options, tracked, registered));
        if !remarks.iter().any(|remark| remark.is_fatal()) {
            *self = renewed;
        }
        remarks
    }

    fn derive(&mut self, inputs: &Inputs<'_>) -> Vec<Remark> {
        if inputs.options.nodes.is_empty() && inputs.expected.is_none() {
            return vec![Remark::Conflict(Conflict::NoVotes)];
        }
        let mut remarks = Vec::new();
        self.derive_features(inputs, &mut remarks);
        let added_device_votes = self.derive_device(inputs, &mut remarks);
        let own = inputs.options.nodes.iter().find(|listed| listed.node == inputs.node);
        self.votes = own.map(|listed| listed.votes).or(inputs.options.votes).unwrap_or(1);
        let listed = inputs.listed.saturating_add(added_device_votes);
        self.expected = inputs.expected.unwrap_or(listed);
        if self.tracking {
            // With tracking, corosync ignores `expected_votes`. That option therefore must not lower the expected votes
            // below the total of the nodelist here, or this node could be quorate while corosync members of its ring
            // are not.
            self.expected = self.expected.max(listed).max(inputs.tracked);
        }
        remarks
    }

    /// Derives `two_node`, `wait_for_all` and the tie-breaker, which depend on each other.
    fn derive_features(&mut self, inputs: &Inputs<'_>, remarks: &mut Vec<Remark>) {
        let device_in_use = inputs.options.device.is_some() && inputs.registered;
        self.two_node = inputs.options.two_node && !device_in_use;
        if self.two_node && inputs.exceeds_two_nodes() {
            self.two_node = false;
            remarks.push(Remark::TwoNodeOutgrown);
        }
        self.tie_breaker = self.wanted_tie_breaker.clone();
        if self.wait_for_all_is_default {
            self.wait_for_all = self.two_node;
        }
        if self.tie_breaker.is_none() {
            return;
        }
        if std::mem::take(&mut self.two_node) {
            remarks.push(Remark::TwoNodeOff);
        }
        if !inputs.listed.is_multiple_of(2) && !self.wait_for_all {
            // With an odd total, the losers of a tie and the absent nodes can together be a majority. For example, node
            // 5 of five is down, and nodes 1 and 2 win the tie against nodes 3 and 4. If node 5 then starts and joins
            // nodes 3 and 4, both rings are quorate.
            self.tie_breaker = None;
            remarks.push(match self.last_man_standing {
                true => Remark::Conflict(Conflict::LastManAndTieBreaker),
                false => Remark::TieBreakerOff,
            });
        }
    }

    /// Derives the device's settings. Returns the device votes to add to the nodelist's total for the expected votes.
    fn derive_device(&mut self, inputs: &Inputs<'_>, remarks: &mut Vec<Remark>) -> u32 {
        let Inputs { options, expected, listed, registered, .. } = *inputs;
        let Some(device) = &options.device else {
            self.device = Device { may_vote: self.device.may_vote, ..Device::default() };
            return 0;
        };
        let votes_unset = device.votes.is_none();
        let uneven = options.nodes.len() as u64 != u64::from(listed);
        let left = expected.map(|expected| expected.saturating_sub(device.votes.unwrap_or(0)));
        let conflicts = [
            (options.two_node, Conflict::DeviceAndTwoNode),
            (self.last_man_standing, Conflict::DeviceAndLastMan),
            (self.tie_breaker.is_some(), Conflict::DeviceAndTieBreaker),
            (self.allow_downscale, Conflict::DeviceAndDownscale),
            (votes_unset && expected.is_some(), Conflict::DeviceVotesWithExpected),
            (votes_unset && uneven, Conflict::DeviceVotesWithUneven),
            (device.votes.is_some_and(|votes| votes > 0) && left.is_some_and(|left| left < 2), {
                Conflict::DeviceVotesTooMany
            }),
        ];
        let found: Vec<Conflict> = conflicts.into_iter().filter(|(is, _)| *is).map(|(_, conflict)| conflict).collect();
        // A registered device keeps voting if it conflicts only with `two_node`, because `two_node` was disabled
        // instead.
        let harmless = |conflict: &Conflict| registered && *conflict == Conflict::DeviceAndTwoNode;
        let derived = (votes_unset && expected.is_none() && !uneven).then(|| listed.saturating_sub(1));
        self.device = Device {
            votes: device.votes.or(derived),
            timeout: millis(device.timeout_ms, DEVICE_TIMEOUT_MS),
            sync_timeout: device_sync_timeout(device),
            may_vote: found.iter().all(harmless),
        };
        remarks.extend(found.into_iter().map(Remark::Conflict));
        // Corosync adds a configured `device.votes` to the expected votes only once enough nodes have joined that the
        // ring's total exceeds the expected votes. Until then, a majority of the nodes and a minority with the device
        // could both be quorate, if adding the device's votes would raise the quorum threshold. In that case evensong
        // adds them at once.
        derived.or(device.votes.filter(|votes| listed.saturating_add(*votes) / 2 > listed / 2)).unwrap_or(0)
    }
}

fn millis(value: Option<u32>, default: u32) -> Span {
    Span::from_millis(u64::from(value.unwrap_or(default)))
}

impl<'a> Inputs<'a> {
    fn new(node: NodeId, options: &'a QuorumOptions, tracked: u32, registered: bool) -> Inputs<'a> {
        let listed = options.nodes.iter().fold(0_u32, |sum, node| sum.saturating_add(node.votes));
        let expected = options.expected_votes.filter(|votes| *votes != 0);
        Inputs { node, options, listed, expected, tracked, registered }
    }

    /// Whether the cluster has more than two nodes. Without a nodelist, its size follows from the expected votes.
    fn exceeds_two_nodes(&self) -> bool {
        match self.options.nodes.len() {
            0 => self.expected.unwrap_or(0) > self.options.votes.unwrap_or(1).saturating_mul(2),
            listed => listed > 2,
        }
    }
}

#[cfg(test)]
mod tests;
