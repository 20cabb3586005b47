//! Selects the callback ABI by the openais release that a client was built for.
//!
//! Upstream changed the callbacks twice without changing the soname `libevs.so.1`, and the library cannot detect which
//! form a client uses. The oldest form is the default. For the others, the user names the release in the environment,
//! as in `EVENSONG_EVS1_RELEASE=0.74`.

use evensong_connection::secure_env;

/// How callbacks identify a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// `struct in_addr`
    InAddr,
    /// `struct evs_address *`
    Address,
    /// `unsigned int`
    NodeId,
}

/// Reads `EVENSONG_EVS1_RELEASE`. Returns `Naming::InAddr` if the variable is unset or empty, and `None` if it has any
/// other value that is not a release with this soname.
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
    fn only_known_releases_select_a_naming() {
        let of = |release: &str| of_release(release.as_bytes());
        assert_eq!([of("2005"), of("0.70.1")], [Some(Naming::InAddr); 2]);
        assert_eq!([of("0.70"), of("0.74")], [Some(Naming::Address); 2]);
        assert_eq!([of("0.75"), of("0.78")], [Some(Naming::NodeId); 2]);
        assert_eq!([of("0.80"), of("0.7"), of("0.74 "), of("x")], [None; 4]);
    }
}
