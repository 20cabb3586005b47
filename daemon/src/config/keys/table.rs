//! The table of known sections and keys, with the values that each key accepts.
//!
//! The ranges and words are those that corosync 3.1.7 checks. Where corosync accepts any text and treats an unknown
//! word as the default ([`Kind::Word`]), evensong does the same but warns.

use evensong_core::config::FAILURE_TIMEOUT_MS;

/// The values that a key accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Any text.
    Text,
    /// An integer in this inclusive range.
    Int(i64, i64),
    /// An unsigned 64-bit integer.
    Long,
    /// A size in bytes in this inclusive range. The suffixes `k`, `M` and `G` are powers of 1024.
    Size(u64, u64),
    /// File permissions in octal.
    Mode,
    /// One of these words; others are errors.
    Choice(&'static [&'static str]),
    /// Like `Choice`, but case-insensitive.
    AnyCase(&'static [&'static str]),
    /// One of these words; others count as the default and give a warning. A value of `totem.secauth` that is unknown
    /// and does not look like "off" also fails `-t`.
    Word(&'static [&'static str]),
    /// An address or a host name.
    Address,
    /// `max`, `min` or a number.
    Priority,
    /// The name or id of a user or group, which the `uidgid` module looks up.
    Identity,
    /// A DSCP name or number.
    Dscp,
    /// The cluster key. The parser keeps its value out of the tree.
    Secret,
    /// An obsolete key, with the hint that tells the operator what to do instead.
    Obsolete(&'static str),
}

/// A known section.
#[derive(Debug)]
pub struct Rule {
    /// Its path.
    pub path: &'static str,
    /// Its keys.
    pub keys: &'static [(&'static str, Kind)],
    /// Whether it also accepts keys that are not listed.
    pub free: bool,
}

use Kind::{Address, AnyCase, Choice, Dscp, Identity, Int, Long, Mode, Obsolete, Priority, Secret, Size, Text, Word};

const U8: Kind = Int(0, 255);
const U16: Kind = Int(0, 65_535);
const U32: Kind = Int(0, 4_294_967_295);
const I32: Kind = Int(-2_147_483_648, 2_147_483_647);
const YES_NO: Kind = Choice(&["yes", "no"]);
const ON_OFF: Kind = Choice(&["on", "off"]);
const SWITCH: Kind = Choice(&["yes", "no", "on", "off"]);
const YES_NO_WORD: Kind = Word(&["yes", "no"]);
const NO_RRP: Kind = Obsolete("knet links replace redundant rings");

/// The names of the log priorities.
pub const PRIORITIES: &[&str] = &["alert", "crit", "debug", "emerg", "err", "error", "info", "notice", "warning"];
/// The names of the syslog facilities.
pub const FACILITIES: &[&str] = &[
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user", "uucp", "local0",
    "local1", "local2", "local3", "local4", "local5", "local6", "local7",
];

const TOTEM: &[(&str, Kind)] = &[
    ("version", U32),
    ("cluster_name", Text),
    ("cluster_uuid", Text),
    ("config_version", Long),
    ("transport", Choice(&["knet", "udp", "udpu"])),
    ("ip_version", Choice(&["ipv4", "ipv6", "ipv4-6", "ipv6-4"])),
    ("ip_dscp", Dscp),
    ("link_mode", Choice(&["active", "passive", "rr"])),
    ("netmtu", U32),
    ("threads", U32),
    ("nodeid", U32),
    ("clear_node_high_bit", YES_NO_WORD),
    ("secauth", Word(&["on", "off"])),
    ("crypto_model", Choice(&["nss", "openssl", "gcrypt"])),
    ("crypto_cipher", Choice(CIPHERS)),
    ("crypto_hash", Choice(&["none", "md5", "sha1", "sha256", "sha384", "sha512"])),
    ("keyfile", Text),
    ("key", Secret),
    ("token", U32),
    ("token_warning", U32),
    ("token_coefficient", U32),
    ("token_retransmit", U32),
    ("token_retransmits_before_loss_const", U32),
    ("hold", U32),
    ("join", U32),
    ("send_join", U32),
    ("consensus", U32),
    ("merge", U32),
    ("downcheck", U32),
    ("fail_recv_const", U32),
    ("seqno_unchanged_const", U32),
    ("heartbeat_failures_allowed", U32),
    ("max_network_delay", U32),
    ("window_size", U32),
    ("max_messages", U32),
    ("miss_count_const", U32),
    ("knet_pmtud_interval", U32),
    ("knet_mtu", U32),
    ("knet_compression_threshold", U32),
    ("knet_compression_level", I32),
    ("knet_compression_model", Choice(&["none", "zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"])),
    ("block_unlisted_ips", YES_NO_WORD),
    ("cancel_token_hold_on_retransmit", YES_NO_WORD),
    // The daemon ignores it, but dlm_controld reads it to choose between TCP and SCTP.
    ("rrp_mode", Text),
    ("rrp_token_expired_timeout", NO_RRP),
    ("rrp_problem_count_timeout", NO_RRP),
    ("rrp_problem_count_threshold", NO_RRP),
    ("rrp_problem_count_mcast_threshold", NO_RRP),
    ("rrp_autorecovery_check_timeout", NO_RRP),
    ("fail_to_recv_const", Obsolete("use fail_recv_const")),
    ("crypto_type", Obsolete("use crypto_cipher and crypto_hash")),
    ("crypto_accept", Obsolete("use crypto_cipher and crypto_hash")),
    ("vsftype", Obsolete("virtual synchrony is built in; configure quorum in the quorum section")),
];

const INTERFACE: &[(&str, Kind)] = &[
    ("linknumber", U8),
    // With a nodelist this key is ignored, so any text is accepted.
    ("bindnetaddr", Text),
    ("mcastaddr", Address),
    ("mcastport", U16),
    ("broadcast", YES_NO_WORD),
    ("ttl", U8),
    ("knet_link_priority", U8),
    ("knet_ping_interval", U32),
    ("knet_ping_timeout", U32),
    ("knet_ping_precision", U32),
    ("knet_pong_count", U32),
    ("knet_transport", Choice(&["udp", "sctp"])),
    ("ringnumber", Obsolete("use linknumber")),
];

const NODE: &[(&str, Kind)] = &[
    ("nodeid", U32),
    ("name", Text),
    ("quorum_votes", U32),
    ("ring0_addr", Address),
    ("ring1_addr", Address),
    ("ring2_addr", Address),
    ("ring3_addr", Address),
    ("ring4_addr", Address),
    ("ring5_addr", Address),
    ("ring6_addr", Address),
    ("ring7_addr", Address),
];

const QUORUM: &[(&str, Kind)] = &[
    ("provider", Choice(&["corosync_votequorum"])),
    ("expected_votes", U32),
    ("votes", U32),
    ("last_man_standing_window", U32),
    ("leaving_timeout", U32),
    ("two_node", U8),
    ("expected_votes_tracking", U8),
    ("allow_downscale", U8),
    ("wait_for_all", U8),
    ("auto_tie_breaker", U8),
    ("auto_tie_breaker_node", Text),
    ("last_man_standing", U8),
];

const LOGGING: &[(&str, Kind)] = &[
    ("fileline", ON_OFF),
    ("function_name", ON_OFF),
    ("timestamp", Choice(&["on", "off", "hires"])),
    ("blackbox", ON_OFF),
    ("to_stderr", SWITCH),
    ("to_syslog", SWITCH),
    ("to_logfile", SWITCH),
    ("to_file", SWITCH),
    ("logfile", Text),
    ("logfile_priority", AnyCase(PRIORITIES)),
    ("syslog_facility", Choice(FACILITIES)),
    ("syslog_priority", AnyCase(PRIORITIES)),
    ("syslog_level", AnyCase(PRIORITIES)),
    ("debug", Choice(&["on", "off", "trace"])),
    ("tags", Obsolete("use debug: trace")),
];

const LOGGER_SUBSYS: &[(&str, Kind)] = &[
    ("subsys", Text),
    ("to_stderr", SWITCH),
    ("to_syslog", SWITCH),
    ("to_logfile", SWITCH),
    ("to_file", SWITCH),
    ("logfile", Text),
    ("logfile_priority", AnyCase(PRIORITIES)),
    ("syslog_facility", Choice(FACILITIES)),
    ("syslog_priority", AnyCase(PRIORITIES)),
    ("syslog_level", AnyCase(PRIORITIES)),
    ("debug", Choice(&["on", "off", "trace"])),
    ("tags", Obsolete("use debug: trace")),
];

const DEVICE: &[(&str, Kind)] =
    &[("model", Text), ("timeout", U32), ("sync_timeout", U32), ("votes", U32), ("master_wins", U8)];

const DEVICE_NET: &[(&str, Kind)] = &[
    ("tls", Word(&["on", "off", "required"])),
    ("host", Text),
    ("port", Text),
    ("algorithm", Text),
    ("tie_breaker", Text),
    ("connect_timeout", Text),
    ("keep_active_partition_tie_breaker", Text),
    ("force_ip_version", Text),
];

const HEURISTICS: &[(&str, Kind)] =
    &[("mode", Word(&["on", "sync", "off"])), ("timeout", Text), ("sync_timeout", Text), ("interval", Text)];

const SYSTEM: &[(&str, Kind)] = &[
    ("qb_ipc_type", Choice(&["native", "shm", "socket"])),
    ("sched_rr", YES_NO),
    ("priority", Priority),
    ("move_to_root_cgroup", Choice(&["yes", "no", "auto"])),
    ("allow_knet_handle_fallback", YES_NO),
    ("state_dir", Text),
];

/// The keys of a monitored resource.
const WATCHED: &[(&str, Kind)] = &[("poll_period", Long), ("recovery", Text), ("max", Text)];

/// Minimum size of a client connection's ring buffer.
pub const RING_MIN: u64 = evensong_proto::SMALL_RING as u64;

const EVENSONG: &[(&str, Kind)] = &[
    ("single_node", YES_NO),
    ("nodeid", Int(1, 4_294_967_295)),
    ("ipc_ring_size", Size(RING_MIN, 256 << 20)),
    ("ipc_clients_max", Int(1, 65_535)),
    ("ipc_memory_max", Size(16 << 20, 1 << 44)),
    ("ipc_socket_mode", Mode),
    ("foreign_ipc", YES_NO),
    ("openais_cpg_flow_control", YES_NO),
    ("reader_timeout_ms", Int(1, 600_000)),
    ("replica_timeout_ms", Int(1000, 600_000)),
    ("reader_backlog_soft", Size(1 << 20, 1 << 40)),
    ("reader_backlog_max", Size(2 << 20, 1 << 40)),
    ("spin_us", Int(0, 10_000)),
    ("safe_delivery", YES_NO),
    ("always_frame", YES_NO),
    // Has no effect; accepted because released versions had it.
    ("accelerated_frames", Int(0, 16_384)),
    ("fail_recv_timeout_ms", U32),
    ("stall_budget_ms", U32),
    ("fast_membership", YES_NO),
    ("failure_timeout_ms", Int(*FAILURE_TIMEOUT_MS.start() as i64, *FAILURE_TIMEOUT_MS.end() as i64)),
    ("offload", YES_NO),
    ("relay", YES_NO),
    ("aes_gcm", YES_NO),
    ("rt", YES_NO),
    ("lock_memory", YES_NO),
    ("sa_forum", YES_NO),
    ("local_node", Text),
];

const CIPHERS: &[&str] = &[
    "none",
    "aes256",
    "aes192",
    "aes128",
    "aes256-ctr",
    "aes192-ctr",
    "aes128-ctr",
    "aes-256-cbc",
    "aes-192-cbc",
    "aes-128-cbc",
    "aes-256-ctr",
    "aes-192-ctr",
    "aes-128-ctr",
];

const UIDGID: &[(&str, Kind)] = &[("uid", Identity), ("gid", Identity)];

/// All known sections. The empty path is the top level of the file.
pub const RULES: &[Rule] = &[
    Rule { path: "", keys: &[("compatibility", Obsolete("whitetank compatibility is not supported"))], free: false },
    Rule { path: "totem", keys: TOTEM, free: false },
    Rule { path: "totem.interface", keys: INTERFACE, free: false },
    Rule { path: "totem.interface.member", keys: &[("memberaddr", Address)], free: false },
    Rule { path: "nodelist", keys: &[], free: false },
    Rule { path: "nodelist.node", keys: NODE, free: false },
    Rule { path: "quorum", keys: QUORUM, free: false },
    Rule { path: "quorum.device", keys: DEVICE, free: false },
    Rule { path: "quorum.device.net", keys: DEVICE_NET, free: false },
    Rule { path: "quorum.device.disk", keys: &[], free: true },
    Rule { path: "quorum.device.heuristics", keys: HEURISTICS, free: true },
    Rule { path: "logging", keys: LOGGING, free: false },
    Rule { path: "logging.logger_subsys", keys: LOGGER_SUBSYS, free: false },
    Rule { path: "logging.logging_daemon", keys: &[("name", Text), ("subsys", Text)], free: true },
    Rule { path: "uidgid", keys: UIDGID, free: false },
    Rule { path: "pload", keys: &[("count", U32), ("size", U32)], free: false },
    Rule { path: "system", keys: SYSTEM, free: false },
    Rule { path: "resources", keys: &[("watchdog_device", Text), ("watchdog_timeout", U32)], free: false },
    Rule { path: "resources.system", keys: WATCHED, free: false },
    Rule { path: "resources.system.memory_used", keys: WATCHED, free: false },
    Rule { path: "resources.system.load_15min", keys: WATCHED, free: false },
    Rule { path: "resources.process", keys: WATCHED, free: false },
    Rule { path: "resources.process.memory_used", keys: WATCHED, free: false },
    Rule {
        path: "nozzle",
        keys: &[("name", Text), ("ipaddr", Text), ("ipprefix", Text), ("macaddr", Text)],
        free: false,
    },
    Rule { path: "evensong", keys: EVENSONG, free: false },
];

/// Sections of openais and older corosync releases, each with a hint for the operator.
pub const OBSOLETE: &[(&str, &str)] = &[
    ("aisexec", "the daemon runs as the user that starts it"),
    ("service", "service plug-ins are not loaded; start applications separately"),
    ("amf", "the availability management framework is not supported"),
    ("event", "event service options are not supported"),
    ("logging.logger", "use logger_subsys"),
    ("confdb", "the configuration is read only from the file"),
    ("runtime", "runtime keys cannot be set in the file"),
];

/// The rule for a section.
pub fn rule(path: &str) -> Option<&'static Rule> {
    RULES.iter().find(|rule| rule.path == path)
}

/// The values that `key` accepts in the section `path`; `None` for an unknown key.
pub fn kind(path: &str, key: &str) -> Option<Kind> {
    rule(path)?.keys.iter().find(|(name, _)| *name == key).map(|(_, kind)| *kind)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_manual_page_has_every_key() {
        let page = include_str!("../../../../man/corosync.conf.5").replace("\\fB", " ");
        let words: BTreeSet<&str> = page.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').collect();
        let keys = RULES.iter().flat_map(|rule| rule.keys).filter(|(_, kind)| !matches!(kind, Obsolete(_)));
        let missing: Vec<&str> = keys.map(|(key, _)| *key).filter(|key| !words.contains(key)).collect();
        assert_eq!(missing, [""; 0]);
    }
}
