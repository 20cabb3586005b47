//! Tests each kind of mistake in a configuration file: the message, its line number, and whether the file is accepted.
//! Most cases put one mistake into the valid file `GOOD`.

mod failures;
mod forms;
mod hints;
mod knet;
mod legacy;
mod meaning;
mod warnings;

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use super::load::{load_text, Outcome};
use super::*;
use crate::log::{Debug, Level};
use crate::net::TransportKind;

const GOOD: &str = "\
totem {
    version: 2
    cluster_name: lab
    transport: udpu
}
nodelist {
    node {
        name: a
        nodeid: 1
        ring0_addr: 127.0.0.1
    }
}
logging {
    to_stderr: yes
    to_syslog: no
}
";

const SECOND: &str = "    node {\n        name: b\n        nodeid: 2\n        ring0_addr: 127.0.0.2\n    }\n";

fn load_here(text: &str) -> Outcome {
    let file: Arc<Path> = Arc::from(Path::new("/nowhere/t.conf"));
    load_text(text.as_bytes(), &file, "test", &Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]), None)
}

/// Loads `GOOD` with `old` replaced by `new`.
fn with(old: &str, new: &str) -> Outcome {
    assert!(GOOD.contains(old), "{old} is not in the file");
    load_here(&GOOD.replacen(old, new, 1))
}

/// The messages of an outcome, without the file name.
fn messages(outcome: &Outcome) -> Vec<String> {
    outcome.problems.iter().map(|problem| problem.to_string().replace("/nowhere/t.conf:", "")).collect()
}

#[track_caller]
fn rejected(outcome: &Outcome, parts: &[&str]) {
    assert!(outcome.config.is_none(), "must be rejected: {:?}", messages(outcome));
    has(outcome, parts);
}

/// Asserts that the daemon would start, and that one message contains all `parts`. That message may be an error,
/// because some errors fail only the configuration test (`-t`) and do not prevent the start.
#[track_caller]
fn accepted(outcome: &Outcome, parts: &[&str]) {
    assert!(outcome.config.is_some(), "must be accepted: {:?}", messages(outcome));
    has(outcome, parts);
}

/// Asserts that one message contains all `parts`.
#[track_caller]
fn has(outcome: &Outcome, parts: &[&str]) {
    let messages = messages(outcome);
    assert!(messages.iter().any(|line| parts.iter().all(|part| line.contains(part))), "{parts:?} not in {messages:#?}");
}

#[test]
fn a_valid_file_is_accepted_without_messages() {
    let outcome = load_here(GOOD);
    assert_eq!(messages(&outcome), [""; 0]);
    let config = outcome.for_start().expect("a valid file");
    assert_eq!(config.node.node, NodeId(1));
    assert_eq!(config.node.cluster_name, "lab");
    assert_eq!(config.node.frame_size, 1500);
    assert!(!config.log.general.to_syslog && config.log.general.to_stderr);
    let crlf = load_here(&GOOD.replace('\n', "\r\n"));
    assert_eq!(crlf.for_start().expect("line ends do not matter").node, config.node);
}

#[test]
fn misplaced_braces_are_rejected() {
    rejected(&with("}\nlogging", "logging"), &["error", "nodelist", "line 6", "closing brace missing"]);
    rejected(&with("totem {", "totem\n{"), &["1: error", "same line"]);
    rejected(&with("}\nlogging {", "}\n}\nlogging {"), &["13: error"]);
}

#[test]
fn keys_and_words() {
    accepted(&with("version: 2", "version: 2\n    tokenn: 5000"), &["3: warning", "totem.tokenn", "\"token\""]);
    accepted(&with("logging {", "quorm {\n}\nlogging {"), &["13: warning", "\"quorum\""]);
    rejected(&with("version: 2", "version: 3"), &["2: error: totem.version"]);
    rejected(&with("    version: 2\n", ""), &["1: error: totem.version", "missing"]);
    rejected(&with("transport: udpu", "transport: tcp"), &["4: error: totem.transport", "knet, udp, udpu"]);
    rejected(&with("transport: udpu", "transport: \"udpu\""), &["4: error", "quotes"]);
    rejected(&with("to_syslog: no", "to_syslog: maybe"), &["15: error: logging.to_syslog", "yes, no"]);
    rejected(&with("to_syslog: no", "syslog_priority: loud"), &["15: error: logging.syslog_priority", "notice"]);
    accepted(&with("127.0.0.1", "127.0.0.1 # me"), &["10: info", "comment on a line of its own"]);
    rejected(&with("nodeid: 1", "nodeid: \u{200b}1"), &["9: error", "\\xe2\\x80\\x8b"]);
    accepted(&with("cluster_name: lab", "cluster_name:"), &["3: warning: totem.cluster_name", "empty"]);
    rejected(&load_here(""), &["the file is empty"]);
}

#[test]
fn numbers_and_their_ranges() {
    let token = |value: &str| with("version: 2", &format!("version: 2\n    token: {value}"));
    rejected(&token("99999999999"), &["3: error: totem.token", "between 0 and 4294967295"]);
    rejected(&token("abc"), &["3: error: totem.token", "\"abc\""]);
    rejected(&token("10"), &["3: error: totem.token", "at least 30 ms"]);
    accepted(&token("0"), &["3: warning: totem.token", "default, 3000"]);
    let join = "version: 2\n    token: 1000\n    join: 5000";
    rejected(&with("version: 2", join), &["4: error: totem.join", "5000 ms", "1200 ms"]);
    accepted(&with("version: 2", "version: 2\n    netmtu: 70000"), &["3: warning: totem.netmtu", "using 65536"]);
    let port = "version: 2\n    interface {\n        mcastport: 70000\n    }";
    rejected(&with("version: 2", port), &["4: error: totem.interface.mcastport", "between 0 and 65535"]);
}

#[test]
fn nodes() {
    let second = |text: &str| with("}\nlogging", &format!("{text}}}\nlogging"));
    rejected(&second(&SECOND.replace("nodeid: 2", "nodeid: 1")), &["14: error", "\"b\"", "\"a\" (line 7)", "id 1"]);
    rejected(&second(&SECOND.replace("        ring0_addr: 127.0.0.2\n", "")), &["12: error", "no address"]);
    rejected(&second(&SECOND.replace("127.0.0.2", "fd00::2")), &["15: error", "mixes IPv4 and IPv6"]);
    let outcome = load_here(&GOOD.replace("name: a", "name: z").replace("127.0.0.1", "10.1.1.1"));
    rejected(&outcome, &["7: error: nodelist", "has name a", "127.0.0.1"]);
    let knet = GOOD.replace("udpu", "knet").replace("nodeid: 1", "nodeid: 65536");
    rejected(&load_here(&knet), &["9: error", "below 65536"]);
}

/// `GOOD` with a second node.
fn two() -> String {
    GOOD.replacen("}\nlogging", &format!("{SECOND}}}\nlogging"), 1)
}

#[test]
fn two_nodes_get_network_settings() {
    let config = load_here(&two()).for_start().expect("two nodes over udpu");
    assert_eq!(config.node.nodes, [NodeId(1), NodeId(2)]);
    assert_eq!((config.node.config_version, config.node.frame_size), (0, 1500));
    let net = config.net.expect("there is a peer");
    assert_eq!((net.transport, net.own.as_str(), net.port), (TransportKind::Udpu, "127.0.0.1", 5405));
    assert_eq!(net.peers, [crate::net::Peer { node: NodeId(2), host: "127.0.0.2".to_owned() }]);
    assert!(net.block_unlisted && net.offload && !net.broadcast);
    let text = two().replace("    version: 2", "    version: 2\n    block_unlisted_ips: no\n    config_version: 7\n    interface {\n        mcastport: 6000\n    }");
    let config = load_here(&text).for_start().expect("a valid file");
    assert_eq!(config.node.config_version, 7);
    assert!(config.net.is_some_and(|net| net.port == 6000 && !net.block_unlisted));
    let text = two().replace("127.0.0.1", "::1").replace("127.0.0.2", "fd00::2");
    assert_eq!(load_here(&text).for_start().expect("a valid file").node.frame_size, 1497);
    assert!(load_here(GOOD).for_start().expect("a valid file").net.is_none());
}

#[test]
fn ids_follow_from_addresses() {
    let text = two().replace("        nodeid: 1\n", "").replace("        nodeid: 2\n", "");
    let config = load_here(&text).for_start().expect("ids can be derived");
    assert_eq!(config.node.nodes, [NodeId(0x7f00_0001), NodeId(0x7f00_0002)]);
    assert_eq!(config.net.expect("there is a peer").peers[0].node, NodeId(0x7f00_0002));
    rejected(&load_here(&text.replace("127.0.0.2", "b.example")), &["error: nodelist.node.nodeid", "b.example"]);
    rejected(&load_here(&text.replace("127.0.0.2", "127.0.0.1")), &["error: nodelist.node.nodeid", "both have id"]);
    // 2130706434 is 127.0.0.2, from which the second node's id is derived.
    let same = load_here(&two().replace("nodeid: 1", "nodeid: 2130706434").replace("        nodeid: 2\n", ""));
    rejected(&same, &["error: nodelist.node.nodeid", "both have id 2130706434"]);
    let v6 = two().replace("127.0.0.1", "::1").replace("127.0.0.2", "fd00::2");
    rejected(&load_here(&v6.replace("        nodeid: 2\n", "")), &["error: nodelist.node.nodeid", "no IPv4 address"]);
    let zero = load_here(&two().replace("nodeid: 2", "nodeid: 0")).for_start().expect("0 counts as unset");
    assert_eq!(zero.node.nodes, [NodeId(1), NodeId(0x7f00_0002)]);
}

/// The host is named `a`. As in corosync, the node `a.storage` matches it only if no node is named exactly `a`.
#[test]
fn an_exact_host_name_match_selects_the_local_node() {
    let text = two().replace("name: a", "name: a.storage").replace("name: b", "name: a");
    let node = |text: &str| load_here(text).for_start().expect("a valid file").node.node;
    assert_eq!(node(&text), NodeId(2));
    assert_eq!(node(&text.replace("name: a\n", "name: b\n")), NodeId(1));
}

/// Simulates a resolver whose first name server is down, so that the answer arrives late.
#[test]
fn a_slow_name_server_is_waited_for() {
    let answer = |name: &str| {
        std::thread::sleep(std::time::Duration::from_millis(if name == "own.example" { 1500 } else { 60_000 }));
        Ok(vec![IpAddr::from([127, 0, 0, 1])])
    };
    let text =
        two().replace("name: a", "name: x").replace("127.0.0.1", "own.example").replace("127.0.0.2", "b.example");
    let host = Host::fake("a", &[]).with_names(answer);
    let outcome = load_text(text.as_bytes(), &Arc::from(Path::new("/nowhere/t.conf")), "test", &host, None);
    assert_eq!(outcome.config.as_ref().map(|config| config.node.node), Some(NodeId(1)), "{:?}", messages(&outcome));
}

#[test]
fn multicast_needs_its_group() {
    let udp = |new: &str| load_here(&two().replace("transport: udpu", &format!("transport: udp\n    {new}")));
    let interface = |inner: &str| format!("interface {{\n        {inner}\n    }}");
    let net = udp("").for_start().expect("the group is derived from the cluster name").net.expect("there is a peer");
    assert_eq!(net.group(IpAddr::from([127, 0, 0, 1])), Some(IpAddr::from([239, 192, 2, 214])));
    assert!(net.block_unlisted && net.ttl == 1);
    let broadcast = udp(&interface("broadcast: yes")).for_start().expect("a valid file").net.expect("there is a peer");
    assert_eq!(broadcast.group(IpAddr::from([127, 0, 0, 1])), Some(IpAddr::from([255, 255, 255, 255])));
    let both = udp(&interface("broadcast: yes\n        mcastaddr: 226.94.1.1"));
    accepted(&both, &["warning: totem.interface.mcastaddr", "broadcast is used"]);
    assert!(both.for_start().expect("a valid file").net.is_some_and(|net| net.broadcast));
    let odd = two()
        .replace("udpu", "udp\n    interface {\n        mcastport: 1\n    }")
        .replace("cluster_name: lab", "cluster_name:");
    let net = load_here(&odd).for_start().expect("corosync accepts this file").net.expect("there is a peer");
    assert_eq!((net.port, net.group(IpAddr::from([127, 0, 0, 1]))), (1, Some(IpAddr::from([239, 192, 0, 0]))));
    let nameless = two().replace("udpu", "udp").replace("    cluster_name: lab\n", "");
    rejected(&load_here(&nameless), &["error: totem.cluster_name", "multicast address"]);
    rejected(&udp(&interface("mcastaddr: ff15::1")), &["totem.interface.mcastaddr", "not in the same address family"]);
}

#[test]
fn timers_are_derived_by_the_core() {
    let text = two()
        .replace("    version: 2", "    version: 2\n    token: 1000\n    window_size: 300")
        .replace("logging {", "evensong {\n    fail_recv_timeout_ms: 5000\n    accelerated_frames: 20\n}\nlogging {");
    let totem = load_here(&text).for_start().expect("a valid file").node.totem;
    let ms = |span: evensong_core::time::Span| span.0 / 1_000_000;
    // As in corosync, token_retransmit is token / 4.2 and consensus is 1.2 * token.
    assert_eq!((ms(totem.token), ms(totem.token_retransmit), ms(totem.consensus)), (1000, 238, 1200));
    assert_eq!((ms(totem.fail_recv_time), totem.window_size), (5000, 300));
    assert_eq!(totem.adaptive_max.0, 300);
}

#[test]
fn options_of_quorum() {
    let quorum = |text: &str| load_here(&two().replace("logging {", &format!("quorum {{\n{text}\n}}\nlogging {{")));
    let options = |text: &str| quorum(text).for_start().expect("a valid file").node.quorum;
    let read = options("provider: corosync_votequorum\ntwo_node: 1\nwait_for_all: 0");
    assert!(read.votequorum && read.two_node && read.wait_for_all == Some(false) && read.device.is_none());
    assert_eq!(read.nodes.iter().map(|node| (node.node.0, node.votes)).collect::<Vec<_>>(), [(1, 1), (2, 1)]);
    let device = options("provider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\ntimeout: 500\n}").device;
    assert_eq!(device.map(|device| (device.votes, device.timeout_ms)), Some((Some(1), Some(500))));
    let both = "provider: corosync_votequorum\ntwo_node: 1\nauto_tie_breaker: 1";
    accepted(&quorum(both), &["20: warning: quorum.two_node", "auto_tie_breaker"]);
    let clash = "provider: corosync_votequorum\nlast_man_standing: 1\ndevice {\nmodel: net\n}";
    rejected(&quorum(clash), &["20: error: quorum.last_man_standing", "device"]);
    accepted(&quorum("two_node: 1"), &["18: warning: quorum:", "without a provider"]);
    rejected(&quorum("provider: corosync_ykd"), &["19: error: quorum.provider"]);
}

#[test]
fn crypto_needs_its_key() {
    let knet = GOOD.replace("transport: udpu", "crypto_cipher: aes256\n    crypto_hash: sha256\n    keyfile: /no/key");
    rejected(&load_here(&knet), &["6: error: totem.keyfile", "/no/key"]);
    let plain = GOOD.replace("transport: udpu", "transport: udpu\n    crypto_hash: sha256");
    rejected(&load_here(&plain), &["only the knet transport"]);
}

#[test]
fn an_unwritable_log_file_fails_only_the_configuration_test() {
    let text = "to_logfile: yes\n    logfile: /nowhere/at/all/c.log";
    let outcome = with("to_syslog: no", text);
    accepted(&outcome, &["16: error: logging.logfile", "will start without"]);
    let (problems, passes) = outcome.for_test(false);
    assert!(!passes);
    assert!(Rejected(problems).only_logging());
}

#[test]
fn log_priorities_are_case_insensitive() {
    let outcome = with("to_syslog: no", "syslog_priority: WARNING\n    logfile_priority: Debug");
    let log = outcome.config.expect("corosync accepts this file").log.general;
    assert_eq!((log.syslog_priority, log.logfile_priority), (Level::Warning, Level::Debug));
}

#[test]
fn a_logging_daemon_section_for_corosync_applies() {
    let section = |text: &str| with("to_syslog: no", &format!("logging_daemon {{\n{text}\ndebug: on\n}}"));
    let log = |text: &str| section(text).config.expect("a valid file").log;
    assert_eq!(log("name: corosync").general.debug, Debug::On);
    let one = log("name: corosync\nsubsys: CPG");
    assert_eq!((one.general.debug, one.subsystems["CPG"].debug), (Debug::Off, Debug::On));
    assert_eq!(log("name: other").general.debug, Debug::Off);
}

#[test]
fn the_strict_test_fails_on_warnings() {
    let outcome = || with("version: 2", "version: 2\n    tokenn: 5000");
    assert!(outcome().for_test(false).1);
    assert!(!outcome().for_test(true).1);
}

/// As in corosync, the nodelist address is used and `bindnetaddr` is not parsed. The file also has `knet_link_priority:
/// 0`, which selects the default.
#[test]
fn bindnetaddr_is_ignored_with_a_nodelist() {
    let text = "version: 2\n    interface {\n        bindnetaddr: 192.168.1.0/24\n        knet_link_priority: 0\n    }";
    accepted(&with("version: 2", text), &["4: warning: totem.interface.bindnetaddr", "ignored"]);
}

#[test]
fn the_evensong_section_is_read_and_checked() {
    let alone =
        load_here("evensong {\n    single_node: yes\n    nodeid: 7\n    ipc_ring_size: 8M\n    safe_delivery: no\n}\n");
    let config = alone.for_start().expect("one node");
    assert_eq!(config.node.node, NodeId(7));
    assert_eq!(config.limits.ring_buffer_size, 8 << 20);
    assert!(!config.node.honour_safe);
    let limits = with("logging {", "evensong {\n    ipc_ring_size: 3\n}\nlogging {");
    rejected(&limits, &["14: error: evensong.ipc_ring_size", "between"]);
    let memory = with("logging {", "evensong {\n    ipc_memory_max: 9M\n}\nlogging {");
    rejected(&memory, &["14: error: evensong.ipc_memory_max", "less than two connections"]);
}

#[test]
fn users_and_groups() {
    let outcome = with("logging {", "uidgid {\n    uid: 4000000\n    gid: root\n}\nlogging {");
    let keys = outcome.for_start().expect("a valid file").keys;
    let granted = |key: &str| keys.get(key) == Some(&Value::U8(1));
    assert!(granted("uidgid.config.uid.4000000") && granted("uidgid.config.gid.0"));
    rejected(&with("logging {", "uidgid {\n    uid: no-such-user\n}\nlogging {"), &["14: error", "no-such-user"]);
}

#[test]
fn only_valid_files_of_uidgid_d_grant_access() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file: Arc<Path> = Arc::from(dir.path().join("t.conf"));
    let beside = dir.path().join("uidgid.d");
    std::fs::create_dir(&beside).expect("the directory can be created");
    let put = |name: &str, text: &str| std::fs::write(beside.join(name), text).expect("it can be written");
    put("good", "uidgid {\n    uid: 4000001\n}\n");
    put("old.bak", "rubbish");
    put("bad", "uidgid {\n    uid: 4000002\n    uid: no-such-user\n}\n");
    std::fs::write(&file, GOOD).expect("it can be written");
    let outcome = load_text(GOOD.as_bytes(), &file, "test", &Host::fake("a", &[]), None);
    let keys = outcome.for_start().expect("errors in uidgid.d do not prevent the start").keys;
    let granted: Vec<&String> = keys.keys().filter(|key| key.starts_with("uidgid.")).collect();
    assert_eq!(granted, ["uidgid.config.uid.4000001"]);
}

#[test]
fn garbage_is_rejected_without_a_panic() {
    for text in ["{", "}", ":", "a:", "a {", "a { b: c }", "\0\u{1}\u{2}", "totem {\n\n{\n{\n:\n", "a{{{{{{{{{{{{{{{{"]
    {
        assert!(load_here(text).config.is_none(), "{text:?}");
    }
    let deep = "a {\n".repeat(100_000);
    assert!(load_here(&deep).config.is_none());
    let long = format!("totem {{\n    cluster_name: {}\n}}\n", "x".repeat(3_000_000));
    assert!(load_here(&long).config.is_none());
}

#[test]
fn problems_in_resources_do_not_prevent_the_start() {
    let section = |text: &str| with("logging {", &format!("resources {{\n{text}\n}}\nlogging {{"));
    accepted(&section("watchdog_timeout: 1"), &["14: error: resources.watchdog_timeout", "between 2 and 120"]);
    accepted(&section("watchdog_device: /nowhere/dog"), &["14: warning: resources.watchdog_device", "/nowhere/dog"]);
    assert_eq!(messages(&section("watchdog_device: /dev/null")), [""; 0]);
    assert_eq!(messages(&section("watchdog_device: off")), [""; 0]);
    let memory = |text: &str| section(&format!("system {{\nmemory_used {{\n{text}\n}}\n}}"));
    accepted(&memory("max: much"), &["16: error: resources.system.memory_used.max", "\"much\""]);
    accepted(&memory("max: 100"), &["16: warning", "never be exceeded"]);
    accepted(&memory("poll_period: 10"), &["16: error", "between 500 and 120000"]);
    accepted(&memory("recovery: pray"), &["16: warning", "none, watchdog, reboot"]);
    assert_eq!(messages(&memory("max: 90%")), [""; 0]);
    assert_eq!(messages(&memory("max: 90\nrecovery: reboot\npoll_period: 500")), [""; 0]);
}
