//! The knet transport: sockets, keys and compression around the *engine*, the knet state machine of the core.
//!
//! Outgoing frames go through `transport`, the engine and `transmit`. Incoming datagrams go through `receive` and the
//! engine. `sockets` binds the links, `settings` translates the configuration, and `messages` formats the log lines.
//! `transmit` uses `burst` to group packets, and `workers` to seal (encrypt and authenticate) them in parallel.

mod burst;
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
