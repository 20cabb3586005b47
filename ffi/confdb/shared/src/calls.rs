//! What the calls do with objects and keys. Errors are values of `cs_error_t`; what the database had
//! against something was always `CS_ERR_ACCESS`.

use std::ffi::c_void;
use std::sync::Arc;

use evensong_connection::{Service, Session};
use evensong_proto::{cfg, Status, Value, VALUE_MAX};
use evensong_runtime::control::Instance;

use crate::notice::Confdb;
use crate::view::{self, Type, MARK};
use crate::{objects, store};

/// Most bytes of a value that the older functions carry (`CS_MAX_NAME_LENGTH`).
pub const OLD_MAX: usize = 256;

/// What a program sees of a value.
pub struct Seen {
    /// Its type.
    pub kind: Type,
    /// Its bytes; a text's include its final NUL.
    pub bytes: Vec<u8>,
}

impl Seen {
    pub(crate) fn of(place: &str, value: &Value) -> Seen {
        let (kind, bytes) = view::seen(place, value);
        Seen { kind, bytes }
    }

    /// This value, if a function that carries little can carry it.
    pub fn small(self) -> Result<Seen, Status> {
        if self.bytes.len() > OLD_MAX {
            return Err(Status::TooBig);
        }
        Ok(self)
    }
}

/// Bytes that a program passes.
///
/// # Safety
/// NULL, or readable memory of that length.
pub unsafe fn bytes<'a>(start: *const c_void, len: usize) -> Result<&'a [u8], Status> {
    match len {
        0 => Ok(&[]),
        _ if start.is_null() || isize::try_from(len).is_err() => Err(Status::InvalidParam),
        // Longer than anything can be, so it is not looked at.
        len if len > VALUE_MAX + 1 => Err(Status::Access),
        // SAFETY: the caller's promise.
        len => Ok(unsafe { std::slice::from_raw_parts(start.cast(), len) }),
    }
}

/// A name of a program's; a NUL at its end is none of it.
fn name(bytes: &[u8]) -> Result<&str, Status> {
    let bytes = bytes.strip_suffix(&[0]).unwrap_or(bytes);
    std::str::from_utf8(bytes).ok().filter(|name| view::is_name(name)).ok_or(Status::Access)
}

/// The place of an object that is there.
fn place_of(instance: &Instance<Confdb>, object: u32) -> Result<Arc<str>, Status> {
    let place = objects::place(&instance.connection, object)?;
    match store::is_there(instance, &place)? {
        true => Ok(place),
        false => Err(Status::Access),
    }
}

/// Makes an object, also where others have the same name.
pub fn create(handle: u64, parent: u32, called: &[u8]) -> Result<u32, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (name, parent) = (name(called)?, place_of(&instance, parent)?);
    for place in view::candidates(&parent, name) {
        if !store::is_there(&instance, &place)? {
            store::set(&instance, &place, MARK, Value::U8(1))?;
            return objects::number(&instance.connection, &place);
        }
    }
    Err(Status::Access)
}

/// Destroys an object with its keys and parts.
pub fn destroy(handle: u64, object: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let place = place_of(&instance, object)?;
    if view::is_fixed(&place) {
        return Err(Status::Access);
    }
    // Who tracks the object learns that it goes by its mark, which goes first.
    store::set(&instance, &place, MARK, Value::U8(1))?;
    let mut keys = store::keys(&instance, &place)?;
    let own = format!("{place}.{MARK}");
    keys.sort_by_key(|key| (*key != own, !key.ends_with(&format!(".{MARK}"))));
    for key in keys {
        match store::delete(&instance, "", &key) {
            // Somebody else was faster.
            Ok(()) | Err(Status::Access) => {}
            Err(error) => return Err(error),
        }
    }
    // Parts that nobody may delete are still there.
    if store::is_there(&instance, &place)? {
        return Err(Status::Access);
    }
    objects::forget(&instance.connection, &place);
    Ok(())
}

/// The object that an object is part of; `None` for the root.
pub fn parent_of(handle: u64, object: u32) -> Result<Option<u32>, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let place = place_of(&instance, object)?;
    view::parent(&place).map(|parent| objects::number(&instance.connection, parent)).transpose()
}

/// What an object is called.
pub fn name_of(handle: u64, object: u32) -> Result<String, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    Ok(view::name(&place_of(&instance, object)?).into_owned())
}

/// Sets a key, which may be new, to a value of a type.
pub fn key_create(handle: u64, object: u32, key: &[u8], value: &[u8], kind: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, place) = (name(key)?, place_of(&instance, object)?);
    let there = |place: &str| match store::get(&instance, place, key) {
        Ok(there) => Ok(Some(there)),
        Err(Status::Access) => Ok(None),
        Err(error) => Err(error),
    };
    let there = match there(&place)? {
        Some(there) => Some(there),
        // What the file does not say is in use all the same, and has a type there.
        None => there(&format!("runtime.config.{place}"))?,
    };
    let value = view::created(&place, there.as_ref(), value, kind).ok_or(Status::Access)?;
    store::set(&instance, &place, key, value)
}

/// Sets a key that is there; its type stays.
pub fn key_replace(handle: u64, object: u32, key: &[u8], value: &[u8]) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, place) = (name(key)?, objects::place(&instance.connection, object)?);
    let there = store::get(&instance, &place, key)?;
    let value = view::set(&place, Some(&there), value).ok_or(Status::Access)?;
    store::set(&instance, &place, key, value)
}

/// Deletes a key.
pub fn key_delete(handle: u64, object: u32, key: &[u8]) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, place) = (name(key)?, place_of(&instance, object)?);
    store::get(&instance, &place, key)?;
    if store::keys(&instance, &place)?.len() == 1 {
        // An object stays without its last key.
        store::set(&instance, &place, MARK, Value::U8(1))?;
    }
    store::delete(&instance, &place, key)
}

/// The value of a key.
pub fn key_get(handle: u64, object: u32, key: &[u8]) -> Result<Seen, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, place) = (name(key)?, objects::place(&instance.connection, object)?);
    Ok(Seen::of(&place, &store::get(&instance, &place, key)?))
}

/// Adds to a key that is a whole number; returns the lower half of what it is then.
pub fn adjust(handle: u64, object: u32, key: &[u8], step: i32) -> Result<u32, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, place) = (name(key)?, objects::place(&instance.connection, object)?);
    let there = store::get(&instance, &place, key)?;
    if let Value::Binary(bytes) = &there {
        // A number without a type, as programs had them before there were types.
        let number = i32::from_ne_bytes(bytes.as_slice().try_into().map_err(|_| Status::Access)?).wrapping_add(step);
        store::set(&instance, &place, key, Value::Binary(number.to_ne_bytes().to_vec()))?;
        return Ok(number as u32);
    }
    if view::seen(&place, &there).0 == Type::String {
        return Err(Status::Access);
    }
    Ok(match store::adjust(&instance, &place, key, step)? {
        Value::I8(value) => value as u32,
        Value::U8(value) => value.into(),
        Value::I16(value) => value as u32,
        Value::U16(value) => value.into(),
        Value::I32(value) => value as u32,
        Value::U32(value) => value,
        Value::I64(value) => value as u32,
        Value::U64(value) => value as u32,
        _ => return Err(Status::Library),
    })
}

/// Has the configuration file read again, by all nodes.
pub fn reload(handle: u64) -> Result<(), Status> {
    Instance::<Confdb>::get(handle)?;
    let done = Session::open(Service::Cfg)?.ask(cfg::Request::Reload);
    done.map(|_| ()).map_err(|error| if error == Status::InvalidParam { Status::Access } else { error })
}
