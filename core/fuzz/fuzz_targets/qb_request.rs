//! The entry point for libFuzzer. The target itself is `codec/fuzz.rs` in the daemon's libqb IPC protocol.
#![no_main]

#[allow(dead_code)]
#[path = "../../../daemon/src/ipc/qb/codec/mod.rs"]
mod codec;
#[path = "../../../daemon/src/ipc/qb/codec/fuzz.rs"]
mod entry;

use codec::{cpg, setup, Action, Codec, Message, SERVICES};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    entry::run(data);
});
