//! The object database of corosync 1 for C programs, as a view of today's configuration map: all that the
//! libraries with `confdb_*` do alike.
//!
//! Corosync 1 kept its configuration, and what it had to say of itself, in objects with keys, parts and
//! parents. All of that is in the map now, by names with dots (`view.rs` says where). So a library package
//! (`ffi/confdb/so4`, `ffi/cfg/so2`) has its widths and types, and the daemon knows nothing of objects.
//!
//! Objects go by numbers that mean the same on all connections of a process; 0 is the root. They are no
//! good in another process.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the
//! function answers through it, writable, for the time of the call. NULL is refused with
//! `CS_ERR_INVALID_PARAM` where an answer or an argument is needed.

#![allow(non_camel_case_types)]

mod calls;
mod changes;
mod connections;
mod notice;
mod objects;
mod store;
pub mod types;
mod view;
mod walks;

pub use calls::{
    adjust, bytes, create, destroy, key_create, key_delete, key_get, key_replace, name_of, parent_of, reload, Seen,
    OLD_MAX,
};
pub use changes::{track, untrack};
pub use notice::{handle_of, number_of, Confdb, Notices, State};
pub use objects::ROOT;
pub use view::Type;
pub use walks::{end_walk, find, iterate, next_key, start_keys, start_walk, Walks, Which, NOT_BEGUN};
