//! The entry point for libFuzzer; the target itself is `entries/knet_packet.rs`.
#![no_main]

#[path = "../entries/knet_packet.rs"]
mod entry;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    entry::run(data);
});
