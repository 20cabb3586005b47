//! Follows the hints with which a reload refuses a file that has a mistake. After each, the reload must succeed,
//! or the start if the hint asks for a restart.

use super::*;

const ACTIVE: &str = "\
totem {
    version: 2
    cluster_name: lab
    token: 3000
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
nodelist {
    node {
        name: a
        nodeid: 1
        ring0_addr: 127.0.0.1
    }
    node {
        name: b
        nodeid: 2
        ring0_addr: 127.0.0.2
    }
}
";
const TOKEN: &str = "token: 3000";
const ADDRESS: &str = "ring0_addr: 127.0.0.2";

/// Each row has a text of `ACTIVE`, the mistake that replaces it, words of the hint, and the text that following the
/// hint makes of the mistake.
#[rustfmt::skip]
const MISTAKES: &[[&str; 4]] = &[
    // Syntax.
    [TOKEN, "token = 4000", "with a colon: \"token: 4000\"", "token: 4000"],
    [TOKEN, "token 4000", "a key is \"name: value\"", "token: 4000"],
    [TOKEN, "to ken: 4000", "letters, digits and . _ - / are allowed", "to_ken: 4000"],
    [TOKEN, "note: a{b", "a value cannot contain a brace", "note: ab"],
    [TOKEN, "key: a{b", "the value cannot contain \"{\"", "key: ab"],
    ["quorum {", "quorum\n{", "put the brace on the same line", "quorum {"],
    ["quorum {", "quorum { votes: 1", "each key needs a line of its own", "quorum {\nvotes: 1"],
    ["1\n}", "1\n} x", "must be alone on its line", "1\n}"],
    ["127.0.0.1\n    }", "127.0.0.1", "one may be missing before it", "127.0.0.1\n}"],

    // Values.
    [TOKEN, "token:", "the value is missing", "token: 4000"],
    [TOKEN, "token: 40\u{200b}00", "character U+200B", "token: 4000"],
    [TOKEN, "token: \"4000\"", "quotes are part of the value; remove them", "token: 4000"],
    [TOKEN, "token: 4000#slow", "put a comment on a line of its own", "#slow\ntoken: 4000"],
    [TOKEN, "token: 4s", "write the number without a unit", "token: 4000"],
    [TOKEN, "crypto_hash: non", "did you mean \"none\"?", "crypto_hash: none"],
    ["two_node: 1", "two_node: yes", "1 means yes here", "two_node: 1"],
    ["two_node: 1", "two_node: no", "0 means no here", "two_node: 0"],
    [ADDRESS, "ring0_addr: 127.0.0.2/8", "remove the prefix length", ADDRESS],
    [ADDRESS, "ring0_addr: [127.0.0.2]", "remove the brackets", ADDRESS],
    [
        "127.0.0.2\n    }\n}", "127.0.0.2:5405\n}\n}", "set the port in totem.interface.mcastport",
        "127.0.0.2\n}\n}\ntotem {\ninterface {\nmcastport: 5405\n}\n}",
    ],
    ["quorum {", "uidgid {\nuid: -5\n}\nquorum {", "a numeric id up to 4294967294", "uidgid {\nuid: 5\n}\nquorum {"],

    // Settings.
    [ACTIVE, "totem {\nversion: 2\ncluster_name: lab\n}\n", "list every node in nodelist", ACTIVE],
    [ADDRESS, "", "add ring0_addr", ADDRESS],
    [
        "    }\n    node {", "ring1_addr: 127.0.1.1\n}\nnode {", "add ring1_addr",
        "ring1_addr: 127.0.1.1\n}\nnode {\nring1_addr: 127.0.1.2",
    ],
    [TOKEN, "interface {\nknet_transport: sctp\n}", "with a udp link", "interface {\nknet_transport: udp\n}"],
    ["quorum {", "nozzle {\nname: n\n}\nquorum {", "remove the section on this node", "quorum {"],
];

fn load_over(text: &str, before: &Keys) -> Outcome {
    load_text(text.as_bytes(), &Path::new("/nowhere/t.conf").into(), "test", &host(), Some(before))
}

/// Describes what went wrong, unless a reload refuses the `mistake` with the `hint`, and accepts the `correction`.
fn follow([old, mistake, hint, correction]: [&str; 4]) -> Option<String> {
    assert!(ACTIVE.contains(old), "{old}");
    let before = load_here(ACTIVE).config.expect("a valid file").keys;
    let refused = load_over(&ACTIVE.replacen(old, mistake, 1), &before);
    let has_hint = |problem: &Problem| problem.severity == Severity::Error && problem.hint.contains(hint);
    if !refused.problems.iter().any(has_hint) {
        return Some(format!("{mistake:?} is not refused with {hint:?}: {:?}", messages(&refused)));
    }
    let corrected = load_over(&ACTIVE.replacen(old, correction, 1), &before);
    if corrected.config.is_none() {
        return Some(format!("{correction:?} is refused too: {:?}", messages(&corrected)));
    }
    None
}

#[test]
fn a_reload_succeeds_once_its_hint_is_followed() {
    let failures: Vec<String> = MISTAKES.iter().copied().filter_map(follow).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_reload_succeeds_once_a_cipher_has_the_hash_and_the_key_that_its_hints_ask_for() {
    let key = format!("key: {}", "k".repeat(128));
    let cipher = format!("crypto_cipher: aes256\n{key}");
    let complete = format!("{cipher}\ncrypto_hash: sha256");
    assert_eq!(follow([TOKEN, &cipher, "crypto_hash: sha256", &complete]), None);
    assert_eq!(follow([TOKEN, &complete.replace(&key, "key: k"), "copy the key from a member", &complete]), None);
}

fn host() -> Host {
    Host::fake("a", &[IpAddr::from([127, 0, 0, 1])])
}

/// Reloads `text` on a daemon that has started with the file `active`.
#[track_caller]
fn reload_on(host: &Host, active: &str, text: &str) -> Outcome {
    let before = load_here(active).for_start().expect("a valid file").keys;
    load_text(text.as_bytes(), &Path::new("/nowhere/t.conf").into(), "test", host, Some(&before))
}

#[track_caller]
fn reload(active: &str, text: &str) -> Outcome {
    reload_on(&host(), active, text)
}

#[track_caller]
fn assert_refused(outcome: &Outcome, hint: &str) {
    let has_hint = |problem: &Problem| problem.severity == Severity::Error && problem.hint.contains(hint);
    assert!(outcome.config.is_none() && outcome.problems.iter().any(has_hint), "{hint}: {:?}", messages(outcome));
}

#[track_caller]
fn assert_applied(outcome: &Outcome) {
    assert!(outcome.config.is_some(), "{:?}", messages(outcome));
}

fn udpu() -> String {
    ACTIVE.replace(TOKEN, "transport: udpu")
}

/// A file without a nodelist, with these members.
fn legacy(bindnetaddr: &str, members: &[&str]) -> String {
    let members: String = members.iter().map(|member| format!("member {{\nmemberaddr: {member}\n}}\n")).collect();
    let interface = format!("interface {{\nbindnetaddr: {bindnetaddr}\n{members}}}");
    format!("totem {{\nversion: 2\ntransport: udpu\nsecauth: off\n{interface}\n}}\n")
}

fn upgraded(text: &str) -> String {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), text).expect("a writable file");
    let upgraded = crate::config::upgrade::upgrade(file.path(), &[]).expect("a file that can be converted");
    String::from_utf8(upgraded.text.to_vec()).expect("UTF-8")
}

#[test]
fn a_file_that_needs_knet_starts_once_it_is_upgraded_but_cannot_be_reloaded() {
    let key = format!("key: {}", "k".repeat(128));
    let old = legacy("127.0.0.1", &["127.0.0.1", "127.0.0.2"]);
    let second_ring = "totem {\nrrp_mode: passive\ninterface {\nringnumber: 1\nbindnetaddr: 127.0.1.1\n\
                       member {\nmemberaddr: 127.0.1.1\n}\nmember {\nmemberaddr: 127.0.1.2\n}\n}\n}\n";
    let two_links = udpu().replace("nodeid: 1", "nodeid: 1\nring1_addr: 127.0.1.1");
    let two_links = two_links.replace("nodeid: 2", "nodeid: 2\nring1_addr: 127.0.1.2");
    for (active, mistake) in [
        (udpu(), two_links),
        (udpu(), format!("{}totem {{\ncrypto_cipher: aes256\ncrypto_hash: sha256\n{key}\n}}\n", udpu())),
        (old.clone(), format!("{old}{second_ring}")),
        (old.clone(), old.replace("secauth: off", &key)),
        (old.clone(), old.replace("secauth: off", &format!("secauth: yes\n{key}"))),
    ] {
        let refused = reload(&active, &mistake);
        assert_refused(&refused, "\"evensong config upgrade\" prints");
        assert_refused(&refused, "takes a restart");
        let corrected = upgraded(&mistake);
        assert!(reload(&active, &corrected).config.is_none(), "{corrected}");
        let started = load_here(&corrected);
        assert_applied(&started);
        assert_eq!(started.config.map(|config| config.transport), Some(TransportKind::Knet));
    }
}

#[test]
fn an_empty_file_is_replaced_by_a_valid_one_or_by_a_start_without_a_file() {
    let standalone = "evensong {\nsingle_node: yes\n}\n";
    for empty in ["", "# totem {\n"] {
        assert_refused(&reload(standalone, empty), "see corosync.conf(5); without a file the daemon runs");
        // A reload keeps some active keys of a cluster, so it does not see an empty file there.
        assert_eq!(follow([ACTIVE, empty, "list every node in nodelist", ACTIVE]), None);
    }
    assert_applied(&reload(standalone, standalone));
    let alone = crate::config::load::load(Source::BuiltIn, "test").for_start().expect("the built-in settings");
    assert!(alone.net.is_none());
}

#[test]
fn a_node_whose_id_cannot_be_derived_is_added_with_a_nodeid() {
    let with_third = |lines: &str| udpu().replace("nodelist {", &format!("nodelist {{\nnode {{\n{lines}\n}}"));
    assert_refused(&reload(&udpu(), &with_third("ring0_addr: c.test")), "set nodeid");
    assert_applied(&reload(&udpu(), &with_third("ring0_addr: c.test\nnodeid: 3")));
}

#[test]
fn a_new_link_on_the_socket_of_another_is_added_with_its_own_port() {
    let port = |link: u8, port: u16| format!("totem {{\ninterface {{\nlinknumber: {link}\nmcastport: {port}\n}}\n}}\n");
    let active = format!("{ACTIVE}{}", port(0, 5406));
    let two_links = active.replace("nodeid: 1", "nodeid: 1\nring1_addr: 127.0.0.1");
    let two_links = two_links.replace("nodeid: 2", "nodeid: 2\nring1_addr: 127.0.0.2");
    assert_refused(&reload(&active, &two_links), "set mcastport for both");
    assert_applied(&reload(&active, &format!("{two_links}{}", port(1, 5407))));
}

/// A reload keeps the active `local_node`, so a new name in both places does not help before a restart.
#[test]
fn a_renamed_local_node_gets_its_name_back_or_restarts() {
    let active = format!("{ACTIVE}evensong {{\nlocal_node: a\n}}\n");
    let renamed = active.replace("name: a", "name: c");
    assert_refused(&reload(&active, &renamed), "use a name of the nodelist");
    assert_applied(&reload(&active, &active));

    let both_renamed = renamed.replace("local_node: a", "local_node: c");
    assert_refused(&reload(&active, &both_renamed), "takes a restart");
    assert_applied(&load_here(&both_renamed));
}

/// A reload keeps the active name and group, so only the next start is refused.
#[test]
fn multicast_without_a_cluster_name_starts_with_a_name_or_a_group() {
    let named = ACTIVE.replace(TOKEN, "transport: udp");
    let grouped = named.replace("cluster_name: lab", "interface {\nmcastaddr: 239.1.1.1\n}");
    let mistake = named.replace("cluster_name: lab", "");
    assert_refused(&load_here(&mistake), "set cluster_name, or mcastaddr in interface");
    for corrected in [named, grouped] {
        assert_applied(&load_here(&corrected));
        assert_applied(&reload(&corrected, &mistake));
    }
}

#[test]
fn a_member_list_is_reloaded_once_it_has_the_local_node() {
    let active = legacy("127.0.0.1", &["127.0.0.1", "127.0.0.2"]);
    let others = legacy("127.0.0.1", &["127.0.0.2", "127.0.0.3"]);
    assert_refused(&reload(&active, &others), "list every node, including this one");
    assert_applied(&reload(&active, &legacy("127.0.0.1", &["127.0.0.1", "127.0.0.2", "127.0.0.3"])));
}

#[test]
fn a_reload_succeeds_once_the_name_in_its_hint_resolves() {
    let unnamed = Host::fake("other", &[IpAddr::from([127, 0, 0, 1])]);
    let broken = unnamed.clone().with_names(|_| Err(std::io::Error::other("the server is down")));
    let repaired = unnamed.with_names(|name| match name {
        "a.test" => Ok(vec![IpAddr::from([127, 0, 0, 1])]),
        _ => Err(std::io::ErrorKind::NotFound.into()),
    });
    let old = legacy("127.0.0.1", &["127.0.0.1", "127.0.0.2"]);
    let named = ACTIVE.replace("127.0.0.1", "a.test");
    for (active, text) in [
        (&named, named.clone()),
        (&old, legacy("a.test", &["127.0.0.1", "127.0.0.2"])),
        (&old, legacy("127.0.0.1", &["a.test", "127.0.0.2"])),
    ] {
        let refused = reload_on(&broken, active, &text);
        assert_refused(&refused, "a.test");
        assert_refused(&refused, "the server is down");
        assert_applied(&reload_on(&repaired, active, &text));
    }
}
