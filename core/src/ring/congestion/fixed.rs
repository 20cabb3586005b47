//! corosync's flow control, for the simulator's stand-in.

use super::{Bounds, Controller};

/// Sends up to `max_messages` frames of what the token's count leaves of `window_size`.
#[derive(Debug)]
pub struct FixedWindow;

impl Controller for FixedWindow {
    fn share(&self, _senders: u32, bounds: &Bounds) -> u32 {
        bounds.corosync.0
    }

    fn guaranteed(&self, _window_size: u32, _members: u32) -> u32 {
        0
    }

    /// corosync trusts the count, which backpressure over knet relies on.
    fn reconcile_fcc(&self, claimed: u32, observed: u32, bounds: &Bounds) -> u32 {
        if bounds.corosync.1 && claimed < bounds.window {
            claimed
        } else {
            observed
        }
    }
}
