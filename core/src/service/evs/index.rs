//! An index from evs group to local clients. With it, a message costs one lookup for each group that it names, however
//! many groups the clients have joined.

use std::collections::BTreeMap;

use evensong_proto::ids::{ClientId, EvsGroup};

/// The list of recipients is deduplicated each time that it has grown by this many entries. That bounds its memory if
/// many groups have the same clients.
const DEDUP_EVERY: usize = 4096;

/// A client in a group, and how many times it has joined that group.
#[derive(Debug)]
struct Member {
    client: ClientId,
    times: usize,
}

/// All groups that any client is in.
#[derive(Debug, Default)]
pub struct Index(BTreeMap<EvsGroup, Vec<Member>>);

impl Index {
    /// Records a join. A client may join the same group repeatedly.
    pub fn add(&mut self, group: EvsGroup, client: ClientId) {
        let members = self.0.entry(group).or_default();
        match members.binary_search_by_key(&client, |member| member.client) {
            Ok(at) => members[at].times += 1,
            Err(at) => members.insert(at, Member { client, times: 1 }),
        }
    }

    /// Undoes one join. Returns false if the client is not in the group.
    pub fn remove(&mut self, group: &EvsGroup, client: ClientId) -> bool {
        let Some(members) = self.0.get_mut(group) else { return false };
        let Ok(at) = members.binary_search_by_key(&client, |member| member.client) else { return false };
        members[at].times -= 1;
        if members[at].times == 0 {
            members.remove(at);
        }
        if members.is_empty() {
            self.0.remove(group);
        }
        true
    }

    /// Appends to `into` the clients that are in any of the groups, each once and sorted.
    pub fn members(&self, groups: &[EvsGroup], into: &mut Vec<ClientId>) {
        let start = into.len();
        let mut deduplicated = start;
        for group in groups {
            into.extend(self.0.get(group).into_iter().flatten().map(|member| member.client));
            if into.len() - deduplicated > DEDUP_EVERY {
                sort_and_dedup(into, start);
                deduplicated = into.len();
            }
        }
        if groups.len() > 1 {
            sort_and_dedup(into, start);
        }
    }
}

/// Sorts `clients[start..]` and removes the duplicates in it.
fn sort_and_dedup(clients: &mut Vec<ClientId>, start: usize) {
    clients[start..].sort_unstable();
    let mut last = None;
    let mut at = 0;
    clients.retain(|client| {
        at += 1;
        at <= start || last.replace(*client) != Some(*client)
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(key: u16) -> EvsGroup {
        let mut group = EvsGroup([0; 32]);
        group.0[..2].copy_from_slice(&key.to_be_bytes());
        group
    }

    #[test]
    fn members_of_many_groups_come_once_and_in_order() {
        let mut index = Index::default();
        for client in (0..50).rev() {
            for key in 0..500 {
                index.add(group(key), ClientId(client));
            }
        }
        let groups: Vec<EvsGroup> = (0..1000).map(group).collect();
        let mut found = vec![ClientId(7)];
        index.members(&groups, &mut found);
        let expected: Vec<ClientId> = [7].into_iter().chain(0..50).map(ClientId).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn a_group_joined_twice_must_be_left_twice() {
        let mut index = Index::default();
        index.add(group(1), ClientId(3));
        index.add(group(1), ClientId(3));
        assert!(index.remove(&group(1), ClientId(3)) && !index.remove(&group(1), ClientId(4)));
        let mut found = Vec::new();
        index.members(&[group(1)], &mut found);
        assert_eq!(found, [ClientId(3)]);
        assert!(index.remove(&group(1), ClientId(3)) && !index.remove(&group(1), ClientId(3)));
        assert!(index.0.is_empty());
    }
}
