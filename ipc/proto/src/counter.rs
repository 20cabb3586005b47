//! Requests and answers of the test-only example service, a replicated counter.

use crate::coded;

coded! {
    /// A client's request.
    pub enum Request {
        /// Adds to the counter on all members.
        0x3f01 => Add {
            /// The increment.
            amount: u64,
        },
        /// Reads the local replica.
        0x3f02 => Get,
    }
}

coded! {
    /// The answer to a request.
    pub enum Answer {
        /// The local replica.
        1 => Total {
            /// Its value.
            total: u64,
        },
    }
}
