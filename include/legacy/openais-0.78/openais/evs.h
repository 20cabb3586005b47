/*
 * Extended virtual synchrony: libevs.so.1, with nodes identified by ids.
 *
 * Unless noted otherwise, functions return EVS_OK on success, EVS_ERR_BAD_HANDLE for an invalid
 * handle, EVS_ERR_INVALID_PARAM for an invalid argument, and EVS_ERR_LIBRARY if the daemon is
 * unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_OPENAIS_EVS_H
#define EVENSONG_OPENAIS_EVS_H

/* Only a library with this header's ABI exports this name, so any other fails to link. */
#pragma redefine_extname evs_initialize evs_initialize_0_78

#include <sys/types.h>
#include <stdint.h>
#include <netinet/in.h>
#include <sys/uio.h>

/* Size of an address of any family, in bytes. */
#ifndef TOTEMIP_ADDRLEN
#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))
#endif

/**
 * Dispatch mode: how many events `evs_dispatch` delivers, and whether it blocks.
 */
enum evs_dispatch_t {
  /**
   * Wait for one event and deliver it.
   */
  EVS_DISPATCH_ONE,
  /**
   * Deliver all pending events, without waiting for new ones.
   */
  EVS_DISPATCH_ALL,
  /**
   * Deliver events until the handle is finalized.
   */
  EVS_DISPATCH_BLOCKING,
};

/**
 * Result of a call.
 */
enum evs_error_t {
  /**
   * The call succeeded.
   */
  EVS_OK = 1,
  /**
   * The connection was lost, or an internal error occurred.
   */
  EVS_ERR_LIBRARY = 2,
  /**
   * The operation timed out.
   */
  EVS_ERR_TIMEOUT = 5,
  /**
   * Temporary failure; the same call may succeed later.
   */
  EVS_ERR_TRY_AGAIN = 6,
  /**
   * An argument is invalid.
   */
  EVS_ERR_INVALID_PARAM = 7,
  /**
   * Out of memory.
   */
  EVS_ERR_NO_MEMORY = 8,
  /**
   * The handle is unknown or finalized.
   */
  EVS_ERR_BAD_HANDLE = 9,
  /**
   * Permission denied.
   */
  EVS_ERR_ACCESS = 11,
  /**
   * The object does not exist.
   */
  EVS_ERR_NOT_EXIST = 12,
  /**
   * The object already exists.
   */
  EVS_ERR_EXIST = 14,
  /**
   * Not supported.
   */
  EVS_ERR_NOT_SUPPORTED = 20,
  /**
   * Refused for security reasons.
   */
  EVS_ERR_SECURITY = 29,
  /**
   * More groups than allowed.
   */
  EVS_ERR_TOO_MANY_GROUPS = 30,
};

/**
 * Delivery guarantee of a message.
 */
enum evs_guarantee_t {
  /**
   * Treated as agreed order.
   */
  EVS_TYPE_UNORDERED,
  /**
   * Treated as agreed order.
   */
  EVS_TYPE_FIFO,
  /**
   * Agreed order: all members deliver messages in the same order.
   */
  EVS_TYPE_AGREED,
  /**
   * Safe order: agreed order, and delivered only after every node of the ring has received the message. If the ring
   * breaks first, that covers only the nodes that stay together.
   */
  EVS_TYPE_SAFE,
};

/**
 * Connection handle from `evs_initialize`. 0 is never valid.
 */
typedef uint64_t evs_handle_t;

/**
 * Called for each delivered message. `msg` is writable, and valid until the callback returns.
 */
typedef void (*evs_deliver_fn_t)(unsigned int nodeid, void *msg, int msg_len);

/**
 * Called for each configuration change, with the members and the nodes that left and joined.
 */
typedef void (*evs_confchg_fn_t)(unsigned int *member_list,
                                 int member_list_entries,
                                 unsigned int *left_list,
                                 int left_list_entries,
                                 unsigned int *joined_list,
                                 int joined_list_entries);

/**
 * Callbacks of `evs_initialize`; events without a callback are skipped.
 */
struct evs_callbacks_t {
  /**
   * Message delivery callback.
   */
  evs_deliver_fn_t evs_deliver_fn;
  /**
   * Configuration change callback.
   */
  evs_confchg_fn_t evs_confchg_fn;
};

/**
 * A group name. All 32 bytes are significant.
 */
struct evs_group {
  /**
   * The name.
   */
  char key[32];
};

/**
 * A node: its id and its address.
 */
struct evs_address {
  /**
   * Node id.
   */
  unsigned int nodeid;
  /**
   * `AF_INET` or `AF_INET6`.
   */
  uint16_t family;
  /**
   * The address in network byte order, zero-padded.
   */
  uint8_t addr[16];
};

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
 *
 * Returns `EVS_ERR_TRY_AGAIN` if the daemon is not running, and `EVS_ERR_NOT_SUPPORTED` if
 * `EVENSONG_EVS1_RELEASE` is invalid.
 */
enum evs_error_t evs_initialize(evs_handle_t *handle, struct evs_callbacks_t *callbacks);

/**
 * Closes the connection and invalidates the handle.
 */
enum evs_error_t evs_finalize(evs_handle_t handle);

/**
 * Gets a descriptor for `poll`, which is readable while events are pending for `evs_dispatch` or
 * the connection is lost. Do not read from it or close it.
 */
enum evs_error_t evs_fd_get(evs_handle_t handle, int *fd);

/**
 * Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
 * events are delivered and whether the call blocks. A callback may call any function of this
 * library, including `evs_finalize`.
 */
enum evs_error_t evs_dispatch(evs_handle_t handle, enum evs_dispatch_t dispatch_types);

/**
 * Joins groups, at most 50 per call. A handle can be a member of up to 32766 groups.
 */
enum evs_error_t evs_join(evs_handle_t handle, struct evs_group *groups, int group_cnt);

/**
 * Leaves groups, stopping at the first one that the handle has not joined.
 */
enum evs_error_t evs_leave(evs_handle_t handle, struct evs_group *groups, int group_cnt);

/**
 * Multicasts a message to all joined groups.
 *
 * Returns `EVS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
 * `EVS_ERR_INVALID_PARAM` if it is too large.
 */
enum evs_error_t evs_mcast_joined(evs_handle_t handle,
                                  enum evs_guarantee_t guarantee,
                                  struct iovec *iovec,
                                  int iov_len);

/**
 * Multicasts a message to the given groups, which need not be joined.
 *
 * Returns `EVS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
 * `EVS_ERR_INVALID_PARAM` if it is too large.
 */
enum evs_error_t evs_mcast_groups(evs_handle_t handle,
                                  enum evs_guarantee_t guarantee,
                                  struct evs_group *groups,
                                  int group_cnt,
                                  struct iovec *iovec,
                                  int iov_len);

/**
 * Gets the local node and the members of the last reported configuration. `member_list_entries`
 * holds the capacity of `member_list` on entry and the number of entries stored on return. The
 * other two outputs may be NULL.
 */
enum evs_error_t evs_membership_get(evs_handle_t handle,
                                    unsigned int *local_addr,
                                    unsigned int *member_list,
                                    unsigned int *member_list_entries);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

typedef enum evs_dispatch_t evs_dispatch_t;
typedef enum evs_guarantee_t evs_guarantee_t;
typedef enum evs_error_t evs_error_t;
typedef struct evs_callbacks_t evs_callbacks_t;

#endif /* EVENSONG_OPENAIS_EVS_H */
