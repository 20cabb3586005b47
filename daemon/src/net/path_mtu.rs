//! Asks the kernel for the MTU of the route to another node. No packet is sent.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use crate::failures::Operation;
use crate::log;
use crate::sys::socket::option;

/// The destination port of the lookup. Any port will do, because nothing is sent.
const PORT: u16 = 5405;

/// The path MTU to `address`, including IP and UDP headers, as far as the kernel knows it.
pub fn path_mtu_to(address: IpAddr) -> Option<u32> {
    let any = if address.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { IpAddr::V6(Ipv6Addr::UNSPECIFIED) };
    route_mtu((any, 0).into(), (address, PORT).into())
}

/// The path MTU from a given local address.
pub fn route_mtu(from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let (level, name) =
        if to.is_ipv4() { (libc::IPPROTO_IP, libc::IP_MTU) } else { (libc::IPPROTO_IPV6, libc::IPV6_MTU) };
    let ask = |socket: UdpSocket| socket.connect(to).and_then(|()| option(&socket, level, name));
    let mtu = UdpSocket::bind(from).and_then(ask).inspect_err(|error| {
        // Any other error means that the address or the route is missing, which the link's state shows.
        if matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::ENOBUFS)) {
            log::report_failure(Operation::Interfaces, error);
        }
    });
    mtu.ok()?.try_into().ok()
}
