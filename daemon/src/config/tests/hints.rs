//! Follows the hints with which a reload refuses a file that has a mistake. After each, the reload must succeed.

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
    let file: Arc<Path> = Arc::from(Path::new("/nowhere/t.conf"));
    load_text(text.as_bytes(), &file, "test", &Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]), Some(before))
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
