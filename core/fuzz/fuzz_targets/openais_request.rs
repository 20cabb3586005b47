//! The entry point for libFuzzer. The target itself is `codec/fuzz.rs` in the daemon's openais IPC protocol.
#![no_main]

#[allow(dead_code)]
#[path = "../../../daemon/src/ipc/openais/codec/mod.rs"]
mod codec;
#[path = "../../../daemon/src/ipc/openais/codec/fuzz.rs"]
mod entry;

use codec::{cpg, evs, setup, shm, Headers, Library, EVENT_MAX, REQUEST_MAX};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    entry::run(data);
});
