//! Socket options that neither nix nor socket2 has.

use std::io;
use std::os::fd::{AsFd, AsRawFd};

/// Sets an integer option.
pub fn set_option(socket: &impl AsFd, level: i32, name: i32, value: i32) -> io::Result<()> {
    let len = std::mem::size_of_val(&value) as libc::socklen_t;
    let fd = socket.as_fd().as_raw_fd();
    // SAFETY: the pointer is to a live integer of the length given, which the kernel only reads.
    let answer = unsafe { libc::setsockopt(fd, level, name, std::ptr::from_ref(&value).cast(), len) };
    if answer == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Reads an integer option.
pub fn option(socket: &impl AsFd, level: i32, name: i32) -> io::Result<i32> {
    let mut value: i32 = 0;
    let mut len = std::mem::size_of_val(&value) as libc::socklen_t;
    let fd = socket.as_fd().as_raw_fd();
    // SAFETY: both pointers are to live integers; the kernel writes no more than the length says.
    let answer = unsafe { libc::getsockopt(fd, level, name, std::ptr::from_mut(&mut value).cast(), &mut len) };
    if answer == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(value)
}

/// The kernel memory, in bytes, of the packets that a socket has sent and that are still queued in this host.
pub fn send_queue_memory(socket: impl AsFd) -> io::Result<usize> {
    let mut memory: libc::c_int = 0;
    // SAFETY: SIOCOUTQ, which equals TIOCOUTQ, writes one integer through the pointer.
    let answer = unsafe { libc::ioctl(socket.as_fd().as_raw_fd(), libc::TIOCOUTQ, &raw mut memory) };
    if answer == -1 {
        return Err(io::Error::last_os_error());
    }
    usize::try_from(memory).map_err(io::Error::other)
}

/// Whether the peer of a Unix stream socket has read every byte that was sent to it.
pub fn peer_has_read_all(socket: impl AsFd) -> bool {
    // The ioctl counts the kernel memory of the unread buffers, so even one unread byte counts as hundreds. Both 0 and
    // 1 mean that all was read: when the kernel frees the last buffer, it leaves 1 in the count until it has woken the
    // writer.
    send_queue_memory(socket).is_ok_and(|memory| memory <= 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_set_or_refused() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a socket on loopback");
        set_option(&socket, libc::SOL_SOCKET, libc::SO_BROADCAST, 1).expect("the option needs no privilege");
        assert_eq!(option(&socket, libc::SOL_SOCKET, libc::SO_BROADCAST).ok(), Some(1));
        assert!(set_option(&socket, libc::SOL_SOCKET, -1, 1).is_err() && option(&socket, -1, 1).is_err());
    }
}
