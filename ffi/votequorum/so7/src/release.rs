//! Selects the callback ABI by the corosync release that a client was built for.
//!
//! Upstream changed the callbacks without changing the soname `libvotequorum.so.7`, and the library cannot detect which
//! form a client uses. The form of corosync 2.4 is the default. For the older one, the user names the release in the
//! environment, as in `EVENSONG_VOTEQUORUM7_RELEASE=2.3.6`.

use evensong_connection::secure_env;

/// The layout of `votequorum_callbacks_t`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Corosync 2.3.4 to 2.3.6: two callbacks, and the quorum callback receives the ring id.
    Early,
    /// Corosync 2.4: three callbacks.
    Current,
}

/// Reads `EVENSONG_VOTEQUORUM7_RELEASE`. Returns `Kind::Current` if the variable is unset or empty, and `None` if it
/// has any other value that is not a release with this soname.
pub fn kind() -> Option<Kind> {
    of_release(&secure_env(c"EVENSONG_VOTEQUORUM7_RELEASE").unwrap_or_default())
}

fn of_release(release: &[u8]) -> Option<Kind> {
    match release {
        b"2.3.4" | b"2.3.5" | b"2.3.6" => Some(Kind::Early),
        b"" | b"2.4.0" | b"2.4.1" => Some(Kind::Current),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_releases_select_a_kind() {
        let of = |release: &str| of_release(release.as_bytes());
        assert_eq!(
            [of("2.3.4"), of("2.3.6"), of("2.4.0"), of("")].map(|kind| kind == Some(Kind::Early)),
            [true, true, false, false]
        );
        assert_eq!([of("2.3.3"), of("2.4.2"), of("2.4"), of("x")], [None; 4]);
    }
}
