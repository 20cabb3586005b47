//! Statistics of the ring as plain values, and their keys in the cmap statistics map.
//! No other module of the core spells out such a key.

pub mod health;
mod keys;
pub mod knet;
mod links;
pub mod membership;
pub mod selection;

pub use self::keys::{cleared_by, is_ring_stats_key, RingStatsKeys, CLEAR, PREFIX, SCHEDMISS, TOKEN_ROTATION};
pub use self::links::{refresh as refresh_knet, show as show_links, show_state as show_link_state};
use crate::time::Span;

/// A snapshot of the ring's statistics. Clearing statistics through cmap restarts the averages but never resets these
/// counters; `RingStatsKeys` instead subtracts the values that they had at the last clear.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Protocol events.
    pub ring: RingCounters,
    /// Frames sent.
    pub sent: FrameCounts,
    /// Frames received.
    pub received: FrameCounts,
    /// Moving average of the token rotation time.
    pub token_rotation: Span,
    /// Moving average of the time that this node holds the token.
    pub token_hold: Span,
    /// Time since the last token arrived; zero before the first, and on a ring of one, which has no token.
    pub since_token: Span,
    /// Moving average of the number of frames that wait in the send queue when the token arrives.
    pub backlog: u32,
    /// Free space in the send queue, in frames.
    pub queue_free: u32,
    /// The congestion window.
    pub window: WindowStats,
    /// The notes of replicas.
    pub notes: NoteCounts,
}

/// Counts of the notes by which replicas acknowledge updates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NoteCounts {
    /// Notes of local clients that were passed on.
    pub sent: u64,
    /// Notes that were given to local clients.
    pub delivered: u64,
    /// Notes that exceeded their client's rate, were malformed, or had no addressee that takes notes.
    pub dropped: u64,
}

/// The congestion window in use. A ring of one uses none, and reports the configured values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WindowStats {
    /// Bytes per token rotation.
    pub bytes: u64,
    /// The same in frames.
    pub frames: u32,
    /// Frames per token visit.
    pub visit_frames: u32,
    /// Whether large batches of frames are relayed from member to member.
    pub relayed: bool,
}

/// Frames by type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FrameCounts {
    /// Regular tokens.
    pub token: u64,
    /// Multicast frames.
    pub mcast: u64,
    /// Merge detection messages.
    pub merge_detect: u64,
    /// Join and leave messages.
    pub join: u64,
    /// Commit tokens.
    pub commit_token: u64,
    /// Token hold cancellations.
    pub hold_cancel: u64,
}

/// Counts of protocol events since the node was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingCounters {
    /// Invalid frames.
    pub bad_frames: u64,
    /// Multicasts of rings that this node is not on, counted while it is operational or in gather.
    pub foreign: u64,
    /// Frames that this node retransmitted.
    pub resent: u64,
    /// Retransmit requests that this node made.
    pub asked: u64,
    /// Token retransmissions.
    pub token_resent: u64,
    /// Times that the token of a ring was lost.
    pub token_lost: u64,
    /// Times that a commit token was lost.
    pub commit_lost: u64,
    /// Times that the token was lost in recovery.
    pub recovery_lost: u64,
    /// Times that gather was entered.
    pub gathered: u64,
    /// Times that gather was entered since the last consensus.
    pub consecutive_gathers: u32,
    /// Consensus timeouts.
    pub disagreed: u64,
    /// Times that the commit state was entered.
    pub committed: u64,
    /// Times that the recovery state was entered.
    pub recovered: u64,
    /// Rings that this node has installed.
    pub rings: u64,
}
