//! Who may connect: root, the daemon's own user, and whom keys below `uidgid` in the configuration
//! map let in, from the file or set while the daemon runs.

use std::collections::BTreeSet;

use evensong_core::map::Map;
use evensong_proto::Value;
use nix::unistd::{geteuid, Gid, Uid};

/// The users and groups that a file lets in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Additional users.
    pub users: BTreeSet<u32>,
    /// Additional groups.
    pub groups: BTreeSet<u32>,
}

/// Whether a peer with these credentials may connect.
pub fn may_connect(map: &Map, user: u32, group: u32) -> bool {
    // The keys of the file are for reading, the others for programs and operators.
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
    fn strangers_need_a_key() {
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
