//! Decides which sockets count when the token waits for this host's frames (see [`TokenGate`](super::TokenGate)).
//!
//! Packets for a host that is off stay in their socket for seconds, while the kernel tries to resolve its address. The
//! token must not wait for them, or each lost frame would stall the ring. How they are left out depends on the sockets:
//!
//! | transport | sockets | rule |
//! |---|---|---|
//! | udpu | one for each peer | [`for_members`] |
//! | knet | one for each link | [`BulkLinks::unsent_bytes`] |
//! | udp | one | None is needed, because the data goes to a multicast group, whose address needs no resolution. |
//!
//! The gate itself learns to ignore the few packets that remain, such as knet's pings and udp's unicast frames.

use evensong_proto::ids::{LinkId, NodeId};

use crate::knet::LINKS_MAX;

/// The unsent bytes of a transport that has one socket for each peer. Only the sockets of the ring's `members` count.
/// `held_for` reports the bytes in a peer's socket.
pub fn for_members(members: &[NodeId], mut held_for: impl FnMut(NodeId) -> usize) -> usize {
    members.iter().map(|member| held_for(*member)).sum()
}

/// The knet links that carry the ring's data.
///
/// These are the links of the latest send that had several datagrams for one peer. Tokens and status frames travel
/// alone, and on other links too, so they say nothing about the data.
#[derive(Debug, Default)]
pub struct BulkLinks {
    /// One bit for each link.
    latest: u32,
    /// The same for the send that is in progress.
    current: u32,
}

impl BulkLinks {
    /// Records this number of `datagrams` for one peer.
    #[inline]
    pub fn on_send(&mut self, link: LinkId, datagrams: usize) {
        if datagrams > 1 {
            self.current |= 1 << link.0;
        }
    }

    /// Ends a send to all peers.
    #[inline]
    pub fn end_send(&mut self) {
        if self.current != 0 {
            self.latest = self.current;
            self.current = 0;
        }
    }

    /// The unsent bytes of the ring's data. `silent_recipients` are the peers that still get data although they have
    /// stopped answering pings. `held_on` reports the bytes in a link's socket, or `None` if the link has no socket.
    ///
    /// A link that the data has left does not count: it may take seconds to empty its queue, and its frames have long
    /// been retransmitted on another link. If several links carry the data, the fastest counts, because they carry
    /// copies of the same frames.
    pub fn unsent_bytes(
        &self,
        members: &[NodeId],
        mut silent_recipients: impl Iterator<Item = NodeId>,
        held_on: impl FnMut(LinkId) -> Option<usize>,
    ) -> usize {
        // The copies for a host that is off cannot be told from the members' copies, for which alone the token may
        // wait.
        let feeds_absent_host = silent_recipients.any(|node| !members.contains(&node));
        if feeds_absent_host {
            return 0;
        }
        let links = (0..LINKS_MAX as u8).map(LinkId);
        let bulk_links = links.filter(|link| self.contains(*link));
        bulk_links.filter_map(held_on).min().unwrap_or(0)
    }

    fn contains(&self, link: LinkId) -> bool {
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

    const MEMBERS: [NodeId; 2] = [NodeId(2), NodeId(3)];

    fn carrying_data(numbers: &[u8]) -> BulkLinks {
        let mut links = BulkLinks::default();
        for number in numbers {
            links.on_send(LinkId(*number), 9);
        }
        links.end_send();
        links
    }

    #[test]
    fn the_fastest_link_that_carries_the_data_counts() {
        let sockets = [Some(0), Some(7000), Some(3000), None];
        let held_on = |link: LinkId| sockets[usize::from(link.0)];
        for (numbers, expected) in [(&[1][..], 7000), (&[1, 2], 3000), (&[1, 3], 7000), (&[], 0)] {
            assert_eq!(carrying_data(numbers).unsent_bytes(&MEMBERS, [].into_iter(), held_on), expected);
        }
    }

    #[test]
    fn a_shared_socket_counts_only_while_every_silent_recipient_is_a_member() {
        let links = carrying_data(&[0]);
        assert_eq!(links.unsent_bytes(&MEMBERS, [NodeId(3)].into_iter(), |_| Some(7000)), 7000);
        assert_eq!(links.unsent_bytes(&MEMBERS, [NodeId(3), NodeId(4)].into_iter(), |_| Some(7000)), 0);
    }
}
