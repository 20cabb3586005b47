//! The first stage: finds the file and turns its bytes into text. It knows no key.

pub mod blank;
pub mod encoding;
pub mod quote;
pub mod source;
