// The C entry points of the object database (confdb) of openais 0.80.6. Object handles have 32 bits, and 0 is the root
// object.
//
// `lib.rs` includes this file, because a symbol's version must be assigned in the module that defines the function.

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn outcome(body: impl FnOnce() -> Result<(), Status>) -> confdb_error_t {
    confdb_error_t::from_status(arguments::status(body))
}

/// Connects to the daemon and stores the new handle. `callbacks` is ignored and may be NULL.
///
/// Returns `CONFDB_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn confdb_initialize(
    handle: *mut confdb_handle_t,
    callbacks: *mut confdb_callbacks_t,
) -> confdb_error_t {
    let _ = callbacks;
    let absent = |error| if error == Status::Library { Status::TryAgain } else { error };
    let connect = || Instance::<evensong_confdb::Confdb>::initialize(Default::default()).map_err(absent);
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    outcome(|| unsafe { arguments::output(handle, connect) })
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn confdb_finalize(handle: confdb_handle_t) -> confdb_error_t {
    let end = || Instance::<evensong_confdb::Confdb>::finalize(handle);
    confdb_error_t::from_status(evensong_runtime::guard(end))
}

/// Creates an object. Names consist of letters, digits and `_-/:`, and need not be unique.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_create(
    handle: confdb_handle_t,
    parent_object_handle: c_uint,
    object_name: *mut c_void,
    object_name_len: c_int,
    object_handle: *mut c_uint,
) -> confdb_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    outcome(|| unsafe {
        let name = evensong_confdb::bytes(object_name, length(object_name_len))?;
        arguments::output(object_handle, || evensong_confdb::create(handle, parent_object_handle, name))
    })
}

/// Destroys an object, its keys and its descendants.
#[no_mangle]
pub extern "C" fn confdb_object_destroy(handle: confdb_handle_t, object_handle: c_uint) -> confdb_error_t {
    outcome(|| evensong_confdb::destroy(handle, object_handle))
}

/// Creates or updates a key.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_create(
    handle: confdb_handle_t,
    parent_object_handle: c_uint,
    key_name: *mut c_void,
    key_name_len: c_int,
    value: *mut c_void,
    value_len: c_int,
) -> confdb_error_t {
    // SAFETY: the client passes a valid name and value.
    outcome(|| unsafe {
        let name = evensong_confdb::bytes(key_name, length(key_name_len))?;
        let value = evensong_confdb::bytes(value, length(value_len))?;
        evensong_confdb::key_create(handle, parent_object_handle, name, value, evensong_confdb::Type::Any as u32)
    })
}

/// Gets the value of a key. The buffer must hold 256 bytes; the call fails if the value is longer.
#[no_mangle]
pub unsafe extern "C" fn confdb_key_get(
    handle: confdb_handle_t,
    parent_object_handle: c_uint,
    key_name: *mut c_void,
    key_name_len: c_int,
    value: *mut c_void,
    value_len: *mut c_int,
) -> confdb_error_t {
    // SAFETY: the client passes a valid name and a buffer of 256 bytes; `small()` below rejects longer values.
    outcome(|| unsafe {
        let name = evensong_confdb::bytes(key_name, length(key_name_len))?;
        let (value, value_len) = (arguments::required(value)?, arguments::required(value_len)?);
        let found = evensong_confdb::key_get(handle, parent_object_handle, name)?.check_fits_buffer()?;
        value.cast::<u8>().copy_from_nonoverlapping(found.bytes.as_ptr(), found.bytes.len());
        value_len.write(found.bytes.len() as c_int);
        Ok(())
    })
}

/// Starts a search by name among an object's children.
#[no_mangle]
pub extern "C" fn confdb_object_find_start(handle: confdb_handle_t, parent_object_handle: c_uint) -> confdb_error_t {
    outcome(|| {
        evensong_confdb::name_of(handle, parent_object_handle)?;
        evensong_confdb::start_walk(handle, parent_object_handle, evensong_confdb::Which::Find)
    })
}

/// Gets the next child with the given name, newest first. After the last match, one call fails, and the
/// following call restarts the search.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_find(
    handle: confdb_handle_t,
    parent_object_handle: c_uint,
    object_name: *mut c_void,
    object_name_len: c_int,
    object_handle: *mut c_uint,
) -> confdb_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    outcome(|| unsafe {
        let name = evensong_confdb::bytes(object_name, length(object_name_len))?;
        let start = || evensong_confdb::start_walk(handle, parent_object_handle, evensong_confdb::Which::Find);
        let find =
            || match evensong_confdb::find(handle, parent_object_handle, evensong_confdb::Which::FindLatest, name) {
                Err(evensong_confdb::NOT_BEGUN) => {
                    start()?;
                    evensong_confdb::find(handle, parent_object_handle, evensong_confdb::Which::FindLatest, name)
                }
                found => found,
            };
        arguments::output(object_handle, || {
            find().or_else(|error| {
                start()?;
                Err(error)
            })
        })
    })
}
