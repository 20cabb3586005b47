//! Support for the tests: all of `evensong-lab`, the recorded output of C clients, and the library generations.

pub mod expected;
pub mod generation;
pub mod text;

pub use evensong_lab::*;
