/*
 * Replicated checkpoints: libSaCkpt.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument. They return
 * SA_AIS_ERR_LIBRARY if the daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SACKPT_H
#define EVENSONG_SACKPT_H

#include "ais_types.h"

/**
 * Initializer for the id of the default section.
 */
#define SA_CKPT_DEFAULT_SECTION_ID { 0, 0 }

/**
 * Initializer for an id that `saCkptSectionCreate` is to generate.
 */
#define SA_CKPT_GENERATED_SECTION_ID { 0, 0 }

/**
 * Creation flag: a write updates all replicas.
 */
#define SA_CKPT_WR_ALL_REPLICAS 1

/**
 * Creation flag: a write need only update the active replica before it returns.
 */
#define SA_CKPT_WR_ACTIVE_REPLICA 2

/**
 * Creation flag: as `SA_CKPT_WR_ACTIVE_REPLICA`, and the update need not be atomic.
 */
#define SA_CKPT_WR_ACTIVE_REPLICA_WEAK 4

/**
 * Creation flag: the application chooses the active replica.
 */
#define SA_CKPT_CHECKPOINT_COLLOCATED 8

/**
 * Open flag: allow reading.
 */
#define SA_CKPT_CHECKPOINT_READ 1

/**
 * Open flag: allow changes.
 */
#define SA_CKPT_CHECKPOINT_WRITE 2

/**
 * Open flag: create the checkpoint if it does not exist.
 */
#define SA_CKPT_CHECKPOINT_CREATE 4

/**
 * The state of a section.
 */
typedef enum {
  /**
   * The data is intact.
   */
  SA_CKPT_SECTION_VALID = 1,
  /**
   * Never reported, because writes are atomic.
   */
  SA_CKPT_SECTION_CORRUPTED = 2,
} SaCkptSectionStateT;

/**
 * Which sections an iteration visits.
 */
typedef enum {
  /**
   * Those that never expire.
   */
  SA_CKPT_SECTIONS_FOREVER = 1,
  /**
   * Those that expire at or before the given time.
   */
  SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME = 2,
  /**
   * Those that expire at or after the given time.
   */
  SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME = 3,
  /**
   * Corrupted sections.
   */
  SA_CKPT_SECTIONS_CORRUPTED = 4,
  /**
   * All sections.
   */
  SA_CKPT_SECTIONS_ANY = 5,
} SaCkptSectionsChosenT;

/**
 * A connection to the checkpoint service.
 */
typedef SaUint64T SaCkptHandleT;

/**
 * An open checkpoint.
 */
typedef SaUint64T SaCkptCheckpointHandleT;

/**
 * Reports the result of `saCkptCheckpointOpenAsync`.
 */
typedef void (*SaCkptCheckpointOpenCallbackT)(SaInvocationT invocation,
                                              SaCkptCheckpointHandleT checkpointHandle,
                                              SaAisErrorT error);

/**
 * Reports the result of `saCkptCheckpointSynchronizeAsync`.
 */
typedef void (*SaCkptCheckpointSynchronizeCallbackT)(SaInvocationT invocation, SaAisErrorT error);

/**
 * The callbacks of a handle. Each may be NULL.
 */
typedef struct {
  /**
   * An asynchronous open has completed.
   */
  SaCkptCheckpointOpenCallbackT saCkptCheckpointOpenCallback;
  /**
   * An asynchronous synchronization has completed.
   */
  SaCkptCheckpointSynchronizeCallbackT saCkptCheckpointSynchronizeCallback;
} SaCkptCallbacksT;

/**
 * Replication flags. Every node holds a replica, whichever flags are set.
 */
typedef SaUint32T SaCkptCheckpointCreationFlagsT;

/**
 * The attributes of a checkpoint.
 */
typedef struct {
  /**
   * Replication flags.
   */
  SaCkptCheckpointCreationFlagsT creationFlags;
  /**
   * Total size in bytes, at most `maxSections * maxSectionSize`.
   */
  SaSizeT checkpointSize;
  /**
   * How long the checkpoint outlives its last close.
   */
  SaTimeT retentionDuration;
  /**
   * Maximum number of sections. With 1, the checkpoint has only the default section.
   */
  SaUint32T maxSections;
  /**
   * Maximum size of a section, in bytes.
   */
  SaSizeT maxSectionSize;
  /**
   * Maximum length of a section id, in bytes.
   */
  SaSizeT maxSectionIdSize;
} SaCkptCheckpointCreationAttributesT;

/**
 * Flags for opening a checkpoint.
 */
typedef SaUint32T SaCkptCheckpointOpenFlagsT;

/**
 * The status of a checkpoint.
 */
typedef struct {
  /**
   * Its attributes.
   */
  SaCkptCheckpointCreationAttributesT checkpointCreationAttributes;
  /**
   * Current number of sections.
   */
  SaUint32T numberOfSections;
  /**
   * Bytes of section data.
   */
  SaUint32T memoryUsed;
} SaCkptCheckpointDescriptorT;

/**
 * The id of a section.
 */
typedef struct {
  /**
   * Length in bytes; 0 for the default section.
   */
  SaUint16T idLen;
  /**
   * The bytes.
   */
  SaUint8T *id;
} SaCkptSectionIdT;

/**
 * The attributes of a new section.
 */
typedef struct {
  /**
   * Its id.
   */
  SaCkptSectionIdT *sectionId;
  /**
   * Wall-clock time at which it is deleted, or `SA_TIME_END`.
   */
  SaTimeT expirationTime;
} SaCkptSectionCreationAttributesT;

/**
 * An iteration over sections.
 */
typedef SaUint64T SaCkptSectionIterationHandleT;

/**
 * A section, as an iteration reports it.
 */
typedef struct {
  /**
   * Its id.
   */
  SaCkptSectionIdT sectionId;
  /**
   * Wall-clock time at which it is deleted.
   */
  SaTimeT expirationTime;
  /**
   * Size in bytes.
   */
  SaSizeT sectionSize;
  /**
   * Its state.
   */
  SaCkptSectionStateT sectionState;
  /**
   * Wall-clock time of the last change.
   */
  SaTimeT lastUpdate;
} SaCkptSectionDescriptorT;

/**
 * An offset in bytes.
 */
typedef SaUint64T SaOffsetT;

/**
 * One range to read or write.
 */
typedef struct {
  /**
   * The section.
   */
  SaCkptSectionIdT sectionId;
  /**
   * The data, or the buffer for it.
   */
  void *dataBuffer;
  /**
   * Size of `dataBuffer`.
   */
  SaSizeT dataSize;
  /**
   * Start of the range in the section.
   */
  SaOffsetT dataOffset;
  /**
   * Set by a read to the number of bytes read.
   */
  SaSizeT readSize;
} SaCkptIOVectorElementT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the checkpoint service.
 *
 * Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.01.01.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the requested release letter is not B, or the major version is 0 or too high.
 * - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
 */
SaAisErrorT saCkptInitialize(SaCkptHandleT *ckptHandle,
                             const SaCkptCallbacksT *callbacks,
                             SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks.
 *
 * It is readable while `saCkptDispatch` has work, or the daemon is gone. Do not read or close it.
 */
SaAisErrorT saCkptSelectionObjectGet(SaCkptHandleT ckptHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks.
 *
 * `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
 * continues until `saCkptFinalize`. A callback may call any function of the library.
 */
SaAisErrorT saCkptDispatch(SaCkptHandleT ckptHandle,
                           SaDispatchFlagsT dispatchFlags);

/**
 * Disconnects from the checkpoint service.
 *
 * Closes the handle's checkpoints and ends their iterations. Pending callbacks are discarded.
 */
SaAisErrorT saCkptFinalize(SaCkptHandleT ckptHandle);

/**
 * Opens or creates a checkpoint.
 *
 * Pass creation attributes if the open flags include `SA_CKPT_CHECKPOINT_CREATE`, and NULL otherwise. Their
 * `creationFlags` must be exactly one of `SA_CKPT_WR_ALL_REPLICAS`, `SA_CKPT_WR_ACTIVE_REPLICA` and
 * `SA_CKPT_WR_ACTIVE_REPLICA_WEAK`, with or without `SA_CKPT_CHECKPOINT_COLLOCATED`. The timeout is ignored.
 * Release the handle with `saCkptCheckpointClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such checkpoint, and none is to be created.
 * - `SA_AIS_ERR_EXIST`: the checkpoint exists with other attributes.
 * - `SA_AIS_ERR_BAD_FLAGS`: an open flag is unknown.
 * - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
 */
SaAisErrorT saCkptCheckpointOpen(SaCkptHandleT ckptHandle,
                                 const SaNameT *checkpointName,
                                 const SaCkptCheckpointCreationAttributesT *checkpointCreationAttributes,
                                 SaCkptCheckpointOpenFlagsT checkpointOpenFlags,
                                 SaTimeT timeout,
                                 SaCkptCheckpointHandleT *checkpointHandle);

/**
 * Opens or creates a checkpoint without waiting.
 *
 * The open callback receives `invocation`, and the handle or error that `saCkptCheckpointOpen` would return.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no open callback.
 * - `SA_AIS_ERR_BAD_FLAGS`: an open flag is unknown.
 */
SaAisErrorT saCkptCheckpointOpenAsync(SaCkptHandleT ckptHandle,
                                      SaInvocationT invocation,
                                      const SaNameT *checkpointName,
                                      const SaCkptCheckpointCreationAttributesT *checkpointCreationAttributes,
                                      SaCkptCheckpointOpenFlagsT checkpointOpenFlags);

/**
 * Closes a checkpoint.
 *
 * Its iterations end. The retention duration starts with the last close in the cluster.
 */
SaAisErrorT saCkptCheckpointClose(SaCkptCheckpointHandleT checkpointHandle);

/**
 * Removes a checkpoint's name.
 *
 * The name can be reused at once. Open handles keep the data until `saCkptCheckpointClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such checkpoint.
 */
SaAisErrorT saCkptCheckpointUnlink(SaCkptHandleT ckptHandle, const SaNameT *checkpointName);

/**
 * Sets how long a checkpoint outlives its last close.
 *
 * `SA_TIME_END` keeps it until `saCkptCheckpointUnlink`.
 *
 * # Errors
 * - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint has been unlinked.
 */
SaAisErrorT saCkptCheckpointRetentionDurationSet(SaCkptCheckpointHandleT checkpointHandle,
                                                 SaTimeT retentionDuration);

/**
 * Makes the local replica of a collocated checkpoint the active one.
 *
 * While a collocated checkpoint has no active replica, the status, section and synchronize calls return
 * `SA_AIS_ERR_NOT_EXIST`. Whichever replica is active, writes update the replicas of all nodes.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint is not collocated, or was created with
 *   `SA_CKPT_WR_ALL_REPLICAS`.
 */
SaAisErrorT saCkptActiveReplicaSet(SaCkptCheckpointHandleT checkpointHandle);

/**
 * Gets the attributes and usage of a checkpoint.
 *
 * The retention duration reflects `saCkptCheckpointRetentionDurationSet`.
 */
SaAisErrorT saCkptCheckpointStatusGet(SaCkptCheckpointHandleT checkpointHandle,
                                      SaCkptCheckpointDescriptorT *checkpointStatus);

/**
 * Creates a section.
 *
 * `initialData` may be NULL if the size is 0. The size has 64 bits in the header of openais 0.80, but only the
 * low 32 are used.
 *
 * An id of `SA_CKPT_GENERATED_SECTION_ID` is replaced with a generated one; release its bytes with free(3).
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_EXIST`: the section exists, or `maxSections` is 1, which allows only the default section.
 * - `SA_AIS_ERR_NO_SPACE`: the checkpoint has `maxSections` sections.
 * - `SA_AIS_ERR_NO_RESOURCES`: the data exceeds 64 MiB or the service's memory limit.
 */
SaAisErrorT saCkptSectionCreate(SaCkptCheckpointHandleT checkpointHandle,
                                SaCkptSectionCreationAttributesT *sectionCreationAttributes,
                                const void *initialData,
                                SaUint32T initialDataSize);

/**
 * Deletes a section.
 *
 * The default section cannot be deleted.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
 */
SaAisErrorT saCkptSectionDelete(SaCkptCheckpointHandleT checkpointHandle,
                                const SaCkptSectionIdT *sectionId);

/**
 * Sets the wall-clock time at which a section is deleted.
 *
 * `SA_TIME_END` means never. The default section cannot expire.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
 */
SaAisErrorT saCkptSectionExpirationTimeSet(SaCkptCheckpointHandleT checkpointHandle,
                                           const SaCkptSectionIdT *sectionId,
                                           SaTimeT expirationTime);

/**
 * Starts an iteration over sections.
 *
 * `saCkptSectionIterationNext` reports the chosen sections in creation order, as they were when the iteration
 * started. Release the iteration with `saCkptSectionIterationFinalize`.
 */
SaAisErrorT saCkptSectionIterationInitialize(SaCkptCheckpointHandleT checkpointHandle,
                                             SaCkptSectionsChosenT sectionsChosen,
                                             SaTimeT expirationTime,
                                             SaCkptSectionIterationHandleT *sectionIterationHandle);

/**
 * Gets the next section of an iteration.
 *
 * The id is followed by a NUL, and is valid until the iteration ends.
 *
 * # Errors
 * - `SA_AIS_ERR_NO_SECTIONS`: all sections have been reported.
 */
SaAisErrorT saCkptSectionIterationNext(SaCkptSectionIterationHandleT sectionIterationHandle,
                                       SaCkptSectionDescriptorT *sectionDescriptor);

/**
 * Ends an iteration.
 *
 * The ids from `saCkptSectionIterationNext` become invalid.
 */
SaAisErrorT saCkptSectionIterationFinalize(SaCkptSectionIterationHandleT sectionIterationHandle);

/**
 * Writes ranges of sections atomically.
 *
 * Sections grow as needed, up to `maxSectionSize`. If a cpg message is sent after this call returns, every
 * node has the data by the time it delivers that message.
 *
 * If an element fails, nothing is written, and its index is stored in `erroneousVectorIndex`, which may be
 * NULL.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_NOT_EXIST`: a section does not exist.
 * - `SA_AIS_ERR_NO_RESOURCES`: the vector exceeds 65,536 elements, 64 MiB or the service's memory limit.
 */
SaAisErrorT saCkptCheckpointWrite(SaCkptCheckpointHandleT checkpointHandle,
                                  const SaCkptIOVectorElementT *ioVector,
                                  SaUint32T numberOfElements,
                                  SaUint32T *erroneousVectorIndex);

/**
 * Replaces the contents of a section.
 *
 * Unlike `saCkptCheckpointWrite`, it can shrink the section.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such section.
 * - `SA_AIS_ERR_NO_RESOURCES`: the data exceeds 64 MiB or the service's memory limit.
 */
SaAisErrorT saCkptSectionOverwrite(SaCkptCheckpointHandleT checkpointHandle,
                                   const SaCkptSectionIdT *sectionId,
                                   const void *dataBuffer,
                                   SaSizeT dataSize);

/**
 * Reads ranges of sections atomically.
 *
 * Sets `readSize` of each element. If `dataBuffer` is NULL, the section is read from `dataOffset` to its end
 * into a new buffer; release it with free(3).
 *
 * The index of an element that fails is stored in `erroneousVectorIndex`, which may be NULL.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for reading.
 * - `SA_AIS_ERR_NOT_EXIST`: a section does not exist.
 * - `SA_AIS_ERR_NO_RESOURCES`: the vector exceeds 65,536 elements or 64 MiB.
 */
SaAisErrorT saCkptCheckpointRead(SaCkptCheckpointHandleT checkpointHandle,
                                 SaCkptIOVectorElementT *ioVector,
                                 SaUint32T numberOfElements,
                                 SaUint32T *erroneousVectorIndex);

/**
 * Waits until earlier writes are ordered for all replicas.
 *
 * Each `saCkptCheckpointWrite` already waits for that, so clients need not call this function.
 *
 * # Errors
 * - `SA_AIS_ERR_ACCESS`: the checkpoint is not open for writing.
 * - `SA_AIS_ERR_BAD_OPERATION`: the checkpoint was created with `SA_CKPT_WR_ALL_REPLICAS`.
 * - `SA_AIS_ERR_TIMEOUT`: `timeout` is 0. Other values are ignored.
 */
SaAisErrorT saCkptCheckpointSynchronize(SaCkptCheckpointHandleT checkpointHandle, SaTimeT timeout);

/**
 * Synchronizes a checkpoint without waiting.
 *
 * The synchronize callback receives `invocation` and the result of `saCkptCheckpointSynchronize`.
 */
SaAisErrorT saCkptCheckpointSynchronizeAsync(SaCkptHandleT ckptHandle,
                                             SaCkptCheckpointHandleT checkpointHandle,
                                             SaInvocationT invocation);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SACKPT_H */
