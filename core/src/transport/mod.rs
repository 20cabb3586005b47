//! The rules between the node and a host's sockets, which are the same for all transports.
//!
//! The node assumes that frames leave in the order in which it sends them, and that a batch of frames is as likely to
//! arrive as single datagrams. A host's kernel can break both assumptions, and these rules restore them:
//!
//! - [`TokenGate`] makes a returning token wait for the frames that it has overtaken in this host. [`unsent`] decides
//!   which sockets count for that.
//! - [`OffloadGuard`] decides which frames may leave in GSO batches.
//!
//! The caller, which is the daemon or the simulator, shows every outgoing and incoming frame to both. It reports how
//! many bytes a socket holds and whether it has made a batch, and carries out the decisions.

mod headers;
mod offload;
pub mod outbox;
mod token_gate;
pub mod unsent;

pub use offload::OffloadGuard;
pub use outbox::{Outbox, RUN_BYTES};
pub use token_gate::{RingLimits, TokenGate};
