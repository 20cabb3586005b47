//! The refusals that the handshakes over sockets and over shared memory have in common.

use std::fmt::Display;
use std::io;

use evensong_proto::{Service, Status};

use super::codec::{setup, Headers};
use crate::failures::{self, Operation};
use crate::ipc::listener::{Peer, Refusal};
use crate::ipc::shared::is_closed;

pub fn supported_service(peer: &Peer, headers: Headers, id: u32) -> Result<Service, Refusal> {
    let reason = || format!("service {id} is not supported, only evs and cpg are; link the client dynamically");
    setup::service(headers, id).ok_or_else(|| refusal(peer, Status::NotSupported, reason()))
}

/// The refusal after a failed system call.
pub fn failure(peer: &Peer, error: &io::Error) -> Refusal {
    if !is_closed(error) {
        failures::record(Operation::Accept, error);
    }
    refusal(peer, Status::NoResources, error)
}

pub fn refusal(peer: &Peer, status: Status, reason: impl Display) -> Refusal {
    let pid = peer.credentials.pid();
    Refusal { status, text: Some(format!("Process {pid} (openais or corosync 1 library) refused: {reason}")) }
}
