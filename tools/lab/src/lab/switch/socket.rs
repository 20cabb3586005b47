//! Packet sockets that read and write whole Ethernet frames. Each frame has a virtio header, which preserves its GSO
//! batch and its unfinished checksum.

use std::io::IoSliceMut;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::time::{Duration, SystemTime};

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{self, sockopt, AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockType};
use nix::sys::time::TimeSpec;

/// Options of packet(7).
const PACKET_VNET_HDR: libc::c_int = 15;
const PACKET_IGNORE_OUTGOING: libc::c_int = 23;
/// The size of `struct virtio_net_hdr`, and the offsets of its fields `gso_size` and `csum_start`.
const VIRTIO_HEADER: usize = 10;
const GSO_SIZE: usize = 4;
const CSUM_START: usize = 6;
const ETHERNET_HEADER: usize = 14;
const UDP_HEADER: u32 = 8;
/// The size of each socket buffer. It holds a quarter of a second at 1 Gbit/s, with the kernel's overhead.
const SOCKET_BUFFER: usize = 32 << 20;

/// Whether the kernel can describe a batch of UDP datagrams in a virtio header. Before Linux 6.2, it drops the batch.
pub fn passes_batches() -> bool {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().unwrap_or(0));
    (numbers.next(), numbers.next()) >= (Some(6), Some(2))
}

/// One packet or one GSO batch.
pub struct Frame {
    /// The kernel's timestamp.
    pub sent: SystemTime,
    /// The number of packets that a real network would carry.
    pub packets: u32,
    /// The size of those packets, each with its headers.
    pub bytes: u32,
    /// The virtio header and the Ethernet frame.
    data: Vec<u8>,
}

impl Frame {
    /// Returns `None` if `data` is too short for its headers. Every batch is counted as if it had UDP headers.
    fn new(data: &[u8], sent: SystemTime) -> Option<Frame> {
        if data.len() < VIRTIO_HEADER + ETHERNET_HEADER {
            return None;
        }
        let field = |offset: usize| u32::from(u16::from_ne_bytes([data[offset], data[offset + 1]]));
        let (length, headers) = ((data.len() - VIRTIO_HEADER) as u32, field(CSUM_START) + UDP_HEADER);
        let packets = match field(GSO_SIZE) {
            0 => 1,
            size => length.saturating_sub(headers).div_ceil(size).max(1),
        };
        Some(Frame { sent, packets, bytes: length + (packets - 1) * headers, data: data.to_vec() })
    }

    /// The Ethernet address of the receiver.
    pub fn destination(&self) -> &[u8] {
        &self.data[VIRTIO_HEADER..VIRTIO_HEADER + 6]
    }
}

/// Space to receive the largest frame and its timestamp.
pub struct Buffer {
    data: Vec<u8>,
    control: Vec<u8>,
}

impl Buffer {
    pub fn new() -> Buffer {
        Buffer { data: vec![0; 1 << 17], control: nix::cmsg_space!(TimeSpec) }
    }
}

/// A non-blocking socket that receives all frames that arrive on one interface.
pub struct PacketSocket(OwnedFd);

impl PacketSocket {
    /// Opens an interface in the network namespace of the calling thread.
    pub fn open(interface: &str) -> nix::Result<PacketSocket> {
        let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
        // Without a protocol, the socket receives nothing until it is bound.
        let fd = socket::socket(AddressFamily::Packet, SockType::Raw, flags, None)?;
        for option in [PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING] {
            let on: libc::c_int = 1;
            let (value, length) = ((&raw const on).cast(), size_of_val(&on) as libc::socklen_t);
            // SAFETY: the kernel reads `length` bytes at `value`, which are those of `on`.
            Errno::result(unsafe { libc::setsockopt(fd.as_raw_fd(), libc::SOL_PACKET, option, value, length) })?;
        }
        socket::setsockopt(&fd, sockopt::ReceiveTimestampns, &true)?;
        // In a user namespace, root cannot exceed the host's limits.
        socket::setsockopt(&fd, sockopt::RcvBufForce, &SOCKET_BUFFER)
            .or_else(|_| socket::setsockopt(&fd, sockopt::RcvBuf, &SOCKET_BUFFER))?;
        socket::setsockopt(&fd, sockopt::SndBufForce, &SOCKET_BUFFER)
            .or_else(|_| socket::setsockopt(&fd, sockopt::SndBuf, &SOCKET_BUFFER))?;
        let address = libc::sockaddr_ll {
            sll_family: libc::AF_PACKET as u16,
            sll_protocol: (libc::ETH_P_ALL as u16).to_be(),
            sll_ifindex: nix::net::if_::if_nametoindex(interface)? as libc::c_int,
            sll_hatype: 0,
            sll_pkttype: 0,
            sll_halen: 0,
            sll_addr: [0; 8],
        };
        let length = size_of_val(&address) as libc::socklen_t;
        // SAFETY: the kernel reads `length` bytes at the pointer, which are those of `address`.
        Errno::result(unsafe { libc::bind(fd.as_raw_fd(), (&raw const address).cast(), length) })?;
        Ok(PacketSocket(fd))
    }

    /// The next frame, if one is queued.
    pub fn receive(&self, buffer: &mut Buffer) -> Option<Frame> {
        let (mut parts, control) = ([IoSliceMut::new(&mut buffer.data)], Some(&mut buffer.control));
        let message =
            socket::recvmsg::<()>(self.0.as_raw_fd(), &mut parts, control.map(Vec::as_mut_slice), MsgFlags::empty())
                .ok()?;
        let sent = match message.cmsgs().ok()?.next() {
            Some(ControlMessageOwned::ScmTimestampns(time)) => SystemTime::UNIX_EPOCH + Duration::from(time),
            _ => SystemTime::now(),
        };
        let length = message.bytes;
        Frame::new(&buffer.data[..length], sent)
    }

    /// Sends a frame. An interface that is down loses it.
    pub fn send(&self, frame: &Frame) {
        let _sent = nix::unistd::write(&self.0, &frame.data);
    }
}

impl AsFd for PacketSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
