//! Tests knet's encryption with packets captured from corosync 3.1.7 (libknet 1.25; node 1 with nss, node 2 with
//! openssl).

use std::collections::HashSet;
use std::io::Read;

use bytes::BytesMut;
use evensong_core::knet::session::Session;
use evensong_core::knet::{Keyring, OpenedPacket, Opener, PacketKey};
use evensong_core::time::Instant;
use evensong_proto::ids::NodeId;

use super::*;

/// Reads the captured datagram `name`. If `name` ends in `.plain`, the result is the decrypted packet in that datagram.
pub fn golden(name: &str) -> Vec<u8> {
    let path = format!("{}/../core/tests/knet-frames/{name}.hex", env!("CARGO_MANIFEST_DIR"));
    hex(&std::fs::read_to_string(&path).expect(&path))
}

pub fn hex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hex")).collect()
}

/// Parses `cipher/hash`. `key` selects one of 256 test keys; 0 is the key of the captured packets.
pub fn config(suite: &str, key: u8) -> Option<CryptoConfig> {
    let (cipher, hash) = suite.split_once('/').expect("cipher/hash");
    let key = Key::new(&(0..=255).map(|byte| byte ^ key).collect::<Vec<u8>>()).expect("a key");
    CryptoConfig::new(Cipher::from_name(cipher).expect("a cipher"), Hash::from_name(hash).expect("a hash"), key)
}

fn envelope_key(suite: &str, key: u8) -> EnvelopeKey {
    EnvelopeKey::new(config(suite, key).as_ref())
}

/// A keyring in the middle of a rotation, which accepts both keys.
fn rotating(active: &EnvelopeKey, next: &EnvelopeKey) -> Keyring<EnvelopeKey> {
    let mut keys = Keyring::new(active.clone());
    assert!(keys.load(next.clone(), Instant(0)));
    keys
}

fn seal(key: &EnvelopeKey, packet: &[u8]) -> Vec<u8> {
    let mut out = BytesMut::new();
    key.seal([(packet, [])], &mut out);
    out.into()
}

fn open(key: &EnvelopeKey, datagram: &[u8]) -> Result<Vec<u8>, OpenError> {
    // Opening must leave the four bytes that are already in `out` alone, and append nothing if it fails.
    let (mut out, mut results) = (BytesMut::from("kept"), Vec::new());
    key.open(datagram, datagram.len(), &mut out, |result| results.push(result));
    let [result] = results.try_into().expect("one result");
    assert_eq!((&out[..4], 4..out.len()), (&b"kept"[..], result.clone().unwrap_or(4..4)));
    result.map(|_| out[4..].to_vec())
}

#[test]
fn captured_packets_open_and_seal_byte_for_byte() {
    for (suite, names) in [
        ("aes256/sha256", "ping pong probe probe-reply join fragment-1 fragment-2 fragment-3 zstd"),
        ("aes128/sha1", "zlib"),
        ("aes192/sha384", "lz4"),
        ("aes256/sha512", "lz4hc"),
        ("aes128/md5", "lzo2"),
        ("none/sha256", "lzma"),
        ("none/sha1", "bzip2"),
    ] {
        let key = envelope_key(suite, 0);
        let sealed: Vec<_> = names.split(' ').map(golden).collect();
        let plain: Vec<_> = names.split(' ').map(|name| golden(&format!("{name}.plain"))).collect();
        for (sealed, plain) in sealed.iter().zip(&plain) {
            assert_eq!(open(&key, sealed).as_ref(), Ok(plain), "{suite}");
        }
        let mut ivs = sealed.iter().filter_map(|datagram| datagram.first_chunk());
        let (envelope, mut out) = (key.envelope().expect("a key"), BytesMut::new());
        envelope.seal(plain.iter().map(|packet| packet.split_at(6)), || *ivs.next().expect("an IV"), &mut out);
        assert_eq!(out, sealed.concat(), "{suite}");
    }
}

#[test]
fn every_suite_round_trips_a_batch_of_mixed_sizes() {
    let payloads: Vec<Vec<u8>> = (0..35).chain([9000, 1, 1397]).map(|len| vec![len as u8; len]).collect();
    for (cipher, hash) in Cipher::ALL.into_iter().flat_map(|cipher| Hash::ALL.map(|hash| (cipher, hash))) {
        let (key, mut out) = (envelope_key(&format!("{cipher}/{hash}"), 7), BytesMut::new());
        key.seal(payloads.iter().map(|payload| ([1, 0], payload)), &mut out);
        for payload in &payloads {
            let datagram = out.split_to(key.overhead().sealed_len(2 + payload.len()));
            assert_eq!(open(&key, &datagram), Ok([&[1, 0], &payload[..]].concat()), "{cipher}/{hash}");
        }
        assert!(out.is_empty());
    }
}

/// NIST SP 800-38A, F.5.5. The counter ends in 0xff, so the second block also tests a carry.
#[test]
fn ctr_matches_the_published_vector() {
    let key = hex("603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4");
    let mut message = hex("f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff 6bc1bee22e409f96e93d7e117393172a ae2d8a571e");
    schedule::new(Cipher::Aes256Ctr, &key).expect("a cipher").encrypt(&mut [&mut message]);
    assert_eq!(message[16..], hex("601ec313775789a5b7a7f504bbf3d228 f443e3ca4d"));
}

#[test]
fn ciphers_have_the_names_of_nss_and_of_openssl() {
    for bits in [128, 192, 256] {
        for (openssl, nss) in [("cbc", ""), ("ctr", "-ctr")] {
            let cipher = Cipher::from_name(&format!("aes-{bits}-{openssl}")).expect("a cipher");
            assert_eq!(cipher.name(), format!("aes{bits}{nss}"));
        }
    }
    assert_eq!(["aes-256-gcm", "aes256-gcm", "aes-256", "aes--cbc"].map(Cipher::from_name), [None; 4]);
}

#[test]
fn overhead_gives_the_data_mtu_of_libknet() {
    for (suite, mtus) in [
        ("none/none", [522, 1446]),
        ("none/sha1", [502, 1426]),
        ("aes128/md5", [485, 1413]),
        ("aes128/sha1", [485, 1397]),
        ("aes256/sha256", [469, 1397]),
        ("aes256-ctr/sha256", [474, 1398]),
        ("aes256/sha384", [453, 1381]),
        ("aes256/sha512", [437, 1365]),
    ] {
        let overhead = envelope_key(suite, 0).overhead();
        assert_eq!([576, 1500].map(|mtu| overhead.data_mtu(mtu, false)), mtus, "{suite}");
    }
}

#[test]
fn ivs_do_not_repeat() {
    let key = envelope_key("aes128/md5", 0);
    let ivs: HashSet<_> = (0..300).map(|_| seal(&key, &[1, 0])[..16].to_vec()).collect();
    assert_eq!(ivs.len(), 300);
}

#[test]
fn damaged_and_truncated_datagrams_fail_authentication() {
    for (suite, name) in [("aes256/sha256", "join"), ("none/sha1", "bzip2")] {
        let (key, sealed) = (envelope_key(suite, 0), golden(name));
        for at in 0..sealed.len() {
            let mut damaged = sealed.clone();
            damaged[at] ^= 1;
            assert_eq!(open(&key, &damaged), Err(OpenError::Authentication));
            assert_eq!(open(&key, &sealed[..at.max(1)]), Err(OpenError::Authentication));
        }
    }
}

#[test]
fn each_datagram_of_a_batch_is_authenticated_by_itself() {
    let (active, next, mut opener) =
        (envelope_key("aes256/sha256", 0), envelope_key("aes256/sha256", 1), Opener::default());
    for count in [11, 12] {
        let packet = |n| [vec![1, 0], vec![n as u8; if n + 1 == count { 70 } else { 200 }]].concat();
        let packets: Vec<_> = (0..count).map(packet).collect();
        let sealed: Vec<_> = (0..count).map(|n| seal(if n == 4 { &next } else { &active }, &packets[n])).collect();
        for damaged in 0..count {
            let (mut bytes, stride) = (sealed.concat(), sealed[0].len());
            bytes[damaged * stride + 40] ^= 1;
            opener.open(&rotating(&active, &next), &mut Session::new(NodeId(1)), &bytes, stride);
            let opened = opener.packets().map(|result| result.map(|packet| packet.bytes));
            let expected = |n: usize| if n == damaged { Err(OpenError::Authentication) } else { Ok(&packets[n][..]) };
            assert!(opened.eq((0..count).map(expected)), "datagram {damaged} of {count}");
        }
    }
}

#[test]
fn errors_name_the_mismatch() {
    for (suite, key, name, error) in [
        ("aes256/sha256", 1, "ping", OpenError::Authentication),
        ("aes256/sha1", 0, "ping", OpenError::Authentication),
        ("aes128/sha256", 0, "ping", OpenError::Cipher),
        ("none/sha256", 0, "ping", OpenError::Cipher),
        ("aes256/sha256", 0, "lzma", OpenError::Cipher),
        ("aes256/sha256", 0, "clear-token", OpenError::ClearText),
    ] {
        assert_eq!(open(&envelope_key(suite, key), &golden(name)), Err(error), "{suite} {name}");
    }
    let (signer, key) = (envelope_key("none/sha256", 0), envelope_key("aes256/sha256", 0));
    for len in 0..50 {
        assert_eq!(open(&key, &seal(&signer, &vec![1; len])), Err(OpenError::Cipher));
    }
}

#[test]
fn a_rotation_tells_the_two_keys_apart() {
    let (packet, mut opener) = (golden("join.plain"), Opener::default());
    let steps = [("none/none", 0), ("aes256/sha256", 0), ("aes256/sha256", 1), ("none/sha1", 1), ("none/none", 0)];
    for pair in steps.map(|(suite, number)| envelope_key(suite, number)).windows(2) {
        assert_ne!(open(&pair[0], &seal(&pair[1], &packet)).as_ref(), Ok(&packet));
        for (sender, has_next_key) in pair.iter().zip([false, true]) {
            let datagram = seal(sender, &packet);
            opener.open(&rotating(&pair[0], &pair[1]), &mut Session::new(NodeId(1)), &datagram, datagram.len());
            assert!(opener.packets().eq([Ok(OpenedPacket { has_next_key, ..OpenedPacket::new(&packet) })]), "{pair:?}");
        }
    }
}

#[test]
fn rotating_only_the_cipher_loses_no_packet() {
    let (packet, sender, mut opener) = (golden("ping.plain"), envelope_key("aes256/sha256", 0), Opener::default());
    let keys = rotating(&envelope_key("aes128/sha256", 0), &sender);
    // With the wrong cipher, about one IV in 256 yields valid padding. The test tries 2000 IVs to include such cases.
    for iv in 0..2000u128 {
        let mut out = BytesMut::new();
        sender.envelope().expect("a key").seal([(&packet, [])], || iv.to_le_bytes(), &mut out);
        opener.open(&keys, &mut Session::new(NodeId(1)), &out, out.len());
        assert!(opener.packets().eq([Ok(OpenedPacket { has_next_key: true, ..OpenedPacket::new(&packet) })]));
    }
}

#[test]
fn keys_have_the_size_rules_of_corosync_and_are_never_printed() {
    assert!(matches!(Key::read(&[7; 127][..]), Err(KeyError::TooShort(127))));
    assert!(matches!(Key::from_text(&"k".repeat(4096)), Err(KeyError::TooLong(4097))));
    let long = Key::read([7; 100].chain(&[7; 5000][..])).expect("a key");
    assert_eq!(long, Key::new(&[7; 4096]).expect("a key"));
    assert_ne!(long, Key::new(&[7; 4095]).expect("a key"));
    assert_ne!(config("aes256/sha256", 0), config("aes256/sha256", 1));
    assert!(Key::from_text(&"k".repeat(127)).expect("a key").expose().ends_with(b"k\0"));
    let printed = |key| format!("{:?}", (config("aes256/sha256", key), envelope_key("aes256/sha256", key)));
    assert_eq!(printed(0), printed(1));
}
