//! The evidence about other nodes: their answers, round trips and stalls, and what follows from them.
//!
//! Nothing here can reject a member or change the quorum. `monitor` and `decisions` read the evidence.

pub mod budget;
pub mod candidacy;
pub mod exchange;
pub mod pacer;
pub mod peers;
pub mod responses;
pub mod stall;
pub mod verdict;
