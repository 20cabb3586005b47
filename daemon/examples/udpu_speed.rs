//! Measures the cost of a udpu frame on the loopback: `cargo run --release --example udpu_speed [SECONDS]`.
//!
//! One thread sends batches of 1455-byte frames, each batch followed by a token. Another receives them and returns the
//! token, as a ring would. The test runs with and without segmentation offload, and prints frames per second and the
//! CPU time of both threads per frame.

use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use evensong_daemon::net::{open, IpVersion, NetConfig, Outbox, Peer, Transport, TransportKind};
use evensong_proto::ids::NodeId;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::sys::resource::{getrusage, UsageWho};
use nix::sys::time::TimeValLike;

const FRAME: usize = 1455;
const PORT: u16 = 5495;

fn net(own: u8, peer: u8, offload: bool) -> Box<dyn Transport> {
    let host = |last: u8| format!("127.0.0.{last}");
    let config = NetConfig {
        transport: TransportKind::Udpu,
        own: host(own),
        peers: vec![Peer { node: NodeId(u32::from(peer)), host: host(peer) }],
        port: PORT,
        group: None,
        cluster_name: String::new(),
        ttl: 1,
        broadcast: false,
        block_unlisted: true,
        ip_version: IpVersion::V4,
        downcheck: Duration::from_secs(1),
        offload,
        dscp: 0,
        discovery: false,
        knet: Default::default(),
    };
    open(NodeId(u32::from(own)), config, Instant::now()).expect("the transport opens on loopback")
}

/// Receives frames until a token arrives or nothing arrives for 100 ms. Returns their number, without the token.
fn until_token(net: &mut dyn Transport) -> usize {
    let mut frames = Vec::new();
    loop {
        net.receive(&mut frames);
        let count: usize = frames.iter().map(|run| run.len()).sum();
        match frames.last() {
            // A token without retransmit requests has 57 bytes.
            Some(last) if last.frame(last.len() - 1).len() == 57 => return count - 1,
            _ => {
                let mut fds = [PollFd::new(net.as_fd(), PollFlags::POLLIN)];
                if poll(&mut fds, PollTimeout::from(100u8)) == Ok(0) {
                    return count;
                }
            }
        }
    }
}

/// Sends batches of `run` frames for `time`, and prints one line of results.
fn measure(offload: bool, run: usize, time: Duration) {
    let (mut one, mut two) = (net(1, 2, offload), net(2, 1, offload));
    let memory = bytes::Bytes::from(vec![7; FRAME]);
    let token = bytes::Bytes::from(vec![9; 57]);
    let start = Instant::now();
    let before = getrusage(UsageWho::RUSAGE_SELF).expect("getrusage succeeds");
    let (mut sent, mut taken) = (0, 0);
    std::thread::scope(|scope| {
        let answers = token.clone();
        let receiver = scope.spawn(move || {
            let mut outbox = Outbox::default();
            let mut taken = 0;
            while start.elapsed() < time {
                taken += until_token(&mut *two);
                outbox.push(NodeId(1), answers.clone());
                two.send(&mut outbox);
            }
            taken
        });
        let mut outbox = Outbox::default();
        while start.elapsed() < time {
            (0..run).for_each(|_| outbox.push(NodeId(0), memory.clone()));
            outbox.push(NodeId(2), token.clone());
            one.send(&mut outbox);
            sent += run;
            until_token(&mut *one);
        }
        taken = receiver.join().expect("no panic");
    });
    let after = getrusage(UsageWho::RUSAGE_SELF).expect("getrusage succeeds");
    let cpu = |usage: nix::sys::resource::Usage| {
        usage.user_time().num_microseconds() + usage.system_time().num_microseconds()
    };
    let spent = cpu(after) - cpu(before);
    println!(
        "{:7} runs of {run:3}: {:8.0} frames/s {:6.0} MB/s {:5.2} us CPU a frame, {} of {sent} lost",
        if offload { "offload" } else { "plain" },
        taken as f64 / start.elapsed().as_secs_f64(),
        (taken * FRAME) as f64 / start.elapsed().as_secs_f64() / 1e6,
        spent as f64 / taken as f64,
        sent.saturating_sub(taken),
    );
}

fn main() {
    let seconds = std::env::args().nth(1).and_then(|text| text.parse().ok()).unwrap_or(2);
    for run in [17, 50, 130, 400] {
        for offload in [true, false] {
            measure(offload, run, Duration::from_secs(seconds));
        }
    }
}
