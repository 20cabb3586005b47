//! knet settings: defaults, keys and their secrecy, refusals and reloads.

use std::time::Duration;

use super::*;
use crate::net::compress::{Compression, Model};
use crate::net::crypto::{Cipher, CryptoConfig, Hash, Key};
use crate::net::{KnetConfig, LinkMode, NetConfig};

/// Three nodes on `links`. The `totem` settings start on line 3.
fn file(totem: &str, links: &[u8]) -> String {
    let node = |(id, name)| {
        let addresses: String = links.iter().map(|link| format!("ring{link}_addr: 127.0.{link}.{id}\n")).collect();
        format!("node {{\nname: {name}\nnodeid: {id}\n{addresses}}}\n")
    };
    let nodes: String = (1..).zip(["a", "b", "c"]).map(node).collect();
    format!("totem {{\nversion: 2\n{totem}\n}}\nnodelist {{\n{nodes}}}\n")
}

fn interface(link: u8, settings: &str) -> String {
    format!("interface {{\nlinknumber: {link}\n{settings}\n}}\n")
}

fn net(outcome: Outcome) -> NetConfig {
    outcome.for_start().expect("a valid file").net.expect("there are peers")
}

/// Loads a `file` that must cause no message, and returns its knet settings.
#[track_caller]
fn clean(totem: &str, links: &[u8]) -> KnetConfig {
    let outcome = load_here(&file(totem, links));
    assert_eq!(messages(&outcome), [""; 0]);
    net(outcome).knet
}

fn reloaded(old: &str, new: &str) -> Outcome {
    let before = load_here(old).for_start().expect("a valid file").keys;
    load_text(new.as_bytes(), &Arc::from(Path::new("t")), "test", &Host::fake("a", &[]), Some(&before))
}

#[test]
fn defaults_are_corosyncs() {
    let net = net(load_here(&file("", &[1, 7])));
    assert_eq!((net.transport, net.block_unlisted, net.dscp), (TransportKind::Knet, true, 0));
    let knet = net.knet;
    assert_eq!((knet.link_mode, knet.pmtud_interval.as_secs(), knet.mtu), (LinkMode::Passive, 30, None));
    assert_eq!((knet.crypto, knet.compression, knet.threads), (None, None, None));
    assert_eq!(knet.links.iter().map(|link| (link.number, link.port)).collect::<Vec<_>>(), [(1, 5406), (7, 5412)]);
    let link = &knet.links[1];
    // With three nodes, the token timeout is 3000 + 650 ms. The ping timeout is that divided by the pong count of 2,
    // and the ping interval is half of the ping timeout.
    assert_eq!((link.ping_interval.as_millis(), link.ping_timeout.as_millis()), (912, 1825));
    assert_eq!((link.priority, link.pong_count, link.ping_precision), (1, 2, 2048));
    let peers: Vec<_> = link.peers.iter().map(|peer| (peer.node.0, peer.host.as_str())).collect();
    assert_eq!((link.own.as_str(), peers), ("127.0.7.1", vec![(2, "127.0.7.2"), (3, "127.0.7.3")]));
}

#[test]
fn every_option_reaches_the_transport() {
    let totem = "link_mode: rr\nknet_pmtud_interval: 5\nknet_mtu: 1200\nthreads: 2\nknet_compression_model: zstd\n\
                 knet_compression_threshold: 500\nknet_compression_level: -1\n";
    let first = interface(0, "knet_pong_count: 5\nknet_link_priority: 0\nmcastport: 6000");
    let second = "knet_link_priority: 9\nknet_ping_interval: 100\nknet_ping_timeout: 700\nknet_ping_precision: 8";
    let knet = clean(&format!("{totem}{first}{}", interface(1, second)), &[0, 1]);
    assert_eq!((knet.link_mode, knet.pmtud_interval), (LinkMode::RoundRobin, Duration::from_secs(5)));
    assert_eq!((knet.mtu, knet.threads), (Some(1200), Some(2)));
    assert_eq!(knet.compression, Some(Compression { model: Model::Zstd, threshold: 500, level: -1 }));
    let links = knet.links.iter().map(|link| {
        (link.port, link.priority, link.ping_interval.as_millis(), link.ping_timeout.as_millis(), link.ping_precision)
    });
    // Link 0 derives its ping timeout from the token timeout of 3650 ms and 5 pongs. Its priority 0 selects the
    // default.
    assert_eq!(links.collect::<Vec<_>>(), [(6000, 1, 365, 730, 2048), (5406, 9, 100, 700, 8)]);
}

#[test]
fn dscp_is_a_name_or_a_number() {
    for (text, value) in [("af41", 34), ("af13", 14), ("cs7", 56), ("ef", 46), ("63", 63), ("0x2e", 46), ("010", 8)] {
        let config = load_here(&file(&format!("transport: udpu\nip_dscp: {text}"), &[0])).for_start().expect(text);
        assert_eq!(config.keys["totem.ip_dscp"], Value::U8(value));
        assert_eq!(config.net.map(|net| net.dscp), Some(value));
    }
}

#[test]
fn values_out_of_range_fail_the_configuration_test_but_a_start_uses_the_defaults() {
    for setting in ["ip_dscp: 64", "ip_dscp: af44", "knet_mtu: 70000", "knet_mtu: 40", "knet_pmtud_interval: 86401"] {
        let load = || load_here(&file(setting, &[0]));
        has(&load(), &["3: error: totem."]);
        assert!(!load().for_test(false).1);
        assert_eq!(net(load()), net(load_here(&file("", &[0]))));
    }
}

#[test]
fn conflicting_links_are_named() {
    let text = file(&interface(1, "mcastport: 5407"), &[0, 1, 2]);
    accepted(&load_here(&text), &["5: warning", "links 1 and 2 both use port 5407"]);
    rejected(&load_here(&text.replace("127.0.2.", "127.0.1.")), &["5: error", "links 1 and 2", "on 127.0.1.1"]);
    clean(&(interface(0, "mcastport: 5405") + &interface(1, "mcastport: 5405")), &[0, 1]);
    for key in ["ring8_addr", "ring13_addr", "ring99999999999_addr", "ring-1_addr", "ringX_addr"] {
        accepted(&with("nodeid: 1", &format!("nodeid: 1\n{key}: 127.0.9.1")), &["10: ", key]);
    }
    let pings = |settings| load_here(&file(&interface(0, settings), &[0, 1]));
    accepted(&pings("knet_ping_interval: 2000"), &["5: warning", "1825 ms", "2000 ms"]);
    accepted(&pings("knet_ping_timeout: 5000"), &["5: warning", "5000 ms", "3650 ms"]);
}

#[test]
fn sctp_and_nozzle_are_refused_where_they_would_be_used() {
    let sctp = interface(0, "knet_transport: sctp");
    let text = file(&sctp, &[0]) + "nozzle {\nname: tap0\n}\n";
    let alone = GOOD.replace("transport: udpu", &sctp) + "nozzle {\nname: tap0\n}\n";
    assert!(!load_here(&text).for_test(false).1);
    for message in ["sctp links are not supported", "nozzle devices are not supported"] {
        rejected(&load_here(&text), &["error", message]);
        accepted(&load_here(&text.replace("version: 2", "version: 2\ntransport: udpu")), &["warning", message]);
        accepted(&load_here(&alone), &["warning", message]);
    }
}

#[test]
fn files_of_cluster_tools_select_cipher_hash_and_key() {
    let keyfile = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&keyfile, [7; 5000]).expect("it is writable");
    let load = |totem: &str| load_here(&file(&format!("keyfile: {}\n{totem}", keyfile.path().display()), &[0]));
    let proxmox =
        "config_version: 4\nip_version: ipv4-6\nlink_mode: passive\nsecauth: on\ninterface {\nlinknumber: 0\n}";
    let pcs = "transport: knet\ncrypto_cipher: aes256\ncrypto_hash: sha256\ncluster_uuid: 0011223344556677";
    let puppet = "crypto_cipher: aes256\ncrypto_hash: sha1\n\
                  interface {\nringnumber: 0\nbindnetaddr: 127.0.0.0\nmcastaddr: 239.255.88.1\nmcastport: 5405\n}";
    for (totem, cipher, hash) in [
        (proxmox, Cipher::Aes256, Hash::Sha256),
        (pcs, Cipher::Aes256, Hash::Sha256),
        (puppet, Cipher::Aes256, Hash::Sha1),
        ("secauth: on\ncrypto_cipher: none", Cipher::None, Hash::Sha256),
        ("secauth: off\ncrypto_cipher: aes128\ncrypto_hash: md5", Cipher::Aes128, Hash::Md5),
    ] {
        // Only Puppet's file causes warnings, so the other files are tested with `--strict`.
        assert!(load(totem).for_test(totem != puppet).1, "{:?}", messages(&load(totem)));
        // Only the first 4096 bytes of the key file are used.
        let key = Key::new(&[7; 4096]).expect("a valid length");
        assert_eq!(net(load(totem)).knet.crypto, CryptoConfig::new(cipher, hash, key), "{totem}");
    }
    assert_eq!(clean("crypto_cipher: none\ncrypto_hash: none", &[0]).crypto, None);
    accepted(&load("secauth: on\nkey: other"), &["5: warning: totem.key", "keyfile takes precedence"]);
    rejected(&load("secauth: on\ncrypto_hash: none"), &["4: error: totem.secauth", "needs a crypto_hash"]);
    rejected(&load("secauth: on\ntransport: udpu"), &["4: error: totem.secauth", "knet", "unprotected"]);
    std::fs::write(&keyfile, [7; 127]).expect("it is writable");
    rejected(&load(pcs), &["3: error: totem.keyfile", "127 bytes", "128"]);
}

#[test]
fn an_inline_key_is_used_byte_for_byte() {
    // This value has 127 bytes, which with the terminating NUL is the shortest valid key.
    let value = format!("\"a: b # {}}}", "x".repeat(118));
    let key = Key::new(format!("{value}\0").as_bytes()).expect("128 bytes");
    let knet = clean(&format!("secauth: on\n\tkey :  {value} \r"), &[0]);
    assert_eq!(knet.crypto, CryptoConfig::new(Cipher::Aes256, Hash::Sha256, key));
    rejected(&load_here(&file("secauth: on\nkey: short", &[0])), &["4: error: totem.key", "5 bytes", "127"]);
    accepted(&with("transport: udpu", "secauth: on\nkey: short"), &["totem.key", "5 bytes"]);
}

#[test]
fn the_key_appears_in_no_message_and_no_other_cmap_value() {
    // `@` stands for the key.
    let forms =
        ["key: @", "key: \"@\"", "key: @ # new", "key = @", "key @", "key: @{@", "key: @}", "key:\n@", "Key: @"];
    let misplaced = ["kye: @", "interface {\nkey: @\n}", "}\nkey: @\ntotem {", "}\ntotem.key: @\ntotem {"];
    let malformed = ["key: S3CRET\nS3CRET\nS3CRET==", "}\ntotem { key: @ }\ntotem {", "\u{a0}key: @", "keyfile: @"];
    for form in forms.into_iter().chain(misplaced).chain(malformed) {
        let text = file(&format!("secauth: on\nkey: @\n{form}").replace('@', &"S3CRET".repeat(30)), &[0]);
        for outcome in [load_here(&text), reloaded(&file("", &[0]), &text)] {
            let others = outcome.config.iter().flat_map(|config| &config.keys).filter(|(key, _)| *key != "totem.key");
            let values = others.filter_map(|(_, value)| value.as_text());
            let shown = format!("{outcome:?} {:?}", values.collect::<Vec<_>>());
            assert!(!shown.contains("S3CRET"), "{form}: {shown}");
        }
    }
}

#[test]
fn a_reload_changes_links_and_keys_but_not_link_mode_dscp_ports_or_addresses() {
    let old = file(&interface(1, "mcastport: 6001"), &[0, 1]);
    assert_eq!(messages(&reloaded(&old, &old)), [""; 0]);
    let totem = format!("secauth: on\nkey: {}\nlink_mode: active\nip_dscp: ef\n", "k".repeat(200));
    let outcome = reloaded(&old, &file(&(totem + &interface(2, "mcastport: 6002")), &[1, 2]));
    for key in ["totem.link_mode", "totem.ip_dscp", "totem.interface.1.mcastport"] {
        has(&outcome, &["warning", key, "cannot be changed"]);
    }
    let net = net(outcome);
    assert_eq!((net.knet.link_mode, net.dscp, net.knet.crypto.is_some()), (LinkMode::Passive, 0, true));
    assert_eq!(net.knet.links.iter().map(|link| link.port).collect::<Vec<_>>(), [6001, 6002]);
    rejected(&reloaded(&old, &old.replace("127.0.1.2", "127.0.1.9")), &["ring1_addr", "cannot change the address"]);
}

#[test]
fn cmap_shows_the_port_of_each_existing_link() {
    let mut map = evensong_core::map::Map::default();
    for (key, value) in load_here(&file(&interface(1, "mcastport: 6001"), &[0, 1])).for_start().expect("valid").keys {
        map.set(&key, value).expect("a valid key");
    }
    let key = |link: u8| format!("runtime.config.totem.interface.{link}.mcastport");
    assert_eq!([map.get(&key(0)), map.get(&key(1))], [Some(&Value::U16(5405)), Some(&Value::U16(6001))]);
    let edits = edits(&map, &load_here(&file("", &[0])).for_start().expect("a valid file").keys);
    assert!(edits.contains(&evensong_core::input::MapEdit::Delete { key: key(1) }), "{edits:?}");
    assert!(!load_here(GOOD).for_start().expect("a valid file").keys.contains_key(&key(0)));
}
