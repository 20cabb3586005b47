//! Support for the tests: all of `evensong-lab`, the recorded output of C clients, the library generations, and
//! the tools that check a running client.

pub mod checker;
pub mod expected;
pub mod generation;
pub mod text;

pub use evensong_lab::*;
