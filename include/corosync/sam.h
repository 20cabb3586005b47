/*
 * Process health checking and restart: libsam.
 *
 * Functions return CS_OK on success.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_SAM_H
#define EVENSONG_SAM_H

#include <stddef.h>
#include <corosync/corotypes.h>

/**
 * Recovery policy for a failed process: QUIT or RESTART, optionally ORed with the other flags.
 */
enum sam_recovery_policy_t {
  /**
   * Terminate the process.
   */
  SAM_RECOVERY_POLICY_QUIT = 1,
  /**
   * Restart the process.
   */
  SAM_RECOVERY_POLICY_RESTART = 2,
  /**
   * Run the process only while the partition has quorum.
   */
  SAM_RECOVERY_POLICY_QUORUM = 8,
  SAM_RECOVERY_POLICY_QUORUM_QUIT = 9,
  SAM_RECOVERY_POLICY_QUORUM_RESTART = 10,
  /**
   * Publish the process's state in cmap, under resources.process.
   */
  SAM_RECOVERY_POLICY_CMAP = 16,
  SAM_RECOVERY_POLICY_CONFDB = 16,
};
typedef enum sam_recovery_policy_t sam_recovery_policy_t;

/**
 * Health check callback. Returns 0 if the process is healthy.
 */
typedef int (*sam_hc_callback_t)(void);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Sets the recovery policy and the health check interval: the process must send a heartbeat every
 * `time_interval` milliseconds (0: no heartbeats). May be called once per process.
 */
cs_error_t sam_initialize(int time_interval, sam_recovery_policy_t recovery_policy);

/**
 * Ends supervision. The process keeps running and cannot be supervised again.
 */
cs_error_t sam_finalize(void);

/**
 * Forks a supervised child. The call returns in that child, and again in each restarted child; the
 * parent exits with the last child. `instance_id`, if not NULL, receives the instance number,
 * starting at 1.
 */
cs_error_t sam_register(unsigned int *instance_id);

/**
 * Starts health checking. With a quorum policy, waits for quorum first.
 */
cs_error_t sam_start(void);

/**
 * Stops health checking.
 */
cs_error_t sam_stop(void);

/**
 * Sends a heartbeat. May be called from a signal handler.
 */
cs_error_t sam_hc_send(void);

/**
 * Makes a library thread send the heartbeats for as long as `cb` returns 0.
 */
cs_error_t sam_hc_callback_register(sam_hc_callback_t cb);

/**
 * Sets the warning signal that a failed process receives before it is killed. The default is
 * SIGTERM.
 */
cs_error_t sam_warn_signal_set(int warn_signal);

/**
 * Gets the size of the stored data, in bytes.
 */
cs_error_t sam_data_getsize(size_t *size);

/**
 * Copies the data last stored by this or an earlier instance into `data`, a buffer of `size`
 * bytes.
 */
cs_error_t sam_data_restore(void *data, size_t size);

/**
 * Stores data for the next instance. NULL clears the stored data.
 */
cs_error_t sam_data_store(const void *data, size_t size);

/**
 * Marks the process as failed and terminates it without a restart. Requires the cmap (corosync 1:
 * confdb) policy flag.
 */
cs_error_t sam_mark_failed(void);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif /* EVENSONG_SAM_H */
