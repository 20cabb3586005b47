//! The interface through which the inbound path calls the event loop.

use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::time::Instant;

use super::burst::Submitted;
use super::server::Server;

/// The event loop's part in executing a request.
pub trait Router {
    /// Drains the node's outputs.
    fn route(&mut self, node: &mut Node, server: &mut Server, submitted: Submitted<'_>);

    /// Returns an input for the node that updates the statistics whose keys start with `prefix`.
    fn refresh_stats(&mut self, prefix: &str, node: &mut Node, server: &mut Server, now: Instant) -> Input;
}
