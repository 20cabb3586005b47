//! Tests values that are valid by themselves but wrong in context. `-t` reports them, but the daemon must still start
//! with each file in `CASES`, because evensong 0.1.0 did.

use super::*;

/// A file with three nodes, whose token timeout is 3650 ms. Each comment, such as `#totem`, is a line that a case can
/// replace; `;` separates lines.
const FILE: &str = "totem {;version: 2;cluster_name: lab;transport: udpu;#totem;interface {;#interface;};};\
    nodelist {;node {;name: a;nodeid: 1;ring0_addr: 10.0.0.1;#node;};node {;name: b;nodeid: 2;ring0_addr: 10.0.0.2;#node;};\
    node {;name: c;nodeid: 3;ring0_addr: 10.0.0.3;#node;};};quorum {;provider: corosync_votequorum;#quorum;};#top;";

/// One case per line: a substring of `FILE`, its replacement, and then the parts of the expected message. An "error"
/// here fails `-t` but does not prevent the start.
const CASES: &str = r#"
10.0.0.3 | 10.0.0.2 | error: nodelist.node.ring0_addr | node "c" and node "b" (line 20)
10.0.0.3 | two.test | error: | two.test (10.0.0.2) is the address of both
10.0.0.3 | unknown.test | error: | unknown.test cannot be resolved
10.0.0.3 | six.test | error: | mix IPv4 and IPv6
10.0.0.1 | loopback.test | error: | (127.0.1.1) is a loopback address | /etc/hosts
10.0.0.3 | 127.0.0.1 | error: | loopback
10.0.0.3 | 0.0.0.0 | error: | not a unicast address
10.0.0.3 | 239.1.1.1 | error: | not a unicast address
10.0.0.3 | 255.255.255.255 | error: | not a unicast address
10.0.0.1 | 10.0.0.9 | warning: | no interface has the address 10.0.0.9
name: c | name: B | error: nodelist.node.name | line 17
name: c | name: my node | warning: nodelist.node.name | white space
nodeid: 3 | nodeid: 0 | error: nodelist.node.nodeid | 0 is reserved
#node | ring8_addr: 10.0.8.1 | error: nodelist.node.ring8_addr | 0 to 7
#node | quorum_votes: 0 | error: nodelist.node.quorum_votes | add up to 0
#node | quorum_votes: 2000000000 | error: nodelist.node.quorum_votes | 6000000000
#totem | ip_version: ipv6 | error: | 10.0.0.1 is not in the address family
#totem | token_retransmit: 4000 | error: totem.token_retransmit | 4000 ms | 3650 ms
#totem | hold: 4000 | error: totem.hold | 3650 ms
#totem | hold: 1000 | warning: totem.hold | 869 ms
#totem | consensus: 2000 | warning: totem.consensus | 2000 ms | 3650 ms
#totem | send_join: 5000 | warning: totem.send_join | 4380 ms
#totem | token_coefficient: 4294967295 | error: totem.token_coefficient | overflow
#totem | window_size: 20;max_messages: 30 | warning: totem.max_messages | window_size
#totem | window_size: 0 | warning: totem.window_size | default
#totem | token_retransmits_before_loss_const: 0 | warning: | default, 4
#totem | fail_recv_const: 3 | warning: totem.fail_recv_const | miss_count_const
#totem | heartbeat_failures_allowed: 9 | warning: | heartbeats are disabled
#totem | secauth: yes | error: totem.secauth | does not enable encryption
#totem | keyfile: /etc/key | warning: totem.keyfile | not encrypted
#totem | knet_mtu: 1400 | warning: totem.knet_mtu | only to the knet transport
#totem | interface {;mcastport: 6000;} | warning: totem.interface | link 0 | line 5
#interface | linknumber: 1 | error: totem.interface.linknumber | no node has ring1_addr
#interface | mcastaddr: 239.1.1.1 | warning: | only to the udp transport
#interface | mcastport: 6000;mcastport: 6002 | warning: | overrides the value on line 7
udpu;#totem;interface { | udp;interface {;ttl: 0 | error: totem.interface.ttl | leave this host
udpu;#totem;interface { | udp;interface {;mcastaddr: 224.0.0.1 | warning: | reserved
#quorum | two_node: 1 | error: quorum.two_node | 3 nodes
#quorum | wait_for_all: 2 | warning: quorum.wait_for_all | 0 or 1
#quorum | expected_votes: 1 | error: quorum.expected_votes | both be quorate
#quorum | expected_votes: 6 | error: quorum.expected_votes | never be quorate
#quorum | expected_votes: 4 | warning: quorum.expected_votes | 3 votes
#quorum | expected_votes: 4;wait_for_all: 1 | error: | wait_for_all never ends
#quorum | expected_votes: 0 | warning: quorum.expected_votes | nodelist
#quorum | votes: 2 | warning: quorum.votes | quorum_votes
#quorum | last_man_standing: 1 | warning: | wait_for_all
#quorum | last_man_standing_window: 500 | warning: | without last_man_standing
};};quorum { | quorum_votes: 2;};};quorum {;last_man_standing: 1 | error: | node 3 has 2
#quorum | auto_tie_breaker: 1;auto_tie_breaker_node: 1 9 | error: | no node has the id 9
#quorum | auto_tie_breaker: 1;auto_tie_breaker_node: 1,2 | error: | with spaces
#quorum | device {;votes: 1;} | warning: quorum.device | without a model
#quorum | device {;model: net;} | error: | quorum.device.net.host
#quorum | device {;model: net;timeout: 0;} | error: quorum.device.timeout | 0 ms
#quorum | device {;model: net;net {;host: q;algorithm: ffsplit;};} | error: | 1 device vote, not 2
#quorum | device {;model: net;net {;host: q;tie_breaker: 9;};} | error: quorum.device.net.tie_breaker
#quorum | device {;model: net;net {;host: q;port: 70000;};} | error: quorum.device.net.port
#top | system {;sched_rr: no;priority: 40;} | warning: system.priority | -20 to 19
#top | system {;state_dir: /dev/null/state;} | error: system.state_dir | /dev/null is not a directory
#top | system {;state_dir: state;} | warning: system.state_dir | relative
#top | uidgid {;more {;uid: 5;};} | error: uidgid.more | not allowed
#interface | member {;more {;};} | error: totem.interface.member.more | not allowed
#top | uidgid {;uid: 4294967295;} | error: uidgid.uid | reserved
#top | logging {;logging_daemon {;debug: on;};} | error: logging.logging_daemon.name | missing
#top | logging {;logging_daemon {;name: corosync;debug: yes;};} | error: logging.logging_daemon.debug | trace
#top | logging {;logger_subsys {;subsys: CPG;to_logfile: yes;};} | warning: | logfile is not set
#top | evensong {;nodeid: 5;} | warning: evensong.nodeid | ignored
#top | evensong {;fast_membership: no;failure_timeout_ms: 500;} | warning: evensong.failure_timeout_ms | ignored
#quorum | device {;model: net;votes: 2;sync_timeout: 5000;net {;host: q;algorithm: lms;};};};evensong {;failure_timeout_ms: 1000 | warning: evensong.failure_timeout_ms | raised to
"#;

fn look_up(name: &str) -> std::io::Result<Vec<IpAddr>> {
    let addresses = match name {
        "two.test" => "10.0.0.2",
        "six.test" => "fd00::3",
        "loopback.test" => "127.0.1.1",
        "debian.test" => "::1 127.0.1.1 fe80::1 10.0.0.1",
        _ => name.strip_suffix(".ip.test").ok_or(std::io::ErrorKind::NotFound)?,
    };
    Ok(addresses.split(' ').map(|address| address.parse().expect("an address")).collect())
}

/// Checks `FILE` as `-t` does, with every `old` replaced by `new`.
fn verify(old: &str, new: &str) -> Outcome {
    assert!(FILE.contains(old), "{old}");
    let host = Host::fake("a", &[IpAddr::from([10, 0, 0, 1])]).with_names(look_up).verifying();
    let text = FILE.replace(old, new).replace(';', "\n");
    load_text(text.as_bytes(), &Arc::from(Path::new("/nowhere/t.conf")), "test", &host, None)
}

#[test]
fn each_cause_is_named_and_the_file_still_starts() {
    for case in CASES.trim().lines() {
        let parts: Vec<&str> = case.split(" | ").collect();
        let outcome = verify(parts[0], parts[1]);
        accepted(&outcome, &parts[2..]);
        assert_eq!(outcome.for_test(false).1, parts[2].starts_with("warning"), "{case}");
    }
}

#[test]
fn a_wrong_membership_setting_is_refused_with_its_range() {
    let verify = |line: &str| verify("#top", &format!("evensong {{;{line};}}"));
    for ms in [0, 499, 3_600_001] {
        rejected(
            &verify(&format!("failure_timeout_ms: {ms}")),
            &["evensong.failure_timeout_ms", "between 500 and 3600000"],
        );
    }
    rejected(&verify("fast_membership: off"), &["evensong.fast_membership", "yes"]);
}

#[test]
fn the_local_node_can_be_named() {
    accepted(&verify("#top", "evensong {;local_node: b;}"), &["no interface has the address 10.0.0.2"]);
    rejected(&verify("#top", "evensong {;local_node: d;}"), &["evensong.local_node", "no node is named"]);
}

#[test]
fn valid_variations_cause_no_message() {
    let nodes: String =
        (4..200).map(|id| format!("node {{;nodeid: {id};ring0_addr: 10.0.0.{id}.ip.test;}};")).collect();
    for (old, new) in [
        ("10.0.0.1", "debian.test"),
        ("nodelist {;", &format!("nodelist {{;{nodes}")),
        ("#totem", "cluster_uuid: 0011;token: 5000;consensus: 6000;max_messages: 20;crypto_hash: none"),
        (
            "#quorum",
            "expected_votes: 3;wait_for_all: 1;last_man_standing: 1;auto_tie_breaker: 1;auto_tie_breaker_node: 3 1",
        ),
        ("#quorum", "expected_votes: 5;device {;model: net;votes: 2;net {;host: q;algorithm: lms;tie_breaker: 2;};}"),
        ("#quorum", "expected_votes: 1;allow_downscale: 1"),
    ] {
        assert_eq!(messages(&verify(old, new)), [""; 0], "{new}");
    }
}

#[test]
fn one_mistake_causes_one_error() {
    for (old, new, cause) in [
        ("version: 2", "version: two", "integer"),
        ("udpu;#totem;interface {", "mcast;interface {;ttl: 3", "knet, udp, udpu"),
        ("10.0.0.3", "10.0.0.3/24", "prefix length"),
        ("10.0.0.3", "10.0.0.3:5405", "mcastport"),
        ("#totem", "token: 5s", "unit"),
        ("#totem", "// token: 5", "comments start with"),
    ] {
        let outcome = verify(old, new);
        rejected(&outcome, &[cause]);
        assert_eq!(outcome.problems.len(), 1, "{:?}", messages(&outcome));
    }
    let knet = load_here(&two().replace("udpu", "knet").replace("nodeid: 2", "nodeid: 0"));
    rejected(&knet, &["14: error", "0 is reserved"]);
}

#[test]
fn all_errors_are_listed_with_the_advice_to_correct_them_in_one_edit() {
    let device = "device {;model: net;votes: 2;net {;host: q;};}";
    for (lines, keys, advice) in [
        ("two_node: 1".to_owned(), "two_node", None),
        ("two_node: 1;expected_votes: 1".to_owned(), "two_node expected_votes", Some("both errors in one edit")),
        ("two_node: 1;wait_for_all: 0;expected_votes: 6".to_owned(), "two_node expected_votes", Some("both")),
        (
            format!("two_node: 1;last_man_standing: 1;expected_votes: 12;{device}"),
            "two_node last_man_standing expected_votes",
            Some("all errors in one edit"),
        ),
    ] {
        let (problems, _) = verify("#quorum", &lines).for_test(false);
        let errors = problems.iter().filter(|problem| problem.severity >= Severity::Flaw);
        assert_eq!(Vec::from_iter(errors.map(|error| error.key.replace("quorum.", ""))).join(" "), keys);
        let note = problems.iter().find(|problem| problem.hint.contains("crm corosync edit"));
        assert_eq!(note.is_some(), advice.is_some(), "{problems:?}");
        assert!(note.zip(advice).is_none_or(|(note, advice)| note.text.contains(advice)), "{note:?}");
    }
}

#[test]
fn a_standalone_node_has_its_timers_checked() {
    accepted(&load_here("totem {\ntoken: 10\n}\nevensong {\nsingle_node: yes\n}\n"), &["2: error", "at least 30 ms"]);
}

#[test]
fn uidgid_d_is_read_and_checked_like_the_main_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::create_dir(dir.path().join("uidgid.d")).expect("it is writable");
    let load = |text: &str| {
        std::fs::write(dir.path().join("uidgid.d/app"), text).expect("it is writable");
        load_text(GOOD.as_bytes(), &Arc::from(dir.path().join("t.conf")), "test", &Host::fake("a", &[]), None)
    };
    let saved = load("\u{feff}uidgid { # app\r\n uid: 4711 # its user\r\n}").for_start().expect("a valid file");
    assert!(saved.keys.contains_key("uidgid.config.uid.4711"));
    for (line, cause) in
        [("uid:", "missing"), ("gid: 4294967295", "reserved"), ("uid: -1", "out of range"), ("uid = 5", "colon")]
    {
        let outcome = load(&format!("uidgid {{\n{line}\n}}\n"));
        accepted(&outcome, &["app:2: error", cause]);
        assert!(!outcome.for_test(false).1);
    }
}
