//! Queue groups, and tracking their members.

use evensong_proto::saf::clm::{JOINED, LEFT, NO_CHANGE};
use evensong_proto::saf::msg::{self, GroupMember, GroupView, Op};
use evensong_proto::saf::{self, Answer, Blob, Kind};
use evensong_proto::{fallible, Status};
use evensong_runtime::heap;
use evensong_types::saais::*;
use parking_lot::Mutex;

use super::types::{SaMsgQueueGroupChangesT::*, SaMsgQueueGroupPolicyT::*, *};
use super::{Messages, API};
use crate::arguments::c_name;
use crate::session::{Callback, Session};
use crate::tracking::{self, Listing};
use crate::Result;

/// The groups that a session tracks.
#[derive(Default)]
pub(super) struct Tracked(Mutex<Vec<(Blob, Listing)>>);

impl Tracked {
    fn get(&self, name: &[u8]) -> Option<Listing> {
        self.0.lock().iter().find(|(known, _)| **known == *name).map(|(_, listing)| *listing)
    }

    fn set(&self, name: &[u8], listing: Option<Listing>) {
        let mut groups = self.0.lock();
        groups.retain(|(known, _)| **known != *name);
        groups.extend(listing.map(|listing| (name.into(), listing)));
    }

    /// Builds the track callback for a group's member list. `group` is `None` if the group has been deleted.
    pub fn notify(
        &self,
        callback: SaMsgQueueGroupTrackCallbackT,
        name: &[u8],
        group: Option<GroupView>,
    ) -> Option<Callback> {
        let callback = callback?;
        // A member list in which nothing has changed is the reply to SA_TRACK_CURRENT.
        let is_current =
            group.as_ref().is_some_and(|group| group.members.iter().all(|member| member.change == NO_CHANGE));
        let listing = if is_current { Listing::All } else { self.get(name)? };
        let error = if group.is_some() { SaAisErrorT::SA_AIS_OK } else { SaAisErrorT::SA_AIS_ERR_NOT_EXIST };
        let group = group.unwrap_or(GroupView { policy: msg::ROUND_ROBIN, members: Vec::new() });
        let members = group.members.iter().filter(|member| member.change != LEFT).count() as u32;
        let (entries, error) = tracking::for_callback(entries(&group, listing), error);
        let (name, queueGroupPolicy) = (c_name(name), policy(&group));
        Some(Box::new(move |_, _| {
            let (numberOfItems, notification) = (entries.len() as u32, entries.as_ptr().cast_mut());
            let buffer = SaMsgQueueGroupNotificationBufferT { numberOfItems, notification, queueGroupPolicy };
            // SAFETY: the client's function; the name and the buffer outlive the call.
            unsafe { callback(&raw const name, &raw const buffer, members, error) };
        }))
    }
}

fn policy(group: &GroupView) -> SaMsgQueueGroupPolicyT {
    match group.policy {
        msg::LOCAL_ROUND_ROBIN => SA_MSG_QUEUE_GROUP_LOCAL_ROUND_ROBIN,
        msg::LOCAL_BEST_QUEUE => SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE,
        msg::BROADCAST => SA_MSG_QUEUE_GROUP_BROADCAST,
        _ => SA_MSG_QUEUE_GROUP_ROUND_ROBIN,
    }
}

fn entries(group: &GroupView, listing: Listing) -> Result<Vec<SaMsgQueueGroupNotificationT>> {
    let entry = |member: &GroupMember| SaMsgQueueGroupNotificationT {
        member: SaMsgQueueGroupMemberT { queueName: c_name(&member.name) },
        change: match member.change {
            JOINED => SA_MSG_QUEUE_GROUP_ADDED,
            LEFT => SA_MSG_QUEUE_GROUP_REMOVED,
            _ => SA_MSG_QUEUE_GROUP_NO_CHANGE,
        },
    };
    fallible::collect(group.members.iter().filter(|member| listing.includes(member.change)).map(entry))
}

pub fn create(session: u64, name: &[u8], policy: u32) -> Result {
    Session::get(API, session)?.run(Op::CreateGroup { name: name.into(), policy })
}

pub fn delete(session: u64, name: &[u8]) -> Result {
    Session::get(API, session)?.run(saf::Op::Unlink { kind: Kind::Group, name: name.into() })
}

pub fn insert(session: u64, group: &[u8], queue: &[u8]) -> Result {
    Session::get(API, session)?.run(Op::Insert { group: group.into(), queue: queue.into() })
}

pub fn remove(session: u64, group: &[u8], queue: &[u8]) -> Result {
    Session::get(API, session)?.run(Op::Remove { group: group.into(), queue: queue.into() })
}

pub unsafe fn track(
    session: u64,
    name: &[u8],
    flags: u8,
    buffer: Option<&mut SaMsgQueueGroupNotificationBufferT>,
) -> Result {
    let session = Session::get(API, session)?;
    let Messages { callbacks, groups } = session.state()?;
    let flags = tracking::Flags::parse(flags, buffer.is_some(), callbacks.saMsgQueueGroupTrackCallback.is_some())?;
    let (previous, changes) = (groups.get(name), flags.changes.is_some());
    heap::may_grow()?;
    fallible::reserve(&mut groups.0.lock(), 1)?;
    groups.set(name, flags.changes.or(previous));
    let op = Op::Track { group: name.into(), notify: flags.current_by_callback, changes };
    let answer = session.call(op).inspect_err(|_| groups.set(name, previous))?;
    let Some(buffer) = buffer.filter(|_| flags.current_in_buffer) else { return Ok(()) };
    let Some(Answer::Group { group }) = answer else { return Err(Status::Library) };
    buffer.queueGroupPolicy = policy(&group);
    let result = entries(&group, Listing::All).and_then(|entries| {
        // SAFETY: the client's buffer.
        unsafe { tracking::report(&mut buffer.notification, &mut buffer.numberOfItems, &entries) }
    });
    if result.is_err() && changes {
        groups.set(name, previous);
        if previous.is_none() {
            session.run(Op::StopTracking { group: name.into() })?;
        }
    }
    result
}

pub fn stop_tracking(session: u64, name: &[u8]) -> Result {
    let session = Session::get(API, session)?;
    session.state::<Messages>()?.groups.set(name, None);
    session.run(Op::StopTracking { group: name.into() })
}
