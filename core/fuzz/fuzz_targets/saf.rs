//! The libFuzzer entry point of `entries/saf.rs`.
#![no_main]

#[path = "../entries/saf.rs"]
mod entry;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    entry::run(data);
});
