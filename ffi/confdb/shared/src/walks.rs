//! Iteration over the children and keys of confdb objects.
//!
//! As in corosync 1, the client holds no iterator. Instead, a handle keeps three cursors for each object: one for the
//! search by name, one for the iteration over all children, and one for the iteration over keys. A cursor over children
//! is called a walk. Children are identified by their paths; see `view.rs`.

use std::collections::BTreeMap;

use evensong_proto::Status;
use evensong_runtime::control::Instance;
use evensong_runtime::heap;

use crate::calls::ClientValue;
use crate::notice::Confdb;
use crate::view::{self, MARKER};
use crate::{objects, store};

/// The error for an iteration that was not started: `CS_ERR_CONTEXT_NOT_FOUND`.
pub const NOT_BEGUN: Status = Status::ContextNotFound;

/// The cursors of a handle, by object number.
#[derive(Default)]
pub struct Walks {
    finds: BTreeMap<u32, Walk>,
    children: BTreeMap<u32, Walk>,
    keys: BTreeMap<u32, Keys>,
}

/// The kind of iteration over an object's children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Which {
    /// Search by name.
    Find,
    /// Search by name in the opposite order to `Find`, because openais returns the newest object first. It shares the
    /// cursor of `Find`.
    FindLatest,
    /// Iteration over all children.
    Iterate,
}

/// A cursor over an object's children.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Walk {
    /// Started, but the children have not been listed yet.
    #[default]
    Begun,
    /// The paths that remain. The next one to return is last.
    Remaining(Vec<String>),
    /// All children have been returned.
    Exhausted,
}

/// A cursor over an object's keys: the names that remain, in reverse order, or `None` before the first step.
#[derive(Default)]
struct Keys(Option<Vec<String>>);

impl Walks {
    fn of(&mut self, which: Which) -> &mut BTreeMap<u32, Walk> {
        match which {
            Which::Find | Which::FindLatest => &mut self.finds,
            Which::Iterate => &mut self.children,
        }
    }
}

fn copy(names: &[String]) -> Result<Vec<String>, Status> {
    heap::collect(names.iter().cloned())
}

/// Starts or restarts an iteration over children. The object need not exist.
pub fn start_walk(handle: u64, object: u32, which: Which) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    heap::may_grow()?;
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.of(which).insert(object, Walk::Begun);
    Ok(())
}

/// Ends an iteration over children. If the iteration is exhausted, the call gives `CS_ERR_ACCESS` and keeps the cursor.
/// If it was not started, the call gives `CS_ERR_LIBRARY`.
pub fn end_walk(handle: u64, object: u32, which: Which) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let mut walks = instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?;
    match walks.of(which).get(&object) {
        None => Err(Status::Library),
        Some(Walk::Exhausted) => Err(Status::Access),
        Some(_) => {
            walks.of(which).remove(&object);
            Ok(())
        }
    }
}

/// Returns an object's next child with the given name. An empty name matches every child.
pub fn find(handle: u64, object: u32, which: Which, name: &[u8]) -> Result<u32, Status> {
    let name = name.strip_suffix(&[0]).unwrap_or(name);
    next_child(handle, object, which, |path| name.is_empty() || view::name(path).as_bytes() == name)
        .map(|(number, _)| number)
}

/// Returns the next child of an object, with its name.
pub fn iterate(handle: u64, object: u32) -> Result<(u32, String), Status> {
    next_child(handle, object, Which::Iterate, |_| true)
}

/// Advances a walk to the next child whose path satisfies `wanted`, and returns its number and name. Gives
/// `CS_ERR_ACCESS` if no such child remains.
fn next_child(handle: u64, object: u32, which: Which, wanted: impl Fn(&str) -> bool) -> Result<(u32, String), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let walk = {
        let mut walks = instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?;
        match walks.of(which).get(&object).ok_or(NOT_BEGUN)? {
            Walk::Remaining(rest) => Walk::Remaining(copy(rest)?),
            walk => walk.clone(),
        }
    };
    let (mut rest, is_first) = match walk {
        Walk::Begun => {
            let path = objects::path(&instance.connection, object)?;
            let mut children = store::children(&instance, &path)?;
            children.retain(|child| wanted(child));
            if which != Which::FindLatest {
                children.reverse();
            }
            (children, true)
        }
        Walk::Remaining(rest) => (rest, false),
        Walk::Exhausted => return Err(Status::Access),
    };
    let mut found = None;
    while let Some(child) = rest.pop() {
        // Check the child again: it may have been destroyed since it was listed, and this call may search for another
        // name than the first call did.
        if wanted(&child) && store::exists(&instance, &child)? {
            found = Some((objects::number(&instance.connection, &child)?, view::name(&child).into_owned()));
            break;
        }
    }
    let next = match &found {
        Some(_) => Walk::Remaining(rest),
        // Iterating over an object without children does not exhaust the cursor.
        None if is_first && which == Which::Iterate => Walk::Begun,
        None => Walk::Exhausted,
    };
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.of(which).insert(object, next);
    found.ok_or(Status::Access)
}

/// Starts or restarts an iteration over an object's keys.
pub fn start_keys(handle: u64, object: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    heap::may_grow()?;
    instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain)?.keys.insert(object, Keys::default());
    Ok(())
}

/// Returns the next key of an object with its value, or `CS_ERR_ACCESS` after the last key.
pub fn next_key(handle: u64, object: u32) -> Result<(String, ClientValue), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let lock = || instance.connection.lock(&instance.state.walks).ok_or(Status::TryAgain);
    let begun = lock()?.keys.get(&object).ok_or(NOT_BEGUN)?.0.as_deref().map(copy).transpose()?;
    let path = objects::path(&instance.connection, object)?;
    let mut rest = match begun {
        Some(rest) => rest,
        None => {
            let own = |key: &String| match view::child_of(&path, key) {
                Some(Err(name)) if name != MARKER => Some(name.to_owned()),
                _ => None,
            };
            heap::collect(store::keys(&instance, &path)?.iter().rev().filter_map(own))?
        }
    };
    let mut found = Err(Status::Access);
    while let Some(key) = rest.pop() {
        match store::get(&instance, &path, &key) {
            Ok(value) => {
                found = Ok((key, ClientValue::of(&path, &value)));
                break;
            }
            // The key was deleted after it was listed.
            Err(Status::Access) => {}
            Err(error) => return Err(error),
        }
    }
    lock()?.keys.insert(object, Keys(Some(rest)));
    found
}
