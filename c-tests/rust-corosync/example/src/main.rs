//! The example program of the public crate rust-corosync. The test in `c-tests/tests/stack/rust.rs` extracts it from
//! the crate's documentation, and passes the path of the extracted file in `RUST_COROSYNC_EXAMPLE`.

include!(env!("RUST_COROSYNC_EXAMPLE"));
