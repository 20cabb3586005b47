// The C entry points of `libconfdb.so.4` for the keys of objects.
//
// `lib.rs` includes this file, because a symbol's version must be assigned in the module that defines the function.

/// Creates or updates a key with an untyped value.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_create(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    value: *const c_void,
    value_len: usize,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes a valid name and value.
        let (name, value) = unsafe { (bytes(key_name, key_name_len)?, bytes(value, value_len)?) };
        Instance::<Confdb>::get(handle)?;
        evensong_confdb::key_create(handle, number_of(parent_object_handle)?, name, value, Type::Any as u32)
    })
}

/// Creates or updates a key with a typed value.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_create_typed(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_char,
    value: *const c_void,
    value_len: usize,
    r#type: MaybeUninit<confdb_value_types_t>,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes a valid name and value. C arguments are always initialized.
        let (name, value, kind) = unsafe { (text(key_name)?, bytes(value, value_len)?, number(r#type)) };
        Instance::<Confdb>::get(handle)?;
        evensong_confdb::key_create(handle, number_of(parent_object_handle)?, name, value, kind)
    })
}

/// Deletes a key. `value` and `value_len` are ignored.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_delete(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    value: *const c_void,
    value_len: usize,
) -> cs_error_t {
    let _ = (value, value_len);
    status(|| {
        // SAFETY: the client passes a valid name.
        let name = unsafe { bytes(key_name, key_name_len) }?;
        Instance::<Confdb>::get(handle)?;
        evensong_confdb::key_delete(handle, number_of(parent_object_handle)?, name)
    })
}

/// Gets the value of a key. The buffer must hold 256 bytes.
///
/// Returns `CS_ERR_TOO_BIG` if the value is longer.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_get(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    value: *mut c_void,
    value_len: *mut usize,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes a valid name, and a buffer of the documented size.
        unsafe {
            let name = bytes(key_name, key_name_len)?;
            let found = value_of(handle, parent_object_handle, name)?.check_fits_buffer()?;
            put(value, value_len, &found.bytes)
        }
    })
}

/// Gets the value and type of a key. The buffer must hold 256 bytes.
///
/// Returns `CS_ERR_TOO_BIG` if the value is longer.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_get_typed(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_char,
    value: *mut c_void,
    value_len: *mut usize,
    r#type: *mut confdb_value_types_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes a valid name, and a buffer of the documented size.
        unsafe {
            let found = value_of(handle, parent_object_handle, text(key_name)?)?.check_fits_buffer()?;
            put_type(r#type, found.kind)?;
            put(value, value_len, &found.bytes)
        }
    })
}

/// Gets the value and type of a key. If `*value` is NULL, it receives a buffer that the caller must
/// `free`; otherwise it must point to a buffer large enough for the value.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_get_typed2(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_char,
    value: *mut *mut c_void,
    value_len: *mut usize,
    r#type: *mut confdb_value_types_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes a valid name, and a buffer of the documented size.
        unsafe {
            let found = value_of(handle, parent_object_handle, text(key_name)?)?;
            put_type(r#type, found.kind)?;
            put_or_allocate(value, value_len, &found)
        }
    })
}

fn value_of(handle: confdb_handle_t, object: hdb_handle_t, key: &[u8]) -> Result<ClientValue, Status> {
    Instance::<Confdb>::get(handle)?;
    evensong_confdb::key_get(handle, number_of(object)?, key)
}

/// Replaces the value of an existing key, keeping its type. The old value argument is ignored.
#[no_mangle]
#[allow(clippy::too_many_arguments, reason = "the C API defines the signature")]
pub unsafe extern "C" fn confdb_key_replace(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    old_value: *const c_void,
    old_value_len: usize,
    new_value: *const c_void,
    new_value_len: usize,
) -> cs_error_t {
    let _ = (old_value, old_value_len);
    status(|| {
        // SAFETY: the client passes a valid name and value.
        let (name, value) = unsafe { (bytes(key_name, key_name_len)?, bytes(new_value, new_value_len)?) };
        Instance::<Confdb>::get(handle)?;
        evensong_confdb::key_replace(handle, number_of(parent_object_handle)?, name, value)
    })
}

/// Increments an integer key and stores the result in `value`.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_increment(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    value: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    unsafe { adjust(handle, parent_object_handle, key_name, key_name_len, value, 1) }
}

/// Decrements an integer key and stores the result in `value`.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_decrement(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *const c_void,
    key_name_len: usize,
    value: *mut c_uint,
) -> cs_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    unsafe { adjust(handle, parent_object_handle, key_name, key_name_len, value, -1) }
}

unsafe fn adjust(
    handle: confdb_handle_t,
    object: hdb_handle_t,
    name: *const c_void,
    name_len: usize,
    value: *mut c_uint,
    step: i32,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| unsafe {
        let name = bytes(name, name_len)?;
        output(value, || {
            Instance::<Confdb>::get(handle)?;
            evensong_confdb::adjust(handle, number_of(object)?, name, step)
        })
    })
}

/// Starts an iteration over an object's keys.
#[no_mangle]
pub extern "C" fn confdb_key_iter_start(handle: confdb_handle_t, object_handle: hdb_handle_t) -> cs_error_t {
    status(|| {
        Instance::<Confdb>::get(handle)?;
        // Starting on an invalid object handle succeeds. The first step then fails.
        number_of(object_handle).map_or(Ok(()), |object| evensong_confdb::start_keys(handle, object))
    })
}

fn next_key(handle: confdb_handle_t, object: hdb_handle_t) -> Result<(String, ClientValue), Status> {
    Instance::<Confdb>::get(handle)?;
    evensong_confdb::next_key(handle, number_of(object)?)
}

/// Gets the next key and its value. `key_name` must hold 257 bytes, and `value` 256.
///
/// Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_key_iter_start` was not called, and
/// `CS_ERR_ACCESS` after the last key. A value of more than 256 bytes gives `CS_ERR_TOO_BIG`, and
/// the next call continues with the following key.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_iter(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *mut c_void,
    key_name_len: *mut usize,
    value: *mut c_void,
    value_len: *mut usize,
) -> cs_error_t {
    status(|| {
        let len = required(key_name_len)?;
        let (name, found) = next_key(handle, parent_object_handle)?;
        let found = found.check_fits_buffer()?;
        // SAFETY: `len` was checked for NULL, and the client's buffers have the documented sizes.
        unsafe {
            put_name(key_name, &name)?;
            len.write(name.len());
            put(value, value_len, &found.bytes)
        }
    })
}

/// Gets the next key with its value and type; see `confdb_key_iter`.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_iter_typed(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *mut c_char,
    value: *mut c_void,
    value_len: *mut usize,
    r#type: *mut confdb_value_types_t,
) -> cs_error_t {
    status(|| {
        let (name, found) = next_key(handle, parent_object_handle)?;
        let found = found.check_fits_buffer()?;
        // SAFETY: the client's buffers have the documented sizes.
        unsafe {
            put_name(key_name.cast(), &name)?;
            put_type(r#type, found.kind)?;
            put(value, value_len, &found.bytes)
        }
    })
}

/// Like `confdb_key_iter_typed`, for values of any length; see `confdb_key_get_typed2`.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_iter_typed2(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    key_name: *mut c_char,
    value: *mut *mut c_void,
    value_len: *mut usize,
    r#type: *mut confdb_value_types_t,
) -> cs_error_t {
    status(|| {
        let (name, found) = next_key(handle, parent_object_handle)?;
        // SAFETY: the client's buffers have the documented sizes.
        unsafe {
            put_name(key_name.cast(), &name)?;
            put_type(r#type, found.kind)?;
            put_or_allocate(value, value_len, &found)
        }
    })
}
