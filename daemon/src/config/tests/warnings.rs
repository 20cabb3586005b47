//! Follows the hints of the messages about a file with which the daemon starts. After each, the file must have no
//! message left. `hints.rs` follows those of a file that is refused.

use std::os::unix::fs::PermissionsExt;

use nix::errno::Errno;

use super::failures::failing;
use super::*;

const FILE: &str = "\
totem {
    version: 2
    cluster_name: lab
    token: 3000
}
nodelist {
    node {
        name: a
        nodeid: 1
        ring0_addr: 192.0.2.1
    }
    node {
        name: b
        nodeid: 2
        ring0_addr: 192.0.2.2
    }
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
logging {
    to_stderr: yes
}
";
const TOKEN: &str = "token: 3000";
const LOG: &str = "to_stderr: yes";
const QUORUM: &str = "quorum {";
const PEER: &str = "192.0.2.2";

/// Each row has a text of `FILE`, the mistake that replaces it, words of the hint, and the text that following the hint
/// makes of the mistake.
#[rustfmt::skip]
const MISTAKES: &[[&str; 4]] = &[
    // Syntax that corosync cannot read.
    [TOKEN, "token: 4000 # slow", "put each comment on a line of its own", "# slow\ntoken: 4000"],
    [TOKEN, "token:\u{a0}4000", "replace each one with a space", "token: 4000"],
    ["totem {", "\u{feff}totem {", "save it as plain UTF-8", "totem {"],

    // Names.
    [TOKEN, "tokenn: 4000", "did you mean \"token\"?", "token: 4000"],
    ["logging {", "loging {", "did you mean \"logging\"?", "logging {"],
    [
        "two_node: 1\n}\nlogging {", "}\nlogging {\ntwo_node: 1", "belongs in section quorum",
        "two_node: 1\n}\nlogging {",
    ],
    [QUORUM, "interface {\n}\nquorum {", "it belongs in section totem", "totem {\ninterface {\n}\n}\nquorum {"],
    [LOG, "system {\n}", "it belongs at the top level", "}\nsystem {"],
    [QUORUM, "uidgid {\nmore {\n}\n}\nquorum {", "remove the section", "uidgid {\n}\nquorum {"],
    [LOG, "logger_subsys {\nsubsys: CPGG\n}", "valid subsystems: ", "logger_subsys {\nsubsys: CPG\n}"],

    // Names of earlier versions.
    [TOKEN, "fail_to_recv_const: 2500", "use fail_recv_const", "fail_recv_const: 2500"],
    [TOKEN, "crypto_type: nss", "use crypto_cipher and crypto_hash", "crypto_cipher: none\ncrypto_hash: none"],
    [TOKEN, "vsftype: none", "configure quorum in the quorum section", ""],
    [TOKEN, "interface {\nringnumber: 0\n}", "use linknumber", "interface {\nlinknumber: 0\n}"],
    [LOG, "tags: enter", "use debug: trace", "debug: trace"],
    [LOG, "to_file: no", "use to_logfile", "to_logfile: no"],
    [LOG, "syslog_level: info", "use syslog_priority", "syslog_priority: info"],
    [LOG, "logger {\nident: CPG\n}", "use logger_subsys", "logger_subsys {\nsubsys: CPG\n}"],
    [QUORUM, "service {\nname: pacemaker\n}\nquorum {", "start applications separately", QUORUM],

    // Values.
    ["cluster_name: lab", "cluster_name: lab # test", "put a comment on a line", "# test\ncluster_name: lab"],
    ["cluster_name: lab", "cluster_name: l\u{200b}ab", "character U+200B", "cluster_name: lab"],
    [TOKEN, "ip_dscp: \"ef\"", "quotes are part of the value; remove them", "ip_dscp: ef"],
    [TOKEN, "secauth: offf", "did you mean \"off\"?", "secauth: off"],

    // Nodes and addresses.
    ["name: b", "name: A", "each host finds its entry by name", "name: b"],
    [PEER, "224.1.1.1", "use the address of one of the node's interfaces", PEER],
    [PEER, "unknown.test", "or use an IP address", PEER],
    [PEER, "unknown.test", "add it to /etc/hosts or DNS", "b.test"],
    [PEER, "loopback.test", "give the name its network address", "b.test"],
    ["192.0.2.1", "192.0.2.9", "this host has 192.0.2.1", "192.0.2.1"],
    [QUORUM, "nodelist {\n}\nquorum {", "put all nodes into one nodelist", QUORUM],

    // Settings.
    [TOKEN, "nodeid: 1", "the node id is set in nodelist", ""],
    [TOKEN, "transport: udpu\nthreads: 2", "only the knet transport has send workers", "transport: knet\nthreads: 2"],
    [
        TOKEN, "transport: udp\ninterface {\nmcastaddr: 224.0.0.9\n}", "use a group in 239.0.0.0/8",
        "transport: udp\ninterface {\nmcastaddr: 239.0.0.9\n}",
    ],
    [TOKEN, "interface {\nmember {\nmemberaddr: 192.0.2.2\n}\n}", "member lists apply only to udpu", "interface {\n}"],
    ["provider: corosync_votequorum", "", "add provider: corosync_votequorum", "provider: corosync_votequorum"],
    [
        QUORUM, "resources {\nwatchdog_device: /nowhere/watchdog\n}\nquorum {", "or set the value to off",
        "resources {\nwatchdog_device: off\n}\nquorum {",
    ],
];

/// A host with this name and these addresses that runs the configuration test.
fn host(name: &str, addresses: &[[u8; 4]]) -> Host {
    let addresses = Vec::from_iter(addresses.iter().copied().map(IpAddr::from));
    let host = Host::fake(name, &addresses).with_names(|name| match name {
        "b.test" => Ok(vec![IpAddr::from([192, 0, 2, 2])]),
        "loopback.test" => Ok(vec![IpAddr::from([127, 0, 1, 1])]),
        "both.test" => Ok(vec!["2001:db8::2".parse().expect("an address"), IpAddr::from([192, 0, 2, 2])]),
        _ => Err(std::io::ErrorKind::NotFound.into()),
    });
    host.verifying()
}

fn load_on(host: &Host, text: &str) -> Outcome {
    load_text(text.as_bytes(), &Path::new("/nowhere/t.conf").into(), "test", host, None)
}

fn load(text: &str) -> Outcome {
    load_on(&host("a", &[[192, 0, 2, 1]]), text)
}

/// Describes what went wrong, unless the `mistake` is accepted with the `hint`, and the `correction` without a message.
fn follow(mistake: &Outcome, hint: &str, correction: &Outcome) -> Option<String> {
    let has_hint = mistake.problems.iter().any(|problem| problem.hint.contains(hint));
    if mistake.config.is_none() || !has_hint {
        return Some(format!("not accepted with {hint:?}: {:?}", messages(mistake)));
    }
    if !correction.problems.is_empty() {
        return Some(format!("left after following {hint:?}: {:?}", messages(correction)));
    }
    None
}

fn edited(old: &str, new: &str) -> String {
    assert!(FILE.contains(old), "{old}");
    FILE.replacen(old, new, 1)
}

#[test]
fn no_message_is_left_once_its_hint_is_followed() {
    let mut failures = Vec::new();
    for [old, mistake, hint, correction] in MISTAKES {
        failures.extend(follow(&load(&edited(old, mistake)), hint, &load(&edited(old, correction))));
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_second_section_for_a_link_gets_its_own_number() {
    let two_links = edited("nodeid: 1", "nodeid: 1\nring1_addr: 198.51.100.1");
    let two_links = two_links.replace("nodeid: 2", "nodeid: 2\nring1_addr: 198.51.100.2");
    let host = host("a", &[[192, 0, 2, 1], [198, 51, 100, 1]]);
    let with_second =
        |line: &str| load_on(&host, &two_links.replace(TOKEN, &format!("interface {{\n}}\ninterface {{\n{line}\n}}")));
    assert_eq!(follow(&with_second(""), "give each section its own linknumber", &with_second("linknumber: 1")), None);
}

#[test]
fn a_name_with_addresses_of_both_families_gets_the_right_one_from_ip_version() {
    let mixed = edited(PEER, "both.test");
    let chosen = mixed.replace(TOKEN, "ip_version: ipv4");
    assert_eq!(follow(&load(&mixed), "set totem.ip_version", &load(&chosen)), None);
}

#[test]
fn a_host_with_the_addresses_of_two_nodes_is_named_in_the_nodelist() {
    let host = host("c", &[[192, 0, 2, 1], [192, 0, 2, 2]]);
    let named = load_on(&host, &edited("name: b", "name: c"));
    assert_eq!(follow(&load_on(&host, FILE), "name the local node c", &named), None);
}

#[test]
fn a_host_with_the_name_of_another_node_is_renamed_or_gets_another_nodelist() {
    let (misnamed, hint) = (host("b", &[[192, 0, 2, 1]]), "correct the host name or the nodelist");
    assert_eq!(follow(&load_on(&misnamed, FILE), hint, &load(FILE)), None);
    let corrected = edited("name: b", "name: c").replace("name: a", "name: b");
    assert_eq!(follow(&load_on(&misnamed, FILE), hint, &load_on(&misnamed, &corrected)), None);
}

#[test]
fn a_short_failure_timeout_applies_once_the_device_may_take_longer() {
    let with_timeout = |ms: u32| {
        let device = format!("device {{\nmodel: net\nvotes: 1\nsync_timeout: {ms}\nnet {{\nhost: q\n}}\n}}");
        load(&format!("{}evensong {{\nfailure_timeout_ms: 1000\n}}\n", edited("two_node: 1", &device)))
    };
    assert_eq!(follow(&with_timeout(5000), "raise quorum.device.sync_timeout to 12000", &with_timeout(12_000)), None);
}

#[test]
fn a_key_loses_its_no_break_space() {
    let with_end = |end: &str| load(&edited(TOKEN, &format!("crypto_hash: sha256\nkey: {}{end}", "k".repeat(128))));
    assert_eq!(follow(&with_end("\u{a0}"), "remove it on all nodes", &with_end("")), None);
}

#[test]
fn the_command_in_the_hint_closes_an_open_key_file() {
    let key = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(key.path(), [7; 256]).expect("a writable file");
    std::fs::set_permissions(key.path(), std::fs::Permissions::from_mode(0o646)).expect("an own file");
    let text = edited(TOKEN, &format!("crypto_hash: sha256\nkeyfile: {}", key.path().display()));
    let open = load(&text);
    let [warning] = &open.problems[..] else { panic!("{:?}", messages(&open)) };
    let status = std::process::Command::new("sh").args(["-c", &warning.hint]).status().expect("a shell");
    assert!(status.success(), "{}", warning.hint);
    assert_eq!(follow(&open, "chmod o-rw", &load(&text)), None);
}

#[test]
fn a_state_directory_that_is_set_ends_the_search_for_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let load_unsearchable = |text: &str| failing(&[libc::SYS_openat], Errno::EIO, || load(text));
    let with_dir = format!("{FILE}system {{\nstate_dir: {}\n}}\n", dir.path().display());
    accepted(&load_unsearchable(FILE), &["system.state_dir", "set it to the directory that has this node's state"]);
    // The injected failure also hits uidgid.d, whose message stays.
    let corrected = load_unsearchable(&with_dir);
    assert!(corrected.problems.iter().all(|problem| problem.key != "system.state_dir"), "{:?}", messages(&corrected));
}
