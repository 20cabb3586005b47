//! The socket between the watching parent and its child, and what goes over it.
//!
//! Every message is one packet, so that a sign of life can be sent at any moment, also from a signal
//! handler, between the packets of another thread's message. A packet starts with its kind, one byte;
//! an answer is a `cs_error_t` of four.

use std::os::fd::{AsRawFd, OwnedFd, RawFd};

use evensong_proto::Status;
use nix::errno::Errno;
use nix::sys::socket::{recv, send, socketpair, AddressFamily, MsgFlags, SockFlag, SockType};

/// Most bytes of data in one packet.
const CHUNK: usize = 32 * 1024;

/// What a child says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Word {
    /// Signs are due from now on. Answered.
    Start = 1,
    /// No more. Answered.
    Stop = 2,
    /// A sign of life.
    Sign = 3,
    /// Data to keep: their length, 8 bytes. The data follow. Answered.
    Store = 4,
    /// A piece of data.
    Data = 5,
    /// The signal that comes before the end, 4 bytes. Answered.
    Warn = 6,
    /// It has failed.
    Failed = 7,
}

/// A pair of ends: the parent's, the child's.
pub fn pair() -> Result<(OwnedFd, OwnedFd), Status> {
    socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC).map_err(|_| Status::Library)
}

/// Sends a packet; waits for room.
pub fn say(fd: RawFd, word: Word, body: &[u8]) -> Result<(), Status> {
    let mut packet = [0; 1 + CHUNK];
    packet[0] = word as u8;
    packet[1..=body.len()].copy_from_slice(body);
    transmit(fd, &packet[..=body.len()])
}

/// Sends a word that has no body. Calls nothing that a signal handler may not.
pub fn say_only(fd: RawFd, word: Word) -> Result<(), Status> {
    transmit(fd, &[word as u8])
}

fn transmit(fd: RawFd, packet: &[u8]) -> Result<(), Status> {
    loop {
        match send(fd, packet, MsgFlags::MSG_NOSIGNAL) {
            Ok(_) => return Ok(()),
            Err(Errno::EINTR) => {}
            Err(_) => return Err(Status::Library),
        }
    }
}

/// Data behind a [`Word::Store`].
pub fn say_data(fd: RawFd, data: &[u8]) -> Result<(), Status> {
    data.chunks(CHUNK).try_for_each(|chunk| say(fd, Word::Data, chunk))
}

/// The child waits for an answer.
pub fn hear_answer(fd: RawFd) -> Result<(), Status> {
    let mut answer = [0; 4];
    match receive(fd, &mut answer, MsgFlags::empty()) {
        Ok(4) if u32::from_ne_bytes(answer) == Status::Ok.code() => Ok(()),
        Ok(4) => Err(Status::from_code(u32::from_ne_bytes(answer)).unwrap_or(Status::Library)),
        _ => Err(Status::Library),
    }
}

/// The parent answers. A child that is gone does not mind.
pub fn answer(line: &OwnedFd, result: Result<(), Status>) {
    let code = result.map_or_else(|error| error, |()| Status::Ok).code();
    let _gone = transmit(line.as_raw_fd(), &code.to_ne_bytes());
}

/// What the parent heard.
#[derive(Debug, PartialEq, Eq)]
pub enum Heard {
    /// A word with what belongs to it.
    Word(Word, Vec<u8>),
    /// Nothing just now.
    Nothing,
    /// The other end is closed.
    End,
}

/// The next packet, if there is one.
pub fn hear(line: &OwnedFd) -> Heard {
    let mut packet = vec![0; 1 + CHUNK];
    let words = [Word::Start, Word::Stop, Word::Sign, Word::Store, Word::Data, Word::Warn, Word::Failed];
    match receive(line.as_raw_fd(), &mut packet, MsgFlags::MSG_DONTWAIT) {
        Ok(0) => Heard::End,
        Ok(len) => match words.into_iter().find(|word| *word as u8 == packet[0]) {
            Some(word) => Heard::Word(word, packet[1..len].to_vec()),
            None => Heard::Nothing,
        },
        Err(Errno::EAGAIN) => Heard::Nothing,
        Err(_) => Heard::End,
    }
}

fn receive(fd: RawFd, into: &mut [u8], flags: MsgFlags) -> Result<usize, Errno> {
    loop {
        match recv(fd, into, flags) {
            Err(Errno::EINTR) => {}
            other => return other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_arrive_whole_and_in_order() {
        let (parent, child) = pair().expect("a pair");
        let data = vec![7; CHUNK + 5];
        say(child.as_raw_fd(), Word::Store, &(data.len() as u64).to_ne_bytes()).expect("room");
        say_data(child.as_raw_fd(), &data).expect("room");
        say_only(child.as_raw_fd(), Word::Sign).expect("room");
        assert!(matches!(hear(&parent), Heard::Word(Word::Store, length) if length.len() == 8));
        let mut got = Vec::new();
        while got.len() < data.len() {
            let Heard::Word(Word::Data, chunk) = hear(&parent) else { panic!("data") };
            got.extend(chunk);
        }
        assert_eq!((got, hear(&parent)), (data, Heard::Word(Word::Sign, Vec::new())));
        assert_eq!(hear(&parent), Heard::Nothing);
        answer(&parent, Err(Status::NoMemory));
        assert_eq!(hear_answer(child.as_raw_fd()), Err(Status::NoMemory));
        // Not only closed: a process that another test starts at this moment has the descriptor for a while.
        nix::sys::socket::shutdown(child.as_raw_fd(), nix::sys::socket::Shutdown::Both).expect("it is connected");
        assert_eq!(hear(&parent), Heard::End);
    }
}
