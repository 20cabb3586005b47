//! Converts IP addresses to the C form that `corosync_cfg_get_node_addrs` returns.

use std::ffi::c_char;
use std::net::IpAddr;

use crate::types::corosync_cfg_node_address_t;

/// An address as a `struct sockaddr_in` or `struct sockaddr_in6`.
pub fn socket_address(address: IpAddr) -> corosync_cfg_node_address_t {
    // The address follows the family and the port and, for IPv6, the flow information.
    let (family, at, octets) = match address {
        IpAddr::V4(address) => (libc::AF_INET, 4, address.octets().to_vec()),
        IpAddr::V6(address) => (libc::AF_INET6, 8, address.octets().to_vec()),
    };
    let length = match address {
        IpAddr::V4(_) => size_of::<libc::sockaddr_in>(),
        IpAddr::V6(_) => size_of::<libc::sockaddr_in6>(),
    };
    let mut out = corosync_cfg_node_address_t { address_length: length as i32, address: [0; 28] };
    let family = (family as libc::sa_family_t).to_ne_bytes();
    for (target, byte) in out.address.iter_mut().zip(family) {
        *target = byte as c_char;
    }
    for (target, byte) in out.address[at..].iter_mut().zip(octets) {
        *target = byte as c_char;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_the_layout_of_sockaddr() {
        let bytes = |address: &str| {
            let made = socket_address(address.parse().expect("an address"));
            (made.address_length, made.address.map(|byte| byte as u8))
        };
        let (length, v4) = bytes("10.1.2.3");
        assert_eq!((length, &v4[2..9]), (16, &[0, 0, 10, 1, 2, 3, 0][..]));
        let (length, v6) = bytes("fd00::7");
        assert_eq!((length, v6[8], v6[23], v6[24]), (28, 0xfd, 7, 0));
        assert_eq!(u16::from_ne_bytes([v6[0], v6[1]]), libc::AF_INET6 as u16);
    }
}
