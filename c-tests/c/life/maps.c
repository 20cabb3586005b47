/*
 * maps PROCESSES ROUNDS
 *
 * A stress test of the cmap configuration and statistics maps. Several processes concurrently iterate over random
 * prefixes, set, delete and track keys, and fork children that connect and exit without cmap_finalize. Prints "ok" if
 * every iteration ended, and if each tracker that track() adds received all its events while it existed, and none
 * afterwards. In the calls of cmap_track_add, the mask 7 stands for CMAP_TRACK_ADD, _MODIFY and _DELETE.
 */
#include <corosync/cmap.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(what)                                                                                                   \
	do {                                                                                                          \
		if (!(what)) {                                                                                        \
			fprintf(stderr, "line %d: %s\n", __LINE__, #what);                                            \
			_exit(1);                                                                                     \
		}                                                                                                     \
	} while (0)

static const char *const prefixes[2][5] = {{"", "tests.", "tests.1", "runtime.", "nothing."},
					   {"", "stats.ipcs.", "stats.ipcs.service0.", "stats.srp.", "nothing."}};
static int notifications;

static void on_change(cmap_handle_t map, cmap_track_handle_t track, int32_t event, const char *key,
		      struct cmap_notify_value new_value, struct cmap_notify_value old_value, void *data)
{
	(void)map, (void)track, (void)event, (void)key, (void)new_value, (void)old_value, (void)data;
	notifications++;
}

/* Here and below, `which` is 0 for the configuration map and 1 for the statistics map. */
static cmap_handle_t open_map(int which)
{
	cmap_handle_t map;

	CHECK(cmap_initialize_map(&map, which ? CMAP_MAP_STATS : CMAP_MAP_ICMAP) == CS_OK);
	return map;
}

static void iterate(cmap_handle_t map, int which)
{
	cmap_iter_handle_t iteration;
	char key[CMAP_KEYNAME_MAXLEN + 1], value[4096];
	int count = 0;

	CHECK(cmap_iter_init(map, prefixes[which][rand() % 5], &iteration) == CS_OK);
	while (cmap_iter_next(map, iteration, key, NULL, NULL) == CS_OK) {
		size_t len = sizeof(value);
		cs_error_t error = cmap_get(map, key, value, &len, NULL);

		/* Another process may have deleted the key in the meantime. */
		CHECK(error == CS_OK || error == CS_ERR_NOT_EXIST);
		CHECK(count++ < 100000);
	}
	CHECK(cmap_iter_finalize(map, iteration) == CS_OK);
}

static void track(cmap_handle_t map, int number)
{
	cmap_track_handle_t tracker;
	char prefix[32], key[40];
	struct pollfd due = {-1, POLLIN, 0};

	snprintf(prefix, sizeof(prefix), "tests.%d.", number);
	snprintf(key, sizeof(key), "%skey", prefix);
	notifications = 0;
	CHECK(cmap_track_add(map, prefix, CMAP_TRACK_PREFIX | 7, on_change, NULL, &tracker) == CS_OK);
	CHECK(cmap_set_uint32(map, key, 1) == CS_OK && cmap_inc(map, key) == CS_OK && cmap_delete(map, key) == CS_OK);
	CHECK(cmap_fd_get(map, &due.fd) == CS_OK);
	while (notifications < 3) {
		CHECK(poll(&due, 1, 30000) == 1);
		CHECK(cmap_dispatch(map, CS_DISPATCH_ALL) == CS_OK);
	}
	CHECK(cmap_track_delete(map, tracker) == CS_OK);
	CHECK(cmap_set_uint32(map, key, 1) == CS_OK && cmap_delete(map, key) == CS_OK);
	CHECK(cmap_dispatch(map, CS_DISPATCH_ALL) == CS_OK && notifications == 3);
}

static void exit_without_finalize(int which)
{
	cmap_iter_handle_t iteration;
	cmap_track_handle_t tracker;
	cmap_handle_t map = open_map(which);

	CHECK(cmap_iter_init(map, "", &iteration) == CS_OK);
	CHECK(cmap_track_add(map, which ? "stats." : "tests.", CMAP_TRACK_PREFIX | 7, on_change, NULL, &tracker) == CS_OK);
	_exit(0);
}

static void use(int number, int rounds)
{
	cmap_handle_t maps[2] = {open_map(0), open_map(1)};

	srand((unsigned int)number);
	for (int round = 0; round < rounds; round++) {
		cmap_track_handle_t tracker;

		iterate(maps[round % 2], round % 2);
		track(maps[0], number);
		CHECK(cmap_track_add(maps[1], "stats.ipcs.", CMAP_TRACK_PREFIX | 7, on_change, NULL, &tracker) == CS_OK);
		if (round % 5 == 0) {
			int status;
			pid_t child = fork();

			if (child == 0)
				exit_without_finalize(round % 2);
			CHECK(waitpid(child, &status, 0) == child && status == 0);
			CHECK(cmap_finalize(open_map(round % 2)) == CS_OK);
		}
		CHECK(cmap_track_delete(maps[1], tracker) == CS_OK);
		CHECK(cmap_dispatch(maps[1], CS_DISPATCH_ALL) == CS_OK);
	}
	CHECK(cmap_finalize(maps[0]) == CS_OK && cmap_finalize(maps[1]) == CS_OK);
}

int main(int argc, char **argv)
{
	int programs = argc > 1 ? atoi(argv[1]) : 1, rounds = argc > 2 ? atoi(argv[2]) : 1, failed = 0, status;

	for (int number = 0; number < programs; number++) {
		if (fork() == 0) {
			use(number, rounds);
			_exit(0);
		}
	}
	while (wait(&status) > 0)
		failed += status != 0;
	if (failed == 0)
		printf("ok\n");
	return failed != 0;
}
