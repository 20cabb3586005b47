//! Counters of the knet transport, as plain values.

use evensong_proto::ids::{LinkId, NodeId};

/// The peers whose links a snapshot has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peers {
    /// Every peer.
    All,
    /// This peer, if it is configured.
    One(NodeId),
    /// No peer, so the snapshot has only the counters that belong to no link.
    None,
}

/// A snapshot of the counters since they were last cleared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnetStats {
    /// Each link to each of the selected [`Peers`].
    pub links: Vec<(NodeId, LinkId, LinkCounters)>,
    /// Encryption and compression.
    pub handle: HandleCounters,
    /// Rejected packets.
    pub dropped: DropCounters,
}

/// Counters of one link to one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkCounters {
    /// Data packets.
    pub data: PacketCounters,
    /// Pings.
    pub ping: PacketCounters,
    /// Pongs.
    pub pong: PacketCounters,
    /// Path MTU probes and their replies.
    pub pmtu: PacketCounters,
    /// Lowest value of `latency_ave`; meaningless without samples.
    pub latency_min: u32,
    /// Highest value of `latency_ave`.
    pub latency_max: u32,
    /// Running mean of the round-trip time in microseconds.
    pub latency_ave: u32,
    /// Pongs in that mean.
    pub latency_samples: u32,
    /// Times that the link came up.
    pub up_count: u32,
    /// Times that it went down. A new link starts as down, which counts once, as in libknet.
    pub down_count: u32,
    /// Times that it became slow or lossy.
    pub impaired_count: u32,
    /// The link's current quality.
    pub quality: LinkQuality,
}

/// What the recent pings of a link show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkQuality {
    /// Whether the link is impaired.
    pub condition: Condition,
    /// The last round-trip time in microseconds.
    pub round_trip_us: u32,
    /// The share of the last 64 pings that got no pong.
    pub loss_percent: u32,
}

/// Whether a link is impaired, and how. Data prefers links that are [`Condition::Good`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Condition {
    /// Not impaired.
    #[default]
    Good,
    /// Pings wait in a standing queue.
    Slow,
    /// Pings are lost.
    Lossy,
    /// The fault has ended, but the link has not been good for long enough yet.
    Recovering,
}

impl Condition {
    /// The name used in the statistics and the log.
    pub fn name(self) -> &'static str {
        match self {
            Condition::Good => "good",
            Condition::Slow => "slow",
            Condition::Lossy => "lossy",
            Condition::Recovering => "recovering",
        }
    }
}

/// Datagrams of one type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PacketCounters {
    /// Datagrams sent.
    pub tx_packets: u64,
    /// Their bytes after encryption.
    pub tx_bytes: u64,
    /// Datagrams received.
    pub rx_packets: u64,
    /// Their bytes after decryption.
    pub rx_bytes: u64,
    /// Failed sends.
    pub tx_errors: u64,
    /// Sends that had to wait for buffer space.
    pub tx_retries: u64,
}

/// Counters that belong to no link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HandleCounters {
    /// Packets encrypted.
    pub tx_crypt_packets: u64,
    /// Bytes that encryption added.
    pub tx_crypt_byte_overhead: u64,
    /// Time to encrypt a packet.
    pub tx_crypt_time: Timing,
    /// Packets decrypted.
    pub rx_crypt_packets: u64,
    /// Time to decrypt a packet.
    pub rx_crypt_time: Timing,
    /// Frames sent uncompressed although compression is configured.
    pub tx_uncompressed_packets: u64,
    /// Frames compressed.
    pub tx_compressed: CompressionCounters,
    /// Frames decompressed.
    pub rx_compressed: CompressionCounters,
}

/// Compressed frames of one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompressionCounters {
    /// Frames.
    pub packets: u64,
    /// Their uncompressed bytes.
    pub original_bytes: u64,
    /// Their compressed bytes.
    pub size_bytes: u64,
    /// Time per frame.
    pub time: Timing,
}

impl CompressionCounters {
    /// Counts one frame.
    pub fn record(&mut self, original: usize, compressed: usize, nanos: u64) {
        self.packets += 1;
        self.original_bytes += original as u64;
        self.size_bytes += compressed as u64;
        self.time.record(nanos, 1);
    }
}

/// Packets dropped on receipt, by cause. corosync has no such counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DropCounters {
    /// Authentication failed, because the sender uses another key, cipher or hash, or sent clear text.
    pub crypto: u64,
    /// The source address is not that of the claimed node and link.
    pub unlisted: u64,
    /// Truncated, or with impossible fields or contents.
    pub malformed: u64,
    /// Already delivered. Normal with `link_mode: active`.
    pub duplicate: u64,
    /// Encrypted with the session keys of another ring, or forged. Normal during a membership change.
    pub stale: u64,
}

/// Duration of an operation in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    min: Option<u64>,
    max: u64,
    total: u64,
    operations: u64,
}

impl Timing {
    /// Records a batch of `operations` that took `nanos` in all.
    pub fn record(&mut self, nanos: u64, operations: u64) {
        if let Some(each) = nanos.checked_div(operations) {
            self.merge(Timing { min: Some(each), max: each, total: nanos, operations });
        }
    }

    /// Adds the measurements of `other`.
    pub fn merge(&mut self, other: Timing) {
        self.min = self.min.into_iter().chain(other.min).min();
        self.max = self.max.max(other.max);
        self.total = self.total.saturating_add(other.total);
        self.operations += other.operations;
    }

    /// Minimum, maximum and mean. Without measurements the minimum is `u64::MAX`, as in libknet.
    pub fn summary(&self) -> [u64; 3] {
        [self.min.unwrap_or(u64::MAX), self.max, self.total.checked_div(self.operations).unwrap_or(0)]
    }
}
