//! Lists network interfaces and their addresses, and monitors changes to them, through rtnetlink(7).
//!
//! getifaddrs(3) is no alternative, because it does not say which interface an IPv4 address belongs to. It reports the
//! address's label instead, which may be any text.

use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{
    bind, recv, send, socket, AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType,
};

/// The size of `nlmsghdr`.
const HEADER: usize = 16;
/// The size of `ifinfomsg`.
const LINK_HEADER: usize = 16;
/// The size of `ifaddrmsg`.
const ADDRESS_HEADER: usize = 8;
/// The size of `rtattr`.
const ATTRIBUTE_HEADER: usize = 4;
const DATAGRAM_MAX: usize = 64 << 10;
/// The maximum number of attempts to read a table that keeps changing.
const ATTEMPTS: usize = 5;
const GROUPS: u32 = (libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR) as u32;

/// The properties of an interface that affect its traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkState {
    /// Whether the interface is administratively up (`IFF_UP`).
    pub up: bool,
    /// Whether it has a carrier (`IFF_RUNNING`).
    pub running: bool,
    /// Its MTU.
    pub mtu: u32,
}

/// An address of an interface. The same IP address may be assigned with several prefixes or peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// The local address.
    pub ip: IpAddr,
    /// The index of the interface.
    pub index: u32,
    /// The prefix length and peer, which tell apart several assignments of one IPv4 address. `None` for IPv6.
    pub network: Option<(u8, [u8; 4])>,
}

/// A row of the kernel's tables, or a change to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// The state of the interface with this index; `None` if it was deleted.
    Link(u32, Option<LinkState>),
    /// An address, and whether it exists.
    Address(Address, bool),
}

/// All interfaces and addresses. Blocks while another process holds the kernel's RTNL lock.
pub fn tables() -> nix::Result<Vec<Update>> {
    Ok([dump(libc::RTM_GETLINK, LINK_HEADER)?, dump(libc::RTM_GETADDR, ADDRESS_HEADER)?].concat())
}

/// A socket that receives the changes to [`tables`]. Reading it never blocks.
#[derive(Debug)]
pub struct Subscription {
    fd: OwnedFd,
    buffer: Vec<u8>,
}

impl Subscription {
    /// Subscribes to all later changes.
    pub fn new() -> nix::Result<Subscription> {
        let fd = open(SockFlag::SOCK_NONBLOCK)?;
        bind(fd.as_raw_fd(), &NetlinkAddr::new(0, GROUPS))?;
        Ok(Subscription { fd, buffer: vec![0; DATAGRAM_MAX] })
    }

    /// Appends the changes in the next datagram, or fails with `EAGAIN` if none is waiting. Any other error means that
    /// some changes have been lost.
    pub fn read(&mut self, updates: &mut Vec<Update>) -> nix::Result<()> {
        receive(&self.fd, &mut self.buffer, updates).map(drop)
    }
}

impl AsFd for Subscription {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}

fn open(flags: SockFlag) -> nix::Result<OwnedFd> {
    socket(AddressFamily::Netlink, SockType::Raw, flags | SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)
}

fn dump(kind: u16, body_len: usize) -> nix::Result<Vec<Update>> {
    let mut request = vec![0; HEADER + body_len];
    request[..4].copy_from_slice(&((HEADER + body_len) as u32).to_ne_bytes());
    request[4..6].copy_from_slice(&kind.to_ne_bytes());
    request[6..8].copy_from_slice(&((libc::NLM_F_REQUEST | libc::NLM_F_DUMP) as u16).to_ne_bytes());
    let mut attempts = (0..ATTEMPTS).map(|_| query(&request));
    attempts.find(|result| !matches!(result, Err(Errno::EINTR))).unwrap_or(Err(Errno::EINTR))
}

fn query(request: &[u8]) -> nix::Result<Vec<Update>> {
    let fd = open(SockFlag::empty())?;
    send(fd.as_raw_fd(), request, MsgFlags::empty())?;
    let (mut buffer, mut updates) = (vec![0; DATAGRAM_MAX], Vec::new());
    while !receive(&fd, &mut buffer, &mut updates)? {}
    Ok(updates)
}

/// Reads one datagram and appends its changes to `updates`. Returns true if the datagram ends a dump. Fails with
/// `EINTR` if the table changed during the dump, because entries may be missing.
fn receive(fd: &OwnedFd, buffer: &mut [u8], updates: &mut Vec<Update>) -> nix::Result<bool> {
    let received = recv(fd.as_raw_fd(), buffer, MsgFlags::MSG_TRUNC)?;
    let mut rest = buffer.get(..received).ok_or(Errno::EMSGSIZE)?;
    while let (Some(len), Some(kind), Some(flags)) = (u32_at(rest, 0), u16_at(rest, 4), u16_at(rest, 6)) {
        let body = rest.get(HEADER..len as usize).ok_or(Errno::EBADMSG)?;
        if i32::from(flags) & libc::NLM_F_DUMP_INTR != 0 {
            return Err(Errno::EINTR);
        }
        if matches!(i32::from(kind), libc::NLMSG_DONE | libc::NLMSG_ERROR) {
            let status = u32_at(body, 0).unwrap_or(0) as i32;
            return if status < 0 { Err(Errno::from_raw(-status)) } else { Ok(true) };
        }
        updates.extend(match kind {
            libc::RTM_NEWLINK | libc::RTM_DELLINK => link(body, kind == libc::RTM_NEWLINK),
            libc::RTM_NEWADDR | libc::RTM_DELADDR => address(body, kind == libc::RTM_NEWADDR),
            _ => None,
        });
        rest = rest.get((len as usize).next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(false)
}

fn link(body: &[u8], exists: bool) -> Option<Update> {
    // Only the family AF_UNSPEC counts. With AF_BRIDGE, the same messages say that a port joined or left a bridge.
    body.first().filter(|family| i32::from(**family) == libc::AF_UNSPEC)?;
    let (index, flags) = (u32_at(body, 4)?, u32_at(body, 8)?);
    // A message without an MTU is ignored. Wireless events have none, and do not change the interface's state.
    let mtu = u32_at(attribute(body.get(LINK_HEADER..)?, libc::IFLA_MTU)?, 0)?;
    let (up, running) = (flags & libc::IFF_UP as u32 != 0, flags & libc::IFF_RUNNING as u32 != 0);
    Some(Update::Link(index, exists.then_some(LinkState { up, running, mtu })))
}

fn address(body: &[u8], exists: bool) -> Option<Update> {
    let list = body.get(ADDRESS_HEADER..)?;
    // On a point-to-point link, IFA_ADDRESS is the peer.
    let (local, peer) = (attribute(list, libc::IFA_LOCAL), attribute(list, libc::IFA_ADDRESS));
    let (local, peer) = (local.or(peer)?, peer.or(local)?);
    let (ip, network) = match i32::from(body[0]) {
        libc::AF_INET => (IpAddr::from(*local.first_chunk::<4>()?), Some((body[1], *peer.first_chunk::<4>()?))),
        libc::AF_INET6 => (IpAddr::from(*local.first_chunk::<16>()?), None),
        _ => return None,
    };
    Some(Update::Address(Address { ip, index: u32_at(body, 4)?, network }, exists))
}

fn attribute(mut list: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let len = usize::from(u16_at(list, 0)?);
        let value = list.get(ATTRIBUTE_HEADER..len)?;
        if u16_at(list, 2)? == kind {
            return Some(value);
        }
        list = list.get(len.next_multiple_of(4)..)?;
    }
}

fn u16_at(bytes: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn u32_at(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(*bytes.get(offset..)?.first_chunk()?))
}
