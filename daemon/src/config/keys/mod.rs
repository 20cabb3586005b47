//! The second stage: turns the text into a tree of sections and keys, and validates each key by itself.
//!
//! The parser belongs here because it needs `table`: the kind of a key decides whether `#` starts a comment, and
//! whether the value is secret.

pub mod parse;
pub mod secret;
mod spelling;
pub mod table;
pub mod tree;
pub mod validate;
pub mod value;
