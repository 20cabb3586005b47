//! The timers of SA Forum objects and their entries.

use evensong_proto::coded_struct;

coded_struct! {
    /// A retention or expiry timer. Each node runs it on its own clock, and the participant with the lowest node id
    /// announces its expiry.
    #[derive(Copy)]
    pub struct Timer {
        /// The expiry time on the local clock.
        pub at: u64,
        /// Identifies this start of the timer, and is the same on all nodes. An announcement with another stamp is
        /// ignored, because the timer was restarted meanwhile.
        pub stamp: u64,
    }
}
