//! Files without a nodelist, and their conversion to knet. In the texts, `;` separates lines, and the comment `#ring`
//! marks a place in `totem` where a test can insert settings.

use super::*;
use crate::config::upgrade::upgrade;
use crate::net::crypto::{Cipher, Hash};

const MULTICAST: &str = "# site A;compatibility: whitetank;totem {;version: 2;secauth: off;threads: 0;\
    interface {;ringnumber: 0;bindnetaddr: 192.168.1.0;mcastaddr: 226.94.1.1;mcastport: 4000;ttl: 1;};#ring;};\
    logging {;to_file: no;logger {;ident: CPG;};};amf {;mode: disabled;};aisexec {;user: root;};service {;name: pacemaker;};";
/// The settings of a second, redundant ring.
const RING: &str = "rrp_mode: active;interface {;ringnumber: 1;bindnetaddr: 10.0.0.0;mcastport: 4002;}";
const QUORUM: &str = "quorum {;provider: corosync_votequorum;};";

fn members(network: &str) -> String {
    [6, 7, 8].map(|host| format!("member {{;memberaddr: {network}.{host};}}")).join(";")
}

fn unicast() -> String {
    MULTICAST.replace("threads: 0", "transport: udpu").replace("ttl: 1", &members("192.168.1"))
}

/// Loads `text` on a host with several addresses: for a reload if `before` is given, and otherwise for a start.
fn reload(text: &str, before: Option<&Keys>) -> Outcome {
    let addresses =
        ["10.0.0.7", "192.168.1.7", "192.168.1.200", "fd00::7"].map(|text| text.parse().expect("an address"));
    let host = Host::fake("a", &addresses);
    load_text(text.replace(';', "\n").as_bytes(), &Arc::from(Path::new("/nowhere/t.conf")), "test", &host, before)
}

fn load(text: &str) -> Outcome {
    reload(text, None)
}

fn start(text: &str) -> DaemonConfig {
    assert!(load(text).for_test(false).1, "{:#?}", messages(&load(text)));
    load(text).for_start().expect("a valid file")
}

fn upgraded(text: &str, nodes: &[&str]) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&file, text.replace(';', "\n")).expect("it is writable");
    let nodes: Vec<_> = nodes.iter().map(|node| node.parse().expect("a valid node")).collect();
    let new = upgrade(file.path(), &nodes).map_err(|errors| errors.to_string())?;
    Ok(String::from_utf8_lossy(&new.text).into_owned())
}

#[test]
fn bindnetaddr_selects_the_address_and_the_id() {
    for ignored in ["compatibility", "totem.threads", "logging.logger", "amf", "aisexec", "service"] {
        accepted(&load(MULTICAST), &[&format!("warning: {ignored}:"), "ignored"]);
    }
    for (old, new, own, id) in [
        ("", "", "192.168.1.7", 0xc0a8_0107),
        ("192.168.1.0", "192.168.1.99", "192.168.1.7", 0xc0a8_0107),
        ("192.168.1.0", "192.168.1.200", "192.168.1.200", 0xc0a8_01c8),
        ("#ring", "clear_node_high_bit: yes", "192.168.1.7", 0x40a8_0107),
        ("#ring", "nodeid: 5;rrp_mode: passive", "192.168.1.7", 5),
        (
            "192.168.1.0;mcastaddr: 226.94.1.1;mcastport: 4000;ttl: 1;}",
            "fd00::7;mcastaddr: ff05::1;mcastport: 4000;};nodeid: 9",
            "fd00::7",
            9,
        ),
    ] {
        let config = start(&MULTICAST.replace(old, new));
        let net = config.net.expect("it looks for peers");
        assert_eq!(
            (config.node.node.0, net.own.as_str(), net.transport, net.port),
            (id, own, TransportKind::Udp, 4000)
        );
        assert!(config.node.discovery && net.discovery);
        assert_eq!(config.node.frame_size, if own.contains(':') { 1497 } else { 1500 });
    }
    rejected(&load(&MULTICAST.replace("192.168.1.0", "192.168.2.0")), &["9: error", "no interface", "192.168.1.7"]);
    rejected(&load(&MULTICAST.replace("192.168.1.0", "fd00::7")), &["error: totem.nodeid", "IPv6"]);
    rejected(&load(&format!("{MULTICAST}{QUORUM}")), &["error: quorum.expected_votes"]);
}

#[test]
fn member_sections_determine_the_peers_and_the_expected_votes() {
    let config = start(&(unicast() + QUORUM));
    assert_eq!((config.node.quorum.expected_votes, &config.keys["quorum.expected_votes"]), (Some(3), &Value::U32(3)));
    let peers: Vec<_> = config.net.expect("it has peers").peers.into_iter().map(|peer| peer.host).collect();
    assert_eq!(peers, ["192.168.1.6", "192.168.1.8"]);
    rejected(&load(&unicast().replace("1.7", "1.9")), &["no member has the local address 192.168.1.7"]);
    accepted(&load(&unicast().replace("1.8", "1.6")), &["error: totem.interface.member.memberaddr", "both"]);
}

#[test]
fn encryption_and_redundant_rings_are_never_dropped_silently() {
    for text in [MULTICAST.to_owned(), unicast()] {
        for (old, new, key) in [
            ("secauth: off", "secauth: on", "secauth"),
            ("secauth: off", "secauth: yes", "secauth"),
            ("secauth: off", "keyfile: /etc/key", "secauth"),
            ("secauth: off", "crypto_hash: sha1", "crypto_hash"),
            ("#ring", RING, "rrp_mode"),
        ] {
            rejected(&load(&text.replace(old, new)), &[&format!("error: totem.{key}"), "evensong config upgrade"]);
        }
        accepted(&load(&text.replace("secauth: off;", "")), &["warning: totem.secauth", "do not encrypt"]);
    }
    accepted(&with("udpu", &format!("udpu;{RING}").replace(';', "\n")), &["error: totem.rrp_mode"]);
}

#[test]
fn a_reload_changes_members_but_not_the_local_node() {
    for text in [MULTICAST.to_owned(), unicast() + QUORUM] {
        let before = start(&text).keys;
        assert_eq!(messages(&reload(&text, Some(&before))), messages(&load(&text)));
        assert!(reload(&text.replace("1.8", "1.9"), Some(&before)).config.is_some());
        rejected(&reload(&text.replace("#ring", "nodeid: 4"), Some(&before)), &["totem.nodeid", "cannot change"]);
        rejected(&reload(GOOD, Some(&before)), &["add or remove the nodelist"]);
        rejected(&reload(&text, Some(&start(GOOD).keys)), &["add or remove the nodelist"]);
    }
}

#[test]
fn upgraded_files_keep_encryption_and_both_rings() {
    let protect =
        |text: &str| text.replace("secauth: off", &format!("key: {}", "k".repeat(128))).replace("#ring", RING);
    let nodes = ["x=192.168.1.6,10.0.0.6", "a=192.168.1.7,10.0.0.7", "z=192.168.1.8,10.0.0.8"];
    let listed = [6, 7, 8]
        .map(|host| format!("node {{;ring0_addr: 192.168.1.{host};ring1_addr: 10.0.0.{host};nodeid: 7000{host};}};"));
    let corosync2 = protect(MULTICAST).replace("threads: 0", "crypto_cipher: 3des;crypto_hash: sha256");
    for (text, nodes) in [
        (protect(MULTICAST), &nodes[..]),
        (protect(&unicast()).replace("4002", &format!("4002;{}", members("10.0.0"))), &[]),
        (format!("{corosync2}nodelist {{;{}}};", listed.concat()), &[]),
    ] {
        let new = upgraded(&text, nodes).expect("it can be converted");
        assert_eq!(messages(&load(&new)), [""; 0], "{new}");
        assert!(new.starts_with("# site A\n") && new.contains("link_mode: active") && new.contains("rrp_mode: active"));
        assert_eq!(upgraded(&new, &[]).as_ref(), Ok(&new));
        let config = start(&new);
        assert_eq!((config.node.node.0, config.node.nodes.len()), (2, 3));
        let knet = config.net.expect("it has peers").knet;
        assert_eq!(knet.crypto.map(|crypto| (crypto.cipher(), crypto.hash())), Some((Cipher::Aes256, Hash::Sha256)));
        let links: Vec<_> = knet.links.iter().map(|link| (link.own.as_str(), link.port)).collect();
        assert_eq!(links, [("192.168.1.7", 4000), ("10.0.0.7", 4002)]);
    }
    for nodes in [&[][..], &["192.168.1.7"]] {
        assert!(upgraded(&protect(MULTICAST), nodes).is_err_and(|error| error.contains("--node NAME=ADDRESS,ADDRESS")));
    }
    assert!(upgraded("totem {;", &[]).is_err_and(|error| error.contains("closing brace")));
}
