//! Measures the send path alone: the daemon's knet transport without a ring, clients or receivers.
//!
//! It sends with aes256/sha256 to two peers on loopback. They stop reading once the links are up, so the kernel
//! discards the datagrams and the other CPUs stay free for send workers. `evensong-bench` runs it in a network
//! namespace. It is a separate program because it must be optimized, and it is not installed.

use std::error::Error;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use evensong_core::run::Run;
use evensong_daemon::net::crypto::{Cipher, CryptoConfig, Hash, Key};
use evensong_daemon::net::{
    self, IpVersion, KnetConfig, LinkConfig, NetConfig, Outbox, Peer, Transport, TransportKind,
};
use evensong_proto::ids::NodeId;

const USAGE: &str = "usage: evensong-sendbench THREADS FRAMES_PER_BATCH SECONDS";
const NODES: u32 = 3;
/// Not a port that a cluster on this host would use by default.
const PORT: u16 = 15_405;
/// The frame size in bytes: knet's data MTU with aes256/sha256 on Ethernet.
const FRAME: usize = 1397;
const LINK_TIMEOUT: Duration = Duration::from_secs(10);

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> ExitCode {
    match arguments().ok_or(USAGE.into()).and_then(|(threads, frames, time)| measure(threads, frames, time)) {
        Ok(megabytes) => {
            println!("{{\"mb_per_second\": {megabytes}}}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("evensong-sendbench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn arguments() -> Option<(u8, u16, Duration)> {
    let [threads, frames, seconds] = &std::env::args().skip(1).collect::<Vec<_>>()[..] else { return None };
    Some((threads.parse().ok()?, frames.parse().ok()?, Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?))
}

/// Returns the payload rate in MB/s. A frame counts once the kernel has accepted it for both peers.
fn measure(threads: u8, frames: u16, time: Duration) -> Result<f64> {
    let mut nodes = (1..=NODES).map(|node| open(node, threads, time)).collect::<Result<Vec<_>>>()?;
    connect(&mut nodes)?;
    let sender = &mut nodes[0];
    let batch = Run::new(vec![0; usize::from(frames) * FRAME].into(), FRAME);
    let (mut outbox, before, start) = (Outbox::default(), sender.stats().sent, Instant::now());
    while start.elapsed() < time {
        outbox.push(NodeId(0), batch.clone());
        sender.send(&mut outbox);
    }
    let sent = (sender.stats().sent - before) as f64 / f64::from(NODES - 1);
    Ok(sent * FRAME as f64 / 1e6 / start.elapsed().as_secs_f64())
}

fn open(node: u32, threads: u8, time: Duration) -> Result<Box<dyn Transport>> {
    let host = |node| format!("127.0.0.{node}");
    let peers = (1..=NODES).filter(|peer| *peer != node);
    let link = LinkConfig {
        number: 0,
        own: host(node),
        peers: peers.map(|peer| Peer { node: NodeId(peer), host: host(peer) }).collect(),
        port: PORT,
        priority: 1,
        ping_interval: Duration::from_millis(5),
        ping_timeout: LINK_TIMEOUT + time,
        ping_precision: 2048,
        pong_count: 1,
    };
    let config = NetConfig {
        transport: TransportKind::Knet,
        own: link.own.clone(),
        peers: link.peers.clone(),
        port: PORT,
        group: None,
        cluster_name: String::new(),
        ttl: 1,
        broadcast: false,
        block_unlisted: true,
        ip_version: IpVersion::V4,
        downcheck: Duration::from_secs(1),
        offload: true,
        discovery: false,
        dscp: 0,
        knet: KnetConfig {
            links: vec![link],
            mtu: Some(1500),
            crypto: CryptoConfig::new(Cipher::Aes256, Hash::Sha256, Key::new(&[0; Key::MIN])?),
            threads: Some(threads.into()),
            ..KnetConfig::default()
        },
    };
    Ok(net::open(NodeId(node), config, Instant::now())?)
}

/// Runs all transports until the first has its links up at the full MTU.
fn connect(nodes: &mut [Box<dyn Transport>]) -> Result<()> {
    let deadline = Instant::now() + LINK_TIMEOUT;
    while Instant::now() < deadline {
        for node in nodes.iter_mut() {
            node.handle_ready(Instant::now());
            node.tick(Instant::now());
            node.receive(&mut Vec::new());
        }
        while let Some(event) = nodes[0].poll_event() {
            let net::Event::Links(links) = event else { continue };
            let up = links.iter().filter(|link| link.connected == Some(true) && link.mtu == Some(FRAME as u32));
            if up.count() == nodes.len() - 1 {
                return Ok(());
            }
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Err(format!("the links did not come up: is the loopback interface up and UDP port {PORT} free?").into())
}
