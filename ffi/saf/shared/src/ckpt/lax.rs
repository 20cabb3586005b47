//! The checkpoints of `.so.1`: each has a default section, ids have any length, and writes may exceed `maxSectionSize`.
//!
//! The daemon knows only the later rules. Such a checkpoint is therefore created with wider limits, from which every
//! soname can restore the client's, and its default section is an ordinary one with a reserved id. Libraries on
//! different nodes share this encoding, so it must not change.

use evensong_proto::saf::ckpt::{Attributes, Op};
use evensong_proto::saf::{Answer, Blob};
use evensong_proto::Status;
use evensong_types::saais::SaTimeT;

use crate::arguments::ensure;
use crate::object::Object;
use crate::table::Table;
use crate::{time, Result};

/// The creation flag that marks widened attributes.
const WIDENED: u32 = 1 << 31;
/// Inverting these bits makes any practical size limit unreachable.
const SIZE_MASK: u64 = 0x5555 << 48;
pub const DEFAULT_ID: &[u8] = b"\0evensong default section";

/// The `.so.1` handles of widened checkpoints, with the client's attributes.
static HANDLES: Table<(Object, Attributes)> = Table::new();

fn toggle(attributes: &Attributes, max_sections: u32) -> Attributes {
    Attributes {
        flags: attributes.flags ^ WIDENED,
        max_sections,
        max_section_size: attributes.max_section_size ^ SIZE_MASK,
        max_id_size: attributes.max_id_size ^ SIZE_MASK,
        ..*attributes
    }
}

/// Also checks the total size, which the daemon cannot do afterwards.
pub fn widen(attributes: &Attributes) -> Result<Attributes> {
    let Attributes { size, max_sections, max_section_size, .. } = *attributes;
    ensure(size <= max_section_size.saturating_mul(max_sections.into()), Status::InvalidParam)?;
    Ok(toggle(attributes, max_sections.saturating_add(has_reserved_section(attributes).into())))
}

/// The client's attributes, if these are widened.
pub fn restore(attributes: &Attributes) -> Option<Attributes> {
    let reserved = has_reserved_section(attributes) && attributes.max_sections != u32::MAX;
    (attributes.flags & WIDENED != 0).then(|| toggle(attributes, attributes.max_sections - u32::from(reserved)))
}

/// With `maxSections` 1, the daemon provides the default section.
pub fn has_reserved_section(attributes: &Attributes) -> bool {
    attributes.max_sections > 1
}

/// Completes an open. Every opener creates the default section, because the creator may not have done so yet.
pub fn register(checkpoint: &Object) -> Result {
    let handle = checkpoint.handle;
    let attributes = match checkpoint.session.call(Op::Status { handle }) {
        Ok(Some(Answer::Checkpoint { attributes, .. })) => attributes,
        // It lacks an active replica, which a widened checkpoint does not need.
        Err(Status::NotExist) => return Ok(()),
        failure => return failure.and(Err(Status::Library)),
    };
    let Some(attributes) = restore(&attributes) else { return Ok(()) };
    if has_reserved_section(&attributes) {
        let (id, expiry) = (Some(DEFAULT_ID.into()), super::expiry(SaTimeT::MAX));
        match checkpoint.session.run(Op::Create { handle, id, expiry, time: time::now(), data: Blob::default() }) {
            Ok(()) | Err(Status::Exist) => {}
            Err(error) => return Err(error),
        }
    }
    HANDLES.insert(handle, (checkpoint.clone(), attributes)).map(drop)
}

/// The client's attributes, if the handle follows these rules.
pub fn attributes(handle: u64) -> Option<Attributes> {
    HANDLES.with(handle, |(_, attributes)| Ok(attributes.clone())).ok()
}

/// Translates an operation for the daemon.
pub fn adapt(op: &mut Op, attributes: &Attributes) -> Result {
    let check_size = |data: &Blob| ensure(data.len() as u64 <= attributes.max_section_size, Status::InvalidParam);
    let translate = |id: &mut Blob| {
        if id.is_empty() && has_reserved_section(attributes) {
            *id = DEFAULT_ID.into();
        }
    };
    match op {
        Op::Create { expiry, data, .. } => {
            check_size(data)?;
            // The timer of openais wraps around for a time in the past, and its testckpt goes on to use the section.
            if expiry.after == 0 {
                *expiry = super::expiry(SaTimeT::MAX);
            }
        }
        Op::Overwrite { id, data, .. } => {
            check_size(data)?;
            translate(id);
        }
        Op::Write { elements, .. } => elements.iter_mut().for_each(|element| translate(&mut element.id)),
        Op::Read { elements, .. } => elements.iter_mut().for_each(|element| translate(&mut element.id)),
        _ => {}
    }
    Ok(())
}

pub fn release(is_closed: &dyn Fn(&Object) -> bool) {
    HANDLES.discard_if(|(checkpoint, _)| is_closed(checkpoint));
}
