//! Whether this node's own address is there, and word from the kernel when that may change.

use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{bind, recv, socket, AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType};

use crate::sys::netlink;

/// Multicast groups of rtnetlink: links, IPv4 addresses, IPv6 addresses.
const GROUPS: u32 = 0x1 | 0x10 | 0x100;

/// Index of the interface that is up and has the address. An error says nothing about the address: asking the
/// kernel takes a descriptor, and memory.
pub fn find(address: IpAddr) -> nix::Result<Option<u32>> {
    // All of 127.0.0.0/8 is local, though only one address is listed.
    let is_loopback = |address: IpAddr| address.is_ipv4() && address.is_loopback();
    let matches = |found| found == address || (is_loopback(found) && is_loopback(address));
    let up = netlink::interfaces_up()?;
    Ok(netlink::addresses()?
        .into_iter()
        .find(|(found, index)| matches(*found) && up.contains(index))
        .map(|(_, index)| index))
}

/// A socket that becomes readable when links or addresses change.
#[derive(Debug)]
pub struct Watch(OwnedFd);

impl Watch {
    /// Starts watching.
    pub fn new() -> nix::Result<Watch> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let fd = socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkRoute)?;
        bind(fd.as_raw_fd(), &NetlinkAddr::new(0, GROUPS))?;
        Ok(Watch(fd))
    }

    /// Takes all messages away. What they say is not read: whoever is told looks for himself,
    /// and messages that were lost for want of room change nothing.
    pub fn drain(&self) {
        let mut message = [0; 8192];
        loop {
            match recv(self.0.as_raw_fd(), &mut message, MsgFlags::empty()) {
                Ok(_) | Err(Errno::ENOBUFS | Errno::EINTR) => {}
                Err(_) => return,
            }
        }
    }
}

impl AsFd for Watch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_is_found_and_strangers_are_not() {
        assert!(find(IpAddr::from([127, 0, 0, 9])).is_ok_and(|index| index.is_some()));
        assert_eq!(find(IpAddr::from([192, 0, 2, 77])), Ok(None));
        Watch::new().expect("anybody may watch").drain();
    }
}
