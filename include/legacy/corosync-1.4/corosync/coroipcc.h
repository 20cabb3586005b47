/*
 * Raw IPC connections of corosync 1: libcoroipcc. Clients link, but no service accepts such a
 * connection.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_COROIPCC_H
#define EVENSONG_COROIPCC_H

#include <stddef.h>
#include <pthread.h>
#include <sys/poll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <corosync/corotypes.h>
#include <corosync/hdb.h>

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Always fails: no service accepts raw connections.
 *
 * Returns `CS_ERR_TRY_AGAIN` if the daemon is not running or the socket name is not corosync's,
 * and `CS_ERR_NOT_EXIST` if the daemon can be reached.
 */
cs_error_t coroipcc_service_connect(const char *socket_name,
                                    unsigned int service,
                                    size_t request_size,
                                    size_t respnse__size,
                                    size_t dispatch_size,
                                    hdb_handle_t *handle);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_service_disconnect(hdb_handle_t handle);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_fd_get(hdb_handle_t handle, int *fd);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_dispatch_get(hdb_handle_t handle, void **buf, int timeout);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_dispatch_put(hdb_handle_t handle);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_dispatch_flow_control_get(hdb_handle_t handle,
                                              unsigned int *flow_control_state);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_msg_send_reply_receive(hdb_handle_t handle,
                                           const struct iovec *iov,
                                           unsigned int iov_len,
                                           void *res_msg,
                                           size_t res_len);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_msg_send_reply_receive_in_buf_get(hdb_handle_t handle,
                                                      const struct iovec *iov,
                                                      unsigned int iov_len,
                                                      void **res_msg);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_msg_send_reply_receive_in_buf_put(hdb_handle_t handle);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_zcb_alloc(hdb_handle_t handle, void **buffer, size_t size, size_t header_size);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_zcb_free(hdb_handle_t handle, void *buffer);

/**
 * Always returns `CS_ERR_BAD_HANDLE`, because `coroipcc_service_connect` never succeeds.
 */
cs_error_t coroipcc_zcb_msg_send_reply_receive(hdb_handle_t handle,
                                               void *msg,
                                               void *res_msg,
                                               size_t res_len);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif /* EVENSONG_COROIPCC_H */
