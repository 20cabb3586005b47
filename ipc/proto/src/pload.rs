//! Requests of pload clients.

use crate::coded;

coded! {
    /// What a program asks.
    pub enum Request {
        /// pload_start.
        0x0401 => Start {
            /// How many messages each node sends.
            count: u32,
            /// Bytes of each.
            size: u32,
        },
    }
}
