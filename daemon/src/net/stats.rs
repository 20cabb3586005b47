//! Transport statistics.

use nix::errno::Errno;

/// Counts since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Frames received and handed on.
    pub received: u64,
    /// Received GRO batches: buffers with several frames.
    pub merged: u64,
    /// Frames sent, each copy counted.
    pub sent: u64,
    /// Sent GSO batches.
    pub runs: u64,
    /// GSO batches that the kernel rejected.
    pub refused: u64,
    /// Datagrams dropped because their source address is not in the nodelist.
    pub unlisted: u64,
    /// Datagrams dropped because they come from this node itself.
    pub own: u64,
    /// Frames not sent because a queue was full.
    pub lost_full: u64,
    /// Frames not sent because there was no route to the peer, or no local address.
    pub lost_unreachable: u64,
    /// Frames not sent for another reason.
    pub lost_other: u64,
    /// Reads that failed.
    pub read_errors: u64,
    /// The error of the last failed send, from which the transport derives a symptom for the diagnosis. The udp and
    /// udpu transports clear it before each send, and again when they read it afterwards.
    pub last_error: Option<Errno>,
}

impl Stats {
    /// Frames not sent for any reason.
    pub fn all_lost(&self) -> u64 {
        self.lost_full + self.lost_unreachable + self.lost_other
    }

    /// Adds `frames` to the loss counter that matches `errno`, and records `errno` as the last error.
    pub fn lost(&mut self, errno: Errno, frames: usize) {
        let counter = match errno {
            Errno::EAGAIN | Errno::ENOBUFS | Errno::ENOMEM => &mut self.lost_full,
            Errno::ENETUNREACH
            | Errno::EHOSTUNREACH
            | Errno::ENETDOWN
            | Errno::EHOSTDOWN
            | Errno::EADDRNOTAVAIL
            | Errno::EINVAL => &mut self.lost_unreachable,
            _ => &mut self.lost_other,
        };
        *counter += frames as u64;
        self.last_error = Some(errno);
    }
}
