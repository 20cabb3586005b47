//! Requests to pload, corosync's built-in load generator.

use crate::coded;

coded! {
    /// A client's request.
    pub enum Request {
        /// pload_start.
        0x0401 => Start {
            /// How many messages each node sends.
            count: u32,
            /// The size of each message in bytes.
            size: u32,
        },
    }
}
