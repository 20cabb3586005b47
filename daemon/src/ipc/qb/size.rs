//! The size of a connection's ring buffers.
//!
//! libqb allocates all of their pages when it connects, and the last process to unmap them frees those pages. That is
//! most of the time that `*_initialize` and `*_finalize` take. So only cpg gets the 1 MiB that corosync gives every
//! service. The others need room for a few small messages, because further events wait in the client's backlog.

use evensong_proto::Service;

/// The size of each data file of a connection.
///
/// The client computes it from [`Size::message_max`]: it adds 13 bytes and rounds up to its page size, or to 16 KiB on
/// ARM, MIPS, PowerPC and SPARC. Each size is a multiple of 64 KiB, so the result is the same on every platform.
#[derive(Clone, Copy, Debug)]
pub struct Size(u32);

impl Size {
    pub const fn of(service: Service) -> Size {
        match service {
            Service::Cpg => Size(1024 * 1024),
            // An event has up to two values of 16 KiB.
            Service::Cmap => Size(128 * 1024),
            _ => Size(64 * 1024),
        }
    }

    #[inline]
    pub const fn bytes(self) -> u32 {
        self.0
    }

    /// The largest message in either direction. With libqb's overhead, it fills a ring buffer.
    #[inline]
    pub const fn message_max(self) -> u32 {
        self.0 - 16
    }
}

#[cfg(test)]
mod tests {
    use super::super::codec::SERVICES;
    use super::*;

    #[test]
    fn a_client_derives_the_same_size_with_any_page_size() {
        for (service, name) in SERVICES {
            let size = Size::of(service);
            for page_size in [4096, 16 * 1024, 64 * 1024] {
                assert_eq!((size.message_max() + 13).next_multiple_of(page_size), size.bytes(), "{name}");
            }
        }
    }
}
