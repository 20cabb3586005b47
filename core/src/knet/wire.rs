//! Encodes and decodes knet packets, in the format of libknet 1.x. Integers are big-endian.
//!
//! | packet | fields after version (1), type, sender u16 and two reserved bytes |
//! |---|---|
//! | data, 0x00 | seq u16, compression, reserved, broadcast, fragment count, fragment number, channel, payload |
//! | ping, 0x81; pong, 0x82 | link, 16 opaque bytes, last data seq u16, timed |
//! | probe, 0x83; reply, 0x84 | link, size u16 in the prober's byte order; a probe is padded with zeros |

use std::fmt;

use evensong_proto::ids::{LinkId, NodeId};

use super::FRAME_MAX;

/// Bytes before the payload of a data packet.
pub const DATA_HEADER: usize = 14;
/// Bytes of the largest header, a ping's.
pub const HEADER_MAX: usize = 26;
/// Bytes of a probe without its padding.
pub const PROBE_HEADER: usize = 9;
/// The maximum number of fragments of a frame.
pub const FRAGMENTS_MAX: u8 = 254;

const VERSION: u8 = 1;
const DATA: u8 = 0x00;
const PING: u8 = 0x81;
const PONG: u8 = 0x82;
const PROBE: u8 = 0x83;
const PROBE_REPLY: u8 = 0x84;

/// Why a packet was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejected {
    /// Shorter than its header, or data without a payload.
    Truncated,
    /// The version or type is unknown. Or a session key has sealed the packet, although it is not a data packet from
    /// the node that owns that key.
    Format,
    /// Impossible fragment numbers or sizes.
    Fragment,
    /// The sender is not a configured peer.
    Node(NodeId),
    /// The packet names a link other than the one it arrived on, or that link is not configured.
    Link(LinkId),
    /// The source address is not that of this sender on the link.
    Address(NodeId),
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rejected::Truncated => f.write_str("truncated packet"),
            Rejected::Format => f.write_str("unknown packet version or type"),
            Rejected::Fragment => f.write_str("invalid fragment number or size"),
            Rejected::Node(node) => write!(f, "node {} is not a peer in the nodelist", node.0),
            Rejected::Link(link) => write!(f, "sent for link {} but received on another link", link.0),
            Rejected::Address(node) => write!(f, "not the address of node {} on this link", node.0),
        }
    }
}

/// The header of a data packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Data {
    /// The frame's sequence number.
    pub seq: u16,
    /// The compression model, or 0 if the frame is not compressed.
    pub compression: u8,
    /// Whether the frame is for all peers.
    pub broadcast: bool,
    /// The number of fragments of the frame.
    pub count: u8,
    /// The number of this fragment, from 1 to `count`; 0 if the frame is not fragmented.
    pub number: u8,
    /// 0 for Totem, 1 for nozzle (a virtual network interface that corosync can run over knet).
    pub channel: u8,
}

impl Data {
    /// The header for the frames of the sentinel, a separate process that reports to the peers when the daemon dies.
    /// Its frames are encrypted in advance and sent repeatedly. No other frame has sequence number 0, and the duplicate
    /// filter ignores that number.
    pub const DETACHED: Data = Data { seq: 0, compression: 0, broadcast: true, count: 1, number: 0, channel: 0 };

    /// The encoded header.
    #[inline]
    pub fn header(self, node: NodeId) -> [u8; DATA_HEADER] {
        let Data { compression, count, number, channel, .. } = self;
        let ([n0, n1], [s0, s1]) = ((node.0 as u16).to_be_bytes(), self.seq.to_be_bytes());
        [VERSION, DATA, n0, n1, 0, 0, s0, s1, compression, 0, self.broadcast.into(), count, number, channel]
    }
}

/// A ping, or the pong that echoes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ping {
    /// The link under test.
    pub link: LinkId,
    /// A timestamp that the pong echoes. Only the sender of the ping interprets it.
    pub time: [u8; 16],
    /// The sender's last data sequence number. After a start, it is 0 until the sender has sent data to this peer.
    pub seq: u16,
    /// True for a heartbeat ping, false for an extra ping that only reports the sequence number.
    pub timed: bool,
}

/// A path MTU probe, or the reply that echoes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The link under test.
    pub link: LinkId,
    /// The IP MTU under test, read as little-endian. Meaningful only to the prober.
    pub size: u16,
}

/// The contents of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Body<'a> {
    /// A frame or a fragment.
    Data(Data, &'a [u8]),
    /// A heartbeat.
    Ping(Ping),
    /// The reply to a ping.
    Pong(Ping),
    /// A probe with this many bytes of padding.
    Probe(Probe, usize),
    /// The reply to a probe.
    ProbeReply(Probe),
}

/// One datagram in clear text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet<'a> {
    /// The sender.
    pub node: NodeId,
    /// The contents.
    pub body: Body<'a>,
}

impl Packet<'_> {
    /// Parses and validates a packet.
    #[inline]
    pub fn decode(bytes: &[u8]) -> Result<Packet<'_>, Rejected> {
        let (&[version, kind, n0, n1, _, _], rest) = split(bytes)?;
        let body = match (version, kind) {
            (VERSION, DATA) => data(rest)?,
            (VERSION, PING | PONG) => {
                let (&[link, time @ .., s0, s1, timed], _) = split::<20>(rest)?;
                let ping = Ping { link: LinkId(link), time, seq: u16::from_be_bytes([s0, s1]), timed: timed != 0 };
                match kind {
                    PING => Body::Ping(ping),
                    _ => Body::Pong(ping),
                }
            }
            (VERSION, PROBE | PROBE_REPLY) => {
                let (&[link, s0, s1], padding) = split(rest)?;
                let probe = Probe { link: LinkId(link), size: u16::from_le_bytes([s0, s1]) };
                match kind {
                    PROBE => Body::Probe(probe, padding.len()),
                    _ => Body::ProbeReply(probe),
                }
            }
            _ => return Err(Rejected::Format),
        };
        Ok(Packet { node: NodeId(u16::from_be_bytes([n0, n1]).into()), body })
    }

    /// Appends the packet.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let [n0, n1] = (self.node.0 as u16).to_be_bytes();
        let ping = |out: &mut Vec<u8>, kind, ping: Ping| {
            out.extend([VERSION, kind, n0, n1, 0, 0, ping.link.0]);
            out.extend(ping.time.into_iter().chain(ping.seq.to_be_bytes()).chain([ping.timed.into()]));
        };
        let probe = |out: &mut Vec<u8>, kind, probe: Probe, padding: usize| {
            out.extend([VERSION, kind, n0, n1, 0, 0, probe.link.0]);
            out.extend(probe.size.to_le_bytes());
            out.resize(out.len() + padding, 0);
        };
        match self.body {
            Body::Data(data, payload) => {
                out.extend(data.header(self.node));
                out.extend_from_slice(payload);
            }
            Body::Ping(fields) => ping(out, PING, fields),
            Body::Pong(fields) => ping(out, PONG, fields),
            Body::Probe(fields, padding) => probe(out, PROBE, fields, padding),
            Body::ProbeReply(fields) => probe(out, PROBE_REPLY, fields, 0),
        }
    }
}

fn split<const N: usize>(bytes: &[u8]) -> Result<(&[u8; N], &[u8]), Rejected> {
    bytes.split_first_chunk().ok_or(Rejected::Truncated)
}

#[inline]
fn data(bytes: &[u8]) -> Result<Body<'_>, Rejected> {
    let (&[s0, s1, compression, _, broadcast, count, number, channel], payload) = split(bytes)?;
    if payload.is_empty() {
        return Err(Rejected::Truncated);
    }
    let numbered = (1..=FRAGMENTS_MAX).contains(&count) && number <= count && (number > 0 || count == 1);
    if !numbered || payload.len() > FRAME_MAX {
        return Err(Rejected::Fragment);
    }
    let seq = u16::from_be_bytes([s0, s1]);
    Ok(Body::Data(Data { seq, compression, broadcast: broadcast != 0, count, number, channel }, payload))
}
