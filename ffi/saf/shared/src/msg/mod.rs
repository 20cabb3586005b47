//! The client side of the SA Forum message service: queues and limits.

pub mod group;
pub mod message;
pub mod types;

use std::any::TypeId;
use std::ffi::c_void;

use evensong_proto::saf::msg::{self, Attributes, Op, Thresholds, PRIORITIES};
use evensong_proto::saf::{self, Answer, Event, Kind, DATA_MAX};
use evensong_proto::Status;
use evensong_runtime::arguments::required;
use evensong_types::saais::*;

use crate::arguments::{ensure, negotiate, Version};
use crate::object::Object;
use crate::session::{self, Api, ApiId, Callback, Session};
use crate::{time, Result};
use types::{SaMsgLimitIdT::*, *};

pub const API: ApiId = TypeId::of::<Messages>;

#[derive(Default)]
struct Messages {
    callbacks: SaMsgCallbacksT,
    groups: group::Tracked,
}

impl Api for Messages {
    fn notify(&self, event: Event) -> Option<Callback> {
        match event {
            Event::MessageReceived { handle } => {
                let callback =
                    self.callbacks.saMsgMessageReceivedCallback.filter(|_| Object::get(API, handle).is_ok())?;
                // SAFETY: the client supplied the callback.
                Some(Box::new(move |_, _| unsafe { callback(handle) }))
            }
            Event::Group { name, group } => {
                self.groups.notify(self.callbacks.saMsgQueueGroupTrackCallback, &name, group)
            }
            _ => None,
        }
    }
}

pub fn initialize(callbacks: Option<&SaMsgCallbacksT>, version: Option<&mut SaVersionT>, own: Version) -> Result<u64> {
    negotiate(version, own)?;
    Session::open(Box::new(Messages { callbacks: callbacks.copied().unwrap_or_default(), ..Messages::default() }))
}

fn attributes(given: &SaMsgQueueCreationAttributesT) -> Result<Attributes> {
    ensure(given.creationFlags & !SA_MSG_QUEUE_PERSISTENT == 0, Status::BadFlags)?;
    let persistent = given.creationFlags != 0;
    // The retention time does not apply to a persistent queue, so a negative one is not an error there.
    let retention = if persistent { given.retentionTime.max(0) } else { given.retentionTime };
    Ok(Attributes { persistent, sizes: given.size.to_vec(), retention: time::duration(retention)? })
}

pub fn open(
    session: u64,
    name: &[u8],
    create: Option<&SaMsgQueueCreationAttributesT>,
    flags: u32,
    invocation: Option<SaInvocationT>,
) -> Result<u64> {
    let known = SA_MSG_QUEUE_CREATE | SA_MSG_QUEUE_RECEIVE_CALLBACK | SA_MSG_QUEUE_EMPTY;
    let queue = Object::new(API, session, flags, known)?;
    ensure(queue.has(SA_MSG_QUEUE_CREATE) == create.is_some(), Status::InvalidParam)?;
    let callbacks = queue.session.state::<Messages>()?.callbacks;
    let (notify, empty) = (queue.has(SA_MSG_QUEUE_RECEIVE_CALLBACK), queue.has(SA_MSG_QUEUE_EMPTY));
    ensure(!notify || callbacks.saMsgMessageReceivedCallback.is_some(), Status::Init)?;
    let create = create.map(attributes).transpose()?;
    let op = Op::Open { handle: queue.handle, name: name.into(), create, notify, empty };
    queue.open(op.into(), invocation, callbacks.saMsgQueueOpenCallback)
}

pub fn unlink(session: u64, name: &[u8]) -> Result {
    Session::get(API, session)?.run(saf::Op::Unlink { kind: Kind::Queue, name: name.into() })
}

fn by_priority<T: Copy>(values: &[T]) -> Result<[T; PRIORITIES]> {
    values.try_into().map_err(|_| Status::Library)
}

pub fn status(session: u64, name: &[u8]) -> Result<SaMsgQueueStatusT> {
    let Some(Answer::Queue { status }) = Session::get(API, session)?.call(Op::Status { name: name.into() })? else {
        return Err(Status::Library);
    };
    let (sizes, used) = (by_priority(&status.attributes.sizes)?, by_priority(&status.used)?);
    let messages = by_priority(&status.messages)?;
    Ok(SaMsgQueueStatusT {
        creationFlags: if status.attributes.persistent { SA_MSG_QUEUE_PERSISTENT } else { 0 },
        retentionTime: status.attributes.retention as SaTimeT,
        closeTime: status.closed_for.map_or(0, time::ago),
        saMsgQueueUsage: std::array::from_fn(|priority| SaMsgQueueUsageT {
            queueSize: sizes[priority],
            queueUsed: used[priority],
            numberOfMessages: messages[priority],
        }),
    })
}

pub fn set_thresholds(handle: u64, given: &SaMsgQueueThresholdsT) -> Result {
    let thresholds =
        Thresholds { reached: given.capacityReached.to_vec(), available: given.capacityAvailable.to_vec() };
    Object::get(API, handle)?.session.run(Op::SetThresholds { handle, thresholds })
}

pub fn thresholds(handle: u64) -> Result<SaMsgQueueThresholdsT> {
    let Some(Answer::Thresholds { thresholds }) = Object::get(API, handle)?.session.call(Op::Thresholds { handle })?
    else {
        return Err(Status::Library);
    };
    Ok(SaMsgQueueThresholdsT {
        capacityReached: by_priority(&thresholds.reached)?,
        capacityAvailable: by_priority(&thresholds.available)?,
    })
}

pub fn limit(session: u64, id: u32) -> Result<SaLimitValueT> {
    session::check(API, session)?;
    let limits = [
        (SA_MSG_MAX_PRIORITY_AREA_SIZE_ID, DATA_MAX as u64),
        (SA_MSG_MAX_QUEUE_SIZE_ID, msg::QUEUE_SIZE_MAX),
        (SA_MSG_MAX_NUM_QUEUES_ID, msg::QUEUES_MAX as u64),
        (SA_MSG_MAX_NUM_QUEUE_GROUPS_ID, msg::GROUPS_MAX as u64),
        (SA_MSG_MAX_NUM_QUEUES_PER_GROUP_ID, msg::GROUP_MEMBERS_MAX as u64),
        (SA_MSG_MAX_MESSAGE_SIZE_ID, DATA_MAX as u64),
        (SA_MSG_MAX_REPLY_SIZE_ID, DATA_MAX as u64),
    ];
    let (_, uint64Value) = limits.into_iter().find(|(known, _)| *known as u32 == id).ok_or(Status::InvalidParam)?;
    Ok(SaLimitValueT { uint64Value })
}

/// Releases memory that the library allocated for the client.
pub unsafe fn free(session: u64, memory: *mut c_void) -> Result {
    session::check(API, session)?;
    // SAFETY: the client returns what it got from `allocate`.
    unsafe { libc::free(required(memory)?) };
    Ok(())
}
