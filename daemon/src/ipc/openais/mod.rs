//! The protocols of openais and of corosync up to 1.4, for evs and cpg clients that are linked statically.
//!
//! In this module a *frame* is one IPC request, reply or event, not a Totem frame. All releases have the same kind of
//! frames (`codec`), which `session` translates to and from the node's types. From openais 0.80.6 they travel through
//! shared memory (`shm`). In earlier releases, a client has two sockets, one for synchronous calls and one for events:
//! `handshake` pairs them, `channel` buffers the data of a socket, and `connection` offers the pair to the IPC server.

mod channel;
mod codec;
mod connection;
mod handshake;
mod outbox;
mod refusal;
mod session;
mod shm;

use std::path::Path;

use handshake::{Openais, Protocol};

use super::fault::Fault;
use super::listener::{bind_abstract, Listener};
use crate::log::{self, Subsystem};

/// Listens on the abstract sockets. If `cpg_flow_control` is true, socket-based cpg clients are taken to be of openais
/// 0.80.2 or later instead of 0.78 to 0.80.1.
pub fn listen(run_dir: &Path, cpg_flow_control: bool) -> impl Iterator<Item = Listener> {
    let registry = shm::Registry::recover(run_dir);
    let sockets = [
        ("libais.socket", "openais", Protocol::Openais { cpg_flow_control }),
        ("libcorosync.socket", "corosync 0.92", Protocol::Openais { cpg_flow_control: true }),
        ("corosync.ipc", "corosync 1", Protocol::Corosync1),
    ];
    sockets
        .into_iter()
        .filter_map(move |(name, release, protocol)| bind(name, release, Openais::new(protocol, registry.clone())))
}

fn bind(name: &str, release: &str, dialect: Openais) -> Option<Listener> {
    let socket = bind_abstract(name).inspect_err(|error| {
        log::warning!(
            Subsystem::Main,
            "Cannot listen on the abstract socket {name}: {error}. Statically linked {release} clients will not reach \
             this daemon. Stop the process that holds the name (ss -xlp) and restart, or set evensong.foreign_ipc to no"
        );
    });
    Some(Listener { socket: socket.ok()?, dialect: Box::new(dialect), path: None })
}

impl From<codec::Malformed> for Fault {
    fn from(error: codec::Malformed) -> Fault {
        Fault::invalid(format!("protocol error: {error}"))
    }
}

impl From<codec::Overflow> for Fault {
    fn from(error: codec::Overflow) -> Fault {
        Fault::slow(format!("{error}; link the client dynamically"))
    }
}
