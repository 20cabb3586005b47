//! Going through objects and keys. A handle remembers for each object where it is, for searches by name, for
//! steps through parts, and for keys.

use std::collections::BTreeMap;

use evensong_proto::Status;
use evensong_runtime::control::Instance;

use crate::calls::Seen;
use crate::notice::Confdb;
use crate::view::{self, MARK};
use crate::{objects, store};

/// `CS_ERR_CONTEXT_NOT_FOUND`: it was not begun.
pub const NOT_BEGUN: Status = Status::ContextNotFound;

/// What is under way on a handle, by the number of the object.
#[derive(Default)]
pub struct Walks {
    finds: BTreeMap<u32, Walk>,
    parts: BTreeMap<u32, Walk>,
    keys: BTreeMap<u32, Keys>,
}

/// Which of the two ways through an object's parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Which {
    /// By name.
    Find,
    /// By name, the latest first, as openais had them.
    FindLatest,
    /// All of them.
    Iterate,
}

/// A way through an object's parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Walk {
    /// Nothing was asked for yet.
    #[default]
    Begun,
    /// Places that are still to come, the next one last.
    Under(Vec<String>),
    /// There are no more.
    Over,
}

/// A way through an object's keys: those that are still to come, the next one last.
#[derive(Default)]
struct Keys(Option<Vec<String>>);

impl Walks {
    fn of(&mut self, which: Which) -> &mut BTreeMap<u32, Walk> {
        match which {
            Which::Find | Which::FindLatest => &mut self.finds,
            Which::Iterate => &mut self.parts,
        }
    }
}

/// Begins, or begins anew. The object need not be there.
pub fn start_walk(handle: u64, object: u32, which: Which) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.of(which).insert(object, Walk::Begun);
    Ok(())
}

/// Ends a way. One that had come to its end cannot be ended, and stays.
pub fn end_walk(handle: u64, object: u32, which: Which) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let mut walks = instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?;
    match walks.of(which).get(&object) {
        None => Err(Status::Library),
        Some(Walk::Over) => Err(Status::Access),
        Some(_) => {
            walks.of(which).remove(&object);
            Ok(())
        }
    }
}

/// The next part of an object that is called so.
pub fn find(handle: u64, object: u32, which: Which, name: &[u8]) -> Result<u32, Status> {
    let name = name.strip_suffix(&[0]).unwrap_or(name);
    next_part(handle, object, which, |place| name.is_empty() || view::name(place).as_bytes() == name)
        .map(|(number, _)| number)
}

/// The next part of an object, and what it is called.
pub fn iterate(handle: u64, object: u32) -> Result<(u32, String), Status> {
    next_part(handle, object, Which::Iterate, |_| true)
}

fn next_part(handle: u64, object: u32, which: Which, wanted: impl Fn(&str) -> bool) -> Result<(u32, String), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let walk = {
        let mut walks = instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?;
        walks.of(which).get(&object).cloned().ok_or(NOT_BEGUN)?
    };
    let (mut rest, is_first) = match walk {
        Walk::Begun => {
            let place = objects::place(&instance.connection, object)?;
            let mut parts = store::parts(&instance, &place)?;
            parts.retain(|part| wanted(part));
            if which != Which::FindLatest {
                parts.reverse();
            }
            (parts, true)
        }
        Walk::Under(rest) => (rest, false),
        Walk::Over => return Err(Status::Access),
    };
    let mut found = None;
    while let Some(part) = rest.pop() {
        // Others may have destroyed it since; and the name may be another now.
        if wanted(&part) && store::is_there(&instance, &part)? {
            found = Some((objects::number(&instance.connection, &part)?, view::name(&part).into_owned()));
            break;
        }
    }
    let next = match &found {
        Some(_) => Walk::Under(rest),
        None if is_first && which == Which::Iterate => Walk::Begun,
        None => Walk::Over,
    };
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.of(which).insert(object, next);
    found.ok_or(Status::Access)
}

/// Begins to go through an object's keys.
pub fn start_keys(handle: u64, object: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.keys.insert(object, Keys::default());
    Ok(())
}

/// The next key of an object, and its value.
pub fn next_key(handle: u64, object: u32) -> Result<(String, Seen), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let lock = || instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain);
    let begun = lock()?.keys.get(&object).ok_or(NOT_BEGUN)?.0.clone();
    let place = objects::place(&instance.connection, object)?;
    let mut rest = match begun {
        Some(rest) => rest,
        None => {
            let own = |key: &String| match view::part_of(&place, key) {
                Some(Err(name)) if name != MARK => Some(name.to_owned()),
                _ => None,
            };
            store::keys(&instance, &place)?.iter().rev().filter_map(own).collect()
        }
    };
    let mut found = Err(Status::Access);
    while let Some(key) = rest.pop() {
        match store::get(&instance, &place, &key) {
            Ok(value) => {
                found = Ok((key, Seen::of(&place, &value)));
                break;
            }
            // Somebody has deleted it since.
            Err(Status::Access) => {}
            Err(error) => return Err(error),
        }
    }
    lock()?.keys.insert(object, Keys(Some(rest)));
    found
}
