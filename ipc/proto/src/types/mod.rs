//! Typed requests, replies and configuration changes. Every IPC dialect (the native protocol, and the protocols of
//! corosync's and openais's libraries) decodes to and encodes from these.

mod confchg;
mod note;
mod reply;
mod request;

pub use confchg::{CpgConfchg, CpgMember, TotemConfchg};
pub use note::{Note, NOTE_MAX};
pub use reply::{Reply, ReplyBody};
pub use request::{Guarantee, IterationKind, Part, Payload, Request};
