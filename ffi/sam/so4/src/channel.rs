//! The socket between libsam's supervisor (the parent process) and the supervised child, and the messages on it.
//!
//! The socket preserves packet boundaries. So the child can send a heartbeat at any moment, even from a signal handler
//! or between the packets of another thread's data. A packet from the child starts with one byte for its kind. A reply
//! is a `cs_error_t` of four bytes.

use std::os::fd::{AsRawFd, OwnedFd, RawFd};

use evensong_connection::{pause, RETRY_PAUSE};
use evensong_proto::Status;
use nix::errno::Errno;
use nix::sys::socket::{recv, send, shutdown, socketpair, AddressFamily, MsgFlags, Shutdown, SockFlag, SockType};

/// The maximum payload of one packet, in bytes. A packet is a small allocation, so the supervisor can receive it even
/// if `malloc` fails.
const CHUNK: usize = evensong_runtime::heap::SMALL_MAX - 1;

/// The kind of a packet from the child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Message {
    /// Start health checking. The supervisor replies.
    Start = 1,
    /// Stop health checking. The supervisor replies.
    Stop = 2,
    /// A heartbeat.
    Heartbeat = 3,
    /// Store data. The body is its length, in 8 bytes. `Data` packets follow, and then the supervisor replies.
    Store = 4,
    /// One fragment of the data to store.
    Data = 5,
    /// Set the warning signal that precedes SIGKILL. The body is its number, in 4 bytes. The supervisor replies.
    Warn = 6,
    /// The child has called `sam_mark_failed`.
    Failed = 7,
}

/// Creates the socket pair: the supervisor's end and the child's end.
pub fn pair() -> Result<(OwnedFd, OwnedFd), Status> {
    socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC).map_err(|_| Status::Library)
}

/// Sends a packet, blocking while the socket is full.
pub fn send_message(fd: RawFd, kind: Message, body: &[u8]) -> Result<(), Status> {
    let mut packet = [0; 1 + CHUNK];
    packet[0] = kind as u8;
    packet[1..=body.len()].copy_from_slice(body);
    transmit(fd, &packet[..=body.len()])
}

/// Sends a packet without a body. This function is async-signal-safe.
pub fn send_bare(fd: RawFd, kind: Message) -> Result<(), Status> {
    transmit(fd, &[kind as u8])
}

fn transmit(fd: RawFd, packet: &[u8]) -> Result<(), Status> {
    retry(|| send(fd, packet, MsgFlags::MSG_NOSIGNAL)).map(drop).map_err(|_| Status::Library)
}

/// Repeats a socket call after a signal or a lack of kernel memory. A lost packet would leave the other process waiting
/// for the rest of the exchange.
fn retry(mut call: impl FnMut() -> nix::Result<usize>) -> nix::Result<usize> {
    loop {
        match call() {
            Err(Errno::EINTR) => {}
            Err(Errno::ENOBUFS | Errno::ENOMEM) => pause(RETRY_PAUSE),
            other => return other,
        }
    }
}

/// Sends the data that follows a [`Message::Store`].
pub fn send_data(fd: RawFd, data: &[u8]) -> Result<(), Status> {
    data.chunks(CHUNK).try_for_each(|chunk| send_message(fd, Message::Data, chunk))
}

/// Waits in the child for the supervisor's reply.
pub fn receive_reply(fd: RawFd) -> Result<(), Status> {
    let mut answer = [0; 4];
    match receive(fd, &mut answer, MsgFlags::empty()) {
        Ok(4) if u32::from_ne_bytes(answer) == Status::Ok.code() => Ok(()),
        Ok(4) => Err(Status::from_code(u32::from_ne_bytes(answer)).unwrap_or(Status::Library)),
        _ => Err(Status::Library),
    }
}

/// Sends the supervisor's reply. If that fails, it ends the connection, so that a waiting child gets an error.
pub fn send_reply(channel: &OwnedFd, result: Result<(), Status>) {
    let code = result.map_or_else(|error| error, |()| Status::Ok).code();
    if transmit(channel.as_raw_fd(), &code.to_ne_bytes()).is_err() {
        // A shutdown of a connected Unix socket cannot fail.
        let _done = shutdown(channel.as_raw_fd(), Shutdown::Write);
    }
}

/// The result of a non-blocking receive in the supervisor.
#[derive(Debug, PartialEq, Eq)]
pub enum Received {
    /// A packet: its kind and its body.
    Message(Message, Vec<u8>),
    /// No valid packet is available.
    Nothing,
    /// The other end is closed.
    End,
}

/// Receives the next packet without blocking.
pub fn try_receive(channel: &OwnedFd) -> Received {
    let mut packet = vec![0; 1 + CHUNK];
    let kinds = [
        Message::Start,
        Message::Stop,
        Message::Heartbeat,
        Message::Store,
        Message::Data,
        Message::Warn,
        Message::Failed,
    ];
    match receive(channel.as_raw_fd(), &mut packet, MsgFlags::MSG_DONTWAIT) {
        Ok(0) => Received::End,
        Ok(len) => match kinds.into_iter().find(|kind| *kind as u8 == packet[0]) {
            Some(kind) => Received::Message(kind, packet[1..len].to_vec()),
            None => Received::Nothing,
        },
        Err(Errno::EAGAIN) => Received::Nothing,
        Err(_) => Received::End,
    }
}

fn receive(fd: RawFd, into: &mut [u8], flags: MsgFlags) -> Result<usize, Errno> {
    retry(|| recv(fd, into, flags))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_arrive_complete_and_in_order() {
        let (parent, child) = pair().expect("a pair");
        let data = vec![7; CHUNK + 5];
        send_message(child.as_raw_fd(), Message::Store, &(data.len() as u64).to_ne_bytes())
            .expect("the socket has space");
        send_data(child.as_raw_fd(), &data).expect("the socket has space");
        send_bare(child.as_raw_fd(), Message::Heartbeat).expect("the socket has space");
        assert!(matches!(try_receive(&parent), Received::Message(Message::Store, length) if length.len() == 8));
        let mut got = Vec::new();
        while got.len() < data.len() {
            let Received::Message(Message::Data, chunk) = try_receive(&parent) else { panic!("not a Data packet") };
            got.extend(chunk);
        }
        assert_eq!((got, try_receive(&parent)), (data, Received::Message(Message::Heartbeat, Vec::new())));
        assert_eq!(try_receive(&parent), Received::Nothing);
        send_reply(&parent, Err(Status::NoMemory));
        assert_eq!(receive_reply(child.as_raw_fd()), Err(Status::NoMemory));
        // Shut the socket down instead of closing it, because a process that another test forks at this moment inherits
        // the descriptor and briefly keeps the socket open.
        nix::sys::socket::shutdown(child.as_raw_fd(), nix::sys::socket::Shutdown::Both).expect("it is connected");
        assert_eq!(try_receive(&parent), Received::End);
    }
}
