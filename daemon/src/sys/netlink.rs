//! Lists interfaces and addresses through rtnetlink(7).
//!
//! getifaddrs(3) does not say which interface has an IPv4 address: it reports the address label, which may be any text.

use std::net::IpAddr;
use std::os::fd::AsRawFd;

use nix::errno::Errno;
use nix::sys::socket::{recv, send, socket, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType};

/// Sizes of `nlmsghdr`, `ifinfomsg`, `ifaddrmsg` and `rtattr`.
const HEADER: usize = 16;
const LINK_HEADER: usize = 16;
const ADDRESS_HEADER: usize = 8;
const ATTRIBUTE_HEADER: usize = 4;
const DATAGRAM_MAX: usize = 64 << 10;
/// Attempts to read a table that keeps changing.
const ATTEMPTS: usize = 5;

/// The indexes of the interfaces that are up.
pub fn interfaces_up() -> nix::Result<Vec<u32>> {
    dump(libc::RTM_GETLINK, LINK_HEADER, |link| {
        let (index, flags) = (u32_at(link, 4)?, u32_at(link, 8)?);
        (flags & libc::IFF_UP as u32 != 0).then_some(index)
    })
}

/// The local addresses, each with the index of its interface.
pub fn addresses() -> nix::Result<Vec<(IpAddr, u32)>> {
    dump(libc::RTM_GETADDR, ADDRESS_HEADER, |entry| {
        let list = entry.get(ADDRESS_HEADER..)?;
        // On a point-to-point link, IFA_ADDRESS is the peer.
        let bytes = attribute(list, libc::IFA_LOCAL).or_else(|| attribute(list, libc::IFA_ADDRESS))?;
        let address = match i32::from(entry[0]) {
            libc::AF_INET => IpAddr::from(*bytes.first_chunk::<4>()?),
            libc::AF_INET6 => IpAddr::from(*bytes.first_chunk::<16>()?),
            _ => return None,
        };
        Some((address, u32_at(entry, 4)?))
    })
}

fn dump<T>(kind: u16, body_len: usize, parse: fn(&[u8]) -> Option<T>) -> nix::Result<Vec<T>> {
    let mut request = vec![0; HEADER + body_len];
    request[..4].copy_from_slice(&((HEADER + body_len) as u32).to_ne_bytes());
    request[4..6].copy_from_slice(&kind.to_ne_bytes());
    request[6..8].copy_from_slice(&((libc::NLM_F_REQUEST | libc::NLM_F_DUMP) as u16).to_ne_bytes());
    let mut attempts = (0..ATTEMPTS).map(|_| query(&request, parse));
    attempts.find(|result| !matches!(result, Err(Errno::EINTR))).unwrap_or(Err(Errno::EINTR))
}

/// Fails with `EINTR` if the table changed meanwhile, because entries may be missing.
fn query<T>(request: &[u8], parse: fn(&[u8]) -> Option<T>) -> nix::Result<Vec<T>> {
    let fd = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?;
    send(fd.as_raw_fd(), request, MsgFlags::empty())?;
    let (mut buffer, mut entries) = (vec![0; DATAGRAM_MAX], Vec::new());
    loop {
        let received = recv(fd.as_raw_fd(), &mut buffer, MsgFlags::MSG_TRUNC)?;
        let mut rest = buffer.get(..received).ok_or(Errno::EMSGSIZE)?;
        while let (Some(len), Some(kind), Some(flags)) = (u32_at(rest, 0), u16_at(rest, 4), u16_at(rest, 6)) {
            let body = rest.get(HEADER..len as usize).ok_or(Errno::EBADMSG)?;
            if i32::from(flags) & libc::NLM_F_DUMP_INTR != 0 {
                return Err(Errno::EINTR);
            }
            if matches!(i32::from(kind), libc::NLMSG_DONE | libc::NLMSG_ERROR) {
                let status = u32_at(body, 0).unwrap_or(0) as i32;
                return if status < 0 { Err(Errno::from_raw(-status)) } else { Ok(entries) };
            }
            entries.extend(parse(body));
            rest = rest.get((len as usize).next_multiple_of(4)..).unwrap_or_default();
        }
    }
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
