//! From the options of a file to what counts, by the original's rules (votequorum(5)).
//!
//! Most options are taken once, at the start. What may change while the node runs is who is in
//! the list, with how many votes, `expected_votes`, `two_node` and the device. Options that
//! contradict each other keep a node from starting; at run time the device is what gives way.

use evensong_proto::ids::NodeId;

use crate::config::quorum::QuorumOptions;
use crate::time::Span;

/// Milliseconds without a sign of life of the device, where nothing is set.
const DEVICE_TIMEOUT_MS: u32 = 10_000;
/// The same while the membership changes.
const DEVICE_SYNC_TIMEOUT_MS: u32 = 30_000;
/// Milliseconds after which those who are gone no longer count, with `last_man_standing`.
const WINDOW_MS: u32 = 10_000;

/// Options that cannot go together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// Nothing says how many votes there are.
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
    /// `expected_votes` is set, the device's votes are not.
    DeviceVotesWithExpected,
    /// Nodes do not have one vote each, and the device's votes are not set.
    DeviceVotesWithUneven,
    /// The device's votes leave fewer than two for the nodes.
    DeviceVotesTooMany,
}

impl Conflict {
    /// The keys below `quorum` that it is about; the first is where it is reported.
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

    /// For an operator.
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

/// Something that was not done as asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remark {
    /// A conflict that came up at run time; the device may not vote any more.
    Conflict(Conflict),
    /// `two_node` is off: there is a tie-breaker.
    TwoNodeOff,
    /// `two_node` is off: the cluster is larger.
    TwoNodeOutgrown,
    /// `auto_tie_breaker` is off: it needs `wait_for_all` where the number of votes is odd.
    TieBreakerOff,
    /// `auto_tie_breaker_node` says nothing that can be used; `auto_tie_breaker` is off.
    TieBreakerNode,
    /// `auto_tie_breaker_node` without `auto_tie_breaker`.
    TieBreakerNodeAlone,
}

impl Remark {
    /// Whether nothing of the options can be used.
    pub fn is_fatal(self) -> bool {
        [Conflict::NoVotes, Conflict::LastManAndTieBreaker].map(Remark::Conflict).contains(&self)
    }

    /// The key below `quorum` that it is about.
    pub fn key(self) -> &'static str {
        match self {
            Remark::Conflict(conflict) => conflict.keys()[0],
            Remark::TwoNodeOff | Remark::TwoNodeOutgrown => "two_node",
            Remark::TieBreakerOff => "auto_tie_breaker",
            Remark::TieBreakerNode | Remark::TieBreakerNodeAlone => "auto_tie_breaker_node",
        }
    }

    /// For an operator.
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

/// Which half goes on when a cluster falls into two.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TieBreaker {
    /// The one with the lowest id of the last quorate membership.
    Lowest,
    /// The one with the highest.
    Highest,
    /// The one with the first of these nodes that can be there.
    Nodes(Vec<NodeId>),
}

impl TieBreaker {
    /// Reads `auto_tie_breaker_node`: a list ends at the first character that belongs to no id, a comma for example.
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

    /// Its number in `runtime.votequorum.atb_type`; 0 is none.
    pub fn number(&self) -> u32 {
        match self {
            TieBreaker::Lowest => 1,
            TieBreaker::Highest => 2,
            TieBreaker::Nodes(_) => 3,
        }
    }
}

/// The quorum device's part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Device {
    /// Its votes; `None`: they stay as they are.
    pub votes: Option<u32>,
    /// Longest time without a sign of life.
    pub timeout: Span,
    /// The same while the membership changes.
    pub sync_timeout: Span,
    /// Whether it may vote.
    pub may_vote: bool,
}

impl Default for Device {
    /// One may register although the file names none; it has no votes.
    fn default() -> Device {
        Device {
            votes: Some(0),
            timeout: millis(None, DEVICE_TIMEOUT_MS),
            sync_timeout: millis(None, DEVICE_SYNC_TIMEOUT_MS),
            may_vote: true,
        }
    }
}

/// What counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Votes of this node.
    pub votes: u32,
    /// All votes there are.
    pub expected: u32,
    /// One of two nodes may go on alone.
    pub two_node: bool,
    /// Nobody may act before all were there once.
    pub wait_for_all: bool,
    /// Whether `wait_for_all` follows `two_node`.
    pub wait_follows: bool,
    /// After a while those who are gone no longer count.
    pub last_man_standing: bool,
    /// That while.
    pub window: Span,
    /// Which half goes on.
    pub tie_breaker: Option<TieBreaker>,
    /// The same as the file has it; whether it can be used depends on the number of votes.
    wanted_tie_breaker: Option<TieBreaker>,
    /// Nodes that leave in order no longer count.
    pub allow_downscale: bool,
    /// The highest number of expected votes is remembered.
    pub tracking: bool,
    /// The quorum device.
    pub device: Device,
}

/// What a derivation starts from besides the options.
#[derive(Clone, Copy, Debug)]
struct Basis<'a> {
    node: NodeId,
    options: &'a QuorumOptions,
    /// Votes of all nodes of the list.
    listed: u32,
    /// `expected_votes`, if it is set.
    expected: Option<u32>,
    /// Most votes ever expected.
    tracked: u32,
    /// Whether a device is in use.
    registered: bool,
}

impl Settings {
    /// At the start of a node.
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
            wait_follows: options.wait_for_all.is_none(),
            last_man_standing: options.last_man_standing,
            window: millis(options.last_man_standing_window_ms, WINDOW_MS),
            wanted_tie_breaker: tie_breaker,
            allow_downscale: options.allow_downscale,
            tracking: options.expected_votes_tracking || options.allow_downscale,
            ..Settings::default()
        };
        let mut remarks: Vec<Remark> = remark.into_iter().collect();
        remarks.extend(settings.derive(&Basis::new(node, options, options.tracked_votes, false)));
        let conflict = |remark: &Remark| match remark {
            Remark::Conflict(conflict) => Some(*conflict),
            _ => None,
        };
        remarks.iter().find_map(conflict).map_or(Ok((settings, remarks)), Err)
    }

    /// At run time. `tracked` is the highest number of votes expected so far; `registered` says
    /// whether a device is in use.
    pub fn renew(&mut self, node: NodeId, options: &QuorumOptions, tracked: u32, registered: bool) -> Vec<Remark> {
        let mut renewed = self.clone();
        let remarks = renewed.derive(&Basis::new(node, options, tracked, registered));
        if !remarks.iter().any(|remark| remark.is_fatal()) {
            *self = renewed;
        }
        remarks
    }

    fn derive(&mut self, basis: &Basis<'_>) -> Vec<Remark> {
        if basis.options.nodes.is_empty() && basis.expected.is_none() {
            return vec![Remark::Conflict(Conflict::NoVotes)];
        }
        let mut remarks = Vec::new();
        self.derive_features(basis, &mut remarks);
        let of_device = self.derive_device(basis, &mut remarks);
        let own = basis.options.nodes.iter().find(|listed| listed.node == basis.node);
        self.votes = own.map(|listed| listed.votes).or(basis.options.votes).unwrap_or(1);
        let listed = basis.listed.saturating_add(of_device);
        self.expected = basis.expected.unwrap_or(listed);
        if self.tracking {
            // The original does not look at `expected_votes` then: with fewer than listed, this node would
            // go on alone where others of its ring stop.
            self.expected = self.expected.max(listed).max(basis.tracked);
        }
        remarks
    }

    /// `two_node`, `wait_for_all` and the tie-breaker, which depend on each other.
    fn derive_features(&mut self, basis: &Basis<'_>, remarks: &mut Vec<Remark>) {
        let gives_way = basis.options.device.is_some() && basis.registered;
        self.two_node = basis.options.two_node && !gives_way;
        if self.two_node && basis.exceeds_two_nodes() {
            self.two_node = false;
            remarks.push(Remark::TwoNodeOutgrown);
        }
        self.tie_breaker = self.wanted_tie_breaker.clone();
        if self.wait_follows {
            self.wait_for_all = self.two_node;
        }
        if self.tie_breaker.is_none() {
            return;
        }
        if std::mem::take(&mut self.two_node) {
            remarks.push(Remark::TwoNodeOff);
        }
        if !basis.listed.is_multiple_of(2) && !self.wait_for_all {
            // The larger part could form again after a restart, next to the one with the tie-breaker.
            self.tie_breaker = None;
            remarks.push(match self.last_man_standing {
                true => Remark::Conflict(Conflict::LastManAndTieBreaker),
                false => Remark::TieBreakerOff,
            });
        }
    }

    /// The device's part; returns how many of its votes are expected from the start.
    fn derive_device(&mut self, basis: &Basis<'_>, remarks: &mut Vec<Remark>) -> u32 {
        let Basis { options, expected, listed, registered, .. } = *basis;
        let Some(device) = &options.device else {
            self.device = Device { may_vote: self.device.may_vote, ..Device::default() };
            return 0;
        };
        let open = device.votes.is_none();
        let uneven = options.nodes.len() as u64 != u64::from(listed);
        let left = expected.map(|expected| expected.saturating_sub(device.votes.unwrap_or(0)));
        let conflicts = [
            (options.two_node, Conflict::DeviceAndTwoNode),
            (self.last_man_standing, Conflict::DeviceAndLastMan),
            (self.tie_breaker.is_some(), Conflict::DeviceAndTieBreaker),
            (self.allow_downscale, Conflict::DeviceAndDownscale),
            (open && expected.is_some(), Conflict::DeviceVotesWithExpected),
            (open && uneven, Conflict::DeviceVotesWithUneven),
            (device.votes.is_some_and(|votes| votes > 0) && left.is_some_and(|left| left < 2), {
                Conflict::DeviceVotesTooMany
            }),
        ];
        let found: Vec<Conflict> = conflicts.into_iter().filter(|(is, _)| *is).map(|(_, conflict)| conflict).collect();
        // One that is in use goes on where only `two_node` is in its way: that gave way.
        let harmless = |conflict: &Conflict| registered && *conflict == Conflict::DeviceAndTwoNode;
        let derived = (open && expected.is_none() && !uneven).then(|| listed.saturating_sub(1));
        self.device = Device {
            votes: device.votes.or(derived),
            timeout: millis(device.timeout_ms, DEVICE_TIMEOUT_MS),
            sync_timeout: millis(device.sync_timeout_ms, DEVICE_SYNC_TIMEOUT_MS),
            may_vote: found.iter().all(harmless),
        };
        remarks.extend(found.into_iter().map(Remark::Conflict));
        // Corosync adds configured votes only as nodes join. If they raise the threshold, a majority of the nodes
        // and a minority with the device could both be quorate until then.
        derived.or(device.votes.filter(|votes| listed.saturating_add(*votes) / 2 > listed / 2)).unwrap_or(0)
    }
}

fn millis(value: Option<u32>, default: u32) -> Span {
    Span::from_millis(u64::from(value.unwrap_or(default)))
}

impl<'a> Basis<'a> {
    fn new(node: NodeId, options: &'a QuorumOptions, tracked: u32, registered: bool) -> Basis<'a> {
        let listed = options.nodes.iter().fold(0_u32, |sum, node| sum.saturating_add(node.votes));
        let expected = options.expected_votes.filter(|votes| *votes != 0);
        Basis { node, options, listed, expected, tracked, registered }
    }

    /// Without a nodelist, the size of the cluster follows from the expected votes.
    fn exceeds_two_nodes(&self) -> bool {
        match self.options.nodes.len() {
            0 => self.expected.unwrap_or(0) > self.options.votes.unwrap_or(1).saturating_mul(2),
            listed => listed > 2,
        }
    }
}

#[cfg(test)]
mod tests;
