//! The handles for tokio.
//!
//! Sending, receiving and submitting updates run directly in the calling task. The rare calls that wait for the
//! daemon's answer run on tokio's blocking thread pool.

mod election;
mod group;
mod queries;
mod replica;

pub use self::election::AsyncElection;
pub use self::group::{AsyncGroup, AsyncWatch};
pub use self::queries::{AsyncDaemon, AsyncMap};
pub use self::replica::AsyncReplica;
use crate::{Error, Group, Result, Sender};

/// Runs a blocking call on tokio's blocking thread pool.
async fn unblock<T: Send + 'static>(call: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(call).await.map_err(refused)?
}

/// A guard that closes a group's connection when the guard is dropped. A blocking call outlives its cancelled future,
/// and would otherwise keep the process in the group.
struct Closer(Option<Sender>);

impl Drop for Closer {
    fn drop(&mut self) {
        self.0.iter().for_each(Sender::shut_down);
    }
}

/// Sends the join request, as [`Group::enter`] does. If the future is cancelled, the connection is closed.
async fn enter(group: Group, flags: u32) -> Result<Group> {
    let mut closer = Closer(Some(group.sender()));
    unblock(move || group.enter(flags)).await.inspect(|_| closer.0 = None)
}

fn refused(error: impl std::fmt::Display) -> Error {
    Error::Refused(error.to_string())
}
