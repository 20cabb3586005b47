/*
 * Replicated state and leader election: libevensong_replica.
 *
 * evensong_replica_overview(3) has the guarantee, the error codes, and the rules for threads,
 * callbacks and buffers. Functions return CS_OK on success. After any other code,
 * evensong_replica_last_error() has the cause.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_REPLICA_H
#define EVENSONG_REPLICA_H

#include <stddef.h>
#include <stdint.h>
#include <corosync/corotypes.h>

/**
 * The largest update, in bytes.
 */
#define EVENSONG_REPLICA_UPDATE_MAX 1047542

/**
 * The size of an array that holds any version, with its terminating NUL.
 */
#define EVENSONG_REPLICA_VERSION_SIZE 801

/**
 * The size of an array that holds any text of the library, with its terminating NUL.
 */
#define EVENSONG_REPLICA_TEXT_SIZE 1024

/**
 * The largest number of replicas with one name.
 */
#define EVENSONG_REPLICA_MEMBERS_MAX 128

/**
 * After half of the nodes or more have lost their state, wait for a replica on every node. Only then is the group
 * certain to find the newest copy. The whole group waits if one replica does. This is the default with a directory
 * or a saved version. A program that saves its state itself should also set it when it has no copy, because a majority
 * without copies would otherwise start empty, and a later replica would have to discard the only one.
 */
#define EVENSONG_REPLICA_START_WITH_ALL 1

/**
 * In that case, wait only for a majority. This is the default without a directory or a saved version.
 * `evensong_replica_stop_waiting` has the same effect on a group that already waits.
 */
#define EVENSONG_REPLICA_START_WITH_MAJORITY 2

/**
 * If the group starts for the first time, it starts from this replica's initial state, and not from that of another
 * member. Set it on the one node that has existing data. Give the other nodes a directory or
 * `EVENSONG_REPLICA_START_WITH_ALL`, so that they do not start without it. It has no effect once the group has
 * updates.
 */
#define EVENSONG_REPLICA_INITIAL_STATE_COUNTS 4

/**
 * The replica has no directory.
 */
#define EVENSONG_DIRECTORY_NONE 0

/**
 * The directory had the replica's state. A torn end of the log, as a power failure leaves it, was cut off.
 */
#define EVENSONG_DIRECTORY_INTACT 1

/**
 * The directory was missing or empty. That is expected only at this node's first start with a directory.
 */
#define EVENSONG_DIRECTORY_EMPTY 2

/**
 * The directory was damaged. The replica has kept its files in a subdirectory, and gets the state from the others.
 */
#define EVENSONG_DIRECTORY_DAMAGED 3

/**
 * No replica has any update, so the group starts from the initial state of one member. That is expected only at the
 * group's first start.
 */
#define EVENSONG_LOSS_KIND_STARTS_EMPTY 1

/**
 * Half of the nodes or more have lost their state, have resumed a saved one, or were removed. The group continues from
 * its newest copy, which may lack the latest updates.
 */
#define EVENSONG_LOSS_KIND_RESTARTS 2

/**
 * This replica has applied updates that the group lacks, and is about to discard them.
 */
#define EVENSONG_LOSS_KIND_DISCARDS 3

/**
 * An operator has restored the group from a backup, or has recovered it from one survivor. The callback's answer has
 * no effect, because the operator has accepted the loss.
 */
#define EVENSONG_LOSS_KIND_RECOVERED 4

/**
 * Accept the loss.
 */
#define EVENSONG_LOSS_CONTINUE 0

/**
 * Stop this replica with its state unchanged. `evensong_replica_save` still works then.
 */
#define EVENSONG_LOSS_STOP -1

/**
 * The replica is ready, or has stopped.
 */
#define EVENSONG_WAIT_NONE 0

/**
 * Its partition has no quorum.
 */
#define EVENSONG_WAIT_QUORUM 1

/**
 * At most half of the nodes have a replica that counts. In a durable group, only one with a directory does.
 */
#define EVENSONG_WAIT_MORE_REPLICAS 2

/**
 * An absent node may have newer updates. Bring it back, and do not restart the running replicas. If it is gone for
 * good, call `evensong_replica_stop_waiting`.
 */
#define EVENSONG_WAIT_ABSENT_NODES 3

/**
 * Replicas in the group have not answered yet, and the others are too few without them.
 */
#define EVENSONG_WAIT_REPLICAS 4

/**
 * Another replica has yet to send its snapshot, or the transfer has failed and is repeated.
 */
#define EVENSONG_WAIT_SNAPSHOT 5

/**
 * The local daemon does not deliver: its membership is changing, it is frozen, or its ring has stalled.
 */
#define EVENSONG_WAIT_DAEMON 6

/**
 * A callback of this program has not returned for a second.
 */
#define EVENSONG_WAIT_CALLBACK 7

/**
 * Several replicas have `EVENSONG_REPLICA_INITIAL_STATE_COUNTS`. Restart all but one of them without it.
 */
#define EVENSONG_WAIT_INITIAL_STATES 8

/**
 * Another replica has yet to send the updates that this one has missed.
 */
#define EVENSONG_WAIT_UPDATES 9

/**
 * The replica is loading or writing the files of its directory.
 */
#define EVENSONG_WAIT_DIRECTORY 10

/**
 * A replica of release 0.6.0 or earlier is in the group. Upgrade all replicas of such a group to 0.7.0 first.
 */
#define EVENSONG_WAIT_OLDER_REPLICAS 11

/**
 * The directories have histories that do not belong together, and none is on a majority of the nodes. The text of the
 * status names them.
 */
#define EVENSONG_WAIT_LINEAGES 12

/**
 * The group would start empty, but a directory has files that were set aside. The text of the status says how to go on.
 */
#define EVENSONG_WAIT_SET_ASIDE 13

/**
 * As `evensong_election_campaign`.
 */
#define EVENSONG_ELECTION_CAMPAIGN 1

/**
 * As `evensong_election_leader_get`.
 */
#define EVENSONG_ELECTION_LEADER_GET 2

/**
 * As `evensong_election_resign`.
 */
#define EVENSONG_ELECTION_RESIGN 3

/**
 * Collects the result of an update, or a snapshot. The library owns it, and `evensong_buffer_append` fills it.
 */
typedef struct evensong_buffer_t evensong_buffer_t;

/**
 * A replica, or a candidate in an election. 0 is never valid.
 */
typedef uint64_t evensong_replica_handle_t;

/**
 * Identifies a replica from its start to its end, even if a later process has the same pid. It has no padding, so
 * memcmp(3) can test for equality.
 */
typedef struct evensong_replica_id_t {
  /**
   * The `nodeid` of its node.
   */
  uint32_t node;
  /**
   * Its process id.
   */
  uint32_t pid;
  /**
   * A random number. A candidate gets a new one when it resigns or its lease ends.
   */
  uint64_t incarnation;
} evensong_replica_id_t;

/**
 * A position in the order of updates and changes of the group. Later stamps are greater, as `evensong_stamp_compare`
 * defines it, so a stamp can be a fencing token.
 */
typedef struct evensong_stamp_t {
  /**
   * Grows with each loss, restore and recovery. It can also grow without one, as when a node returns after a
   * recovery, so only the loss callback tells of a loss. If no replica remembers the previous value, the new one
   * comes from the system clocks, and is greater only if those are synchronized.
   */
  uint64_t history;
  /**
   * Grows with each update, consistent read and change of the group.
   */
  uint64_t position;
} evensong_stamp_t;

/**
 * An update, with its sender and its position. All replicas see the same values.
 */
typedef struct evensong_update_t {
  /**
   * Its bytes, which have no particular alignment and no terminating NUL.
   */
  const void *data;
  /**
   * Their number.
   */
  size_t len;
  /**
   * The replica that has submitted it.
   */
  struct evensong_replica_id_t sender;
  /**
   * Its position in the order.
   */
  struct evensong_stamp_t stamp;
  /**
   * The group's program version at that position. Treat the update as that version of the program did.
   */
  uint32_t program_version;
  /**
   * Zero.
   */
  uint32_t reserved;
} evensong_update_t;

/**
 * Applies `update` to the state, and may append an answer for its sender to `result`. It runs on the library's thread,
 * with the state locked. The effect must depend only on the state and the update: no clock, randomness or local file.
 *
 * It returns 0, also for an update that it rejects through `result`. Any other value stops this replica, whose state
 * can then no longer be read or saved. That includes `CS_OK`, which is 1: no callback returns a `cs_error_t`.
 */
typedef int (*evensong_apply_fn_t)(void *context,
                                   const struct evensong_update_t *update,
                                   struct evensong_buffer_t *result);

/**
 * Appends the whole state to `snapshot`, for a replica that lacks it or for the directory. It runs on the library's
 * thread, with the state locked. It returns 0, or any other value to have the snapshot repeated later.
 */
typedef int (*evensong_snapshot_fn_t)(void *context, struct evensong_buffer_t *snapshot);

/**
 * Replaces the state by the snapshot of `len` bytes at `data`, which have no particular alignment. It runs on the
 * library's thread, with the state locked. It returns 0. Or it leaves the state unchanged and returns any other value,
 * and the transfer is repeated later.
 *
 * With a directory, `data` is a read-only mapping of the snapshot's file. The callback then also runs at the start,
 * where a failure stops the replica.
 */
typedef int (*evensong_restore_fn_t)(void *context, const void *data, size_t len);

/**
 * Why acknowledged updates are gone, or may be.
 */
typedef struct evensong_loss_t {
  /**
   * One of `EVENSONG_LOSS_KIND_*`. A later release may add others.
   */
  uint32_t kind;
  /**
   * The number of nodes that have no replica, and so may have a newer copy. It is 0 for a replica that discards.
   */
  uint32_t absent;
  /**
   * The position from which the group continues. It is zero if the group starts empty.
   */
  struct evensong_stamp_t stamp;
  /**
   * A description for the log.
   */
  const char *text;
} evensong_loss_t;

/**
 * Decides on a `loss` before it happens, and returns `EVENSONG_LOSS_CONTINUE` or `EVENSONG_LOSS_STOP`. The first start
 * of a group counts as a loss too. The callback may run again for the same loss, and should decide alike on all
 * replicas. It runs on the library's thread, but the state is not locked, so it must not change the state.
 */
typedef int (*evensong_loss_fn_t)(void *context, const struct evensong_loss_t *loss);

/**
 * Tells the state that the group now has these `count` `members`, so that it can release the locks or sessions of any
 * other replica. A replica that was cut off or silent may return with the same id. The callback runs at the same point
 * of the order on all replicas, and has the rules and the return value of `evensong_apply_fn_t`.
 *
 * A replica that gets a snapshot skips the calls that the snapshot covers, even the one that left it out. So after
 * each restore, a program must check which of its own locks the state still has.
 */
typedef int (*evensong_members_fn_t)(void *context,
                                     const struct evensong_replica_id_t *members,
                                     size_t count,
                                     const struct evensong_stamp_t *stamp);

/**
 * Reports that the state, the status or the leader may have changed, or that a refused submission may fit now. One
 * call can stand for many changes. It runs in `evensong_replica_dispatch`, and the state is not locked.
 */
typedef void (*evensong_changed_fn_t)(void *context);

/**
 * Stores a hash of the whole state in `digest`. Equal states must have equal digests, also across the versions of the
 * program that share a group. The replicas compare them at the same position every five minutes, and on
 * `evensong replica check`. One that differs from a majority stops. The callback runs on the library's thread, with the
 * state locked. It returns 0, or any other value to leave this comparison out.
 */
typedef int (*evensong_digest_fn_t)(void *context, uint64_t *digest);

/**
 * The callbacks and settings of a replica. Zero the structure first, because zero selects the default of each field,
 * also of those that later releases add.
 */
typedef struct evensong_replica_options_t {
  /**
   * The size of the structure.
   */
  size_t size;
  /**
   * The first argument of every callback, usually a pointer to the state.
   */
  void *context;
  /**
   * Required.
   */
  evensong_apply_fn_t apply;
  /**
   * Required.
   */
  evensong_snapshot_fn_t snapshot;
  /**
   * Required.
   */
  evensong_restore_fn_t restore;
  /**
   * Required.
   */
  evensong_loss_fn_t loss;
  /**
   * Optional.
   */
  evensong_members_fn_t members;
  /**
   * Optional.
   */
  evensong_changed_fn_t changed;
  /**
   * NULL, or the version from `evensong_replica_save`, if the program has loaded the state that it saved with that
   * version, under the same name. The two must match exactly, because replicas with equal versions exchange no
   * snapshot. It is ignored if the directory has a state, and the `remark` of the status then says so.
   */
  const char *saved_version;
  /**
   * How long an update or consistent read waits for its result. The default is 60,000.
   */
  uint32_t timeout_ms;
  /**
   * 0 or one of `EVENSONG_REPLICA_START_*`, to which `EVENSONG_REPLICA_INITIAL_STATE_COUNTS` may be added.
   */
  uint32_t flags;
  /**
   * NULL to keep the state only in memory, or the path of a directory in which the library keeps it through restarts
   * and power failures. It is created if it is missing. Each replica needs its own, on a local disk. The program
   * always starts with its initial state, and the library restores the rest through the callbacks.
   */
  const char *directory;
  /**
   * Optional.
   */
  evensong_digest_fn_t digest;
  /**
   * The ids of the nodes on which the group runs, if those are not all. Majorities then count only these. Give every
   * replica the same list, and change it by one node at a time with a rolling restart.
   */
  const uint32_t *nodes;
  /**
   * The number of `nodes`, or 0 for all nodes of the cluster.
   */
  uint32_t node_count;
  /**
   * The version of the program. Raise it whenever an update gets a new or different effect. The group's version rises
   * to the lowest declared one once every voting node has a replica, and never falls. A replica with a lower version
   * than its group or its directory stops with `CS_ERR_VERSION`.
   */
  uint32_t program_version;
} evensong_replica_options_t;

/**
 * Reports the end of an update or read. `error` is what the blocking function would have returned, and
 * `evensong_replica_last_error` has its text. `result` has the `len` bytes that the apply callback has appended on
 * this replica, and is NULL if there are none. The callback runs in `evensong_replica_dispatch` or
 * `evensong_replica_finalize`, and the state is not locked.
 */
typedef void (*evensong_done_fn_t)(void *context,
                                   cs_error_t error,
                                   const void *result,
                                   size_t len,
                                   void *argument);

/**
 * Reads the state, which is locked meanwhile. It must not change the state, and passes its findings through
 * `argument`.
 */
typedef void (*evensong_read_fn_t)(void *context, void *argument);

/**
 * As `evensong_read_fn_t`, with the `version` of the state: one line of ASCII that fits
 * `EVENSONG_REPLICA_VERSION_SIZE`. All later releases accept it.
 */
typedef void (*evensong_save_fn_t)(void *context, const char *version, void *argument);

/**
 * The condition of a replica at one moment.
 */
typedef struct evensong_replica_status_t {
  /**
   * The caller sets this to the size of the structure, and the library to the number of bytes that it has filled.
   */
  size_t size;
  /**
   * `CS_OK` if the replica is ready, and `CS_ERR_TRY_AGAIN` while it waits. Any other code says why it has stopped.
   */
  cs_error_t error;
  /**
   * One of `EVENSONG_WAIT_*`: why it is not ready, or why its calls have had no result for a second. Every join and
   * leave causes brief waits, so report one only if it lasts. A later release may add other values.
   */
  uint32_t waiting;
  /**
   * This replica.
   */
  struct evensong_replica_id_t id;
  /**
   * The position of its state.
   */
  struct evensong_stamp_t stamp;
  /**
   * The number of `members`. It is 0 while the replicas have not agreed on a state.
   */
  size_t member_count;
  /**
   * The replicas with which it works, itself included, sorted by node and pid.
   */
  struct evensong_replica_id_t members[EVENSONG_REPLICA_MEMBERS_MAX];
  /**
   * Why it has stopped, which step keeps failing, or what it waits for. It is empty if all is well.
   */
  char text[EVENSONG_REPLICA_TEXT_SIZE];
  /**
   * One of `EVENSONG_DIRECTORY_*`: what the replica has found in its directory at its start. A later release may
   * add other values.
   */
  uint32_t directory;
  /**
   * 1 if only `members` with a directory count, so that successful updates survive a power failure, and otherwise 0.
   */
  uint32_t is_durable;
  /**
   * What was damaged in the directory, and where the files are kept. It is empty if nothing was damaged.
   */
  char damage[EVENSONG_REPLICA_TEXT_SIZE];
  /**
   * What an operator should know, although it keeps this replica from nothing: that the group is not protected yet
   * against mistakes with directories, that it leaves out a replica of release 0.7.0, that this replica's
   * directory was an earlier copy, that `saved_version` was ignored, or that the digests differ without a majority.
   * It is empty otherwise.
   */
  char remark[EVENSONG_REPLICA_TEXT_SIZE];
  /**
   * The group's program version at `stamp`. An operation of a later version would be refused.
   */
  uint32_t program_version;
  /**
   * Zero.
   */
  uint32_t reserved;
} evensong_replica_status_t;

/**
 * The callbacks and settings of a candidate. Zero the structure first, because zero selects the default of each field,
 * also of those that later releases add.
 */
typedef struct evensong_election_options_t {
  /**
   * The size of the structure.
   */
  size_t size;
  /**
   * The first argument of every callback.
   */
  void *context;
  /**
   * Required. After a loss, the candidates may have forgotten the last token, and elect again.
   */
  evensong_loss_fn_t loss;
  /**
   * Optional.
   */
  evensong_changed_fn_t changed;
  /**
   * How long a call waits for each answer of a majority. The default is 2,000, and the limit 500 less than the
   * lease.
   */
  uint32_t timeout_ms;
  /**
   * How long a leader may take from the end of one campaign to the next. The default is 10,000, and the minimum
   * 2,000. Use the same lease for every candidate.
   */
  uint32_t lease_ms;
  /**
   * NULL, or the path of a directory, as for a replica. With it, fencing tokens keep growing through a restart of
   * all candidates, whatever the clocks say. The first start then needs a candidate on every node.
   */
  const char *directory;
} evensong_election_options_t;

/**
 * The leader of an election.
 */
typedef struct evensong_leader_t {
  /**
   * Its replica.
   */
  struct evensong_replica_id_t id;
  /**
   * Its fencing token, which is greater than that of every earlier leader, unless a loss was reported.
   */
  struct evensong_stamp_t token;
  /**
   * 1 if it is the candidate that has asked, and otherwise 0.
   */
  uint32_t is_me;
  /**
   * Zero.
   */
  uint32_t reserved;
} evensong_leader_t;

/**
 * Reports the end of an election's action. `error` is what the blocking function would have returned, and
 * `evensong_replica_last_error` has its text. `leader` is never NULL, but all zero after an error or a resignation.
 * The callback runs in `evensong_replica_dispatch` or `evensong_replica_finalize`.
 */
typedef void (*evensong_leader_fn_t)(void *context,
                                     cs_error_t error,
                                     const struct evensong_leader_t *leader,
                                     void *argument);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Starts a replica, and joins the other replicas with this name.
 *
 * `name` has at most 120 bytes of UTF-8. The library copies it and `options`, and stores a new handle in `handle`.
 * Prepare the initial or the saved state first, because callbacks can run before this call has returned.
 *
 * The call waits for the local daemon, but not for the other replicas: `evensong_replica_wait_ready` does that.
 * With a directory, it also reads and verifies all files, and the library's thread then loads the state from them.
 * `evensong_replica_finalize` ends the replica.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The `size` of the options is wrong, a required callback is NULL, the saved version is
 *   damaged, or the directory's path is empty.
 * - `CS_ERR_ACCESS`: The directory is in use, belongs to another name or node, has a newer format, or is not
 *   accessible. Or the user may not connect to the daemon.
 * - `CS_ERR_NOT_SUPPORTED`: The options set a field of a later release.
 * - `CS_ERR_BAD_FLAGS`: The flags are unknown or conflict.
 * - `CS_ERR_NAME_TOO_LONG`: The name has more than 120 bytes.
 * - `CS_ERR_EXIST`: This process already has a replica or a candidate with this name.
 * - `CS_ERR_INIT`: corosync.conf(5) has neither a nodelist nor `expected_votes`, so no majority can be recognized.
 * - `CS_ERR_TRY_AGAIN`: The daemon has not answered for 10 s, or its ring has been changing for two minutes.
 */
cs_error_t evensong_replica_initialize(evensong_replica_handle_t *handle,
                                       const char *name,
                                       const struct evensong_replica_options_t *options);

/**
 * Ends a replica or a candidate, and frees its handle.
 *
 * The replica leaves its group, and a leader is deposed. Calls of this handle on other threads return. The call waits
 * for the library's threads, and so for a callback that runs on them. It then runs the completion callback of each
 * submitted call that has not had it yet. An update that was still in flight completes with `CS_ERR_TIMEOUT`.
 *
 * Afterwards no callback starts, so the program can free its state, once any `evensong_replica_dispatch` on another
 * thread has returned. The descriptor of `evensong_replica_fd_get` is closed. A replica that has stopped must be
 * finalized too.
 */
cs_error_t evensong_replica_finalize(evensong_replica_handle_t handle);

/**
 * Waits until a replica or a candidate is current and accepts updates.
 *
 * `timeout_ms` works as for poll(2): 0 only checks, and a negative value waits without limit. In a rolling restart, go
 * on to the next node only after this call has succeeded, because only then does the new replica hold the state.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The time is up. `evensong_replica_last_error` says what the replica waits for.
 */
cs_error_t evensong_replica_wait_ready(evensong_replica_handle_t handle,
                                       int timeout_ms);

/**
 * Ends the group's wait for absent nodes, and accepts that their updates are lost.
 *
 * Call it on any one replica or candidate whose status is `EVENSONG_WAIT_ABSENT_NODES`, and only if those nodes are
 * gone for good or have lost their state. The whole group then continues from the newest copy that it has, after the
 * loss callbacks have agreed. The call does not wait for that: `evensong_replica_wait_ready` does.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: The replica does not wait for absent nodes.
 */
cs_error_t evensong_replica_stop_waiting(evensong_replica_handle_t handle);

/**
 * Applies an update on all replicas, and waits for its result.
 *
 * The update is a copy of the `len` bytes at `data`. The call succeeds once replicas on more than half of the nodes
 * hold it, and this replica has applied it. If all replicas have a directory, they hold it on disk. The call waits
 * during a change of the membership, up to the timeout of the options. `evensong_replica_submit` is the form that does
 * not wait.
 *
 * The result is what the apply callback has appended on this replica. The call copies up to `result_size` bytes of it
 * to `result`, and stores its full length in `result_len`. So a result was cut off if that length exceeds
 * `result_size`. `result_len` may be NULL, and so may `result` if `result_size` is 0.
 *
 * # Errors
 *
 * - `CS_ERR_TIMEOUT`: The outcome is unknown: the update takes effect once or never, perhaps after this error. To
 *   find out, repeat `evensong_replica_read` on the same handle while it returns `CS_ERR_TRY_AGAIN`. If it succeeds
 *   and the state lacks the update, you can repeat the update. If it fails, the replica has stopped, and neither a
 *   local read nor another replica settles the outcome. You can then repeat only an idempotent update, such as one
 *   with an id that the apply callback ignores the second time. After any other error of this call, the update never
 *   takes effect.
 * - `CS_ERR_TRY_AGAIN`: The replica is not ready, for example without quorum. The call can then fail at once, so wait
 *   with `evensong_replica_wait_ready` before you repeat it.
 * - `CS_ERR_TOO_BIG`: `len` exceeds `EVENSONG_REPLICA_UPDATE_MAX`.
 */
cs_error_t evensong_replica_update(evensong_replica_handle_t handle,
                                   const void *data,
                                   size_t len,
                                   void *result,
                                   size_t result_size,
                                   size_t *result_len);

/**
 * Starts an update without waiting.
 *
 * Works like `evensong_replica_update`, but returns at once, and `data` can be reused. The updates and reads of one
 * handle take effect in the order of their submission. An update can succeed after an earlier one has failed.
 *
 * After `CS_OK`, `done` runs exactly once with `argument` and the outcome, in `evensong_replica_dispatch` or at the
 * latest in `evensong_replica_finalize`. After an error, nothing was sent and `done` does not run. `done` may be NULL,
 * but the program must dispatch even then.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: 4096 calls have not been dispatched yet, or 16 MiB of updates have no result yet. Wait for the
 *   descriptor of `evensong_replica_fd_get`, dispatch, and repeat the call.
 * - `CS_ERR_TOO_BIG`: `len` exceeds `EVENSONG_REPLICA_UPDATE_MAX`.
 */
cs_error_t evensong_replica_submit(evensong_replica_handle_t handle,
                                   const void *data,
                                   size_t len,
                                   evensong_done_fn_t done,
                                   void *argument);

/**
 * Reads a state that includes every update that has succeeded on any replica.
 *
 * The call asks a majority, so it costs as much as an update. It then runs `read` with `argument` on the calling
 * thread, with the state locked. After an error, `read` has not run. `evensong_replica_submit_read` is the form that
 * does not wait, and `evensong_replica_read_local` asks no other replica.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The replica is not ready, or the timeout of the options has expired.
 */
cs_error_t evensong_replica_read(evensong_replica_handle_t handle,
                                 evensong_read_fn_t read,
                                 void *argument);

/**
 * Starts a consistent read without waiting.
 *
 * Works like `evensong_replica_read`, but returns at once. `read` runs later on the library's thread, with the state
 * locked, and only if the read succeeds. `done` then runs as for `evensong_replica_submit`, without a result. Both get
 * `argument`, so `read` can leave its findings there for `done`. `done` may be NULL.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: Too many calls are outstanding, as for `evensong_replica_submit`.
 */
cs_error_t evensong_replica_submit_read(evensong_replica_handle_t handle,
                                        evensong_read_fn_t read,
                                        evensong_done_fn_t done,
                                        void *argument);

/**
 * Reads this replica's state without asking the others.
 *
 * Runs `read` with `argument` on the calling thread, with the state locked. The state may be out of date, or still the
 * initial one. The call works without quorum, and after the replica has stopped, unless the apply or members callback
 * has failed.
 *
 * It waits only for the lock, for `timeout_ms` as in poll(2). The library's thread also takes that lock for moments
 * when it is idle, so a poll loop should allow a few milliseconds.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The state was locked for the whole time.
 */
cs_error_t evensong_replica_read_local(evensong_replica_handle_t handle,
                                       int timeout_ms,
                                       evensong_read_fn_t read,
                                       void *argument);

/**
 * Lets the program save the state with its version.
 *
 * Works like `evensong_replica_read_local`, and also passes the version to `save`. A program with a directory needs
 * this only for backups. Store the state and the version so that a crash cannot separate them, for example in one file
 * that is renamed. Updates wait while `save` runs, so copy a large state there, and write it afterwards. The copy
 * lacks all later updates, so only a directory protects those from a power failure.
 *
 * To start from the copy, load the state, and pass the version to `evensong_replica_initialize` as `saved_version`. If
 * the group has gone on meanwhile, the replica gets a snapshot. If half of the replicas or more start from copies, the
 * loss callback runs, because the library cannot know whether those have the latest updates.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: The state was locked for the whole time.
 */
cs_error_t evensong_replica_save(evensong_replica_handle_t handle,
                                 int timeout_ms,
                                 evensong_save_fn_t save,
                                 void *argument);

/**
 * Gets the members of a replica or a candidate, and what it waits for or why it has stopped.
 *
 * Set the `size` of `status` first. The call does not wait, and also succeeds after the replica has stopped.
 */
cs_error_t evensong_replica_status_get(evensong_replica_handle_t handle,
                                       struct evensong_replica_status_t *status);

/**
 * Gets the descriptor that a poll loop watches for completions and changes.
 *
 * Stores it in `fd`. It is readable exactly while `evensong_replica_dispatch` has an event to deliver, or would report
 * that the replica has stopped. The library owns it: do not read, write or close it, and remove it from the loop
 * before `evensong_replica_finalize`.
 *
 * Edge-triggered epoll(7) and `SIGIO` work too, if the program dispatches after each wake-up. New events wake such a
 * waiter, although several can share a wake-up, and so does a dispatch call that leaves events pending.
 */
cs_error_t evensong_replica_fd_get(evensong_replica_handle_t handle,
                                   int *fd);

/**
 * Runs the callbacks for completions and changes.
 *
 * They run on the calling thread, with no lock held, and may call any function of the library. `flags` works as for
 * cpg_dispatch(3). `CS_DISPATCH_ALL` delivers the events that were pending at its start, and never waits. A change is
 * an event even without a changed callback. The call returns `CS_OK` if the handle is finalized meanwhile.
 *
 * The state is kept current without this function. A program needs it only after `evensong_replica_submit`,
 * `evensong_replica_submit_read` or `evensong_election_submit`, or to learn of changes.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: `CS_DISPATCH_ONE_NONBLOCKING` has found no event.
 * - `CS_ERR_LIBRARY`: The daemon is gone, and all events are delivered.
 * - `CS_ERR_FAILED_OPERATION`: The replica has stopped, and all events are delivered.
 */
cs_error_t evensong_replica_dispatch(evensong_replica_handle_t handle,
                                     cs_dispatch_flags_t flags);

/**
 * Describes the calling thread's last error.
 *
 * The text names the cause and, where possible, the remedy. In a completion callback, it describes that callback's
 * error. A successful call does not clear it.
 *
 * # Returns
 *
 * A string that the library owns, never NULL. It fits `EVENSONG_REPLICA_TEXT_SIZE`, and changes with the thread's next
 * error in this library.
 */
const char *evensong_replica_last_error(void);

/**
 * Appends bytes to the result of an update, or to a snapshot.
 *
 * Copies the `len` bytes at `data` to the end of `buffer`, which is valid only during the callback that has got it. If
 * this call fails, that callback counts as failed, whatever it returns.
 *
 * With a directory, a snapshot goes to its file while it is appended, so it needs no second copy in memory. The call
 * can then wait for the disk, and only the callback's own thread may make it.
 *
 * # Errors
 *
 * - `CS_ERR_NO_MEMORY`: The buffer cannot grow.
 * - `CS_ERR_NO_SPACE`: The snapshot's file cannot be written.
 */
cs_error_t evensong_buffer_append(struct evensong_buffer_t *buffer,
                                  const void *data,
                                  size_t len);

/**
 * Compares two stamps or fencing tokens.
 *
 * It compares the histories of `first` and `second`, and then their positions.
 *
 * # Returns
 *
 * -1 if `first` is earlier than `second`, 0 if they are equal, and 1 if it is later.
 */
int evensong_stamp_compare(struct evensong_stamp_t first, struct evensong_stamp_t second);

/**
 * Joins the election with this name as a candidate.
 *
 * The arguments and errors are those of `evensong_replica_initialize`, and replicas and elections share their names.
 * The call neither waits for the other candidates nor stands for election: `evensong_election_campaign` does that.
 *
 * A candidate is a replica whose state the library supplies. So its handle also works with
 * `evensong_replica_wait_ready`, `evensong_replica_stop_waiting`, `evensong_replica_status_get`,
 * `evensong_replica_fd_get`, `evensong_replica_dispatch` and `evensong_replica_finalize`.
 *
 * # Errors
 *
 * - `CS_ERR_INVALID_PARAM`: The `size` of the options is wrong, the loss callback is NULL, or the lease is too short.
 */
cs_error_t evensong_election_initialize(evensong_replica_handle_t *handle,
                                        const char *name,
                                        const struct evensong_election_options_t *options);

/**
 * Renews the lease, stands for election if there is no leader, and gets the leader.
 *
 * Stores the leader in `leader`, and does not wait until this candidate leads. Every candidate should campaign after
 * each change, and at least twice a second. Nothing else renews the lease, so campaign from the thread whose hanging
 * should cause a failover. `evensong_election_submit` is the form that does not wait.
 *
 * A program leads while its latest campaign has succeeded with `is_me`. After an error it does not know, and must not
 * act as the leader; `leader` is then all zero. A deposed leader learns of that late, so a shared resource must check
 * the token.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: No majority has answered. Campaign again as usual.
 */
cs_error_t evensong_election_campaign(evensong_replica_handle_t handle,
                                      struct evensong_leader_t *leader);

/**
 * Gets the leader, without renewing the lease or standing for election.
 *
 * Asks a majority, and stores the leader in `leader`, which is all zero after an error. A process that calls only this
 * function never leads, but counts towards the majority.
 *
 * # Errors
 *
 * - `CS_ERR_NOT_EXIST`: There is no leader.
 * - `CS_ERR_TRY_AGAIN`: No majority has answered.
 */
cs_error_t evensong_election_leader_get(evensong_replica_handle_t handle,
                                        struct evensong_leader_t *leader);

/**
 * Ends the lease, and waits until this candidate does not lead.
 *
 * Stop the leader's work first, because a successor can be elected at once. The candidate stands again at its next
 * `evensong_election_campaign`, and may then win again.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: No majority has confirmed the resignation. The lease has ended nevertheless.
 */
cs_error_t evensong_election_resign(evensong_replica_handle_t handle);

/**
 * Starts a campaign, a query of the leader or a resignation without waiting.
 *
 * `action` is one of `EVENSONG_ELECTION_*`. After `CS_OK`, `done` runs exactly once with `argument` and the outcome,
 * in `evensong_replica_dispatch` or at the latest in `evensong_replica_finalize`. After an error, it does not run.
 * `done` may be NULL, but the program must dispatch even then.
 *
 * A candidate performs one action at a time. None is queued, so that no campaign can renew the lease of a program that
 * has hung since. An outcome ages while it waits in the queue, so dispatch as soon as the descriptor is readable.
 *
 * # Errors
 *
 * - `CS_ERR_TRY_AGAIN`: Another action is in progress, or 4096 have not been dispatched yet.
 */
cs_error_t evensong_election_submit(evensong_replica_handle_t handle,
                                    uint32_t action,
                                    evensong_leader_fn_t done,
                                    void *argument);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_REPLICA_H */
