//! Tests ciphers, keys, compression and send workers, mostly in rings that include a corosync node.

use std::time::Duration;

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::AUTHKEY;
use c_tests::stage;
use nix::sys::signal::Signal;

use crate::cluster::{config, lab, Cluster};

/// Each hash with its data MTU on Ethernet, without and with a cipher.
const HASHES: [(&str, [u64; 2]); 5] = [
    ("md5", [1430, 1413]),
    ("sha1", [1426, 1397]),
    ("sha256", [1414, 1397]),
    ("sha384", [1398, 1381]),
    ("sha512", [1382, 1365]),
];

fn every_cipher_and_hash(engines: [Engine; 2], model: &str) {
    let base = config(&[0]).totem(&format!("crypto_model: {model}"));
    let Some(mut cluster) = Cluster::form(&engines, base.clone()) else { return };
    let (evensong, peer) = if engines[0] == Evensong { (1, 2) } else { (2, 1) };
    cluster.load();
    for cipher in ["none", "aes128", "aes192", "aes256"] {
        for (hash, mtu) in HASHES {
            cluster.rotate(base.clone().crypto(cipher, hash));
            cluster.wait_for_stat(evensong, peer, 0, "mtu", mtu[usize::from(cipher != "none")]);
            cluster.progress(8);
        }
    }
    cluster.assert_undisturbed();
}

#[test]
fn every_cipher_and_hash_against_nss() {
    every_cipher_and_hash([Evensong, Corosync], "nss");
}

#[test]
fn every_cipher_and_hash_against_openssl() {
    every_cipher_and_hash([Corosync, Evensong], "openssl");
}

#[test]
fn a_reload_switches_encryption_on_and_off() {
    let clear = config(&[0]).crypto("none", "none");
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], clear.clone()) else { return };
    cluster.load();
    for (config, mtu) in [(config(&[0]), 1397), (clear, 1446)] {
        cluster.lab.reload(config);
        cluster.wait_for_stat(1, 2, 0, "mtu", mtu);
        cluster.progress(20);
    }
    cluster.assert_undisturbed();
}

fn rotations(engines: [Engine; 3]) {
    let Some(mut cluster) = Cluster::form(&engines, config(&[0, 1])) else { return };
    for key in 1..=2 {
        // Long enough for the idle ring to hold the token, and for a key rotation to complete without any traffic.
        std::thread::sleep(Duration::from_millis(600));
        cluster.rotate(config(&[0, 1]).key(key));
    }
    cluster.group.talk(&cluster.members, 300, 0);
    for key in 3..=5 {
        cluster.progress(30);
        cluster.rotate(config(&[0, 1]).key(key));
    }
    cluster.progress(30);
    cluster.assert_undisturbed();
    // A new daemon knows only the last key, so it can join only if the ring uses that key.
    cluster.node(3).stop();
    cluster.left(3);
    cluster.join(3, Corosync);
}

#[test]
fn keys_rotate_idle_and_under_load() {
    rotations([Evensong; 3]);
}

#[test]
fn keys_rotate_beside_one_corosync() {
    rotations([Evensong, Corosync, Evensong]);
}

#[test]
fn keys_rotate_beside_two_corosyncs() {
    rotations([Corosync, Evensong, Corosync]);
}

/// As on Proxmox, where each node requests a reload when its own copy of the files has changed.
#[test]
fn keys_rotate_when_each_node_reloads_by_itself() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 3], config(&[0])) else { return };
    cluster.load();
    for key in 1..=2 {
        for number in 1..=3 {
            cluster.lab.configure_node(number, &config(&[0]).key(key));
            match key {
                1 => _ = cluster.node(number).tool("corosync-cfgtool -R"),
                _ => cluster.node(number).signal(Signal::SIGHUP),
            }
            cluster.progress(10);
        }
        for node in cluster.lab.nodes() {
            let rotations = || node.log().matches("crypto reconfigured").count() as u64;
            cluster.lab.wait_until("the new key is in use", || rotations() == key);
            assert!(!node.log().contains("Not all members confirmed"), "{}", node.log());
        }
    }
    cluster.assert_undisturbed();
}

#[test]
fn every_compression_model() {
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], config(&[0])) else { return };
    // The members send only 20 messages per second, because libknet's bzip2 cannot keep up with more.
    cluster.group.talk(&[0, 1], 20, 4000);
    for model in ["zlib", "lz4", "lz4hc", "lzo2", "lzma", "zstd", "bzip2"] {
        let setting = format!("knet_compression_model: {model}");
        cluster.lab.reload(config(&[0]).totem(&setting).totem("knet_compression_level: 1"));
        cluster.progress(4);
        cluster.lab.nodes().iter().for_each(|node| _ = node.tool("corosync-cmapctl -C knet"));
        cluster.progress(4);
        for node in cluster.lab.nodes() {
            let bytes = |what| node.stat(&format!("stats.knet.handle.rx_compressed_{what}_bytes"));
            let (size, uncompressed) = (bytes("size"), bytes("original"));
            assert!(size > 0 && uncompressed > 2 * size, "{model}, node {}: {uncompressed} to {size}", node.number());
        }
    }
    // bzip2 cannot compress these messages within the time limit of a token visit, so evensong sends part of them
    // uncompressed.
    cluster.group.talk(&[0], 10, 1_000_000);
    cluster.progress(10);
    assert_eq!(cluster.node(1).stat("stats.network.dropped.malformed"), 0);
    cluster.assert_undisturbed();
}

#[test]
fn send_workers_keep_the_order_of_large_messages() {
    for threads in [0, 2] {
        let config = config(&[0, 1]).totem(&format!("threads: {threads}"));
        let Some(mut cluster) = Cluster::form(&[Evensong, Evensong, Corosync], config.clone()) else { return };
        cluster.group.talk(&cluster.members, 4, 1_000_000);
        cluster.progress(2);
        cluster.rotate(config.key(1));
        cluster.group.talk(&cluster.members, 300, 0);
        cluster.progress(100);
        cluster.assert_undisturbed();
    }
}

/// Also covers the three sources of a key: the default file, `keyfile` and `key`. The file named by `keyfile` has 5000
/// bytes, of which corosync uses only the first 4096, so evensong must do the same to stay in the ring.
#[test]
fn keys_stay_out_of_logs_reports_and_the_blackbox() {
    const SECRET: &str = "Xq7secretZ";
    let base = config(&[0]).debug();
    let Some(lab) = lab(2, base.clone()) else { return };
    for node in lab.nodes() {
        node.write(AUTHKEY, SECRET.repeat(20));
        node.write("/etc/corosync/other", SECRET.repeat(500));
    }
    let mut cluster = Cluster::start(lab, &[Evensong, Corosync]);
    cluster.load();
    for source in ["keyfile: /etc/corosync/other".to_owned(), format!("key: {}", SECRET.repeat(13))] {
        cluster.rotate(base.clone().totem(&source));
        cluster.progress(10);
    }
    cluster.assert_undisturbed();
    let node = cluster.node(1);
    let run = |tool, arguments: &[&str]| node.client(stage::usr().join("bin").join(tool)).args(arguments).run().stdout;
    let outputs = [
        ("report", run("evensong", &["report"])),
        ("JSON report", run("evensong", &["report", "--json"])),
        ("blackbox", run("corosync-blackbox", &[])),
        ("blackbox file", node.shell("cat /var/lib/*/fdata | tr -cd '[:print:]'")),
        ("log", node.log()),
    ];
    // A client that asks cmap for `totem.key` still gets the key, on evensong as on corosync.
    for node in cluster.lab.nodes() {
        assert_eq!(node.tool("corosync-cmapctl -g totem.key"), format!("totem.key (str) = {}\n", SECRET.repeat(13)));
    }
    let hex: String = SECRET.bytes().map(|byte| format!("{byte:02x}")).collect();
    let decimal = format!("{:?}", SECRET.as_bytes());
    for (name, output) in outputs {
        assert!(output.contains("aes256"), "the {name} is incomplete:\n{output}");
        for form in [SECRET, &hex, decimal.trim_matches(['[', ']'])] {
            assert!(!output.contains(form), "the {name} contains the key");
        }
    }
}

/// How often `needle` occurs in the writable memory that a core dump of the process would contain.
fn occurrences_in_dump(pid: u32, needle: &[u8]) -> usize {
    let memory = std::fs::File::open(format!("/proc/{pid}/mem")).expect("the daemon runs");
    let maps = std::fs::read_to_string(format!("/proc/{pid}/smaps")).expect("the daemon runs");
    let (mut range, mut count) = (0..0, 0);
    for line in maps.lines() {
        let address = |text| u64::from_str_radix(text, 16).ok();
        let bounds = line.split(' ').next().and_then(|first| first.split_once('-'));
        range = bounds.and_then(|(start, end)| Some(address(start)?..address(end)?)).unwrap_or(range);
        if line.starts_with("VmFlags:") && line.contains(" wr") && !line.contains(" dd") {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            // The mapping may have been removed since `smaps` was read.
            let _read = std::os::unix::fs::FileExt::read_at(&memory, &mut bytes, range.start);
            count += bytes.windows(needle.len()).filter(|window| window[0] == needle[0] && *window == needle).count();
        }
    }
    count
}

#[test]
fn a_core_dump_has_neither_the_key_nor_its_predecessor() {
    let secrets = ["Xq7secretZ-of-a-key-file", "Xq7secretZ-in-the-config"];
    let Some(lab) = lab(2, config(&[0])) else { return };
    lab.nodes().iter().for_each(|node| node.write(AUTHKEY, secrets[0].repeat(10)));
    let mut cluster = Cluster::start(lab, &[Evensong; 2]);
    cluster.load();
    cluster.progress(10);
    let count = |cluster: &Cluster, text: &str| occurrences_in_dump(cluster.node(1).pid(), &text.as_bytes()[..16]);
    // The daemon periodically checks whether its next start would succeed. That check reads the key file, so a copy may
    // exist for a moment.
    cluster.lab.wait_until("no copy of the key file", || count(&cluster, secrets[0]) == 0);
    cluster.rotate(config(&[0]).totem(&format!("key: {}", secrets[1].repeat(10))));
    cluster.progress(10);
    cluster.lab.wait_until("no copy of either key", || secrets.map(|secret| count(&cluster, secret)) == [0; 2]);
    assert!(count(&cluster, "runtime.config.totem.token") > 0, "the search missed a string that is in memory");
}

fn wait_for_session_keys(cluster: &Cluster, nodes: &[usize], used: bool) {
    for node in nodes {
        let status = cluster.node(*node).client(stage::usr().join("bin/evensong")).arg("status");
        let shown = || status.run().stdout.contains("session keys (aes256-gcm)");
        cluster.lab.wait_until(&format!("node {node} uses session keys: {used}"), || shown() == used);
    }
}

#[test]
fn session_keys_follow_the_members_and_the_settings() {
    let base = config(&[0, 1]).totem("link_mode: active").crypto("aes-256-cbc", "sha256");
    let Some(mut cluster) = Cluster::form(&[Evensong; 3], base.clone()) else { return };
    cluster.load();
    for (cipher, used) in [("aes256-ctr", true), ("none", false), ("aes256", true)] {
        cluster.rotate(base.clone().crypto(cipher, "sha256"));
        wait_for_session_keys(&cluster, &[1, 2, 3], used);
        cluster.progress(10);
    }
    cluster.assert_undisturbed();
    let without = base.clone().crypto("aes256", "sha256").section("evensong {\n  aes_gcm: no\n}");
    // Node 3 rejoins as corosync, and then as evensong with `aes_gcm: no`. Both times, nodes 1 and 2 must stop using
    // session keys.
    for (engine, config) in [(Corosync, None), (Evensong, Some(&without))] {
        cluster.node(3).stop();
        cluster.left(3);
        wait_for_session_keys(&cluster, &[1, 2], true);
        config.inspect(|config| cluster.lab.configure_node(3, config));
        cluster.join(3, engine);
        cluster.progress(10);
        wait_for_session_keys(&cluster, &[1, 2], false);
        cluster.assert_undisturbed();
    }
    assert_eq!(cluster.node(1).stat("stats.network.dropped.crypto"), 0);
}
