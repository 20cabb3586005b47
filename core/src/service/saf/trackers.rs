//! The local SA Forum sessions that track a queue group, and the notifications of its changes.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::saf::clm::{JOINED, LEFT};
use evensong_proto::saf::msg::{GroupMember, GroupView};
use evensong_proto::saf::{Blob, Event};
use evensong_proto::Status;

use super::outcome::{require, Effect};

/// For each tracked group, the members that were last reported and the sessions that track it.
#[derive(Debug, Default)]
pub struct Trackers(BTreeMap<Blob, (GroupView, BTreeSet<u64>)>);

impl Trackers {
    pub fn start(&mut self, session: u64, name: &Blob, view: &GroupView) {
        self.0.entry(name.clone()).or_insert_with(|| (view.clone(), BTreeSet::new())).1.insert(session);
    }

    pub fn stop(&mut self, session: u64, name: &Blob) -> Result<(), Status> {
        require(self.0.get_mut(name).is_some_and(|(_, sessions)| sessions.remove(&session)), Status::NotExist)
    }

    pub fn remove(&mut self, session: u64) {
        for (_, sessions) in self.0.values_mut() {
            sessions.remove(&session);
        }
    }

    /// Notifies the trackers of each group that has changed. `view` returns the members of a group, or `None` if
    /// the group has been deleted, which ends its tracking.
    pub fn update(&mut self, view: impl Fn(&Blob) -> Option<GroupView>, effects: &mut Vec<Effect>) {
        self.0.retain(|name, (known, sessions)| {
            let group = match view(name) {
                Some(current) if current == *known => return !sessions.is_empty(),
                Some(current) => Some(changes(&std::mem::replace(known, current.clone()), current)),
                None => None,
            };
            let event = || Event::Group { name: name.clone(), group: group.clone() };
            effects.extend(sessions.iter().map(|&session| Effect::Event { session, event: event() }));
            group.is_some()
        });
    }
}

fn changes(old: &GroupView, mut new: GroupView) -> GroupView {
    let left = old.members.iter().filter(|member| !new.members.contains(member));
    let left: Vec<_> = left.map(|member| GroupMember { change: LEFT, ..member.clone() }).collect();
    new.members.iter_mut().filter(|member| !old.members.contains(member)).for_each(|member| member.change = JOINED);
    new.members.extend(left);
    new
}
