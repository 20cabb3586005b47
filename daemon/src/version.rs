//! The version that identifies a build.

/// The version of the calling package, with the commit that `make` has passed in `EVENSONG_COMMIT`.
///
/// It is a macro that only the binaries expand, so that a new commit recompiles no library crate.
#[macro_export]
macro_rules! version {
    () => {
        match option_env!("EVENSONG_COMMIT") {
            Some(commit) if !commit.is_empty() => format!("{}+{commit}", env!("CARGO_PKG_VERSION")),
            _ => env!("CARGO_PKG_VERSION").to_owned(),
        }
    };
}
