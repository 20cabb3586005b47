// The functions of `saCkpt.h` that all sonames share. The including crate defines `RULES`, which selects how strictly
// calls are validated.

use evensong_saf::ckpt::{self, types::*};

/// Connects to the checkpoint service.
///
/// Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the requested release letter is not B, or the major version is 0 or too high.
/// - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
#[no_mangle]
pub unsafe extern "C" fn saCkptInitialize(
    ckptHandle: *mut SaCkptHandleT,
    callbacks: *const SaCkptCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(ckptHandle, || ckpt::initialize(callbacks.as_ref(), version.as_mut())) })
}

/// Gets the descriptor to poll for callbacks.
///
/// It is readable while `saCkptDispatch` has work, or the daemon is gone. Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saCkptSelectionObjectGet(
    ckptHandle: SaCkptHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || session::selection_object(ckpt::API, ckptHandle)) })
}

/// Runs pending callbacks.
///
/// `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
/// continues until `saCkptFinalize`. A callback may call any function of the library.
#[no_mangle]
pub unsafe extern "C-unwind" fn saCkptDispatch(
    ckptHandle: SaCkptHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    session::dispatch(ckpt::API, ckptHandle, unsafe { number(dispatchFlags) })
}

/// Disconnects from the checkpoint service.
///
/// Closes the handle's checkpoints and ends their iterations. Pending callbacks are discarded.
#[no_mangle]
pub extern "C" fn saCkptFinalize(ckptHandle: SaCkptHandleT) -> SaAisErrorT {
    call(&|| session::finalize(ckpt::API, ckptHandle))
}

/// Opens or creates a checkpoint.
///
/// Pass creation attributes if the open flags include `SA_CKPT_CHECKPOINT_CREATE`, and NULL otherwise. Their
/// `creationFlags` must be exactly one of `SA_CKPT_WR_ALL_REPLICAS`, `SA_CKPT_WR_ACTIVE_REPLICA` and
/// `SA_CKPT_WR_ACTIVE_REPLICA_WEAK`, with or without `SA_CKPT_CHECKPOINT_COLLOCATED`. The timeout is ignored.
/// Release the handle with `saCkptCheckpointClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such checkpoint, and none is to be created.
/// - `SA_AIS_ERR_EXIST`: the checkpoint exists with other attributes.
/// - `SA_AIS_ERR_BAD_FLAGS`: an open flag is unknown.
/// - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointOpen(
    ckptHandle: SaCkptHandleT,
    checkpointName: *const SaNameT,
    checkpointCreationAttributes: *const SaCkptCheckpointCreationAttributesT,
    checkpointOpenFlags: SaCkptCheckpointOpenFlagsT,
    _timeout: SaTimeT,
    checkpointHandle: *mut SaCkptCheckpointHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let (name, attributes) = (name(checkpointName)?, checkpointCreationAttributes.as_ref());
        output(checkpointHandle, || ckpt::open(ckptHandle, name, attributes, checkpointOpenFlags, None, RULES))
    })
}

/// Opens or creates a checkpoint without waiting.
///
/// The open callback receives `invocation`, and the handle or error that `saCkptCheckpointOpen` would return.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no open callback.
/// - `SA_AIS_ERR_BAD_FLAGS`: an open flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointOpenAsync(
    ckptHandle: SaCkptHandleT,
    invocation: SaInvocationT,
    checkpointName: *const SaNameT,
    checkpointCreationAttributes: *const SaCkptCheckpointCreationAttributesT,
    checkpointOpenFlags: SaCkptCheckpointOpenFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let (name, attributes) = (name(checkpointName)?, checkpointCreationAttributes.as_ref());
        ckpt::open(ckptHandle, name, attributes, checkpointOpenFlags, Some(invocation), RULES).map(drop)
    })
}

/// Closes a checkpoint.
///
/// Its iterations end. The retention duration starts with the last close in the cluster.
#[no_mangle]
pub extern "C" fn saCkptCheckpointClose(checkpointHandle: SaCkptCheckpointHandleT) -> SaAisErrorT {
    call(&|| object::close(ckpt::API, checkpointHandle))
}

/// Removes a checkpoint's name.
///
/// The name can be reused at once. Open handles keep the data until `saCkptCheckpointClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such checkpoint.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointUnlink(
    ckptHandle: SaCkptHandleT,
    checkpointName: *const SaNameT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::unlink(ckptHandle, name(checkpointName)?) })
}

/// Sets how long a checkpoint outlives its last close.
///
/// `SA_TIME_END` keeps it until `saCkptCheckpointUnlink`.
///
/// # Errors
/// - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint has been unlinked.
#[no_mangle]
pub extern "C" fn saCkptCheckpointRetentionDurationSet(
    checkpointHandle: SaCkptCheckpointHandleT,
    retentionDuration: SaTimeT,
) -> SaAisErrorT {
    call(&|| object::set_retention(ckpt::API, checkpointHandle, retentionDuration))
}

/// Makes the local replica of a collocated checkpoint the active one.
///
/// While a collocated checkpoint has no active replica, the status, section and synchronize calls return
/// `SA_AIS_ERR_NOT_EXIST`. Whichever replica is active, writes update the replicas of all nodes.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint is not collocated, or was created with
///   `SA_CKPT_WR_ALL_REPLICAS`.
#[no_mangle]
pub extern "C" fn saCkptActiveReplicaSet(checkpointHandle: SaCkptCheckpointHandleT) -> SaAisErrorT {
    call(&|| ckpt::set_active_replica(checkpointHandle))
}

/// Gets the attributes and usage of a checkpoint.
///
/// The retention duration reflects `saCkptCheckpointRetentionDurationSet`.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointStatusGet(
    checkpointHandle: SaCkptCheckpointHandleT,
    checkpointStatus: *mut SaCkptCheckpointDescriptorT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(checkpointStatus, || ckpt::status(checkpointHandle)) })
}

/// Creates a section.
///
/// `initialData` may be NULL if the size is 0. The size has 64 bits in the header of openais 0.80, but only the
/// low 32 are used.
///
/// An id of `SA_CKPT_GENERATED_SECTION_ID` is replaced with a generated one; release its bytes with free(3).
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_EXIST`: the section exists, or `maxSections` is 1, which allows only the default section.
/// - `SA_AIS_ERR_NO_SPACE`: the checkpoint has `maxSections` sections.
/// - `SA_AIS_ERR_NO_RESOURCES`: the data exceeds 64 MiB or the service's memory limit.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionCreate(
    checkpointHandle: SaCkptCheckpointHandleT,
    sectionCreationAttributes: *mut SaCkptSectionCreationAttributesT,
    initialData: *const c_void,
    initialDataSize: SaUint32T,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let data = bytes(initialData, initialDataSize.into())?;
        ckpt::create_section(checkpointHandle, input(sectionCreationAttributes)?, data)
    })
}

/// Deletes a section.
///
/// The default section cannot be deleted.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionDelete(
    checkpointHandle: SaCkptCheckpointHandleT,
    sectionId: *const SaCkptSectionIdT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::delete_section(checkpointHandle, ckpt::section_id(sectionId)?) })
}

/// Sets the wall-clock time at which a section is deleted.
///
/// `SA_TIME_END` means never. The default section cannot expire.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionExpirationTimeSet(
    checkpointHandle: SaCkptCheckpointHandleT,
    sectionId: *const SaCkptSectionIdT,
    expirationTime: SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::set_expiry(checkpointHandle, ckpt::section_id(sectionId)?, expirationTime) })
}

/// Starts an iteration over sections.
///
/// `saCkptSectionIterationNext` reports the chosen sections in creation order, as they were when the iteration
/// started. Release the iteration with `saCkptSectionIterationFinalize`.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionIterationInitialize(
    checkpointHandle: SaCkptCheckpointHandleT,
    sectionsChosen: MaybeUninit<SaCkptSectionsChosenT>,
    expirationTime: SaTimeT,
    sectionIterationHandle: *mut SaCkptSectionIterationHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let chosen = number(sectionsChosen);
        output(sectionIterationHandle, || ckpt::iteration::begin(checkpointHandle, chosen, expirationTime))
    })
}

/// Gets the next section of an iteration.
///
/// The id is followed by a NUL, and is valid until the iteration ends.
///
/// # Errors
/// - `SA_AIS_ERR_NO_SECTIONS`: all sections have been reported.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionIterationNext(
    sectionIterationHandle: SaCkptSectionIterationHandleT,
    sectionDescriptor: *mut SaCkptSectionDescriptorT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(sectionDescriptor, || ckpt::iteration::next(sectionIterationHandle)) })
}

/// Ends an iteration.
///
/// The ids from `saCkptSectionIterationNext` become invalid.
#[no_mangle]
pub extern "C" fn saCkptSectionIterationFinalize(sectionIterationHandle: SaCkptSectionIterationHandleT) -> SaAisErrorT {
    call(&|| ckpt::iteration::end(sectionIterationHandle))
}

/// Writes ranges of sections atomically.
///
/// Sections grow as needed, up to `maxSectionSize`. If a cpg message is sent after this call returns, every
/// node has the data by the time it delivers that message.
///
/// If an element fails, nothing is written, and its index is stored in `erroneousVectorIndex`, which may be
/// NULL.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_NOT_EXIST`: a section does not exist.
/// - `SA_AIS_ERR_NO_RESOURCES`: the vector exceeds 65,536 elements, 64 MiB or the service's memory limit.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointWrite(
    checkpointHandle: SaCkptCheckpointHandleT,
    ioVector: *const SaCkptIOVectorElementT,
    numberOfElements: SaUint32T,
    erroneousVectorIndex: *mut SaUint32T,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::vector::write(checkpointHandle, ioVector, numberOfElements, erroneousVectorIndex) })
}

/// Replaces the contents of a section.
///
/// Unlike `saCkptCheckpointWrite`, it can shrink the section.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
/// - `SA_AIS_ERR_NO_RESOURCES`: the data exceeds 64 MiB or the service's memory limit.
#[no_mangle]
pub unsafe extern "C" fn saCkptSectionOverwrite(
    checkpointHandle: SaCkptCheckpointHandleT,
    sectionId: *const SaCkptSectionIdT,
    dataBuffer: *const c_void,
    dataSize: SaSizeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::overwrite(checkpointHandle, ckpt::section_id(sectionId)?, bytes(dataBuffer, dataSize)?) })
}

/// Reads ranges of sections atomically.
///
/// Sets `readSize` of each element. If `dataBuffer` is NULL, the section is read from `dataOffset` to its end
/// into a new buffer; release it with free(3).
///
/// The index of an element that fails is stored in `erroneousVectorIndex`, which may be NULL.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for reading.
/// - `SA_AIS_ERR_NOT_EXIST`: a section does not exist.
/// - `SA_AIS_ERR_NO_RESOURCES`: the vector exceeds 65,536 elements or 64 MiB.
#[no_mangle]
pub unsafe extern "C" fn saCkptCheckpointRead(
    checkpointHandle: SaCkptCheckpointHandleT,
    ioVector: *mut SaCkptIOVectorElementT,
    numberOfElements: SaUint32T,
    erroneousVectorIndex: *mut SaUint32T,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { ckpt::vector::read(checkpointHandle, ioVector, numberOfElements, erroneousVectorIndex) })
}

/// Waits until earlier writes are ordered for all replicas.
///
/// Each `saCkptCheckpointWrite` already waits for that, so clients need not call this function.
///
/// # Errors
/// - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
/// - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint was created with `SA_CKPT_WR_ALL_REPLICAS`.
/// - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
#[no_mangle]
pub extern "C" fn saCkptCheckpointSynchronize(
    checkpointHandle: SaCkptCheckpointHandleT,
    timeout: SaTimeT,
) -> SaAisErrorT {
    call(&|| ckpt::synchronize(checkpointHandle, timeout))
}
