//! Tests that the encoding, line ends and comments of a file do not change its meaning.

use super::*;

fn load_bytes(bytes: &[u8]) -> Outcome {
    load_text(bytes, &Arc::from(Path::new("/nowhere/t.conf")), "test", &Host::fake("a", &[]), None)
}

/// Variants of `text` with different encodings, line ends and comments.
fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.chars().flat_map(|c| u32::from(c).to_le_bytes()).collect(),
        marked.chars().flat_map(|c| u32::from(c).to_be_bytes()).collect(),
        (marked + "\x1a").into(),
        text.replace('\n', "\r").into(),
        text.replace('\n', " \r\r\n").into(),
        text.replace("logging", "\u{feff}logging").trim_end().into(),
        text.replace('{', "{ # a: {").replace('}', "}# b: }").replace("1\n", "1\t# {c}\n").into(),
        text.replace('\n', " # note\n").into(),
        [text.as_bytes(), b"# caf\xe9", &[b'-'; 2000]].concat(),
        with_blank(&text.replace('\n', " \n "), b"\xa0"),
        with_blank(&text.replace('\n', " \n "), b"\xc2\xa0"),
        with_blank(&text.replace(':', " :").replace('\n', " # note\n"), b"\xa0"),
    ]
}

/// Replaces each space with `blank`.
fn with_blank(text: &str, blank: &[u8]) -> Vec<u8> {
    Vec::from_iter(text.split(' ').map(str::as_bytes)).join(blank)
}

/// In UTF-8, the last byte of U+00E0 is that of a no-break space.
#[test]
fn a_no_break_space_is_removed_only_around_a_value() {
    for (written, read) in
        [("voil\u{e0}", "voil\u{e0}"), ("\u{a0}voil\u{e0}\u{a0}", "voil\u{e0}"), ("a\u{a0}b", "a\u{a0}b")]
    {
        assert_eq!(with("lab", written).for_start().expect("a valid file").node.cluster_name, read);
    }
    accepted(&with("nodeid: 1", "nodeid:\u{a0}1"), &["9: info", "U+00A0", "3.1.8"]);
}

#[test]
fn a_no_break_space_stays_in_the_cluster_key() {
    let key = format!("\u{a0}{}", "k".repeat(200));
    let outcome = load_here(&two().replace("transport: udpu", &format!("secauth: on\nkey: {key}")));
    accepted(&outcome, &["5: warning: totem.key", "part of the key"]);
    let used = outcome.for_start().expect("a valid file").node.inline_key.expect("a key");
    assert_eq!(used.reveal(), Value::text(key));
}

#[test]
fn every_saved_form_reads_like_the_clean_file() {
    let text = format!("# cluster\n{}", two().replace("lab", "l\u{e4}b"));
    let clean = load_here(&text).for_start().expect("a valid file");
    for form in saved_forms(&text) {
        let config = load_bytes(&form).for_start().expect("a valid file");
        assert_eq!((&config.keys, &config.net), (&clean.keys, &clean.net));
        assert!(load_bytes(&form).for_test(true).1, "{:?}", config.notes);
    }
    for form in saved_forms(&text.replace("nodeid: 2", "nodeid: x")) {
        rejected(&load_bytes(&form), &["15: error: nodelist.node.nodeid"]);
    }
}

/// The multicast address is derived from the cluster name, so evensong must read the same name as corosync.
#[test]
fn a_hash_sign_stays_where_corosync_accepts_it() {
    let outcome = with("lab", "lab #2");
    accepted(&outcome, &["3: warning", "part of the value"]);
    assert_eq!(outcome.for_start().expect("a valid file").node.cluster_name, "lab #2");
}

#[test]
fn an_error_is_not_hidden_by_many_warnings() {
    let unknown: String = (0..500).map(|index| format!("k{index}: 1\n")).collect();
    let outcome = with("    nodeid: 1", &(unknown + "nodeid: x"));
    // The 500 unknown keys move `nodeid` from line 9 to line 509. The list has 50 of their warnings, the error, and the
    // count of the other warnings.
    rejected(&outcome, &["509: error"]);
    has(&outcome, &["warning: 450 more problems"]);
    assert_eq!(outcome.problems.len(), 52);
}

proptest::proptest! {
    #[test]
    fn damaged_files_either_start_or_have_an_error(form in 0..15_usize, edits: [(usize, u8); 3]) {
        let mut bytes = saved_forms(&two()).swap_remove(form);
        let len = bytes.len();
        edits.into_iter().for_each(|(at, byte)| bytes[at % len] = byte);
        if let Err(Rejected(errors)) = load_bytes(&bytes).for_start() {
            assert!(!errors.is_empty());
        }
    }
}
