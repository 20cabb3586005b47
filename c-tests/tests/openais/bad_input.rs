//! Invalid input on openais's socket protocol. The faulty client loses its own connection, and other clients keep
//! working.

use std::io::Write;
use std::time::Instant;

use c_tests::compile::source;
use c_tests::{compile, Against};

use crate::raw::{frame, Pair, Socket, CPG, EVS, OK, TRY_AGAIN};
use crate::{client, cluster, eventually};

const ACCESS: u32 = 11;
/// The largest cpg message that fits the library's event buffer, after 192 bytes of headers.
const LARGEST: usize = 512_000 - 192;

#[test]
fn malformed_requests_close_the_pair_and_the_log_is_rate_limited() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    let mut bystander = Pair::member(node, 7000);
    let cases = [
        // An unknown request id.
        (EVS, frame(16, 99, &[])),
        // Size fields of 0 and of one byte more than the limit.
        (EVS, frame(16, 4, &[(0, 0)])),
        (EVS, frame(16, 2, &[(0, (1 << 20) + 1)])),
        // A join of so many groups that their total size overflows 32 bits.
        (EVS, frame(32, 0, &[(24, 1 << 27)])),
        // The largest possible size field.
        (CPG, frame(16, 2, &[(0, u32::MAX)])),
        // A join that is too short.
        (CPG, frame(24, 0, &[])),
        // A multicast that announces 9 bytes but carries 8.
        (CPG, frame(48, 2, &[(32, 9)])),
    ];
    let start = Instant::now();
    for (service, request) in cases.iter().cycle().take(210) {
        let mut pair = Pair::connect(node, *service);
        pair.calls.send(request);
        pair.calls.expect_closed();
        pair.events.expect_closed();
        let mut other_protocol = Socket::connect(node);
        other_protocol.send(b"GET / HTTP/1.0\r\n");
        other_protocol.expect_closed();
        bystander.echo(10);
    }
    node.wait_for_log("request with unknown id 99");
    node.wait_for_log("invalid handshake");
    let log = node.log();
    let lines = log.lines().filter(|line| line.contains("request ") || line.contains("handshake")).count() as u64;
    // Each second, the daemon logs at most 10 closed and 5 refused connections.
    assert!(lines <= (10 + 5) * (start.elapsed().as_secs() + 1), "{log}");
}

#[test]
fn invalid_calls_get_error_replies_of_full_size() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    // 19 is `CS_ERR_NOT_SUPPORTED`, 7 is `CS_ERR_INVALID_PARAM` and 13 is `CS_ERR_NAME_TOO_LONG`.
    assert_eq!(Socket::connect(node).call(&frame(24, 0, &[(16, 3)]), 32), 19, "service 3 (ckpt) must be refused");
    assert_eq!(Pair::connect(node, CPG).mcast(1), ACCESS, "a multicast without a join must be refused");
    let mut pair = Pair::member(node, 7000);
    assert_eq!(pair.mcast(LARGEST + 1), 7);
    // A join whose group name has 129 bytes, one more than the limit.
    assert_eq!(pair.calls.call(&frame(160, 0, &[(16, 129)]), 24), 13);
    pair.echo(LARGEST);
}

#[test]
fn a_cookie_works_once_and_only_for_its_process() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    let other = client("evs", 805, 64);
    let (mut first, cookie) = Socket::open(node, EVS);
    assert_eq!(Socket::attach(node, EVS, cookie ^ 1).1, ACCESS);
    assert_eq!(Socket::attach(node, CPG, cookie).1, ACCESS);
    assert_eq!(node.program(other).env("COOKIE", cookie.to_string()).run().stdout, "gone initialize 11\n");
    let (_second, status) = Socket::attach(node, EVS, cookie);
    assert_eq!((status, Socket::attach(node, EVS, cookie).1), (OK, ACCESS));
    // Request 4 is `evs_membership_get`; it shows that the pair still works.
    assert_eq!(first.call(&frame(16, 4, &[]), 1568), OK);
    node.wait_for_log("cookie");
}

#[test]
fn half_open_pairs_are_closed() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    let mut bystander = Pair::member(node, 7000);
    let (silent, (unpaired, cookie)) = (Socket::connect(node), Socket::open(node, CPG));
    let (mut one, other) = (Pair::connect(node, EVS), Pair::connect(node, EVS));
    one.calls.send(&frame(64, 2, &[])[..30]);
    bystander.echo(10);
    drop((one.calls, other.events));
    [one.events, other.calls, silent, unpaired].into_iter().for_each(Socket::expect_closed);
    node.wait_for_log("handshake");
    assert_eq!(Socket::attach(node, CPG, cookie).1, ACCESS);
    bystander.echo(10);
}

#[test]
fn a_client_that_never_reads_events_is_disconnected() {
    let Some(lab) = cluster(1, "reader_timeout_ms: 500\nreader_backlog_max: 4M") else { return };
    let stalled = Pair::member(lab.node(1), 7000);
    let mut sender = Pair::member(lab.node(1), 7001);
    (0..400).for_each(|_| sender.echo(100_000));
    stalled.calls.expect_closed();
}

#[test]
fn a_client_that_never_reads_replies_is_disconnected() {
    let Some(lab) = cluster(1, "") else { return };
    let (mut bystander, mut pair) = (Pair::member(lab.node(1), 7000), Pair::connect(lab.node(1), CPG));
    // Request 6 is `cpg_local_get`.
    assert!(pair.calls.0.write_all(&frame(16, 6, &[]).repeat(200_000)).is_err());
    pair.events.expect_closed();
    lab.node(1).wait_for_log("without reading the replies");
    bystander.echo(10);
}

/// The openais libraries cannot dispatch while they wait for a reply, so the client would deadlock if the daemon
/// delayed the reply to a multicast until the client had read its events.
#[test]
fn a_sender_that_lags_gets_try_again_and_loses_nothing() {
    for nodes in [1, 2] {
        let Some(lab) = cluster(nodes, "") else { return };
        let mut pair = Pair::member(lab.node(1), 7000);
        let statuses = (100_000..101_000).map(|len| (len, pair.mcast(len)));
        let (end, status) = { statuses }.find(|(_, status)| *status != OK).expect("backpressure");
        assert_eq!(status, TRY_AGAIN);
        (100_000..end).for_each(|len| assert_eq!(pair.events.delivery(), Some(len)));
        pair.echo(1);
    }
}

#[test]
fn a_message_beyond_the_library_buffer_disconnects_instead_of_leaving_a_gap() {
    for nodes in [1, 2] {
        let Some(lab) = cluster(nodes, "") else { return };
        let sender = compile(&source("openais/sender.c"), Against::Staged);
        let send = |sizes: &[usize]| {
            lab.node(nodes).client(&sender).arg("g").args(sizes.iter().map(usize::to_string)).run().expect_success();
        };
        // A message of the second size is so large that the sender's native library fragments it.
        for (pid, size) in [(7000, LARGEST + 1), (7001, 3_000_000)] {
            let mut pair = Pair::member(lab.node(1), pid);
            send(&[LARGEST]);
            assert_eq!(pair.events.delivery(), Some(LARGEST));
            send(&[size, 10]);
            assert_eq!(pair.events.delivery(), None);
        }
        eventually("the reason is logged", || lab.node(1).log().contains("511809 bytes exceeds the 511808 bytes"));
    }
}
