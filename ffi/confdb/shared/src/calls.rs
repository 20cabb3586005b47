//! The confdb operations on objects and keys, implemented with cmap requests. An object's path is its cmap key prefix;
//! see `view.rs`. A hidden *marker key* keeps an object in existence while it has no other key.
//!
//! Corosync 1 reported every failure of its object database, such as a missing object or key or an invalid name, as
//! `CS_ERR_ACCESS`, so these functions do too.

use std::ffi::c_void;
use std::sync::Arc;

use evensong_connection::{Service, Session};
use evensong_proto::{cfg, Status, Value, VALUE_MAX};
use evensong_runtime::control::Instance;
use evensong_runtime::heap;

use crate::notice::Confdb;
use crate::view::{self, Type, MARKER};
use crate::{objects, store};

/// The largest value that fits the fixed-size buffer of a call such as `confdb_key_get` (`CS_MAX_NAME_LENGTH`). The
/// newer `*_typed2` calls have no such limit.
pub const OLD_MAX: usize = 256;
/// The longest cmap key, and so a bound on the name of an object or key.
const NAME_MAX: usize = 255;

/// A value in the form that a confdb client receives.
pub struct ClientValue {
    /// Its type.
    pub kind: Type,
    /// Its bytes. Those of a string include the terminating NUL.
    pub bytes: Vec<u8>,
}

impl ClientValue {
    pub(crate) fn of(path: &str, value: &Value) -> ClientValue {
        let (kind, bytes) = view::to_client(path, value);
        ClientValue { kind, bytes }
    }

    /// Returns the value if it fits a buffer of `OLD_MAX` bytes, and otherwise `CS_ERR_TOO_BIG`.
    pub fn check_fits_buffer(self) -> Result<ClientValue, Status> {
        if self.bytes.len() > OLD_MAX {
            return Err(Status::TooBig);
        }
        Ok(self)
    }
}

/// Converts a name or value that a client passes as a pointer and a length.
///
/// # Safety
/// `start` is NULL or points to `len` readable bytes.
pub unsafe fn bytes<'a>(start: *const c_void, len: usize) -> Result<&'a [u8], Status> {
    match len {
        0 => Ok(&[]),
        _ if start.is_null() || isize::try_from(len).is_err() => Err(Status::InvalidParam),
        // No valid name or value is this long, so reject it without reading it.
        len if len > VALUE_MAX + 1 => Err(Status::Access),
        // SAFETY: the caller guarantees that the pointers are valid.
        len => Ok(unsafe { std::slice::from_raw_parts(start.cast(), len) }),
    }
}

/// Validates the name of an object or key, ignoring a terminating NUL.
fn name(bytes: &[u8]) -> Result<&str, Status> {
    let bytes = bytes.strip_suffix(&[0]).unwrap_or(bytes);
    std::str::from_utf8(bytes).ok().filter(|name| name.len() <= NAME_MAX && view::is_name(name)).ok_or(Status::Access)
}

/// Returns the path of an object, or `CS_ERR_ACCESS` if the object does not exist.
fn path_of(instance: &Instance<Confdb>, object: u32) -> Result<Arc<str>, Status> {
    let path = objects::path(&instance.connection, object)?;
    match store::exists(instance, &path)? {
        true => Ok(path),
        false => Err(Status::Access),
    }
}

/// Creates an object, even if its parent already has a child with that name.
pub fn create(handle: u64, parent: u32, object_name: &[u8]) -> Result<u32, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (name, parent) = (name(object_name)?, path_of(&instance, parent)?);
    heap::may_grow()?;
    for path in view::candidates(&parent, name) {
        if !store::exists(&instance, &path)? {
            store::set(&instance, &path, MARKER, Value::U8(1))?;
            return objects::number(&instance.connection, &path);
        }
    }
    Err(Status::Access)
}

/// Destroys an object with its keys and descendants.
pub fn destroy(handle: u64, object: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let path = path_of(&instance, object)?;
    // Built-in objects, such as the root and `runtime.connections`, cannot be destroyed.
    if view::always_exists(&path) {
        return Err(Status::Access);
    }
    // Trackers report an object as destroyed when its marker key is deleted. So make sure that it has one, and delete
    // that first, then the markers of its descendants, then the other keys.
    store::set(&instance, &path, MARKER, Value::U8(1))?;
    let mut keys = store::keys(&instance, &path)?;
    let own = format!("{path}.{MARKER}");
    let marker = format!(".{MARKER}");
    let rank = |key: &String| (*key != own, !key.ends_with(&marker));
    // A stable sort would allocate.
    keys.sort_unstable_by(|one, other| (rank(one), one).cmp(&(rank(other), other)));
    for key in keys {
        match store::delete(&instance, "", &key) {
            // CS_ERR_ACCESS: another client deleted the key first, or it is read-only, which the check below detects.
            Ok(()) | Err(Status::Access) => {}
            Err(error) => return Err(error),
        }
    }
    // Read-only keys remain, and keep the object in existence.
    if store::exists(&instance, &path)? {
        return Err(Status::Access);
    }
    objects::forget(&instance.connection, &path);
    Ok(())
}

/// Returns the parent of an object, or `None` if the object is the root, which has no parent.
pub fn parent_of(handle: u64, object: u32) -> Result<Option<u32>, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let path = path_of(&instance, object)?;
    view::parent(&path).map(|parent| objects::number(&instance.connection, parent)).transpose()
}

/// Returns the name of an object.
pub fn name_of(handle: u64, object: u32) -> Result<String, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    Ok(view::name(&path_of(&instance, object)?).into_owned())
}

/// Creates or replaces a key. `kind` is a `confdb_value_types_t` value.
pub fn key_create(handle: u64, object: u32, key: &[u8], value: &[u8], kind: u32) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, path) = (name(key)?, path_of(&instance, object)?);
    let existing = |path: &str| match store::get(&instance, path, key) {
        Ok(existing) => Ok(Some(existing)),
        Err(Status::Access) => Ok(None),
        Err(error) => Err(error),
    };
    let existing = match existing(&path)? {
        Some(existing) => Some(existing),
        // A setting that corosync.conf omits still has an active value under `runtime.config`, which gives the new key
        // its type.
        None => existing(&format!("runtime.config.{path}"))?,
    };
    let value = view::created(&path, existing.as_ref(), value, kind).ok_or(Status::Access)?;
    store::set(&instance, &path, key, value)
}

/// Replaces the value of an existing key, keeping its type.
pub fn key_replace(handle: u64, object: u32, key: &[u8], value: &[u8]) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, path) = (name(key)?, objects::path(&instance.connection, object)?);
    let existing = store::get(&instance, &path, key)?;
    let value = view::set(&path, Some(&existing), value).ok_or(Status::Access)?;
    store::set(&instance, &path, key, value)
}

/// Deletes a key.
pub fn key_delete(handle: u64, object: u32, key: &[u8]) -> Result<(), Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, path) = (name(key)?, path_of(&instance, object)?);
    store::get(&instance, &path, key)?;
    if store::keys(&instance, &path)?.len() == 1 {
        // This is the object's last key. Add the marker key so that the object continues to exist.
        store::set(&instance, &path, MARKER, Value::U8(1))?;
    }
    store::delete(&instance, &path, key)
}

/// The value of a key.
pub fn key_get(handle: u64, object: u32, key: &[u8]) -> Result<ClientValue, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, path) = (name(key)?, objects::path(&instance.connection, object)?);
    Ok(ClientValue::of(&path, &store::get(&instance, &path, key)?))
}

/// Adds `step` to an integer key, and returns the low 32 bits of the result.
pub fn adjust(handle: u64, object: u32, key: &[u8], step: i32) -> Result<u32, Status> {
    let instance = Instance::<Confdb>::get(handle)?;
    let (key, path) = (name(key)?, objects::path(&instance.connection, object)?);
    let existing = store::get(&instance, &path, key)?;
    if let Value::Binary(bytes) = &existing {
        // Treat an untyped value as a 32-bit integer, which is how clients stored numbers before confdb had types.
        let number = i32::from_ne_bytes(bytes.as_slice().try_into().map_err(|_| Status::Access)?).wrapping_add(step);
        store::set(&instance, &path, key, Value::Binary(number.to_ne_bytes().to_vec()))?;
        return Ok(number as u32);
    }
    // Strings cannot be adjusted. That includes integer settings from corosync.conf, which clients see as strings.
    if view::to_client(&path, &existing).0 == Type::String {
        return Err(Status::Access);
    }
    Ok(match store::adjust(&instance, &path, key, step)? {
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

/// Makes all nodes reload their configuration files.
pub fn reload(handle: u64) -> Result<(), Status> {
    Instance::<Confdb>::get(handle)?;
    let result = Session::open(Service::Cfg)?.ask(cfg::Request::Reload);
    // The daemon rejects an invalid file with `CS_ERR_INVALID_PARAM`, which confdb reports as `CS_ERR_ACCESS`.
    result.map(|_| ()).map_err(|error| if error == Status::InvalidParam { Status::Access } else { error })
}
