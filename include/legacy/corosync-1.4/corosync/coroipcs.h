/*
 * Server side of corosync 1 IPC.
 *
 * These declarations only let sources that include this header compile. evensong does not provide
 * libcoroipcs, which only corosync's daemon uses.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_COROIPCS_H
#define EVENSONG_COROIPCS_H

#include <stddef.h>
#include <stdio.h>
#include <sys/types.h>

#include <corosync/hdb.h>

#ifdef __cplusplus
extern "C" {
#endif

struct iovec;
struct sched_param;

/* Service handlers for connect, disconnect and requests. */
typedef int (*coroipcs_init_fn_lvalue)(void *conn);
typedef int (*coroipcs_exit_fn_lvalue)(void *conn);
typedef void (*coroipcs_handler_fn_lvalue)(void *conn, const void *msg);

/* Callbacks that the server provides. */
struct coroipcs_init_state {
	const char *socket_name;
	int sched_policy;
	const struct sched_param *sched_param;
	void *(*malloc)(size_t size);
	void (*free)(void *ptr);
	void (*log_printf)(const char *format, ...) __attribute__((format(printf, 1, 2)));
	int (*service_available)(unsigned int service);
	int (*private_data_size_get)(unsigned int service);
	int (*security_valid)(int uid, int gid);
	void (*serialize_lock)(void);
	void (*serialize_unlock)(void);
	int (*sending_allowed)(unsigned int service, unsigned int id, const void *msg, void *private_data);
	void (*sending_allowed_release)(void *private_data);
	void (*poll_accept_add)(int fd);
	void (*poll_dispatch_add)(int fd, void *context);
	void (*poll_dispatch_modify)(int fd, int events);
	void (*poll_dispatch_destroy)(int fd, void *context);
	void (*fatal_error)(const char *error_msg) __attribute__((noreturn));
	coroipcs_init_fn_lvalue (*init_fn_get)(unsigned int service);
	coroipcs_exit_fn_lvalue (*exit_fn_get)(unsigned int service);
	coroipcs_handler_fn_lvalue (*handler_fn_get)(unsigned int service, unsigned int id);
};

/* The corosync 1.2.0 version, with connection statistics and another logging callback. */
struct coroipcs_init_state_v2 {
	const char *socket_name;
	int sched_policy;
	const struct sched_param *sched_param;
	void *(*malloc)(size_t size);
	void (*free)(void *ptr);
	void (*old_log_printf)(const char *format, ...) __attribute__((format(printf, 1, 2)));
	int (*service_available)(unsigned int service);
	int (*private_data_size_get)(unsigned int service);
	int (*security_valid)(int uid, int gid);
	void (*serialize_lock)(void);
	void (*serialize_unlock)(void);
	int (*sending_allowed)(unsigned int service, unsigned int id, const void *msg, void *private_data);
	void (*sending_allowed_release)(void *private_data);
	void (*poll_accept_add)(int fd);
	void (*poll_dispatch_add)(int fd, void *context);
	void (*poll_dispatch_modify)(int fd, int events);
	void (*poll_dispatch_destroy)(int fd, void *context);
	void (*fatal_error)(const char *error_msg) __attribute__((noreturn));
	coroipcs_init_fn_lvalue (*init_fn_get)(unsigned int service);
	coroipcs_exit_fn_lvalue (*exit_fn_get)(unsigned int service);
	coroipcs_handler_fn_lvalue (*handler_fn_get)(unsigned int service, unsigned int id);
	hdb_handle_t (*stats_create_connection)(const char *name, pid_t pid, int fd);
	void (*stats_destroy_connection)(hdb_handle_t handle);
	void (*stats_update_value)(hdb_handle_t handle, const char *name, const void *value, size_t value_len);
	void (*stats_increment_value)(hdb_handle_t handle, const char *name);
	void (*log_printf)(unsigned int rec_ident, const char *function, const char *file, int line,
			   const char *format, ...) __attribute__((format(printf, 5, 6)));
	int log_subsys_id;
	void (*stats_decrement_value)(hdb_handle_t handle, const char *name);
};

/* Start and stop the server. */
void coroipcs_ipc_init(struct coroipcs_init_state *init_state);
void coroipcs_ipc_init_v2(struct coroipcs_init_state_v2 *init_state);
void coroipcs_ipc_exit(void);
int coroipcs_ipc_service_exit(unsigned int service);

/* Event loop handlers for ready descriptors. */
int coroipcs_handler_accept(int fd, int revent, void *context);
int coroipcs_handler_dispatch(int fd, int revent, void *context);

/* Per connection: private data, responses, events and reference counting. */
void *coroipcs_private_data_get(void *conn);
int coroipcs_response_send(void *conn, const void *msg, size_t len);
int coroipcs_response_iov_send(void *conn, const struct iovec *iov, unsigned int iov_len);
int coroipcs_dispatch_send(void *conn, const void *msg, size_t len);
int coroipcs_dispatch_iov_send(void *conn, const struct iovec *iov, unsigned int iov_len);
void coroipcs_refcount_inc(void *conn);
void coroipcs_refcount_dec(void *conn);

#ifdef __cplusplus
}
#endif

#endif /* EVENSONG_COROIPCS_H */
