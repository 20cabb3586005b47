//! Decides whose send queue counts when the token waits for this host's frames (see `token_gate`).
//!
//! Only the links that carry the ring's data count. A link that the data has left may take seconds to empty its queue,
//! and its frames have long been retransmitted on another link. If several links carry the data, the fastest counts,
//! because they carry copies of the same frames.

use evensong_proto::ids::LinkId;

/// The links of the latest send that had several datagrams for one peer. Tokens and status frames travel alone, and on
/// other links too, so they say nothing about the data.
#[derive(Debug, Default)]
pub struct BulkLinks {
    /// One bit for each link.
    latest: u32,
    /// The same for the send that is in progress.
    current: u32,
}

impl BulkLinks {
    /// Records this number of `datagrams` for one peer.
    pub fn on_send(&mut self, link: LinkId, datagrams: usize) {
        if datagrams > 1 {
            self.current |= 1 << link.0;
        }
    }

    /// Ends a send to all peers.
    pub fn end_send(&mut self) {
        if self.current != 0 {
            self.latest = self.current;
            self.current = 0;
        }
    }

    pub fn contains(&self, link: LinkId) -> bool {
        self.latest & (1 << link.0) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_links_follow_the_data_and_not_single_frames() {
        let mut links = BulkLinks::default();
        let counted = [[9, 0], [1, 1], [0, 9], [9, 9]].map(|datagrams| {
            links.on_send(LinkId(0), datagrams[0]);
            links.on_send(LinkId(1), datagrams[1]);
            links.end_send();
            [0, 1].map(|link| links.contains(LinkId(link)))
        });
        assert_eq!(counted, [[true, false], [true, false], [false, true], [true, true]]);
    }
}
