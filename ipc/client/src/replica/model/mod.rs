//! The data that the upper floors exchange, with its encodings. It does no I/O and reads no clock.
//!
//! Members exchange the messages of `wire`, among them a `report` and an `image`. The protocol and the disk exchange
//! `work`. Both keep entries in a `log`, and call the application's state through `current`.

pub mod backoff;
pub mod barrier;
pub mod charter;
pub mod current;
pub mod image;
pub mod jobs;
pub mod log;
pub mod nodes;
pub mod register;
pub mod report;
pub mod stored;
pub mod wire;
pub mod work;
