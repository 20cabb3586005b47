//! The release of corosync that a program was built for.
//!
//! Under this one soname the callbacks changed, and nothing in a program tells which it has. Those of 2.4 are
//! the default; for the others the environment says it: `EVENSONG_VOTEQUORUM7_RELEASE=2.3.6`.

use evensong_connection::secure_env;

/// Which callbacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Two; the one for quorum gets the ring.
    Early,
    /// Three.
    Today,
}

/// What the environment says; `None` when that is no release with this library.
pub fn kind() -> Option<Kind> {
    of_release(&secure_env(c"EVENSONG_VOTEQUORUM7_RELEASE").unwrap_or_default())
}

fn of_release(release: &[u8]) -> Option<Kind> {
    match release {
        b"2.3.4" | b"2.3.5" | b"2.3.6" => Some(Kind::Early),
        b"" | b"2.4.0" | b"2.4.1" => Some(Kind::Today),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_has_one_kind_and_others_none() {
        let of = |release: &str| of_release(release.as_bytes());
        assert_eq!(
            [of("2.3.4"), of("2.3.6"), of("2.4.0"), of("")].map(|kind| kind == Some(Kind::Early)),
            [true, true, false, false]
        );
        assert_eq!([of("2.3.3"), of("2.4.2"), of("2.4"), of("x")], [None; 4]);
    }
}
