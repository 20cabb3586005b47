//! The decisions that depend on several parts. Each is a function that reads a `Situation` and changes nothing.
//!
//! | file | decides |
//! |---|---|
//! | `hosting` | which candidates this node's ring admits |
//! | `joining` | whether this node, as a candidate, makes promises to another ring and joins it |
//! | `merges` | whether this node follows a merge, and when a merge has failed |
//! | `reprieve` | whether the next ring waits for members that will probably be back at once |
//! | `rescue` | whether a ring that is losing its majority replaces the lost votes, and with which nodes |
//! | `routes` | what a join, a commit token or a merge-detect means to this node |
//! | `status` | what this node's status says |

pub mod hosting;
pub mod joining;
pub mod merges;
pub mod reprieve;
pub mod rescue;
pub mod routes;
pub mod status;
