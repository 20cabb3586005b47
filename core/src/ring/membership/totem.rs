//! Totem's membership protocol, as corosync has it: gather, commit and recovery.
//!
//! These modules form the ring that the rest of `membership` has chosen. Only a classic gather chooses members itself.

mod commit;
pub mod gather;
mod lists;
pub mod negotiation;
mod origin;
pub mod round;
mod routing;
pub mod state;
