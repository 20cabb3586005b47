//! The steps that form a ring. Only they move Totem to another state, and each tells fast membership what it has done.
//!
//! | step | does |
//! |---|---|
//! | [`Routing`] | passes a received join, commit token or merge-detect to the steps below |
//! | [`Gather`] | ends a ring, proposes the next one, and waits for its permit and for consensus |
//! | [`Commit`] | commits to the agreed ring, begins its recovery, and installs it |

mod commit;
mod gather;
mod joins;
mod routing;

pub use self::commit::Commit;
pub use self::gather::Gather;
pub use self::joins::{send_leave, send_merge_detect};
pub use self::routing::Routing;
