//! The keys under which the loop's descriptors are registered with epoll.

use evensong_proto::ids::ClientId;
use nix::sys::epoll::{EpollEvent, EpollFlags};

/// A client's key is this bit combined with its id.
const CLIENT: u64 = 1 << 32;

/// The source of an epoll event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    Listener,
    Signals,
    Transport,
    Tasks,
    Sentinel,
    Clock,
    RunDir,
    Client(ClientId),
}

impl Key {
    /// The registration that reports these `flags` under this key.
    pub fn event(self, flags: EpollFlags) -> EpollEvent {
        let data = match self {
            Key::Listener => 0,
            Key::Signals => 1,
            Key::Transport => 2,
            Key::Tasks => 3,
            Key::Sentinel => 4,
            Key::Clock => 5,
            Key::RunDir => 6,
            Key::Client(id) => CLIENT | u64::from(id.0),
        };
        EpollEvent::new(flags, data)
    }

    /// The registration for a descriptor that has become readable.
    pub fn readable(self) -> EpollEvent {
        self.event(EpollFlags::EPOLLIN)
    }

    /// The key of an event that epoll has reported.
    #[inline]
    pub fn of(event: &EpollEvent) -> Key {
        match event.data() {
            0 => Key::Listener,
            1 => Key::Signals,
            2 => Key::Transport,
            3 => Key::Tasks,
            4 => Key::Sentinel,
            5 => Key::Clock,
            6 => Key::RunDir,
            data => Key::Client(ClientId(data as u32)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_comes_back_as_it_was_registered() {
        let fixed = [Key::Listener, Key::Signals, Key::Transport, Key::Tasks, Key::Sentinel, Key::Clock, Key::RunDir];
        let clients = [0, 6, u32::MAX].map(|id| Key::Client(ClientId(id)));
        for key in fixed.into_iter().chain(clients) {
            assert_eq!(Key::of(&key.readable()), key);
        }
    }
}
