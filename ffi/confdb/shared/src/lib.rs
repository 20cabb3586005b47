//! The object database (confdb) of corosync 1 for C clients, emulated on top of cmap. All libraries that export
//! `confdb_*` functions share this implementation.
//!
//! Corosync 1 kept its configuration and statistics in a tree of objects with keys. The daemon has only cmap's dotted
//! key names and knows nothing of objects; `view.rs` describes the mapping. The library packages (`ffi/confdb/so4`,
//! `ffi/cfg/so2`) add the C entry points and types.
//!
//! Objects are identified by numbers, and 0 is the root. A number is valid on all connections of the process, but not
//! in another process.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. NULL in place of a required pointer gives `CS_ERR_INVALID_PARAM`.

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
    adjust, bytes, create, destroy, key_create, key_delete, key_get, key_replace, name_of, parent_of, reload,
    ClientValue, OLD_MAX,
};
pub use changes::{track, untrack};
pub use notice::{handle_of, number_of, Confdb, NoticeCall, State};
pub use objects::ROOT;
pub use view::Type;
pub use walks::{end_walk, find, iterate, next_key, start_keys, start_walk, Walks, Which, NOT_BEGUN};
