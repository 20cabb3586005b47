//! Iterations over a snapshot of a checkpoint's section list.

use evensong_proto::saf::ckpt::{Op, Section};
use evensong_proto::saf::Answer;
use evensong_proto::{fallible, Status};
use evensong_runtime::heap;
use evensong_types::saais::SaTimeT;

use super::lax;
use super::types::{SaCkptSectionsChosenT::*, *};
use crate::object::Object;
use crate::table::{unique, Table};
use crate::Result;

static ITERATIONS: Table<Iteration> = Table::new();

struct Iteration {
    checkpoint: Object,
    /// The snapshot. The client holds pointers to the ids of the sections before `next`, so those must stay allocated.
    sections: Vec<Section>,
    next: usize,
}

pub fn begin(handle: u64, chosen: u32, time: SaTimeT) -> Result<u64> {
    // The expiration times that the iteration selects. `None` selects nothing: no section is ever corrupted.
    let expirations = match chosen {
        _ if chosen == SA_CKPT_SECTIONS_FOREVER as u32 => Some(SaTimeT::MAX..=SaTimeT::MAX),
        _ if chosen == SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME as u32 => Some(SaTimeT::MIN..=time),
        _ if chosen == SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME as u32 => Some(time..=SaTimeT::MAX),
        _ if chosen == SA_CKPT_SECTIONS_CORRUPTED as u32 => None,
        _ if chosen == SA_CKPT_SECTIONS_ANY as u32 => Some(SaTimeT::MIN..=SaTimeT::MAX),
        // openais of June 2005 ignores this argument, and its test program testckpt passes 0. So accept 0 where the
        // permissive rules of `.so.1` apply (see `lax.rs`).
        0 if lax::attributes(handle).is_some() => Some(SaTimeT::MIN..=SaTimeT::MAX),
        _ => return Err(Status::InvalidParam),
    };
    let checkpoint = Object::get(super::API, handle)?;
    let Some(Answer::Sections { mut sections }) = checkpoint.session.call(Op::List { handle })? else {
        return Err(Status::Library);
    };
    // Hide the section in which `lax.rs` stores the default section.
    sections.retain(|section| section.id.0 != lax::DEFAULT_ID);
    sections.retain(|section| expirations.as_ref().is_some_and(|range| range.contains(&section.expires)));
    ITERATIONS.insert(unique(), Iteration { checkpoint, sections, next: 0 })
}

pub fn next(handle: u64) -> Result<SaCkptSectionDescriptorT> {
    ITERATIONS.with(handle, |iteration| {
        let section = iteration.sections.get_mut(iteration.next).ok_or(Status::NoSections)?;
        heap::may_grow()?;
        let idLen = section.id.len() as u16;
        // Append a NUL, because cmirrord uses the id as a C string.
        fallible::push(&mut section.id.0, 0)?;
        iteration.next += 1;
        Ok(SaCkptSectionDescriptorT {
            sectionId: SaCkptSectionIdT { idLen, id: section.id.0.as_mut_ptr() },
            expirationTime: section.expires,
            sectionSize: section.size,
            sectionState: SaCkptSectionStateT::SA_CKPT_SECTION_VALID,
            lastUpdate: section.updated,
        })
    })
}

pub fn end(handle: u64) -> Result {
    ITERATIONS.remove(handle).map(drop)
}

pub(super) fn release(is_closed: &dyn Fn(&Object) -> bool) {
    ITERATIONS.discard_if(|iteration| is_closed(&iteration.checkpoint));
}
