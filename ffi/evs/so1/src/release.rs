//! The release of openais that a program was built for.
//!
//! Under this one soname the callbacks changed twice, and nothing in a program tells which it has.
//! Those of the first releases are the default; for the others the environment says it:
//! `EVENSONG_EVS1_RELEASE=0.74`.

use evensong_connection::secure_env;

/// How callbacks name a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// `struct in_addr`
    InAddr,
    /// `struct evs_address *`
    Address,
    /// `unsigned int`
    NodeId,
}

/// What the environment says; `None` when that is no release with this library.
pub fn naming() -> Option<Naming> {
    match secure_env(c"EVENSONG_EVS1_RELEASE") {
        None => Some(Naming::InAddr),
        Some(release) => of_release(&release),
    }
}

fn of_release(release: &[u8]) -> Option<Naming> {
    match release {
        b"" | b"2005" | b"0.68" | b"0.69" | b"0.70.1" => Some(Naming::InAddr),
        b"0.70" | b"0.71" | b"0.72" | b"0.73" | b"0.74" => Some(Naming::Address),
        b"0.75" | b"0.76" | b"0.77" | b"0.78" => Some(Naming::NodeId),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_has_one_naming_and_others_none() {
        let of = |release: &str| of_release(release.as_bytes());
        assert_eq!([of("2005"), of("0.70.1")], [Some(Naming::InAddr); 2]);
        assert_eq!([of("0.70"), of("0.74")], [Some(Naming::Address); 2]);
        assert_eq!([of("0.75"), of("0.78")], [Some(Naming::NodeId); 2]);
        assert_eq!([of("0.80"), of("0.7"), of("0.74 "), of("x")], [None; 4]);
    }
}
