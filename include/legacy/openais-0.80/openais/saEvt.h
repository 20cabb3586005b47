/*
 * Event channels: libSaEvt.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument. They return
 * SA_AIS_ERR_LIBRARY if the daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SAEVT_H
#define EVENSONG_SAEVT_H

#include "saAis.h"

/**
 * The pattern of the event with the id `SA_EVT_EVENTID_LOST`.
 */
#define SA_EVT_LOST_EVENT "SA_EVT_LOST_EVENT_PATTERN"

/**
 * Open flag: allow publishing.
 */
#define SA_EVT_CHANNEL_PUBLISHER 1

/**
 * Open flag: allow subscribing.
 */
#define SA_EVT_CHANNEL_SUBSCRIBER 2

/**
 * Open flag: create the channel if it does not exist.
 */
#define SA_EVT_CHANNEL_CREATE 4

/**
 * The highest priority.
 */
#define SA_EVT_HIGHEST_PRIORITY 0

/**
 * The lowest priority, and the default.
 */
#define SA_EVT_LOWEST_PRIORITY 3

/**
 * The id of an event that has not been published.
 */
#define SA_EVT_EVENTID_NONE 0

/**
 * The id of the event that tells a subscriber that events were dropped.
 */
#define SA_EVT_EVENTID_LOST 1

/**
 * Maximum size of an event's data, in bytes.
 */
#define SA_EVT_DATA_MAX_LEN 65536

/**
 * How a filter is compared with a pattern.
 */
typedef enum {
  /**
   * The pattern starts with the filter.
   */
  SA_EVT_PREFIX_FILTER = 1,
  /**
   * The pattern ends with the filter.
   */
  SA_EVT_SUFFIX_FILTER = 2,
  /**
   * The pattern equals the filter.
   */
  SA_EVT_EXACT_FILTER = 3,
  /**
   * Any pattern matches.
   */
  SA_EVT_PASS_ALL_FILTER = 4,
} SaEvtEventFilterTypeT;

/**
 * A connection to the event service.
 */
typedef SaUint64T SaEvtHandleT;

/**
 * An open channel.
 */
typedef SaUint64T SaEvtChannelHandleT;

/**
 * Reports the result of `saEvtChannelOpenAsync`.
 */
typedef void (*SaEvtChannelOpenCallbackT)(SaInvocationT invocation,
                                          SaEvtChannelHandleT channelHandle,
                                          SaAisErrorT error);

/**
 * Identifies a subscription of an open channel; chosen by the subscriber.
 */
typedef SaUint32T SaEvtSubscriptionIdT;

/**
 * An allocated or delivered event.
 */
typedef SaUint64T SaEvtEventHandleT;

/**
 * Delivers an event. Release it with `saEvtEventFree`.
 */
typedef void (*SaEvtEventDeliverCallbackT)(SaEvtSubscriptionIdT subscriptionId,
                                           SaEvtEventHandleT eventHandle,
                                           SaSizeT eventDataSize);

/**
 * The callbacks of a handle. Each may be NULL.
 */
typedef struct {
  /**
   * An asynchronous open has completed.
   */
  SaEvtChannelOpenCallbackT saEvtChannelOpenCallback;
  /**
   * An event has arrived.
   */
  SaEvtEventDeliverCallbackT saEvtEventDeliverCallback;
} SaEvtCallbacksT;

/**
 * Flags for opening a channel.
 */
typedef SaUint8T SaEvtChannelOpenFlagsT;

/**
 * A pattern, or the operand of a filter.
 */
typedef struct {
  /**
   * Size of the buffer, when it receives a pattern.
   */
  SaSizeT allocatedSize;
  /**
   * Length in bytes.
   */
  SaSizeT patternSize;
  /**
   * The bytes.
   */
  SaUint8T *pattern;
} SaEvtEventPatternT;

/**
 * The patterns of an event.
 */
typedef struct {
  /**
   * Capacity of the array, when it receives patterns.
   */
  SaSizeT allocatedNumber;
  /**
   * Number of patterns.
   */
  SaSizeT patternsNumber;
  /**
   * The array.
   */
  SaEvtEventPatternT *patterns;
} SaEvtEventPatternArrayT;

/**
 * A priority from 0 (highest) to 3.
 */
typedef SaUint8T SaEvtEventPriorityT;

/**
 * The cluster-wide id of a published event.
 */
typedef SaUint64T SaEvtEventIdT;

/**
 * A condition on one pattern.
 */
typedef struct {
  /**
   * The comparison.
   */
  SaEvtEventFilterTypeT filterType;
  /**
   * Its operand.
   */
  SaEvtEventPatternT filter;
} SaEvtEventFilterT;

/**
 * The filters of a subscription. The first applies to an event's first pattern, and so on.
 */
typedef struct {
  /**
   * Number of filters.
   */
  SaSizeT filtersNumber;
  /**
   * The array.
   */
  SaEvtEventFilterT *filters;
} SaEvtEventFilterArrayT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the event service.
 *
 * Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
 * - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
 */
SaAisErrorT saEvtInitialize(SaEvtHandleT *evtHandle,
                            const SaEvtCallbacksT *callbacks,
                            SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks.
 *
 * It is readable while `saEvtDispatch` has work, or the daemon is gone. Do not read or close it.
 */
SaAisErrorT saEvtSelectionObjectGet(SaEvtHandleT evtHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks.
 *
 * `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
 * continues until `saEvtFinalize`. A callback may call any function of the library.
 */
SaAisErrorT saEvtDispatch(SaEvtHandleT evtHandle,
                          SaDispatchFlagsT dispatchFlags);

/**
 * Disconnects from the event service.
 *
 * Closes the handle's channels and frees their events. Pending callbacks are discarded.
 */
SaAisErrorT saEvtFinalize(SaEvtHandleT evtHandle);

/**
 * Opens or creates an event channel.
 *
 * A channel exists until `saEvtChannelUnlink`. Release the handle with `saEvtChannelClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such channel, and none is to be created.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 * - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
 * - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
 */
SaAisErrorT saEvtChannelOpen(SaEvtHandleT evtHandle,
                             const SaNameT *channelName,
                             SaEvtChannelOpenFlagsT channelOpenFlags,
                             SaTimeT timeout,
                             SaEvtChannelHandleT *channelHandle);

/**
 * Opens or creates an event channel without waiting.
 *
 * The open callback receives `invocation`, and the handle or error that `saEvtChannelOpen` would return.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no open callback.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 */
SaAisErrorT saEvtChannelOpenAsync(SaEvtHandleT evtHandle,
                                  SaInvocationT invocation,
                                  const SaNameT *channelName,
                                  SaEvtChannelOpenFlagsT channelOpenFlags);

/**
 * Closes an event channel.
 *
 * Cancels the handle's subscriptions, and frees its allocated and delivered events.
 */
SaAisErrorT saEvtChannelClose(SaEvtChannelHandleT channelHandle);

/**
 * Removes a channel's name.
 *
 * The name can be reused at once. Open handles keep the channel until `saEvtChannelClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such channel.
 */
SaAisErrorT saEvtChannelUnlink(SaEvtHandleT evtHandle, const SaNameT *channelName);

/**
 * Allocates an event for publishing.
 *
 * It has no patterns, the lowest priority and no retention until `saEvtEventAttributesSet`. Release it with
 * `saEvtEventFree`.
 */
SaAisErrorT saEvtEventAllocate(SaEvtChannelHandleT channelHandle,
                               SaEvtEventHandleT *eventHandle);

/**
 * Frees an allocated or delivered event.
 *
 * `saEvtChannelClose` frees the remaining events of a channel.
 */
SaAisErrorT saEvtEventFree(SaEvtEventHandleT eventHandle);

/**
 * Sets the attributes of an allocated event.
 *
 * They are copied. A NULL `patternArray` or `publisherName` keeps the current value.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the event is a delivered one.
 * - `SA_AIS_ERR_TOO_BIG`: the patterns exceed 64 KiB, counting 4 more bytes for each.
 */
SaAisErrorT saEvtEventAttributesSet(SaEvtEventHandleT eventHandle,
                                    const SaEvtEventPatternArrayT *patternArray,
                                    SaEvtEventPriorityT priority,
                                    SaTimeT retentionTime,
                                    const SaNameT *publisherName);

/**
 * Gets the attributes of an event.
 *
 * Each pointer may be NULL. If `patterns` in `patternArray` is NULL, the array and each pattern are allocated;
 * release each with free(3).
 *
 * # Errors
 * - `SA_AIS_ERR_NO_SPACE`: the array or a pattern's buffer is too small. What fits is copied, and the full
 *   sizes are stored.
 */
SaAisErrorT saEvtEventAttributesGet(SaEvtEventHandleT eventHandle,
                                    SaEvtEventPatternArrayT *patternArray,
                                    SaEvtEventPriorityT *priority,
                                    SaTimeT *retentionTime,
                                    SaNameT *publisherName,
                                    SaTimeT *publishTime,
                                    SaEvtEventIdT *eventId);

/**
 * Copies the data of a delivered event.
 *
 * `eventDataSize` gives the size of the buffer, and is set to the size of the data.
 *
 * # Errors
 * - `SA_AIS_ERR_NO_SPACE`: the buffer is NULL or too small. What fits is copied.
 * - `SA_AIS_ERR_BAD_HANDLE`: the handle is not that of a delivered event.
 */
SaAisErrorT saEvtEventDataGet(SaEvtEventHandleT eventHandle,
                              void *eventData,
                              SaSizeT *eventDataSize);

/**
 * Publishes an event.
 *
 * Stores the event's id. `eventData` may be NULL. The same `eventHandle` can be used to publish again.
 * Events with the same publisher and priority reach subscribers in the order of publication.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the channel is not open for publishing.
 * - `SA_AIS_ERR_TOO_BIG`: the data exceeds `SA_EVT_DATA_MAX_LEN`.
 * - `SA_AIS_ERR_NO_RESOURCES`: retaining the event would exceed the service's memory limit.
 * - `SA_AIS_ERR_TRY_AGAIN`: backpressure has blocked the call for 30 seconds.
 */
SaAisErrorT saEvtEventPublish(SaEvtEventHandleT eventHandle,
                              const void *eventData,
                              SaSizeT eventDataSize,
                              SaEvtEventIdT *eventId);

/**
 * Subscribes to the events that match all filters.
 *
 * Retained events are delivered too. An open channel receives an event once, however many of its subscriptions
 * match. `saEvtEventUnsubscribe` cancels the subscription.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the channel is not open for subscribing.
 * - `SA_AIS_ERR_EXIST`: `subscriptionId` is in use on this channel handle.
 * - `SA_AIS_ERR_INIT`: the handle has no deliver callback.
 * - `SA_AIS_ERR_NO_RESOURCES`: the node or the handle has too many or too large subscriptions.
 * - `SA_AIS_ERR_TOO_BIG`: the filters exceed 64 KiB, counting 4 more bytes for each.
 */
SaAisErrorT saEvtEventSubscribe(SaEvtChannelHandleT channelHandle,
                                const SaEvtEventFilterArrayT *filters,
                                SaEvtSubscriptionIdT subscriptionId);

/**
 * Cancels a subscription.
 *
 * Queued events that match no other subscription are discarded. If the queue is so long that not every event
 * can be checked against the remaining filters, the unchecked ones are reported as lost.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such subscription.
 */
SaAisErrorT saEvtEventUnsubscribe(SaEvtChannelHandleT channelHandle,
                                  SaEvtSubscriptionIdT subscriptionId);

/**
 * Discards a retained event.
 *
 * `eventId` comes from `saEvtEventPublish` or `saEvtEventAttributesGet`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: the channel does not retain this event.
 */
SaAisErrorT saEvtEventRetentionTimeClear(SaEvtChannelHandleT channelHandle, SaEvtEventIdT eventId);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SAEVT_H */
