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
 * Recovery policy for a failed process.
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
 * Configures supervision of the calling process.
 *
 * Call it once, then `sam_register` and `sam_start`. The process must then call `sam_hc_send` at
 * least every `time_interval` milliseconds; 0 disables that check. If it misses the interval, or
 * exits between `sam_start` and `sam_stop` or `sam_finalize`, `recovery_policy` applies.
 *
 * Only the quorum and cmap policy flags need a running daemon.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: The function has already been called.
 * - `CS_ERR_INVALID_PARAM`: The policy has unknown flags, or not exactly one of quit and restart.
 */
cs_error_t sam_initialize(int time_interval, sam_recovery_policy_t recovery_policy);

/**
 * Ends supervision.
 *
 * Stops health checking like `sam_stop` and frees the stored data. The process keeps running and
 * cannot be supervised again.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
 */
cs_error_t sam_finalize(void);

/**
 * Forks a supervised process.
 *
 * The call returns in the child, and again in each restarted child. The parent supervises them and
 * exits when a child has ended and is not to be restarted. Call the function before creating
 * threads, which do not survive the fork. Health checking begins with `sam_start`.
 *
 * Unless it is NULL, `instance_id` receives the number of the child, starting at 1.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: `sam_initialize` has not been called, or the process has already
 *   registered or finalized.
 * - `CS_ERR_LIBRARY`: The fork failed.
 */
cs_error_t sam_register(unsigned int *instance_id);

/**
 * Starts health checking.
 *
 * From now on, the process must send heartbeats with `sam_hc_send`, unless it has called
 * `sam_hc_callback_register`. With a quorum policy, the call blocks until the partition is
 * quorate.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: `sam_register` has not been called, health checking is running, or the
 *   library is finalized.
 */
cs_error_t sam_start(void);

/**
 * Stops health checking.
 *
 * Until the next `sam_start`, no heartbeats are required, and the process is not restarted if it
 * exits.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: Health checking is not running.
 */
cs_error_t sam_stop(void);

/**
 * Sends a heartbeat to the supervisor.
 *
 * Restarts the interval given to `sam_initialize`. The function may be called from a signal
 * handler.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: Health checking is not running; see `sam_start`.
 */
cs_error_t sam_hc_send(void);

/**
 * Registers a health check callback.
 *
 * While health checking runs, a library thread calls `sam_hc_send` four times per interval and
 * `cb` once. If `cb` returns nonzero or blocks, the heartbeats stop and the recovery policy
 * applies. NULL removes the callback.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: `sam_register` has not been called, health checking is running, or the
 *   library is finalized.
 * - `CS_ERR_INVALID_PARAM`: The interval is 0, or `cb` is NULL and no callback was ever
 *   registered.
 */
cs_error_t sam_hc_callback_register(sam_hc_callback_t cb);

/**
 * Sets the signal for a process that misses its heartbeat.
 *
 * The supervisor sends `warn_signal` when the process first misses an interval, and SIGKILL when
 * it misses another. With a quorum policy, a loss of quorum counts like a missed interval. The
 * default signal is SIGTERM.
 *
 * # Errors
 *
 * - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
 */
cs_error_t sam_warn_signal_set(int warn_signal);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif /* EVENSONG_SAM_H */
