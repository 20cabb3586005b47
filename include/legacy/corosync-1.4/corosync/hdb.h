/*
 * Handle database of corosync 1: maps integer handles to reference-counted objects.
 *
 * For use by applications; the libraries do not use it. All functions are inline.
 *
 * A handle holds an index in its low bits and a random check value in its high bits. A check value
 * of all ones matches any entry. Functions return 0, or -1 with errno set.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_HDB_H
#define EVENSONG_HDB_H

/* Like corosync's header, this one enables the C library's extensions. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

typedef uint64_t hdb_handle_t;

#define HDB_D_FORMAT "%" PRIu64
#define HDB_X_FORMAT "%" PRIx64

enum HDB_HANDLE_STATE { HDB_HANDLE_STATE_EMPTY, HDB_HANDLE_STATE_PENDINGREMOVAL, HDB_HANDLE_STATE_ACTIVE };

struct hdb_handle {
	int state;
	void *instance;
	int check;
	int ref_count;
};

struct hdb_handle_database {
	unsigned int handle_count;
	struct hdb_handle *handles;
	unsigned int iterator;
	void (*destructor)(void *);
	pthread_mutex_t lock;
	/* unused: the lock needs no lazy initialization */
	unsigned int first_run;
};

#define DECLARE_HDB_DATABASE(database_name, destructor_function) \
	static struct hdb_handle_database database_name = { \
		0, NULL, 0, destructor_function, PTHREAD_MUTEX_INITIALIZER, 0 \
	};

static inline void hdb_database_lock(pthread_mutex_t *mutex)
{
	pthread_mutex_lock(mutex);
}

static inline void hdb_database_unlock(pthread_mutex_t *mutex)
{
	pthread_mutex_unlock(mutex);
}

static inline void hdb_database_lock_init(pthread_mutex_t *mutex)
{
	pthread_mutex_init(mutex, NULL);
}

static inline void hdb_database_lock_destroy(pthread_mutex_t *mutex)
{
	pthread_mutex_destroy(mutex);
}

static inline void hdb_create(struct hdb_handle_database *database)
{
	memset(database, 0, sizeof(*database));
	pthread_mutex_init(&database->lock, NULL);
}

static inline void hdb_destroy(struct hdb_handle_database *database)
{
	free(database->handles);
	pthread_mutex_destroy(&database->lock);
	memset(database, 0, sizeof(*database));
}

/* The entry of a handle in at least this state, or NULL with errno set; called with the lock held. */
static inline struct hdb_handle *hdb_entry_of(struct hdb_handle_database *database, hdb_handle_t handle,
					      enum HDB_HANDLE_STATE least)
{
	unsigned int index = (unsigned int)handle;
	unsigned int check = (unsigned int)(handle >> 32);
	struct hdb_handle *entry;

	if (index < database->handle_count) {
		entry = &database->handles[index];
		if (entry->state >= (int)least && (check == 0xffffffffU || check == (unsigned int)entry->check)) {
			return entry;
		}
	}
	errno = EBADF;
	return NULL;
}

/* An empty entry, or NULL when there is no memory; called with the lock held. */
static inline struct hdb_handle *hdb_empty_entry(struct hdb_handle_database *database)
{
	struct hdb_handle *grown;
	unsigned int index;

	for (index = 0; index < database->handle_count; index++) {
		if (database->handles[index].state == HDB_HANDLE_STATE_EMPTY) {
			return &database->handles[index];
		}
	}
	grown = (struct hdb_handle *)realloc(database->handles, (index + 1) * sizeof(*grown));
	if (grown == NULL) {
		return NULL;
	}
	memset(&grown[index], 0, sizeof(*grown));
	database->handles = grown;
	database->handle_count = index + 1;
	return &grown[index];
}

static inline int hdb_handle_create(struct hdb_handle_database *database, int instance_size, hdb_handle_t *handle_out)
{
	void *instance = calloc(1, instance_size > 0 ? (size_t)instance_size : 1);
	struct hdb_handle *entry = NULL;

	pthread_mutex_lock(&database->lock);
	if (instance != NULL) {
		entry = hdb_empty_entry(database);
	}
	if (entry == NULL) {
		pthread_mutex_unlock(&database->lock);
		free(instance);
		errno = ENOMEM;
		return -1;
	}
	do {
		entry->check = rand();
	} while (entry->check <= 0);
	entry->state = HDB_HANDLE_STATE_ACTIVE;
	entry->instance = instance;
	entry->ref_count = 1;
	*handle_out = (hdb_handle_t)(unsigned int)entry->check << 32 | (hdb_handle_t)(entry - database->handles);
	pthread_mutex_unlock(&database->lock);
	return 0;
}

/* Takes a reference to an entry in at least this state. */
static inline int hdb_take(struct hdb_handle_database *database, hdb_handle_t handle, void **instance,
			   enum HDB_HANDLE_STATE least)
{
	struct hdb_handle *entry;

	pthread_mutex_lock(&database->lock);
	entry = hdb_entry_of(database, handle, least);
	*instance = NULL;
	if (entry != NULL) {
		entry->ref_count++;
		*instance = entry->instance;
	}
	pthread_mutex_unlock(&database->lock);
	return entry != NULL ? 0 : -1;
}

static inline int hdb_handle_get(struct hdb_handle_database *database, hdb_handle_t handle, void **instance)
{
	return hdb_take(database, handle, instance, HDB_HANDLE_STATE_ACTIVE);
}

/* Like hdb_handle_get, but also accepts a destroyed handle that still has references. */
static inline int hdb_handle_get_always(struct hdb_handle_database *database, hdb_handle_t handle, void **instance)
{
	return hdb_take(database, handle, instance, HDB_HANDLE_STATE_PENDINGREMOVAL);
}

/* Releases a reference, optionally destroying the handle first. */
static inline int hdb_give_back(struct hdb_handle_database *database, hdb_handle_t handle, int ending)
{
	struct hdb_handle *entry;
	void *instance = NULL;

	pthread_mutex_lock(&database->lock);
	entry = hdb_entry_of(database, handle, HDB_HANDLE_STATE_PENDINGREMOVAL);
	if (entry == NULL) {
		pthread_mutex_unlock(&database->lock);
		return -1;
	}
	if (ending) {
		entry->state = HDB_HANDLE_STATE_PENDINGREMOVAL;
	}
	if (--entry->ref_count == 0) {
		instance = entry->instance;
		memset(entry, 0, sizeof(*entry));
	}
	pthread_mutex_unlock(&database->lock);
	if (instance != NULL) {
		if (database->destructor != NULL) {
			database->destructor(instance);
		}
		free(instance);
	}
	return 0;
}

static inline int hdb_handle_put(struct hdb_handle_database *database, hdb_handle_t handle)
{
	return hdb_give_back(database, handle, 0);
}

static inline int hdb_handle_destroy(struct hdb_handle_database *database, hdb_handle_t handle)
{
	return hdb_give_back(database, handle, 1);
}

static inline int hdb_handle_refcount_get(struct hdb_handle_database *database, hdb_handle_t handle)
{
	struct hdb_handle *entry;
	int result;

	pthread_mutex_lock(&database->lock);
	entry = hdb_entry_of(database, handle, HDB_HANDLE_STATE_PENDINGREMOVAL);
	result = entry != NULL ? entry->ref_count : -1;
	pthread_mutex_unlock(&database->lock);
	return result;
}

static inline void hdb_iterator_reset(struct hdb_handle_database *database)
{
	database->iterator = 0;
}

/* Gets the next object, with a reference that the caller must release. Returns -1 at the end. */
static inline int hdb_iterator_next(struct hdb_handle_database *database, void **instance, hdb_handle_t *handle)
{
	int result = -1;

	while (result != 0 && database->iterator < database->handle_count) {
		*handle = (hdb_handle_t)(unsigned int)database->handles[database->iterator].check << 32 |
			  database->iterator;
		database->iterator++;
		result = hdb_handle_get(database, *handle, instance);
	}
	return result;
}

static inline unsigned int hdb_base_convert(hdb_handle_t handle)
{
	return (unsigned int)handle;
}

static inline unsigned long long hdb_nocheck_convert(unsigned int handle)
{
	return 0xffffffffULL << 32 | handle;
}

#endif /* EVENSONG_HDB_H */
