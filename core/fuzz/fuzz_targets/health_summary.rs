//! The entry point for libFuzzer. The target itself is `health/fuzz.rs` in the daemon.
//!
//! Building the whole daemon with instrumentation would take minutes, so only the pure modules are compiled here.
#![no_main]

#[allow(dead_code, unused_imports)]
#[path = "../../../daemon/src/health"]
mod health {
    pub mod diagnosis;
    pub mod fuzz;
    mod overload;
    mod replicas;
    mod roster;
    mod summary;
}

/// The one item that the diagnosis takes from the transports.
#[allow(dead_code)]
mod net {
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum TransportKind {
        #[default]
        Knet,
        Udp,
        Udpu,
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    health::fuzz::run(data);
});
