//! The knet transport.

pub mod compress;
pub mod crypto;
