//! Limits on the events that a client leaves unread.

use evensong_proto::DEFAULT_RING;

use crate::time::Span;

/// The limits of each client. Sizes are bytes of its backlog: the unread events that do not fit into its event ring
/// buffer. The limits are fixed while the node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReaderLimits {
    /// `reader_backlog_soft`: above it the heavy senders of the client's groups are blocked.
    pub soft: u64,
    /// `reader_backlog_max`: a client is disconnected if its backlog from other senders exceeds this limit by more than
    /// `slack`. A client that reaches the limit with its own messages is blocked from sending instead.
    pub hard: u64,
    /// The bytes by which a backlog may exceed `hard`. They cover the messages that the client libraries and the ring
    /// had already accepted when their senders were blocked.
    pub slack: u64,
    /// `reader_timeout_ms`: how long a client may block senders without reading.
    pub timeout: Span,
    /// `replica_timeout_ms`: replaces `timeout` for a replica of the Rust client crate, whose group can continue
    /// without it. A replica that is blocked while it sends from a callback cannot read, and flow control takes up to
    /// 250 ms to notice that and unblock it. The value is at least a second, so that the replica is not disconnected
    /// first.
    pub replica_timeout: Span,
}

impl ReaderLimits {
    /// The limits without any setting.
    pub const DEFAULT: ReaderLimits = ReaderLimits {
        // Enough for the largest state transfer of pmxcfs, 128 MiB, and its headers.
        soft: 160 << 20,
        hard: 256 << 20,
        slack: 2 * DEFAULT_RING as u64,
        timeout: Span::from_millis(35_000),
        replica_timeout: Span::from_millis(1000),
    };
}

impl Default for ReaderLimits {
    fn default() -> ReaderLimits {
        ReaderLimits::DEFAULT
    }
}
