//! The steps that all handshakes of this family share: reading the first frame, and refusing the peer.

use std::fmt::Display;
use std::io::{ErrorKind, Read};
use std::os::unix::net::UnixStream;

use evensong_proto::{Service, Status};

use super::channel::send;
use super::codec::{setup, Headers, Malformed};
use crate::ipc::listener::{Peer, Progress, Refusal};

/// Reads into `frame` until it has the `size` that its start calls for; `None` once it is complete.
pub fn receive(
    peer: &Peer,
    frame: &mut Vec<u8>,
    size: impl Fn(&[u8]) -> Result<usize, Malformed>,
) -> Result<Option<Progress>, Refusal> {
    let malformed = |error| refusal(peer, Status::Library, error);
    while let missing @ 1.. = size(frame).map_err(malformed)? - frame.len() {
        match (&peer.stream).take(missing as u64).read_to_end(frame) {
            Ok(1..) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Some(Progress::Waiting)),
            _ if frame.is_empty() => return Ok(Some(Progress::Ended(None))),
            _ => return Err(malformed(Malformed::Handshake)),
        }
    }
    Ok(None)
}

pub fn service(peer: &Peer, headers: Headers, id: u32) -> Result<Service, Refusal> {
    let reason = || format!("service {id} is not supported, only evs and cpg are; link the client dynamically");
    setup::service(headers, id).ok_or_else(|| refusal(peer, Status::NotSupported, reason()))
}

pub fn refusal(peer: &Peer, status: Status, reason: impl Display) -> Refusal {
    let pid = peer.credentials.pid();
    Refusal { status, text: Some(format!("Process {pid} (openais or corosync 1 library) refused: {reason}")) }
}

pub fn refuse(stream: &UnixStream, status: Status) {
    let _peer_may_be_gone = send(stream, &setup::rejected(status));
}

/// Ends a step of a handshake, and sends its refusal, if any.
pub fn conclude(peer: &Peer, step: Result<Progress, Refusal>) -> Progress {
    step.unwrap_or_else(|refusal| {
        refuse(&peer.stream, refusal.status);
        Progress::Ended(refusal.text)
    })
}
