//! A UDP socket that sends and receives frames in batches. A `Run` is a buffer of consecutive frames of one size.
//!
//! With GSO (`UDP_SEGMENT`), several frames of one size leave in one system call, and the kernel splits them into
//! datagrams. With GRO (`UDP_GRO`), several datagrams arrive in one buffer, together with their size. If the kernel or
//! the device rejects GSO for a frame size, frames of that size or larger are sent one by one until `retry_offload`. A
//! rejection with `EIO` switches GSO off for all sizes, for the life of the socket.

use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use evensong_core::run::Run;
use evensong_core::transport::RUN_BYTES;
use nix::errno::Errno;
use nix::sys::socket::sockopt::{RcvBufForce, SndBufForce};
use nix::sys::socket::{sendmsg, setsockopt, ControlMessage, MsgFlags, SockaddrStorage};
use quinn_udp::{RecvMeta, UdpSockRef, UdpSocketState, BATCH_SIZE};
use socket2::{Domain, Protocol, Socket, Type};

use super::buffers::Buffers;
use super::stats::Stats;
use crate::failures::Operation;
use crate::log;
use crate::sys::socket::set_option;

/// The socket buffer size that corosync requests: space for 16 of its largest packets.
pub const SOCKET_BUFFER: usize = 16 * 136_192;
/// `TC_PRIO_INTERACTIVE`.
const PRIORITY: u32 = 6;
/// Most frames in one GSO send: the limit of older kernels.
const RUN_FRAMES: usize = 64;

/// Socket buffer limits in bytes, as the kernel accounts them: per-packet overhead included.
/// Without `CAP_NET_ADMIN` they are capped at twice `net.core.rmem_max` and `wmem_max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketBuffers {
    /// `SO_RCVBUF`.
    pub receive: usize,
    /// `SO_SNDBUF`.
    pub send: usize,
}

/// A warning if the kernel granted less than was requested. The sizes in `granted` are halved first, because the kernel
/// reports twice the size that it accepted.
pub fn capped_buffers(granted: SocketBuffers, requested: usize) -> Option<String> {
    let (receive, send) = (granted.receive / 2, granted.send / 2);
    if receive.min(send) >= requested {
        return None;
    }
    Some(format!(
        "Socket buffers are capped at {receive} bytes (receive) and {send} bytes (send), which limits the ring's \
         window. Raise net.core.rmem_max and net.core.wmem_max to {requested}, or grant CAP_NET_ADMIN"
    ))
}

/// Sets the DSCP and the priority of a socket's packets.
pub fn set_dscp_and_priority(socket: &Socket, dscp: u8) -> io::Result<()> {
    match socket.domain()? {
        Domain::IPV4 => socket.set_tos_v4(u32::from(dscp) << 2)?,
        _ => socket.set_tclass_v6(u32::from(dscp) << 2)?,
    }
    // The priority is set last, because IP_TOS overwrites it.
    socket.set_priority(PRIORITY)
}

/// The position of a frame in a list of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Position {
    run: usize,
    frame: usize,
}

/// The frames of one `sendmsg` call. They have the same size, except that the last may be shorter.
struct Segments<'a> {
    /// The first `count` entries are in use. Each holds one or more consecutive frames.
    parts: [IoSlice<'a>; RUN_FRAMES],
    count: usize,
    frames: usize,
    size: usize,
    /// The position of the first frame after these.
    end: Position,
}

/// A bound socket.
#[derive(Debug)]
pub struct Port {
    socket: Socket,
    state: UdpSocketState,
    /// The largest frame size for which GSO is still tried; 0 if GSO is off.
    segment_max: usize,
}

impl Port {
    /// Creates an unbound socket in the address family of `like`.
    pub fn unbound(like: IpAddr) -> io::Result<Socket> {
        let domain = if like.is_ipv4() { Domain::IPV4 } else { Domain::IPV6 };
        let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
        if like.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        Ok(socket)
    }

    /// Configures a bound socket for Totem frames.
    pub fn new(socket: Socket, offload: bool) -> io::Result<Port> {
        let state = UdpSocketState::new(UdpSockRef::from(&socket))?;
        // quinn-udp forbids IP fragmentation, as QUIC requires. Totem needs it, because frames that are re-sent in
        // recovery and frames that list many nodes can exceed the path MTU.
        if socket.domain()? == Domain::IPV4 {
            set_option(&socket, libc::IPPROTO_IP, libc::IP_MTU_DISCOVER, libc::IP_PMTUDISC_WANT)?;
        } else {
            set_option(&socket, libc::IPPROTO_IPV6, libc::IPV6_MTU_DISCOVER, libc::IPV6_PMTUDISC_WANT)?;
            set_option(&socket, libc::IPPROTO_IPV6, libc::IPV6_DONTFRAG, 0)?;
        }
        if !offload {
            // A kernel that lacks this option has no UDP GRO to switch off.
            let _off = set_option(&socket, libc::SOL_UDP, libc::UDP_GRO, 0);
        }
        socket.set_priority(PRIORITY)?;
        let segment_max = if offload && state.max_gso_segments() > 1 { usize::from(u16::MAX) } else { 0 };
        let port = Port { socket, state, segment_max };
        port.set_buffers(SOCKET_BUFFER)?;
        Ok(port)
    }

    /// Requests send and receive buffers of `bytes` each. The system's limits apply only without `CAP_NET_ADMIN`.
    pub fn set_buffers(&self, bytes: usize) -> io::Result<()> {
        setsockopt(&self.socket, RcvBufForce, &bytes).or_else(|_| self.socket.set_recv_buffer_size(bytes))?;
        setsockopt(&self.socket, SndBufForce, &bytes).or_else(|_| self.socket.set_send_buffer_size(bytes))
    }

    /// Sets the DSCP of outgoing packets.
    pub fn set_dscp(&self, dscp: u8) -> io::Result<()> {
        set_dscp_and_priority(&self.socket, dscp)
    }

    /// Forgets which segment sizes the kernel refused. If GSO is off altogether, as after `EIO`, it stays off.
    pub fn retry_offload(&mut self) {
        if self.segment_max > 0 {
            self.segment_max = u16::MAX.into();
        }
    }

    /// Minimizes the receive buffer of a socket that only sends, so that stray datagrams take no memory.
    pub fn shrink_receive_buffer(&self) -> io::Result<()> {
        self.socket.set_recv_buffer_size(1)
    }

    /// The buffer sizes that the kernel granted.
    pub fn buffers(&self) -> io::Result<SocketBuffers> {
        Ok(SocketBuffers { receive: self.socket.recv_buffer_size()?, send: self.socket.send_buffer_size()? })
    }

    /// Reads up to `BATCH_SIZE` buffers, and passes each one to `deliver` as a run if `accept` returns true for its
    /// source address. Returns true if more may be waiting.
    pub fn receive(
        &self,
        buffers: &mut Buffers,
        stats: &mut Stats,
        mut accept: impl FnMut(IpAddr, &mut Stats) -> bool,
        mut deliver: impl FnMut(IpAddr, Run),
    ) -> bool {
        let mut metas = [RecvMeta::default(); BATCH_SIZE];
        let count = match self.state.recv(UdpSockRef::from(&self.socket), &mut buffers.batch(), &mut metas) {
            Ok(count) => count,
            Err(error) => {
                if error.kind() != io::ErrorKind::WouldBlock {
                    stats.read_errors += 1;
                    log::report_failure(Operation::Receive, error);
                }
                return false;
            }
        };
        for (at, meta) in metas[..count].iter().enumerate() {
            // An empty datagram is not a frame.
            if accept(meta.addr.ip(), stats) && meta.len > 0 {
                stats.merged += u64::from(meta.len > meta.stride);
                let run = buffers.take(at, meta.len, meta.stride);
                stats.received += run.len() as u64;
                deliver(meta.addr.ip(), run);
            }
        }
        count == BATCH_SIZE
    }

    /// Reads up to `BATCH_SIZE` buffers, and calls `each` with the source, bytes and datagram size of every buffer.
    /// Returns true if more may be waiting.
    pub fn read(&self, buffers: &mut Buffers, mut each: impl FnMut(SocketAddr, &[u8], usize)) -> io::Result<bool> {
        let (mut batch, mut metas) = (buffers.batch(), [RecvMeta::default(); BATCH_SIZE]);
        let count = match self.state.recv(UdpSockRef::from(&self.socket), &mut batch, &mut metas) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
            result => result.inspect_err(|error| log::report_failure(Operation::Receive, error))?,
        };
        for (meta, buffer) in metas[..count].iter().zip(&batch) {
            each(meta.addr, &buffer[..meta.len], meta.stride);
        }
        Ok(count == BATCH_SIZE)
    }

    /// Sends frames in order, and returns those that did not fit into the socket's send buffer. Frames whose send fails
    /// for another reason are counted as lost. Without `batching`, each frame has its own system call.
    pub fn send(&mut self, to: &Destination, runs: &[&Run], batching: bool, stats: &mut Stats) -> Vec<Run> {
        let mut at = Position { run: 0, frame: 0 };
        while at.run < runs.len() {
            let segments = self.next_segments(runs, at, batching);
            let sent = match self.send_segments(to, &segments, stats) {
                Ok(sent) => {
                    stats.sent += sent as u64;
                    sent
                }
                Err(Errno::EAGAIN) => {
                    let first = runs[at.run].part(at.frame..runs[at.run].len());
                    return std::iter::once(first).chain(runs[at.run + 1..].iter().map(|run| (*run).clone())).collect();
                }
                Err(Errno::EINTR) => 0,
                Err(errno) => {
                    // The other errors concern one destination, and become symptoms of its link.
                    if matches!(errno, Errno::ENOBUFS | Errno::ENOMEM) {
                        log::report_failure(Operation::Send, errno);
                    }
                    stats.lost(errno, segments.frames);
                    segments.frames
                }
            };
            at = match sent {
                0 => at,
                all if all == segments.frames => segments.end,
                _ => normalized(runs, Position { frame: at.frame + sent, ..at }),
            };
        }
        Vec::new()
    }

    /// Collects the frames for one `sendmsg` call, starting at `from`.
    fn next_segments<'a>(&self, runs: &[&'a Run], from: Position, batching: bool) -> Segments<'a> {
        let first = runs[from.run].frame(from.frame);
        let end = normalized(runs, Position { frame: from.frame + 1, ..from });
        let mut segments =
            Segments { parts: [IoSlice::new(&[]); RUN_FRAMES], count: 1, frames: 1, size: first.len(), end };
        segments.parts[0] = IoSlice::new(first);
        let size = segments.size;
        if !batching || size == 0 || size > self.segment_max {
            return segments;
        }
        segments.count = 0;
        segments.frames = 0;
        segments.end = from;
        let mut room = RUN_BYTES.max(size);
        while let Some(run) = runs.get(segments.end.run) {
            let Position { frame: start, .. } = segments.end;
            let next = run.frame(start).len();
            // A shorter frame may still be added as the last of the batch. A longer frame must start a new batch.
            let most = if next == size { (room / size).min(RUN_FRAMES - segments.frames) } else { 1 };
            let frames = most.min(run.len() - start);
            if next == 0 || next > size || next > room || frames == 0 || segments.frames == RUN_FRAMES {
                break;
            }
            let span = run.span(start..start + frames);
            segments.parts[segments.count] = IoSlice::new(span);
            segments.count += 1;
            segments.frames += frames;
            room -= span.len();
            segments.end = normalized(runs, Position { frame: start + frames, ..segments.end });
            if span.len() < frames * size {
                break;
            }
        }
        segments
    }

    /// Sends `segments`, with GSO if there are several frames. Returns the number of frames sent: all, or only the
    /// first if the kernel rejects GSO.
    fn send_segments(&mut self, to: &Destination, segments: &Segments<'_>, stats: &mut Stats) -> nix::Result<usize> {
        let fd = self.socket.as_raw_fd();
        let parts = &segments.parts[..segments.count];
        if segments.frames == 1 {
            return sendmsg(fd, parts, &[], MsgFlags::MSG_NOSIGNAL, Some(&to.storage)).map(|_| 1);
        }
        let segment = u16::try_from(segments.size).expect("segment_max must fit a u16");
        let gso = [ControlMessage::UdpGsoSegments(&segment)];
        match sendmsg(fd, parts, &gso, MsgFlags::MSG_NOSIGNAL, Some(&to.storage)) {
            Ok(_) => {
                stats.runs += 1;
                Ok(segments.frames)
            }
            Err(refusal @ (Errno::EINVAL | Errno::EIO | Errno::EMSGSIZE | Errno::ENOPROTOOPT | Errno::EOPNOTSUPP)) => {
                // An unreachable address can also cause EINVAL, so try the first frame alone. If that fails too, GSO
                // was not the cause and stays on.
                let first = [IoSlice::new(&parts[0][..segments.size])];
                sendmsg(fd, &first, &[], MsgFlags::MSG_NOSIGNAL, Some(&to.storage))?;
                stats.refused += 1;
                self.segment_max = if refusal == Errno::EIO { 0 } else { self.segment_max.min(segments.size - 1) };
                Ok(1)
            }
            Err(errno) => Err(errno),
        }
    }
}

/// Returns `at`, or the start of the next run if `at` is past the end of its run.
fn normalized(runs: &[&Run], at: Position) -> Position {
    if at.frame < runs[at.run].len() {
        at
    } else {
        Position { run: at.run + 1, frame: 0 }
    }
}

impl AsFd for Port {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// A destination address in the kernel's format.
#[derive(Clone, Copy, Debug)]
pub struct Destination {
    storage: SockaddrStorage,
}

impl Destination {
    /// Prepares an address.
    pub fn new(address: SocketAddr) -> Destination {
        Destination { storage: SockaddrStorage::from(address) }
    }
}

/// Builds a socket address. Link-local and multicast IPv6 addresses get the interface `index` as their scope.
pub fn socket_address(address: IpAddr, port: u16, index: u32) -> SocketAddr {
    match address {
        IpAddr::V6(v6) if v6.is_unicast_link_local() || v6.is_multicast() => {
            SocketAddr::V6(SocketAddrV6::new(v6, port, 0, index))
        }
        other => SocketAddr::new(other, port),
    }
}
