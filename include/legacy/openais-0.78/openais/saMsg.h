/*
 * Message queues: libSaMsg.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument. They return
 * SA_AIS_ERR_LIBRARY if the daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SAMSG_H
#define EVENSONG_SAMSG_H

#include "saAis.h"

/**
 * Send flag: report the result to `saMsgMessageDeliveredCallback`.
 */
#define SA_MSG_MESSAGE_DELIVERED_ACK 1

/**
 * Creation flag: keep the queue until it is unlinked.
 */
#define SA_MSG_QUEUE_PERSISTENT 1

/**
 * The highest priority.
 */
#define SA_MSG_MESSAGE_HIGHEST_PRIORITY 0

/**
 * The lowest priority.
 */
#define SA_MSG_MESSAGE_LOWEST_PRIORITY 3

/**
 * Open flag: create the queue if it does not exist.
 */
#define SA_MSG_QUEUE_CREATE 1

/**
 * Open flag: announce messages to `saMsgMessageReceivedCallback`.
 */
#define SA_MSG_QUEUE_RECEIVE_CALLBACK 2

/**
 * Open flag: discard the queued messages.
 */
#define SA_MSG_QUEUE_EMPTY 4

/**
 * What happened to a member of a group.
 */
typedef enum {
  /**
   * It is still a member.
   */
  SA_MSG_QUEUE_GROUP_NO_CHANGE = 1,
  /**
   * It was inserted.
   */
  SA_MSG_QUEUE_GROUP_ADDED = 2,
  /**
   * It was removed.
   */
  SA_MSG_QUEUE_GROUP_REMOVED = 3,
  /**
   * Its state changed; never reported.
   */
  SA_MSG_QUEUE_GROUP_STATE_CHANGED = 4,
} SaMsgQueueGroupChangesT;

/**
 * Which members of a group receive a message.
 */
typedef enum {
  /**
   * Each in turn.
   */
  SA_MSG_QUEUE_GROUP_ROUND_ROBIN = 1,
  /**
   * Each in turn, preferring those open on the sender's node.
   */
  SA_MSG_QUEUE_GROUP_LOCAL_ROUND_ROBIN = 2,
  /**
   * The one with the most free space, preferring those open on the sender's node.
   */
  SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE = 3,
  /**
   * All members.
   */
  SA_MSG_QUEUE_GROUP_BROADCAST = 4,
} SaMsgQueueGroupPolicyT;

/**
 * A connection to the message service.
 */
typedef SaUint64T SaMsgHandleT;

/**
 * An open queue.
 */
typedef SaUint64T SaMsgQueueHandleT;

/**
 * Reports the result of `saMsgQueueOpenAsync`.
 */
typedef void (*SaMsgQueueOpenCallbackT)(SaInvocationT invocation,
                                        SaMsgQueueHandleT queueHandle,
                                        SaAisErrorT error);

/**
 * A member of a group.
 */
typedef struct {
  /**
   * The queue's name.
   */
  SaNameT queueName;
} SaMsgQueueGroupMemberT;

/**
 * One entry of a group notification.
 */
typedef struct {
  /**
   * The member.
   */
  SaMsgQueueGroupMemberT member;
  /**
   * What happened to it.
   */
  SaMsgQueueGroupChangesT change;
} SaMsgQueueGroupNotificationT;

/**
 * A group notification.
 */
typedef struct {
  /**
   * Number of entries.
   */
  SaUint32T numberOfItems;
  /**
   * The entries.
   */
  SaMsgQueueGroupNotificationT *notification;
  /**
   * The group's policy.
   */
  SaMsgQueueGroupPolicyT queueGroupPolicy;
} SaMsgQueueGroupNotificationBufferT;

/**
 * Reports the members of a group. The pointers are valid until the callback returns.
 */
typedef void (*SaMsgQueueGroupTrackCallbackT)(const SaNameT *queueGroupName,
                                              const SaMsgQueueGroupNotificationBufferT *notificationBuffer,
                                              SaUint32T numberOfMembers,
                                              SaAisErrorT error);

/**
 * Reports the result of `saMsgMessageSendAsync` or `saMsgMessageReplyAsync`.
 */
typedef void (*SaMsgMessageDeliveredCallbackT)(SaInvocationT invocation, SaAisErrorT error);

/**
 * Announces a message. Fetch it with `saMsgMessageGet`.
 */
typedef void (*SaMsgMessageReceivedCallbackT)(SaMsgQueueHandleT queueHandle);

/**
 * The callbacks of a handle. Each may be NULL.
 */
typedef struct {
  /**
   * An asynchronous open has completed.
   */
  SaMsgQueueOpenCallbackT saMsgQueueOpenCallback;
  /**
   * A group's members were requested or have changed.
   */
  SaMsgQueueGroupTrackCallbackT saMsgQueueGroupTrackCallback;
  /**
   * An asynchronous send has completed.
   */
  SaMsgMessageDeliveredCallbackT saMsgMessageDeliveredCallback;
  /**
   * A message has arrived.
   */
  SaMsgMessageReceivedCallbackT saMsgMessageReceivedCallback;
} SaMsgCallbacksT;

/**
 * Flags of a new queue.
 */
typedef SaUint32T SaMsgQueueCreationFlagsT;

/**
 * The attributes of a queue.
 */
typedef struct {
  /**
   * 0 or `SA_MSG_QUEUE_PERSISTENT`.
   */
  SaMsgQueueCreationFlagsT creationFlags;
  /**
   * Capacity in bytes of each priority area, the part of the queue for messages of one priority.
   */
  SaSizeT size[4];
  /**
   * How long a queue that is not persistent outlives its close.
   */
  SaTimeT retentionTime;
} SaMsgQueueCreationAttributesT;

/**
 * Flags for opening a queue.
 */
typedef SaUint32T SaMsgQueueOpenFlagsT;

/**
 * The usage of one priority area.
 */
typedef struct {
  /**
   * Capacity in bytes.
   */
  SaSizeT queueSize;
  /**
   * Bytes in use.
   */
  SaSizeT queueUsed;
  /**
   * Number of queued messages.
   */
  SaUint32T numberOfMessages;
} SaMsgQueueUsageT;

/**
 * The status of a queue.
 */
typedef struct {
  /**
   * Its creation flags.
   */
  SaMsgQueueCreationFlagsT creationFlags;
  /**
   * Its retention time.
   */
  SaTimeT retentionTime;
  /**
   * Wall-clock time of the last close; 0 while it is open.
   */
  SaTimeT closeTime;
  /**
   * Usage by priority.
   */
  SaMsgQueueUsageT saMsgQueueUsage[4];
} SaMsgQueueStatusT;

/**
 * A message, or the buffer for one.
 */
typedef struct {
  /**
   * Defined by the application.
   */
  SaUint32T type;
  /**
   * Defined by the application.
   */
  SaUint32T version;
  /**
   * Size of `data`, in bytes.
   */
  SaSizeT size;
  /**
   * The sender's name; may be NULL.
   */
  SaNameT *senderName;
  /**
   * The payload.
   */
  void *data;
  /**
   * From 0 (highest) to 3.
   */
  SaUint8T priority;
} SaMsgMessageT;

/**
 * Flags of an asynchronous send.
 */
typedef SaUint32T SaMsgAckFlagsT;

/**
 * Identifies a sender that waits for a reply; 0 if none does.
 */
typedef SaUint64T SaMsgSenderIdT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the message service.
 *
 * Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.03.01
 * from `.so.3` on, and B.01.01 before.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
 * - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
 */
SaAisErrorT saMsgInitialize(SaMsgHandleT *msgHandle,
                            const SaMsgCallbacksT *callbacks,
                            SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks.
 *
 * It is readable while `saMsgDispatch` has work, or the daemon is gone. Do not read or close it.
 */
SaAisErrorT saMsgSelectionObjectGet(SaMsgHandleT msgHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks.
 *
 * `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
 * continues until `saMsgFinalize`. A callback may call any function of the library.
 */
SaAisErrorT saMsgDispatch(SaMsgHandleT msgHandle,
                          SaDispatchFlagsT dispatchFlags);

/**
 * Disconnects from the message service.
 *
 * Closes the handle's queues, stops its tracking, and ends its blocked calls. Pending callbacks are discarded.
 */
SaAisErrorT saMsgFinalize(SaMsgHandleT msgHandle);

/**
 * Opens or creates a queue for receiving.
 *
 * Pass `creationAttributes` if `openFlags` includes `SA_MSG_QUEUE_CREATE`, and NULL otherwise. The timeout is
 * ignored. Release the handle with `saMsgQueueClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_BUSY`: the queue is already open.
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such queue, and none is to be created.
 * - `SA_AIS_ERR_EXIST`: the queue exists with other attributes.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 * - `SA_AIS_ERR_INIT`: `SA_MSG_QUEUE_RECEIVE_CALLBACK` is set, and the handle has no
 *   `saMsgMessageReceivedCallback`.
 * - `SA_AIS_ERR_NO_RESOURCES`: the limit on queues or memory is reached.
 */
SaAisErrorT saMsgQueueOpen(SaMsgHandleT msgHandle,
                           const SaNameT *queueName,
                           const SaMsgQueueCreationAttributesT *creationAttributes,
                           SaMsgQueueOpenFlagsT openFlags,
                           SaTimeT timeout,
                           SaMsgQueueHandleT *queueHandle);

/**
 * Opens or creates a queue without waiting.
 *
 * The open callback receives `invocation`, and the handle or error of `saMsgQueueOpen`.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle lacks a callback that is needed.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 */
SaAisErrorT saMsgQueueOpenAsync(SaMsgHandleT msgHandle,
                                SaInvocationT invocation,
                                const SaNameT *queueName,
                                const SaMsgQueueCreationAttributesT *creationAttributes,
                                SaMsgQueueOpenFlagsT openFlags);

/**
 * Closes a queue.
 *
 * The closed queue keeps its messages and accepts new ones until its retention time ends or, if it is
 * persistent, until `saMsgQueueUnlink`.
 */
SaAisErrorT saMsgQueueClose(SaMsgQueueHandleT queueHandle);

/**
 * Gets the attributes and usage of a queue.
 *
 * The caller need not have the queue open.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such queue.
 */
SaAisErrorT saMsgQueueStatusGet(SaMsgHandleT msgHandle,
                                const SaNameT *queueName,
                                SaMsgQueueStatusT *queueStatus);

/**
 * Removes a queue's name.
 *
 * The name can be reused at once. An open handle keeps the messages until `saMsgQueueClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such queue.
 */
SaAisErrorT saMsgQueueUnlink(SaMsgHandleT msgHandle, const SaNameT *queueName);

/**
 * Creates a queue group.
 *
 * Add queues with `saMsgQueueGroupInsert`. The group exists until `saMsgQueueGroupDelete`.
 *
 * # Errors
 * - `SA_AIS_ERR_EXIST`: the name is in use.
 * - `SA_AIS_ERR_NO_RESOURCES`: the limit on groups is reached.
 */
SaAisErrorT saMsgQueueGroupCreate(SaMsgHandleT msgHandle,
                                  const SaNameT *queueGroupName,
                                  SaMsgQueueGroupPolicyT queueGroupPolicy);

/**
 * Adds a queue to a group.
 *
 * It stays a member until `saMsgQueueGroupRemove`, or until it is deleted.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such group or queue.
 * - `SA_AIS_ERR_EXIST`: the queue is already a member.
 * - `SA_AIS_ERR_NO_RESOURCES`: the limit on members is reached.
 */
SaAisErrorT saMsgQueueGroupInsert(SaMsgHandleT msgHandle,
                                  const SaNameT *queueGroupName,
                                  const SaNameT *queueName);

/**
 * Removes a queue from a group.
 *
 * The queue keeps its messages.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such group, or the queue is not a member.
 */
SaAisErrorT saMsgQueueGroupRemove(SaMsgHandleT msgHandle,
                                  const SaNameT *queueGroupName,
                                  const SaNameT *queueName);

/**
 * Deletes a queue group.
 *
 * Its queues remain. Track callbacks receive `SA_AIS_ERR_NOT_EXIST`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such group.
 */
SaAisErrorT saMsgQueueGroupDelete(SaMsgHandleT msgHandle, const SaNameT *queueGroupName);

/**
 * Gets or tracks the members of a queue group.
 *
 * `SA_TRACK_CURRENT` reports them in `notificationBuffer`, or by callback if that is NULL. If the buffer's
 * `notification` is NULL, an array is allocated; release it with `saMsgQueueGroupNotificationFree` or free(3).
 *
 * `SA_TRACK_CHANGES` gives a callback at each change, which lists the current members and the removed ones.
 * `SA_TRACK_CHANGES_ONLY` lists only the changes. Either lasts until `saMsgQueueGroupTrackStop`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such group.
 * - `SA_AIS_ERR_BAD_FLAGS`: no flag is set, a flag is unknown, or both `SA_TRACK_CHANGES` and
 *   `SA_TRACK_CHANGES_ONLY` are set.
 * - `SA_AIS_ERR_INIT`: the track callback is needed, and the handle has none.
 * - `SA_AIS_ERR_NO_SPACE`: the array is too small. `numberOfItems` is set to the size needed.
 */
SaAisErrorT saMsgQueueGroupTrack(SaMsgHandleT msgHandle,
                                 const SaNameT *queueGroupName,
                                 SaUint8T trackFlags,
                                 SaMsgQueueGroupNotificationBufferT *notificationBuffer);

/**
 * Stops tracking a queue group.
 *
 * Changes that have not been dispatched are discarded.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: the handle does not track this group.
 */
SaAisErrorT saMsgQueueGroupTrackStop(SaMsgHandleT msgHandle, const SaNameT *queueGroupName);

/**
 * Sends a message to a queue or group.
 *
 * Returns when the message is queued for `saMsgMessageGet`. The timeout is ignored.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such queue or group.
 * - `SA_AIS_ERR_QUEUE_FULL`: the queue lacks free space for this priority.
 * - `SA_AIS_ERR_QUEUE_NOT_AVAILABLE`: the group has no members.
 * - `SA_AIS_ERR_TOO_BIG`: the message exceeds 64 MiB.
 * - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
 */
SaAisErrorT saMsgMessageSend(SaMsgHandleT msgHandle,
                             const SaNameT *destination,
                             const SaMsgMessageT *message,
                             SaTimeT timeout);

/**
 * Sends a message without waiting.
 *
 * If the local daemon predicts an error, such as a missing or full queue, the call waits for the result like
 * `saMsgMessageSend` and returns it. No callback follows a call that returns an error.
 *
 * With `SA_MSG_MESSAGE_DELIVERED_ACK`, `saMsgMessageDeliveredCallback` receives `invocation` and the result of
 * `saMsgMessageSend`. Without that flag, a later failure is not reported.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: an acknowledgement is requested, and the handle has no callback for it.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 * - `SA_AIS_ERR_TRY_AGAIN`: too many calls are pending.
 */
SaAisErrorT saMsgMessageSendAsync(SaMsgHandleT msgHandle,
                                  SaInvocationT invocation,
                                  const SaNameT *destination,
                                  const SaMsgMessageT *message,
                                  SaMsgAckFlagsT ackFlags);

/**
 * Receives the oldest message of the highest priority.
 *
 * Set `data` and `size` of `message` to a buffer. If `data` is NULL, a buffer is allocated; release it with
 * `saMsgMessageDataFree` or free(3). `sendTime` and the field `senderName` of `message` may be NULL.
 *
 * A `senderId` other than 0 means that the sender waits for `saMsgMessageReply`.
 *
 * # Errors
 * - `SA_AIS_ERR_TIMEOUT`: no message arrived in time.
 * - `SA_AIS_ERR_NO_SPACE`: the buffer is too small. `size` is set to the size needed, and the message stays
 *   queued.
 * - `SA_AIS_ERR_INTERRUPT`: another thread called `saMsgMessageCancel`.
 */
SaAisErrorT saMsgMessageGet(SaMsgQueueHandleT queueHandle,
                            SaMsgMessageT *message,
                            SaTimeT *sendTime,
                            SaMsgSenderIdT *senderId,
                            SaTimeT timeout);

/**
 * Interrupts the threads that wait for a message.
 *
 * Their `saMsgMessageGet` returns `SA_AIS_ERR_INTERRUPT`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: no thread is waiting.
 */
SaAisErrorT saMsgMessageCancel(SaMsgQueueHandleT queueHandle);

/**
 * Sends a message and waits for the reply.
 *
 * Sending can fail as in `saMsgMessageSend`. `receiveMessage` is filled as in `saMsgMessageGet`.
 * `replySendTime` may be NULL.
 *
 * # Errors
 * - `SA_AIS_ERR_TIMEOUT`: no reply arrived in time.
 * - `SA_AIS_ERR_NO_SPACE`: the reply does not fit the buffer, and is lost. `size` is set to the size needed.
 */
SaAisErrorT saMsgMessageSendReceive(SaMsgHandleT msgHandle,
                                    const SaNameT *destination,
                                    const SaMsgMessageT *sendMessage,
                                    SaMsgMessageT *receiveMessage,
                                    SaTimeT *replySendTime,
                                    SaTimeT timeout);

/**
 * Replies to a waiting sender.
 *
 * `senderId` comes from `saMsgMessageGet`. The timeout is ignored.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: the sender no longer waits in `saMsgMessageSendReceive`.
 * - `SA_AIS_ERR_NO_SPACE`: the reply does not fit the sender's buffer. The sender gets the same error.
 */
SaAisErrorT saMsgMessageReply(SaMsgHandleT msgHandle,
                              const SaMsgMessageT *replyMessage,
                              const SaMsgSenderIdT *senderId,
                              SaTimeT timeout);

/**
 * Replies without waiting.
 *
 * If the local daemon predicts an error, the call waits for the result like `saMsgMessageReply` and returns
 * it. No callback follows a call that returns an error.
 *
 * With `SA_MSG_MESSAGE_DELIVERED_ACK`, `saMsgMessageDeliveredCallback` receives `invocation` and the result of
 * `saMsgMessageReply`.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: an acknowledgement is requested, and the handle has no callback for it.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 */
SaAisErrorT saMsgMessageReplyAsync(SaMsgHandleT msgHandle,
                                   SaInvocationT invocation,
                                   const SaMsgMessageT *replyMessage,
                                   const SaMsgSenderIdT *senderId,
                                   SaMsgAckFlagsT ackFlags);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SAMSG_H */
