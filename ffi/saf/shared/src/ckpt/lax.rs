//! Emulates the more permissive ("lax") checkpoint rules of `libSaCkpt.so.1`: every checkpoint has a default section,
//! section ids may have any length, and `saCkptCheckpointWrite` may exceed `maxSectionSize`.
//!
//! The daemon implements only the stricter rules of later releases. So the library creates such a checkpoint with
//! widened attributes: huge size limits and, if `maxSections` exceeds 1, one more section. That is an ordinary section
//! with a reserved id, and it holds the default section. The widening is reversible, so that a library of any soname
//! can report the attributes that the client gave.
//!
//! Libraries on different nodes share this encoding, so it must not change.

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
/// XORed into the size limits. That makes any realistic limit too large to reach, and a second XOR restores it.
const SIZE_MASK: u64 = 0x5555 << 48;
/// The reserved id under which the default section is stored.
pub const DEFAULT_ID: &[u8] = b"\0evensong default section";

/// The `.so.1` handles of widened checkpoints, with the client's attributes.
static HANDLES: Table<(Object, Attributes)> = Table::new();

/// Converts plain attributes to widened ones or back, and sets `max_sections` to the given value.
fn toggle(attributes: &Attributes, max_sections: u32) -> Attributes {
    Attributes {
        flags: attributes.flags ^ WIDENED,
        max_sections,
        max_section_size: attributes.max_section_size ^ SIZE_MASK,
        max_id_size: attributes.max_id_size ^ SIZE_MASK,
        ..*attributes
    }
}

/// Widens a client's attributes. It also validates the total size, which the daemon cannot do with widened limits.
pub fn widen(attributes: &Attributes) -> Result<Attributes> {
    let Attributes { size, max_sections, max_section_size, .. } = *attributes;
    ensure(size <= max_section_size.saturating_mul(max_sections.into()), Status::InvalidParam)?;
    Ok(toggle(attributes, max_sections.saturating_add(has_reserved_section(attributes).into())))
}

/// Returns the attributes that the client gave, or `None` if these attributes are not widened.
pub fn restore(attributes: &Attributes) -> Option<Attributes> {
    // `widen` cannot add a section to `u32::MAX`, so none is subtracted from that value.
    let reserved = has_reserved_section(attributes) && attributes.max_sections != u32::MAX;
    (attributes.flags & WIDENED != 0).then(|| toggle(attributes, attributes.max_sections - u32::from(reserved)))
}

/// Whether the default section is stored under `DEFAULT_ID`. If `maxSections` is 1, the daemon provides it instead.
pub fn has_reserved_section(attributes: &Attributes) -> bool {
    attributes.max_sections > 1
}

/// Completes an open under the lax rules: if the checkpoint is widened, creates its default section and records the
/// handle. Every opener tries to create the section, because the checkpoint's creator may not have done so yet.
pub fn register(checkpoint: &Object) -> Result {
    let handle = checkpoint.handle;
    let attributes = match checkpoint.session.call(Op::Status { handle }) {
        Ok(Some(Answer::Checkpoint { attributes, .. })) => attributes,
        // The checkpoint is collocated and has no active replica. It cannot be a widened one, because the daemon does
        // not treat a checkpoint with the flag `WIDENED` as collocated.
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

/// Returns the attributes that the client gave, or `None` if the lax rules do not apply to this handle.
pub fn attributes(handle: u64) -> Option<Attributes> {
    HANDLES.with(handle, |(_, attributes)| Ok(attributes.clone())).ok()
}

/// Rewrites an operation for a widened checkpoint: checks the data of a create or overwrite against the client's
/// `maxSectionSize`, which the widening disables in the daemon, and replaces the empty section id with `DEFAULT_ID`.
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
            // Treat an expiration time in the past as "never". The timer of openais wraps around for such a time, and
            // openais's test program testckpt relies on the section still existing.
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
