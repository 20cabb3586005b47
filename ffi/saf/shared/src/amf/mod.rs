//! Availability management. It is not served, so there are only the types of its header.

pub mod types;
