// The functions of `saMsg.h` that all sonames share. The including crate defines `VERSION`.

use evensong_saf::msg::{self, types::*};

/// Connects to the message service.
///
/// Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.03.01
/// from `.so.3` on, and B.01.01 before.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
/// - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
#[no_mangle]
pub unsafe extern "C" fn saMsgInitialize(
    msgHandle: *mut SaMsgHandleT,
    callbacks: *const SaMsgCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(msgHandle, || msg::initialize(callbacks.as_ref(), version.as_mut(), VERSION)) })
}

/// Gets the descriptor to poll for callbacks.
///
/// It is readable while `saMsgDispatch` has work, or the daemon is gone. Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saMsgSelectionObjectGet(
    msgHandle: SaMsgHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || session::selection_object(msg::API, msgHandle)) })
}

/// Runs pending callbacks.
///
/// `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
/// continues until `saMsgFinalize`. A callback may call any function of the library.
#[no_mangle]
pub unsafe extern "C-unwind" fn saMsgDispatch(
    msgHandle: SaMsgHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    session::dispatch(msg::API, msgHandle, unsafe { number(dispatchFlags) })
}

/// Disconnects from the message service.
///
/// Closes the handle's queues, stops its tracking, and ends its blocked calls. Pending callbacks are discarded.
#[no_mangle]
pub extern "C" fn saMsgFinalize(msgHandle: SaMsgHandleT) -> SaAisErrorT {
    call(&|| session::finalize(msg::API, msgHandle))
}

/// Opens or creates a queue for receiving.
///
/// Pass `creationAttributes` if `openFlags` includes `SA_MSG_QUEUE_CREATE`, and NULL otherwise. The timeout is
/// ignored. Release the handle with `saMsgQueueClose`.
///
/// # Errors
/// - `SA_AIS_ERR_BUSY`: the queue is already open.
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such queue, and none is to be created.
/// - `SA_AIS_ERR_EXIST`: the queue exists with other attributes.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
/// - `SA_AIS_ERR_INIT`: `SA_MSG_QUEUE_RECEIVE_CALLBACK` is set, and the handle has no
///   `saMsgMessageReceivedCallback`.
/// - `SA_AIS_ERR_NO_RESOURCES`: the limit on queues or memory is reached.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueOpen(
    msgHandle: SaMsgHandleT,
    queueName: *const SaNameT,
    creationAttributes: *const SaMsgQueueCreationAttributesT,
    openFlags: SaMsgQueueOpenFlagsT,
    _timeout: SaTimeT,
    queueHandle: *mut SaMsgQueueHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(queueHandle, || msg::open(msgHandle, name(queueName)?, creationAttributes.as_ref(), openFlags, None))
    })
}

/// Opens or creates a queue without waiting.
///
/// The open callback receives `invocation`, and the handle or error of `saMsgQueueOpen`.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle lacks a callback that is needed.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueOpenAsync(
    msgHandle: SaMsgHandleT,
    invocation: SaInvocationT,
    queueName: *const SaNameT,
    creationAttributes: *const SaMsgQueueCreationAttributesT,
    openFlags: SaMsgQueueOpenFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        msg::open(msgHandle, name(queueName)?, creationAttributes.as_ref(), openFlags, Some(invocation)).map(drop)
    })
}

/// Closes a queue.
///
/// The closed queue keeps its messages and accepts new ones until its retention time ends or, if it is
/// persistent, until `saMsgQueueUnlink`.
#[no_mangle]
pub extern "C" fn saMsgQueueClose(queueHandle: SaMsgQueueHandleT) -> SaAisErrorT {
    call(&|| object::close(msg::API, queueHandle))
}

/// Gets the attributes and usage of a queue.
///
/// The caller need not have the queue open.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such queue.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueStatusGet(
    msgHandle: SaMsgHandleT,
    queueName: *const SaNameT,
    queueStatus: *mut SaMsgQueueStatusT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(queueStatus, || msg::status(msgHandle, name(queueName)?)) })
}

/// Removes a queue's name.
///
/// The name can be reused at once. An open handle keeps the messages until `saMsgQueueClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such queue.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueUnlink(msgHandle: SaMsgHandleT, queueName: *const SaNameT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::unlink(msgHandle, name(queueName)?) })
}

/// Creates a queue group.
///
/// Add queues with `saMsgQueueGroupInsert`. The group exists until `saMsgQueueGroupDelete`.
///
/// # Errors
/// - `SA_AIS_ERR_EXIST`: the name is in use.
/// - `SA_AIS_ERR_NO_RESOURCES`: the limit on groups is reached.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupCreate(
    msgHandle: SaMsgHandleT,
    queueGroupName: *const SaNameT,
    queueGroupPolicy: MaybeUninit<SaMsgQueueGroupPolicyT>,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::create(msgHandle, name(queueGroupName)?, number(queueGroupPolicy)) })
}

/// Adds a queue to a group.
///
/// It stays a member until `saMsgQueueGroupRemove`, or until it is deleted.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such group or queue.
/// - `SA_AIS_ERR_EXIST`: the queue is already a member.
/// - `SA_AIS_ERR_NO_RESOURCES`: the limit on members is reached.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupInsert(
    msgHandle: SaMsgHandleT,
    queueGroupName: *const SaNameT,
    queueName: *const SaNameT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::insert(msgHandle, name(queueGroupName)?, name(queueName)?) })
}

/// Removes a queue from a group.
///
/// The queue keeps its messages.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such group, or the queue is not a member.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupRemove(
    msgHandle: SaMsgHandleT,
    queueGroupName: *const SaNameT,
    queueName: *const SaNameT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::remove(msgHandle, name(queueGroupName)?, name(queueName)?) })
}

/// Deletes a queue group.
///
/// Its queues remain. Track callbacks receive `SA_AIS_ERR_NOT_EXIST`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such group.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupDelete(msgHandle: SaMsgHandleT, queueGroupName: *const SaNameT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::delete(msgHandle, name(queueGroupName)?) })
}

/// Gets or tracks the members of a queue group.
///
/// `SA_TRACK_CURRENT` reports them in `notificationBuffer`, or by callback if that is NULL. If the buffer's
/// `notification` is NULL, an array is allocated; release it with `saMsgQueueGroupNotificationFree` or free(3).
///
/// `SA_TRACK_CHANGES` gives a callback at each change, which lists the current members and the removed ones.
/// `SA_TRACK_CHANGES_ONLY` lists only the changes. Either lasts until `saMsgQueueGroupTrackStop`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such group.
/// - `SA_AIS_ERR_BAD_FLAGS`: no flag is set, a flag is unknown, or both `SA_TRACK_CHANGES` and
///   `SA_TRACK_CHANGES_ONLY` are set.
/// - `SA_AIS_ERR_INIT`: the track callback is needed, and the handle has none.
/// - `SA_AIS_ERR_NO_SPACE`: the array is too small. `numberOfItems` is set to the size needed.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupTrack(
    msgHandle: SaMsgHandleT,
    queueGroupName: *const SaNameT,
    trackFlags: SaUint8T,
    notificationBuffer: *mut SaMsgQueueGroupNotificationBufferT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::track(msgHandle, name(queueGroupName)?, trackFlags, notificationBuffer.as_mut()) })
}

/// Stops tracking a queue group.
///
/// Changes that have not been dispatched are discarded.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: the handle does not track this group.
#[no_mangle]
pub unsafe extern "C" fn saMsgQueueGroupTrackStop(
    msgHandle: SaMsgHandleT,
    queueGroupName: *const SaNameT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::group::stop_tracking(msgHandle, name(queueGroupName)?) })
}

/// Sends a message to a queue or group.
///
/// Returns when the message is queued for `saMsgMessageGet`. The timeout is ignored.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such queue or group.
/// - `SA_AIS_ERR_QUEUE_FULL`: the queue lacks free space for this priority.
/// - `SA_AIS_ERR_QUEUE_NOT_AVAILABLE`: the group has no members.
/// - `SA_AIS_ERR_TOO_BIG`: the message exceeds 64 MiB.
/// - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageSend(
    msgHandle: SaMsgHandleT,
    destination: *const SaNameT,
    message: *const SaMsgMessageT,
    _timeout: SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::message::send(msgHandle, name(destination)?, message, None) })
}

/// Sends a message without waiting.
///
/// If the local daemon predicts an error, such as a missing or full queue, the call waits for the result like
/// `saMsgMessageSend` and returns it. No callback follows a call that returns an error.
///
/// With `SA_MSG_MESSAGE_DELIVERED_ACK`, `saMsgMessageDeliveredCallback` receives `invocation` and the result of
/// `saMsgMessageSend`. Without that flag, a later failure is not reported.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: an acknowledgement is requested, and the handle has no callback for it.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
/// - `SA_AIS_ERR_TRY_AGAIN`: too many calls are pending.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageSendAsync(
    msgHandle: SaMsgHandleT,
    invocation: SaInvocationT,
    destination: *const SaNameT,
    message: *const SaMsgMessageT,
    ackFlags: SaMsgAckFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::message::send(msgHandle, name(destination)?, message, Some((invocation, ackFlags))) })
}

/// Receives the oldest message of the highest priority.
///
/// Set `data` and `size` of `message` to a buffer. If `data` is NULL, a buffer is allocated; release it with
/// `saMsgMessageDataFree` or free(3). `sendTime` and the field `senderName` of `message` may be NULL.
///
/// A `senderId` other than 0 means that the sender waits for `saMsgMessageReply`.
///
/// # Errors
/// - `SA_AIS_ERR_TIMEOUT`: no message arrived in time.
/// - `SA_AIS_ERR_NO_SPACE`: the buffer is too small. `size` is set to the size needed, and the message stays
///   queued.
/// - `SA_AIS_ERR_INTERRUPT`: another thread called `saMsgMessageCancel`.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageGet(
    queueHandle: SaMsgQueueHandleT,
    message: *mut SaMsgMessageT,
    sendTime: *mut SaTimeT,
    senderId: *mut SaMsgSenderIdT,
    timeout: SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(senderId, || msg::message::get(queueHandle, &mut *required(message)?, sendTime, timeout))
    })
}

/// Interrupts the threads that wait for a message.
///
/// Their `saMsgMessageGet` returns `SA_AIS_ERR_INTERRUPT`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: no thread is waiting.
#[no_mangle]
pub extern "C" fn saMsgMessageCancel(queueHandle: SaMsgQueueHandleT) -> SaAisErrorT {
    call(&|| msg::message::cancel(queueHandle))
}

/// Sends a message and waits for the reply.
///
/// Sending can fail as in `saMsgMessageSend`. `receiveMessage` is filled as in `saMsgMessageGet`.
/// `replySendTime` may be NULL.
///
/// # Errors
/// - `SA_AIS_ERR_TIMEOUT`: no reply arrived in time.
/// - `SA_AIS_ERR_NO_SPACE`: the reply does not fit the buffer, and is lost. `size` is set to the size needed.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageSendReceive(
    msgHandle: SaMsgHandleT,
    destination: *const SaNameT,
    sendMessage: *const SaMsgMessageT,
    receiveMessage: *mut SaMsgMessageT,
    replySendTime: *mut SaTimeT,
    timeout: SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        msg::message::send_receive(msgHandle, name(destination)?, sendMessage, receiveMessage, replySendTime, timeout)
    })
}

/// Replies to a waiting sender.
///
/// `senderId` comes from `saMsgMessageGet`. The timeout is ignored.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: the sender no longer waits in `saMsgMessageSendReceive`.
/// - `SA_AIS_ERR_NO_SPACE`: the reply does not fit the sender's buffer. The sender gets the same error.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageReply(
    msgHandle: SaMsgHandleT,
    replyMessage: *const SaMsgMessageT,
    senderId: *const SaMsgSenderIdT,
    _timeout: SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::message::reply(msgHandle, *input(senderId)?, replyMessage, None) })
}

/// Replies without waiting.
///
/// If the local daemon predicts an error, the call waits for the result like `saMsgMessageReply` and returns
/// it. No callback follows a call that returns an error.
///
/// With `SA_MSG_MESSAGE_DELIVERED_ACK`, `saMsgMessageDeliveredCallback` receives `invocation` and the result of
/// `saMsgMessageReply`.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: an acknowledgement is requested, and the handle has no callback for it.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saMsgMessageReplyAsync(
    msgHandle: SaMsgHandleT,
    invocation: SaInvocationT,
    replyMessage: *const SaMsgMessageT,
    senderId: *const SaMsgSenderIdT,
    ackFlags: SaMsgAckFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { msg::message::reply(msgHandle, *input(senderId)?, replyMessage, Some((invocation, ackFlags))) })
}
