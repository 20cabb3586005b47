//! corosync's flow control with a fixed window. Only the simulator uses it, for the nodes that model corosync.

use super::{Bounds, Controller};

/// Sends up to `max_messages` frames per token visit, limited to `window_size` minus the token's `fcc`.
#[derive(Debug)]
pub struct FixedWindow;

impl Controller for FixedWindow {
    fn share(&self, _senders: u32, bounds: &Bounds) -> u32 {
        bounds.corosync.0
    }

    fn guaranteed(&self, _window_size: u32, _members: u32) -> u32 {
        0
    }

    /// corosync trusts the token's `fcc`. Over knet, evensong relies on that: it raises `fcc` to slow corosync down.
    /// The model therefore trusts `fcc` if its frames span many datagrams, as they do over knet, and the value is below
    /// the window.
    fn reconcile_fcc(&self, claimed: u32, observed: u32, bounds: &Bounds) -> u32 {
        if bounds.corosync.1 && claimed < bounds.window {
            claimed
        } else {
            observed
        }
    }
}
