//! The size of data frames over a transport that fragments them.
//!
//! knet carries frames of up to 64 KiB, but one lost datagram loses the whole frame. A ring of evensong nodes
//! therefore sends many frames of one datagram each. With corosync in the ring, the window allows only a few frames,
//! however large they are. Congestion control then chooses the size of the frames, up to `netmtu`.

use crate::wire::frame::MCAST_HEADER;

/// Up to this frame size (jumbo frames), congestion control can count frames instead of bytes.
const COUNTABLE_MAX: u32 = 9216;

/// The limits on the frame size. Like `netmtu`, a size includes the second header that a frame gets in recovery.
#[derive(Clone, Copy, Debug)]
pub struct FrameSize {
    /// `netmtu`.
    pub configured: u32,
    /// The largest frame that the transport does not fragment, if it reports one.
    pub datagram: Option<u32>,
}

impl FrameSize {
    /// The largest frame on a ring with or without corosync nodes. Without them, an ordinary frame fills one datagram.
    /// The copy that recovery sends has a second header and is therefore fragmented, but such copies are rare.
    pub fn on_ring(self, only_evensong: bool) -> u32 {
        let mut size = self.configured;
        if let Some(datagram) = self.datagram {
            if only_evensong {
                size = size.min(datagram.saturating_add(MCAST_HEADER as u32));
            }
        }
        size.max(1)
    }

    /// Whether frames may consist of many datagrams. That happens only on a ring with corosync nodes.
    pub fn is_large(self, only_evensong: bool) -> bool {
        !only_evensong && self.datagram.is_some() && self.configured > COUNTABLE_MAX
    }

    /// Converts a configured number of `netmtu` frames into one-datagram frames with the same total size. The result is
    /// capped at `default`, but never below `frames`.
    pub fn convert(self, frames: u32, default: u32) -> u32 {
        frames.saturating_mul(self.configured / self.on_ring(true)).min(default).max(frames)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fragmenting_transport_changes_sizes_and_limits() {
        let knet = FrameSize { configured: 65_536, datagram: Some(1409) };
        assert_eq!([true, false].map(|only_evensong| knet.on_ring(only_evensong)), [1454, 65_536]);
        assert_eq!([20, 100, 2000].map(|frames| knet.convert(frames, 1000)), [900, 1000, 2000]);
        for size in [FrameSize { configured: 1200, ..knet }, FrameSize { configured: 1200, datagram: None }] {
            assert_eq!((size.on_ring(true), size.convert(20, 1000)), (1200, 20));
        }
    }
}
