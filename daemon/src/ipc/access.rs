//! Access control for clients. Allowed are root, group 0, the daemon's own user, and the users and groups in the
//! `uidgid` keys of cmap, which come from the configuration file or are set at run time.

use std::collections::BTreeSet;

use evensong_core::map::Map;
use evensong_proto::Value;
use nix::unistd::{geteuid, Gid, Uid};

/// The users and groups that the configuration files allow.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Additional users.
    pub users: BTreeSet<u32>,
    /// Additional groups.
    pub groups: BTreeSet<u32>,
}

/// Whether a peer with these credentials may connect.
pub fn may_connect(map: &Map, user: u32, group: u32) -> bool {
    // `uidgid.config.*` mirrors the configuration files and is read-only. Clients and operators set `uidgid.uid.*` and
    // `uidgid.gid.*` at run time.
    let listed = |what: &str, id: u32| {
        ["uidgid", "uidgid.config"].iter().any(|path| map.get(&format!("{path}.{what}.{id}")) == Some(&Value::U8(1)))
    };
    Uid::from_raw(user).is_root()
        || Gid::from_raw(group).as_raw() == 0
        || user == geteuid().as_raw()
        || listed("uid", user)
        || listed("gid", group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_users_need_a_uidgid_key() {
        const ID: u32 = 4_000_000_001;
        let mut map = Map::default();
        assert!(may_connect(&map, 0, 5) && may_connect(&map, geteuid().as_raw(), 77));
        assert!(!may_connect(&map, ID, ID));
        let mut set = |key: &str, value: u8| map.set(key, Value::U8(value)).expect("a good key");
        set("uidgid.gid.4000000001", 1);
        set("uidgid.config.uid.4000000002", 1);
        set("uidgid.uid.4000000003", 0);
        assert!(may_connect(&map, 9, ID) && may_connect(&map, ID + 1, 9) && !may_connect(&map, ID + 2, 9));
    }
}
