//! The cmap trackers of all clients. They are indexed by key, so that a change visits only the trackers that match it.

use std::collections::BTreeMap;

use evensong_proto::ids::ClientId;
use evensong_proto::Status;

/// `CMAP_TRACK_DELETE`.
pub const DELETE: u32 = 1;
/// `CMAP_TRACK_MODIFY`.
pub const MODIFY: u32 = 2;
/// `CMAP_TRACK_ADD`.
pub const ADD: u32 = 4;
/// `CMAP_TRACK_PREFIX`.
pub const PREFIX: u32 = 8;

/// The maximum number of trackers of one client. [`PER_NODE_MAX`] limits those of all clients together.
const PER_CLIENT_MAX: usize = 4096;
const PER_NODE_MAX: usize = 1 << 17;

/// One tracker of a key or a prefix.
#[derive(Clone, Copy, Debug)]
pub struct Tracker {
    pub client: ClientId,
    /// The id by which the client library identifies the tracker.
    pub mark: u64,
    pub map: u32,
    pub events: u32,
    /// Whether its statistics are read periodically, and changed values reported.
    pub polls: bool,
}

/// All trackers of a node.
#[derive(Debug, Default)]
pub struct Trackers {
    /// The trackers by map, key and rank. The rank gives corosync's order of notification: exact trackers, newest
    /// first, then prefixes, oldest first. A tracker of the empty prefix is ranked like an exact one.
    by_key: [BTreeMap<String, BTreeMap<i64, Tracker>>; 2],
    by_client: BTreeMap<ClientId, Vec<Location>>,
    count: usize,
    serial: i64,
}

#[derive(Debug)]
struct Location {
    mark: u64,
    map: u32,
    key: String,
    rank: i64,
}

impl Trackers {
    pub fn add(&mut self, key: String, tracker: Tracker) -> Result<(), Status> {
        if self.count >= PER_NODE_MAX || self.count_of(tracker.client) >= PER_CLIENT_MAX {
            return Err(Status::NoResources);
        }
        self.count += 1;
        self.serial += 1;
        let rank = if tracker.events & PREFIX != 0 && !key.is_empty() { self.serial } else { -self.serial };
        let Tracker { client, mark, map, .. } = tracker;
        self.by_key[map as usize].entry(key.clone()).or_default().insert(rank, tracker);
        self.by_client.entry(client).or_default().push(Location { mark, map, key, rank });
        Ok(())
    }

    pub fn remove(&mut self, client: ClientId, mark: u64) -> Result<(), Status> {
        let own = self.by_client.get_mut(&client).ok_or(Status::BadHandle)?;
        let location = own.swap_remove(own.iter().position(|other| other.mark == mark).ok_or(Status::BadHandle)?);
        self.unindex(&location);
        Ok(())
    }

    pub fn disconnect(&mut self, client: ClientId) {
        self.by_client.remove(&client).iter().flatten().for_each(|location| self.unindex(location));
    }

    fn unindex(&mut self, Location { map, key, rank, .. }: &Location) {
        let index = &mut self.by_key[*map as usize];
        if index.get_mut(key).is_some_and(|same| same.remove(rank).is_some() && same.is_empty()) {
            index.remove(key);
        }
        self.count -= 1;
    }

    pub fn count_of(&self, client: ClientId) -> usize {
        self.by_client.get(&client).map_or(0, Vec::len)
    }

    pub fn any_in(&self, map: u32) -> bool {
        !self.by_key[map as usize].is_empty()
    }

    /// The trackers that want one of `events` for `key`; those of longer keys come first.
    pub fn matching<'a>(&'a self, map: u32, key: &'a str, events: u32) -> impl Iterator<Item = &'a Tracker> {
        let prefixes = (0..=key.len()).rev().filter_map(move |len| key.get(..len));
        prefixes.flat_map(move |prefix| {
            let same = self.by_key[map as usize].get(prefix).into_iter().flat_map(BTreeMap::values);
            same.filter(move |tracker| tracker.events & events != 0 && (tracker.events & PREFIX != 0 || prefix == key))
        })
    }

    /// The keys and prefixes that must be read periodically, without duplicates.
    pub fn polled(&self, map: u32) -> impl Iterator<Item = &str> {
        let keys = self.by_key[map as usize].iter();
        keys.filter(|(_, same)| same.values().any(|tracker| tracker.polls)).map(|(key, _)| key.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracker(client: usize, mark: u64, events: u32) -> Tracker {
        Tracker { client: ClientId(client as u32), mark, map: 0, events, polls: false }
    }

    #[test]
    fn longer_keys_come_first_and_exact_trackers_before_prefixes() {
        let mut trackers = Trackers::default();
        let added = [("a", PREFIX), ("aä", PREFIX), ("aä", 0), ("aä", PREFIX), ("aä", 0), ("a", 0), ("", PREFIX)];
        for (mark, (key, prefix)) in (0..).zip(added) {
            assert_eq!(trackers.add(key.to_owned(), tracker(0, mark, ADD | prefix)), Ok(()));
        }
        assert_eq!(trackers.matching(0, "aä", ADD).map(|found| found.mark).collect::<Vec<_>>(), [4, 2, 1, 3, 0, 6]);
        assert_eq!(trackers.matching(0, "aä", DELETE).chain(trackers.matching(1, "aä", ADD)).count(), 0);
    }

    #[test]
    fn the_limits_are_free_again_after_removal() {
        let mut trackers = Trackers::default();
        let mut add = |client, mark| trackers.add("key".to_owned(), tracker(client, mark, ADD)).is_ok();
        let added = (0..40).map(|client| (0..5000).filter(|mark| add(client, *mark)).count());
        assert!(added.eq([4096; 32].into_iter().chain([0; 8])));
        assert_eq!([0, 0].map(|mark| trackers.remove(ClientId(0), mark)), [Ok(()), Err(Status::BadHandle)]);
        assert_eq!(trackers.add("key".to_owned(), tracker(39, 0, ADD)), Ok(()));
        (0..40).for_each(|client| trackers.disconnect(ClientId(client)));
        assert_eq!((trackers.any_in(0), trackers.count), (false, 0));
    }
}
