//! The client side of the SA Forum checkpoint service: checkpoints and their sections. `lax.rs` explains the more
//! permissive rules of `libSaCkpt.so.1`, and the widened attributes that implement them.

pub mod iteration;
mod lax;
pub mod types;
pub mod vector;

use std::any::TypeId;

use evensong_proto::saf::ckpt::{
    Attributes, Expiry, Op, ACTIVE_REPLICA, ACTIVE_REPLICA_WEAK, ALL_REPLICAS, COLLOCATED,
};
use evensong_proto::saf::{self, Answer, Blob, Kind, DATA_MAX, FOREVER};
use evensong_proto::Status;
use evensong_types::saais::*;

use crate::arguments::{allocate, array, ensure, input, negotiate};
use crate::object::Object;
use crate::session::{Api, ApiId, Session};
use crate::{time, Result, Rules};
use types::*;

pub const API: ApiId = TypeId::of::<SaCkptCallbacksT>;

impl Api for SaCkptCallbacksT {
    fn release(&self, is_closed: &dyn Fn(&Object) -> bool) {
        iteration::release(is_closed);
        lax::release(is_closed);
    }
}

pub fn initialize(callbacks: Option<&SaCkptCallbacksT>, version: Option<&mut SaVersionT>) -> Result<u64> {
    negotiate(version, (b'B', 1, 1))?;
    Session::open(Box::new(callbacks.copied().unwrap_or_default()))
}

/// Runs an operation on an open checkpoint. All operations except status and read need write access.
fn call(handle: u64, mut op: Op) -> Result<Option<Answer>> {
    let checkpoint = Object::get(API, handle)?;
    ensure(
        checkpoint.has(SA_CKPT_CHECKPOINT_WRITE) || matches!(op, Op::Status { .. } | Op::Read { .. }),
        Status::Access,
    )?;
    if let Some(attributes) = lax::attributes(handle) {
        lax::adapt(&mut op, &attributes)?;
    }
    checkpoint.session.call(op)
}

pub fn open(
    session: u64,
    name: &[u8],
    attributes: Option<&SaCkptCheckpointCreationAttributesT>,
    flags: u32,
    invocation: Option<SaInvocationT>,
    rules: Rules,
) -> Result<u64> {
    let known = SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE | SA_CKPT_CHECKPOINT_CREATE;
    let object = Object::new(API, session, flags, known)?;
    ensure(object.has(SA_CKPT_CHECKPOINT_CREATE) == attributes.is_some(), Status::InvalidParam)?;
    let create = attributes.map(|attributes| {
        // Apart from `COLLOCATED`, exactly one flag must be set: the one that selects how replicas are updated.
        let update = attributes.creationFlags & !COLLOCATED;
        ensure(matches!(update, ALL_REPLICAS | ACTIVE_REPLICA | ACTIVE_REPLICA_WEAK), Status::InvalidParam)?;
        time::duration(attributes.retentionDuration).map(|retention| Attributes {
            flags: attributes.creationFlags,
            size: attributes.checkpointSize,
            retention,
            max_sections: attributes.maxSections,
            max_section_size: attributes.maxSectionSize,
            max_id_size: attributes.maxSectionIdSize,
        })
    });
    let (handle, is_lax, plain) = (object.handle, rules == Rules::Lax, create.transpose()?);
    let widened = plain.as_ref().map(lax::widen).transpose()?;
    // `own` holds the attributes in the encoding (widened or plain) with which this soname creates checkpoints.
    let (own, other) = if is_lax { (widened, plain) } else { (plain, widened) };
    // Under the lax rules, even a reader may have to create the default section, so it opens the checkpoint for
    // writing. `call` enforces the access mode that the client requested.
    let (read, write) = (object.has(SA_CKPT_CHECKPOINT_READ), object.has(SA_CKPT_CHECKPOINT_WRITE) || is_lax);
    let name = Blob::from(name);
    let op = move |create| Op::Open { handle, name: name.clone(), read, write, create };
    let callback = object.session.state::<SaCkptCallbacksT>()?.saCkptCheckpointOpenCallback;
    object.open_then(op(own).into(), invocation, callback, move |object, result| {
        match result {
            // A library of another soname may have created the checkpoint with the same attributes in the other
            // encoding (widened or plain), so retry with that.
            Err(Status::Exist) => object.session.run(op(other.clone()))?,
            result => result?,
        }
        if is_lax {
            lax::register(object).or_else(|error| object.session.run(saf::Op::Close { handle }).and(Err(error)))?;
        }
        Ok(())
    })
}

pub fn unlink(session: u64, name: &[u8]) -> Result {
    Session::get(API, session)?.run(saf::Op::Unlink { kind: Kind::Checkpoint, name: name.into() })
}

pub fn set_active_replica(handle: u64) -> Result {
    call(handle, Op::SetActiveReplica { handle }).map(drop)
}

pub fn status(handle: u64) -> Result<SaCkptCheckpointDescriptorT> {
    let Some(Answer::Checkpoint { attributes, sections, bytes }) = call(handle, Op::Status { handle })? else {
        return Err(Status::Library);
    };
    let restored = lax::restore(&attributes);
    // Do not count the section that widening has added.
    let sections = sections.saturating_sub(restored.as_ref().is_some_and(lax::has_reserved_section).into());
    let attributes = restored.unwrap_or(attributes);
    Ok(SaCkptCheckpointDescriptorT {
        checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT {
            creationFlags: attributes.flags,
            checkpointSize: attributes.size,
            retentionDuration: attributes.retention as SaTimeT,
            maxSections: attributes.max_sections,
            maxSectionSize: attributes.max_section_size,
            maxSectionIdSize: attributes.max_id_size,
        },
        numberOfSections: sections,
        memoryUsed: bytes.try_into().unwrap_or(u32::MAX),
    })
}

pub fn synchronize(handle: u64, timeout: SaTimeT) -> Result {
    Object::get(API, handle)?;
    time::nonzero_timeout(timeout)?;
    call(handle, Op::Synchronize { handle }).map(drop)
}

pub fn synchronize_async(handle: u64, invocation: SaInvocationT) -> Result {
    let object = Object::get(API, handle)?;
    ensure(object.has(SA_CKPT_CHECKPOINT_WRITE), Status::Access)?;
    let callback = object.session.state::<SaCkptCallbacksT>()?.saCkptCheckpointSynchronizeCallback;
    object.session.submit_for(Op::Synchronize { handle }.into(), callback, invocation)
}

pub unsafe fn section_id<'a>(id: *const SaCkptSectionIdT) -> Result<&'a [u8]> {
    // SAFETY: the client passes NULL or valid pointers.
    unsafe { input(id).and_then(|id| array(id.id, id.idLen.into())) }
}

/// Converts an expiration time. A negative time means "never", because openais reads it as an unsigned number, which
/// lies in the far future. The value 0xffffffff also means "never", because openais's benchmarks pass it with that
/// meaning.
fn expiry(time: SaTimeT) -> Expiry {
    match time {
        ..0 | 0xffff_ffff | SaTimeT::MAX => Expiry { time: SaTimeT::MAX, after: FOREVER },
        _ => Expiry { time, after: (time - time::now()).max(0) as u64 },
    }
}

fn payload(data: &[u8]) -> Result<Blob> {
    ensure(data.len() <= DATA_MAX, Status::NoResources)?;
    Blob::try_copy(data)
}

/// Creates a section. A section id whose `id` pointer is NULL asks the daemon to generate an id, which is then stored
/// in the client's structure.
pub unsafe fn create_section(handle: u64, attributes: &SaCkptSectionCreationAttributesT, data: &[u8]) -> Result {
    // SAFETY: the client passes NULL or valid pointers.
    let (id, generate) = unsafe { (section_id(attributes.sectionId)?, input(attributes.sectionId)?.id.is_null()) };
    let (id, expiry) = ((!generate).then(|| Blob::try_copy(id)).transpose()?, expiry(attributes.expirationTime));
    let answer = call(handle, Op::Create { handle, id, expiry, time: time::now(), data: payload(data)? })?;
    if let (true, Some(Answer::SectionId { id })) = (generate, answer) {
        // SAFETY: the client's structure, which was read above.
        unsafe { attributes.sectionId.write(SaCkptSectionIdT { idLen: id.len() as u16, id: allocate(&id)? }) };
    }
    Ok(())
}

pub fn delete_section(handle: u64, id: &[u8]) -> Result {
    call(handle, Op::Delete { handle, id: Blob::try_copy(id)? }).map(drop)
}

pub fn set_expiry(handle: u64, id: &[u8], time: SaTimeT) -> Result {
    call(handle, Op::SetExpiry { handle, id: Blob::try_copy(id)?, expiry: expiry(time) }).map(drop)
}

pub fn overwrite(handle: u64, id: &[u8], data: &[u8]) -> Result {
    call(handle, Op::Overwrite { handle, id: Blob::try_copy(id)?, time: time::now(), data: payload(data)? }).map(drop)
}
