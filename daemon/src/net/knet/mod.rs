//! The knet transport: sockets, keys and compression around the *engine*, the knet state machine of the core.
//!
//! Outgoing frames pass `transport`, the engine and `transmit`; incoming datagrams pass `receive` and the engine.
//! `sockets` binds the links, `crypto` implements the keys, `settings` translates the configuration, and `messages`
//! words the log lines. `transmit` groups packets with `burst`, and seals them in parallel with `workers`.

mod burst;
pub mod compress;
pub mod crypto;
mod messages;
mod receive;
mod settings;
mod sockets;
#[cfg(test)]
mod tests;
mod transmit;
mod transport;
mod workers;

pub(super) use transport::Knet;
