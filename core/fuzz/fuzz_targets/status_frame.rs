//! The entry point for libFuzzer; the target itself is `entries/status_frame.rs`.
#![no_main]

#[path = "../entries/status_frame.rs"]
mod entry;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    entry::run(data);
});
