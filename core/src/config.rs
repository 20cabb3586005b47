//! The core's own configuration: checked values, no text. The daemon's reader fills it.

mod data_path;
mod failure;
mod faults;
mod inherited;
mod inline_key;
pub mod quorum;
mod readers;

pub use data_path::DataPath;
pub use failure::{FailureConfig, FAILURE_TIMEOUT_MS};
pub use faults::{faults, Bound, Fault};
pub use inherited::Inherited;
pub use inline_key::InlineKey;
pub use readers::ReaderLimits;

use evensong_proto::ids::NodeId;

use self::quorum::QuorumOptions;
use crate::time::Span;
use crate::wire::frame::MCAST_HEADER;

/// Configuration of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// This node's id.
    pub node: NodeId,
    /// Name of the cluster.
    pub cluster_name: String,
    /// All nodes that are configured, sorted; this node among them.
    pub nodes: Vec<NodeId>,
    /// Whether there is no nodelist, so that peers may exist although `nodes` has none.
    pub discovery: bool,
    /// Sequence number of the last ring that this node was in (0: none).
    pub last_ring_seq: u64,
    /// The promises of the daemon that ran here before. Only the value at the start counts.
    pub inherited: Inherited,
    /// Bytes of a datagram as configured (`totem.netmtu`): a recovery copy of a frame fills it.
    pub frame_size: u32,
    /// How data travels.
    pub data_path: DataPath,
    /// Whether `safe` is honoured; false treats it as agreed, as the original does.
    pub honour_safe: bool,
    /// Build frames although no peer needs them: packing, fragmenting and reassembly then
    /// run on a ring of one too (tests, simulator).
    pub always_frame: bool,
    /// `totem.config_version`; 0: none.
    pub config_version: u64,
    /// `totem.key`. The map has only its fingerprint.
    pub inline_key: Option<InlineKey>,
    /// Votes and quorum.
    pub quorum: QuorumOptions,
    /// Limits on unread events.
    pub readers: ReaderLimits,
    /// Settings of the SA Forum services.
    pub saf: SafConfig,
    /// Seed of everything that is left to chance.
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
/// All but `failure` are local to a node: nothing on the wire carries them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TotemConfig {
    /// No token for this long: the ring is lost (the effective timeout, coefficient included).
    pub token: Span,
    /// The last token is sent again after this long without a sign of the next.
    pub token_retransmit: Span,
    /// How long the representative keeps the token of an idle ring.
    pub hold: Span,
    /// How often a join message is sent again.
    pub join: Span,
    /// Most of a random delay before a join message; zero: none.
    pub send_join: Span,
    /// No agreement for this long: those who do not agree count as failed.
    pub consensus: Span,
    /// How long an idle representative waits before it looks for other rings.
    pub merge: Span,
    /// A token that took longer than this share (percent) of `token` is worth a log line; 0: off.
    pub token_warning: u32,
    /// Token visits without progress of this node before it counts as unable to receive ...
    pub fail_recv_const: u32,
    /// ... if they also took this long. The original goes by the count alone, which a fast
    /// ring reaches within milliseconds.
    pub fail_recv_time: Span,
    /// Token visits with nothing sent before the ring counts as idle.
    pub seqno_unchanged_const: u32,
    /// Token visits that a frame must be missing before it is asked for.
    pub miss_count_const: u32,
    /// Frames under way in one rotation, over all nodes.
    pub window_size: u32,
    /// Frames of one node in one visit.
    pub max_messages: u32,
    /// Upper bounds for the same two on a ring whose members all have congestion control.
    pub adaptive_max: (u32, u32),
    /// A held token goes on as soon as frames are missing.
    pub cancel_hold_on_retransmit: bool,
    /// Traffic must be heard at least this often, or the token counts as lost; none: off.
    pub heartbeat: Option<Span>,
    /// The timeouts of fast membership; none: off.
    pub failure: Option<FailureConfig>,
    /// Large visits may be relayed from member to member.
    pub relay: bool,
}

/// The `totem` values as they stand in a file: milliseconds and counts, 0 and `None` both for
/// the default.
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
    pub relay: Option<bool>,
}

impl TotemOptions {
    /// Collects them: `number` has the whole number of a key like `totem.token`, or 1 and 0 for
    /// `yes` and `no`.
    pub fn read(number: impl Fn(&str) -> Option<u32>) -> TotemOptions {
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
            relay: number("evensong.relay").map(|yes| yes == 1),
        }
    }
}

/// corosync's default `window_size`.
pub const WINDOW_SIZE: u32 = 50;
/// corosync's default `max_messages`.
pub const MAX_MESSAGES: u32 = 17;
/// The default of [`TotemConfig::adaptive_max`]; larger windows gain no throughput.
pub const ADAPTIVE_MAX: (u32, u32) = (3000, 1000);

impl TotemConfig {
    /// Derives what counts from what the file says, on a list of `nodes` nodes: the
    /// original's defaults and derivations (`corosync.conf(5)`), integers cut off.
    pub fn derive(options: &TotemOptions, nodes: usize) -> TotemConfig {
        let or = |value: Option<u32>, default: u32| value.filter(|value| *value != 0).unwrap_or(default);
        let beyond = u32::try_from(nodes.saturating_sub(2)).unwrap_or(u32::MAX);
        let coefficient = options.token_coefficient.unwrap_or(650);
        let unscaled = or(options.token, 3000);
        let token = unscaled.saturating_add(coefficient.saturating_mul(beyond));
        let losses = or(options.token_retransmits_before_loss_const, 4);
        let retransmit = or(options.token_retransmit, (f64::from(token) / (f64::from(losses) + 0.2)) as u32);
        let hold = or(options.hold, (f64::from(retransmit) * 0.8 - 10.0) as u32);
        let heartbeat = or(options.heartbeat_failures_allowed, 0)
            .checked_mul(retransmit)
            .filter(|ms| *ms != 0)
            .map(|ms| ms.saturating_add(or(options.max_network_delay, 50)))
            // A heartbeat slower than the token itself says nothing.
            .filter(|ms| *ms < token);
        let consensus = |token: u32| or(options.consensus, (1.2 * f64::from(token)) as u32);
        let failure = FailureConfig::derive(
            options.failure_timeout,
            heartbeat.unwrap_or(token).saturating_add(consensus(token)),
            unscaled.saturating_add(consensus(unscaled)),
            unscaled,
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
            fail_recv_time: ms(or(options.fail_recv_timeout, token)),
            seqno_unchanged_const: or(options.seqno_unchanged_const, 30),
            miss_count_const: or(options.miss_count_const, 5),
            window_size: or(options.window_size, WINDOW_SIZE),
            max_messages: or(options.max_messages, MAX_MESSAGES),
            adaptive_max: (or(options.window_size, ADAPTIVE_MAX.0), or(options.max_messages, ADAPTIVE_MAX.1)),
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

/// Payload of a frame: a frame of the old ring, header and all, must fit into one of the new
/// ring when it is copied during recovery, so two headers are taken off.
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

    /// The worked example of the original: three nodes, token 3000.
    #[test]
    fn derived_values_are_the_originals() {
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
    fn a_slow_heartbeat_is_off() {
        let beat = |failures| TotemOptions { heartbeat_failures_allowed: Some(failures), ..TotemOptions::default() };
        assert_eq!(TotemConfig::derive(&beat(0), 2).heartbeat, None);
        assert_eq!(TotemConfig::derive(&beat(2), 2).heartbeat, Some(Span::from_millis(2 * 714 + 50)));
        assert_eq!(TotemConfig::derive(&beat(9), 2).heartbeat, None);
    }
}
