//! The Availability Management Framework (AMF). evensong does not implement it, so this module has only the types of
//! its header.

pub mod types;
