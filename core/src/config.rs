//! The core's configuration, as validated values. The daemon fills it in from `corosync.conf`.

mod data_path;
mod failure;
mod faults;
mod inherited;
mod inline_key;
pub mod quorum;
mod quorum_memory;
mod readers;

pub use data_path::DataPath;
pub use failure::{FailureConfig, FAILURE_TIMEOUT_MS};
pub use faults::{faults, Bound, Fault};
pub use inherited::Inherited;
pub use inline_key::InlineKey;
pub use quorum_memory::{QuorumMemory, RememberedRing};
pub use readers::ReaderLimits;

use evensong_proto::ids::NodeId;

use self::quorum::QuorumOptions;
use crate::time::Span;
use crate::wire::frame::MCAST_HEADER;

/// The valid values of `totem.knet_compression_threshold`, in bytes.
pub const KNET_COMPRESSION_THRESHOLD: std::ops::RangeInclusive<u32> = 1..=65_536;
/// The valid values of `totem.knet_mtu`, in bytes.
pub const KNET_MTU: std::ops::RangeInclusive<u32> = 576..=65_535;
/// The valid values of `totem.knet_pmtud_interval`, in seconds.
pub const KNET_PMTUD_INTERVAL: std::ops::RangeInclusive<u32> = 1..=86_400;

/// Configuration of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// This node's id.
    pub node: NodeId,
    /// Name of the cluster.
    pub cluster_name: String,
    /// All configured nodes, including this one, sorted.
    pub nodes: Vec<NodeId>,
    /// Whether peers are discovered, because there is no nodelist. Other nodes may then join although they are not in
    /// `nodes`.
    pub discovery: bool,
    /// The sequence number of the last ring that this node was in, or 0 if no earlier ring is known.
    pub last_ring_seq: u64,
    /// The membership promises of the previous daemon on this machine. Only the value at startup is used.
    pub inherited: Inherited,
    /// The last [`Output::StoreQuorumMemory`](crate::output::Output::StoreQuorumMemory) of an earlier daemon on this
    /// machine, or `None` if there is none or it is lost. Only the value at startup is used.
    pub quorum_memory: Option<QuorumMemory>,
    /// `totem.netmtu`: the size of a full frame, including the second header that it gets in recovery.
    pub frame_size: u32,
    /// The kind of transport that carries data frames.
    pub data_path: DataPath,
    /// Whether safe messages wait until all members have them. If false, they are treated as agreed, as in corosync.
    pub honour_safe: bool,
    /// Whether to build frames even on a ring of one, so that tests and the simulator exercise packing, fragmentation
    /// and reassembly.
    pub always_frame: bool,
    /// The value of `totem.config_version`. 0 means that the configuration has no version.
    pub config_version: u64,
    /// `totem.key`. cmap holds only its fingerprint.
    pub inline_key: Option<InlineKey>,
    /// Votes and quorum.
    pub quorum: QuorumOptions,
    /// Limits on the events that a client leaves unread.
    pub readers: ReaderLimits,
    /// Settings of the SA Forum services.
    pub saf: SafConfig,
    /// The seed for all randomness in the core.
    pub seed: u64,
    /// Timers and limits of the ring.
    pub totem: TotemConfig,
}

/// Settings of the SA Forum services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SafConfig {
    /// `evensong.sa_forum`. Fixed while the node runs.
    pub enabled: bool,
    /// The bytes of memory that the daemon may use; `None` if unknown.
    pub memory: Option<u64>,
}

impl Default for SafConfig {
    fn default() -> SafConfig {
        SafConfig { enabled: true, memory: None }
    }
}

/// Timers and limits of the ring protocol, as in `corosync.conf(5)` under `totem`.
///
/// Most are local to a node. The other members learn only three things: the timeouts in `failure`, the value of
/// `relay`, and a receive window that `adaptive_max` limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TotemConfig {
    /// The token timeout, including `token_coefficient`.
    pub token: Span,
    /// The token is retransmitted after this long without a sign that the successor has received it.
    pub token_retransmit: Span,
    /// How long the representative keeps the token of an idle ring.
    pub hold: Span,
    /// The interval at which a join message is repeated.
    pub join: Span,
    /// The upper bound of a random delay before a join message; zero for none.
    pub send_join: Span,
    /// Nodes that have not agreed after this long in gather are marked failed.
    pub consensus: Span,
    /// The interval at which the representative of an idle ring sends merge-detects.
    pub merge: Span,
    /// A warning is logged if the token is away for more than this percentage of `token`; 0 disables that.
    pub token_warning: u32,
    /// Token rotations in which this node misses the same frame before it declares a failure to receive.
    pub fail_recv_const: u32,
    /// The minimum duration of those rotations. corosync uses only the count, which a fast ring reaches within
    /// milliseconds.
    pub fail_recv_time: Span,
    /// Token rotations without a new frame before the ring counts as idle.
    pub seqno_unchanged_const: u32,
    /// Whether the token may be held after fewer rotations, because the operator has not set that number.
    pub may_hold_early: bool,
    /// Token rotations for which a frame must be missing before its retransmission is requested.
    pub miss_count_const: u32,
    /// Most frames that all nodes together send in one rotation.
    pub window_size: u32,
    /// Most frames that one node sends in one visit of the token.
    pub max_messages: u32,
    /// The upper bounds that replace `window_size` and `max_messages` if all members have congestion control.
    pub adaptive_max: (u32, u32),
    /// Replaces the limit for a visit on a path with a long delay, where one sender needs the whole window.
    pub long_visit_max: u32,
    /// Whether the representative refrains from holding the token while frames are being retransmitted.
    pub cancel_hold_on_retransmit: bool,
    /// The token counts as lost if neither it nor a multicast arrives for this long. `None` disables this timeout.
    pub heartbeat: Option<Span>,
    /// The timeouts of fast membership, or `None` if fast membership is disabled.
    pub failure: Option<FailureConfig>,
    /// Whether large batches of frames may be relayed from member to member, instead of being sent to each.
    pub relay: bool,
}

/// The ring's settings as written in the configuration file, in milliseconds or counts. Most are in the `totem`
/// section, and a few in `evensong`. `None` selects the default, and so does 0 for every number except
/// `token_coefficient` and `token_warning`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct TotemOptions {
    pub token: Option<u32>,
    pub token_coefficient: Option<u32>,
    pub token_retransmit: Option<u32>,
    pub token_retransmits_before_loss_const: Option<u32>,
    pub hold: Option<u32>,
    pub join: Option<u32>,
    pub send_join: Option<u32>,
    pub consensus: Option<u32>,
    pub merge: Option<u32>,
    pub token_warning: Option<u32>,
    pub fail_recv_const: Option<u32>,
    pub fail_recv_timeout: Option<u32>,
    pub seqno_unchanged_const: Option<u32>,
    pub miss_count_const: Option<u32>,
    pub window_size: Option<u32>,
    pub max_messages: Option<u32>,
    pub cancel_token_hold_on_retransmit: Option<bool>,
    pub heartbeat_failures_allowed: Option<u32>,
    pub max_network_delay: Option<u32>,
    pub downcheck: Option<u32>,
    pub fast_membership: Option<bool>,
    pub failure_timeout: Option<u32>,
    pub stall_budget: Option<u32>,
    pub knet_ping_interval: Option<u32>,
    pub knet_pong_count: Option<u32>,
    pub relay: Option<bool>,
}

impl TotemOptions {
    /// Reads all options. `number` returns the integer value of a key such as `totem.token`, with 1 for `yes` and 0 for
    /// `no`.
    pub fn read(number: impl Fn(&str) -> Option<u32>) -> TotemOptions {
        // In cmap, the key of an interface includes its number.
        let of_link =
            |key: &str| number(&format!("totem.interface.{key}")).or(number(&format!("totem.interface.0.{key}")));
        TotemOptions {
            token: number("totem.token"),
            token_coefficient: number("totem.token_coefficient"),
            token_retransmit: number("totem.token_retransmit"),
            token_retransmits_before_loss_const: number("totem.token_retransmits_before_loss_const"),
            hold: number("totem.hold"),
            join: number("totem.join"),
            send_join: number("totem.send_join"),
            consensus: number("totem.consensus"),
            merge: number("totem.merge"),
            token_warning: number("totem.token_warning"),
            fail_recv_const: number("totem.fail_recv_const"),
            fail_recv_timeout: number("evensong.fail_recv_timeout_ms"),
            seqno_unchanged_const: number("totem.seqno_unchanged_const"),
            miss_count_const: number("totem.miss_count_const"),
            window_size: number("totem.window_size"),
            max_messages: number("totem.max_messages"),
            cancel_token_hold_on_retransmit: number("totem.cancel_token_hold_on_retransmit").map(|yes| yes == 1),
            heartbeat_failures_allowed: number("totem.heartbeat_failures_allowed"),
            max_network_delay: number("totem.max_network_delay"),
            downcheck: number("totem.downcheck"),
            fast_membership: number("evensong.fast_membership").map(|yes| yes == 1),
            failure_timeout: number("evensong.failure_timeout_ms"),
            stall_budget: number("evensong.stall_budget_ms"),
            knet_ping_interval: of_link("knet_ping_interval"),
            knet_pong_count: of_link("knet_pong_count"),
            relay: number("evensong.relay").map(|yes| yes == 1),
        }
    }
}

/// corosync's default `window_size`.
pub const WINDOW_SIZE: u32 = 50;
/// corosync's default `max_messages`.
pub const MAX_MESSAGES: u32 = 17;
/// The default of [`TotemConfig::adaptive_max`]; larger windows gain no throughput. Smaller ones cost more in wake-ups
/// than they save in cache misses.
pub const ADAPTIVE_MAX: (u32, u32) = (3000, 1000);
/// The longest interval between knet's pings to a peer that has no good link. A large cluster throttles them further.
pub const SEARCH_INTERVAL: Span = Span::from_millis(1000);

impl TotemConfig {
    /// Computes the effective values for a nodelist of `nodes` nodes, with corosync's defaults and formulas
    /// (`corosync.conf(5)`). Fractions are truncated.
    pub fn derive(options: &TotemOptions, nodes: usize) -> TotemConfig {
        let or = |value: Option<u32>, default: u32| value.filter(|value| *value != 0).unwrap_or(default);
        // `token_coefficient` is added once for each node beyond the second.
        let extra_nodes = u32::try_from(nodes.saturating_sub(2)).unwrap_or(u32::MAX);
        let coefficient = options.token_coefficient.unwrap_or(650);
        let unscaled = or(options.token, 3000);
        let token = unscaled.saturating_add(coefficient.saturating_mul(extra_nodes));
        let losses = or(options.token_retransmits_before_loss_const, 4);
        let retransmit = or(options.token_retransmit, (f64::from(token) / (f64::from(losses) + 0.2)) as u32);
        let hold = or(options.hold, (f64::from(retransmit) * 0.8 - 10.0) as u32);
        let heartbeat = or(options.heartbeat_failures_allowed, 0)
            .checked_mul(retransmit)
            .filter(|ms| *ms != 0)
            .map(|ms| ms.saturating_add(or(options.max_network_delay, 50)))
            // A heartbeat timeout is useless unless it is shorter than the token timeout.
            .filter(|ms| *ms < token);
        let consensus = |token: u32| or(options.consensus, (1.2 * f64::from(token)) as u32);
        let failure = FailureConfig::derive(
            options,
            heartbeat.unwrap_or(token).saturating_add(consensus(token)),
            unscaled.saturating_add(consensus(unscaled)),
            [unscaled, token],
        );
        let ms = |ms: u32| Span::from_millis(u64::from(ms));
        TotemConfig {
            token: ms(token),
            token_retransmit: ms(retransmit),
            hold: ms(hold),
            join: ms(or(options.join, 50)),
            send_join: ms(or(options.send_join, 0)),
            consensus: ms(consensus(token)),
            merge: ms(or(options.merge, 200)),
            token_warning: options.token_warning.unwrap_or(75),
            fail_recv_const: or(options.fail_recv_const, 2500),
            fail_recv_time: options
                .fail_recv_timeout
                .filter(|it| *it != 0)
                .map_or(failure.fail_recv_time(ms(token)), ms),
            seqno_unchanged_const: or(options.seqno_unchanged_const, 30),
            may_hold_early: or(options.seqno_unchanged_const, 0) == 0,
            miss_count_const: or(options.miss_count_const, 5),
            window_size: or(options.window_size, WINDOW_SIZE),
            max_messages: or(options.max_messages, MAX_MESSAGES),
            adaptive_max: (or(options.window_size, ADAPTIVE_MAX.0), or(options.max_messages, ADAPTIVE_MAX.1)),
            long_visit_max: or(options.max_messages, ADAPTIVE_MAX.0),
            cancel_hold_on_retransmit: options.cancel_token_hold_on_retransmit.unwrap_or(false),
            heartbeat: heartbeat.map(ms),
            failure: options.fast_membership.unwrap_or(true).then_some(failure),
            relay: options.relay.unwrap_or(true),
        }
    }
}

impl Default for TotemConfig {
    fn default() -> TotemConfig {
        TotemConfig::derive(&TotemOptions::default(), 1)
    }
}

/// The largest payload of a frame. Two headers are subtracted, because recovery encapsulates a whole frame of the old
/// ring in a frame of the new one.
pub fn payload_limit(config: &NodeConfig) -> usize {
    (config.frame_size as usize).saturating_sub(2 * MCAST_HEADER)
}

impl NodeConfig {
    /// The timers that the ring uses: those of `totem`, with a failure timeout that suits the quorum device.
    pub fn ring_timers(&self) -> TotemConfig {
        let sync_timeout = self.quorum.device.as_ref().and_then(|device| device.sync_timeout_ms).filter(|ms| *ms > 0);
        let failure = self.totem.failure.map(|failure| sync_timeout.map_or(failure, |ms| failure.with_device(ms)));
        TotemConfig { failure, ..self.totem }
    }

    /// Whether other nodes can join the ring.
    pub fn has_peers(&self) -> bool {
        self.discovery || self.nodes.iter().any(|node| *node != self.node)
    }
}

impl Default for NodeConfig {
    /// One node by itself: id 1, cluster name `evensong`.
    fn default() -> NodeConfig {
        NodeConfig {
            node: NodeId(1),
            cluster_name: "evensong".to_owned(),
            nodes: vec![NodeId(1)],
            discovery: false,
            last_ring_seq: 0,
            inherited: Inherited::default(),
            quorum_memory: None,
            frame_size: 1500,
            data_path: DataPath::default(),
            honour_safe: true,
            always_frame: false,
            config_version: 0,
            inline_key: None,
            quorum: QuorumOptions::default(),
            readers: ReaderLimits::default(),
            saf: SafConfig::default(),
            seed: 0,
            totem: TotemConfig::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values that corosync computes for three nodes and `token: 3000`.
    #[test]
    fn derived_values_match_corosync() {
        let three = TotemConfig::derive(&TotemOptions { token: Some(3000), ..TotemOptions::default() }, 3);
        let ms = |span: Span| span.0 / 1_000_000;
        assert_eq!(ms(three.token), 3650);
        assert_eq!(ms(three.token_retransmit), 869);
        assert_eq!(ms(three.hold), 685);
        assert_eq!(ms(three.consensus), 4380);
        assert_eq!((three.window_size, three.max_messages, three.adaptive_max), (50, 17, ADAPTIVE_MAX));
    }

    #[test]
    fn limits_that_are_set_stay_as_set() {
        let set = TotemConfig::derive(&TotemOptions { window_size: Some(300), ..TotemOptions::default() }, 3);
        assert_eq!((set.window_size, set.max_messages, set.adaptive_max), (300, 17, (300, 1000)));
    }

    #[test]
    fn a_heartbeat_timeout_above_the_token_timeout_is_disabled() {
        let beat = |failures| TotemOptions { heartbeat_failures_allowed: Some(failures), ..TotemOptions::default() };
        assert_eq!(TotemConfig::derive(&beat(0), 2).heartbeat, None);
        assert_eq!(TotemConfig::derive(&beat(2), 2).heartbeat, Some(Span::from_millis(2 * 714 + 50)));
        assert_eq!(TotemConfig::derive(&beat(9), 2).heartbeat, None);
    }
}
