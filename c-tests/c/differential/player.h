/*
 * The player of the differential test. One copy runs on each of two nodes, makes random library calls, and prints all
 * that it observes. The output depends only on the seed: the players take turns, and a barrier follows each call that
 * has a delayed effect.
 *
 * A comment that begins with "QUIRKS.md" marks each place where the player avoids a difference that
 * docs/reference/QUIRKS.md documents.
 */
#ifndef PLAYER_H
#define PLAYER_H

#define _GNU_SOURCE
#include <corosync/corotypes.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
/* Outputs are preset to this value, which shows whether a call has written them. */
#define UNSET 77
#define INVALID_HANDLE UINT64_C(0x1234500000077)
/* Only a fault reaches this timeout. */
#define TIMEOUT_S 60

/* dice.c */

void seed_dice(uint64_t seed);
unsigned below(unsigned end);
bool one_in(unsigned count);
void random_bytes(void *bytes, size_t length);
#define ANY(array) ((array)[below(COUNT(array))])
#define ONE_OF(...) ANY(((const unsigned[]){__VA_ARGS__}))
/* Returns the pointer, or now and then NULL. */
void *or_null(void *pointer);
/* A name of up to 300 characters. */
const char *name_of_length(size_t length);

/* slots.c */

enum { LIBRARIES = 5, SLOTS_PER_LIBRARY = 2, SLOTS = LIBRARIES * SLOTS_PER_LIBRARY };

/* The place of one handle. A finalized handle stays there, so that calls are also made with invalid handles. */
struct slot {
	const struct library *library;
	unsigned number;
	uint64_t handle;
	bool open;
	bool has_callbacks;
	/* The number of dispatch calls in progress. */
	unsigned dispatching;
};

struct action {
	unsigned weight;
	void (*run)(struct slot *);
};

struct library {
	const char *name;
	/* Calls an initialize function with random arguments. */
	cs_error_t (*initialize)(struct slot *, uint64_t *handle);
	cs_error_t (*finalize)(uint64_t);
	cs_error_t (*fd_get)(uint64_t, int *);
	cs_error_t (*dispatch)(uint64_t, cs_dispatch_flags_t);
	bool rejects_unknown_dispatch_flags;
	/* Makes a call without effect, whose reply shows that the daemon has accepted the handle's earlier requests. */
	void (*round_trip)(struct slot *);
	/* Optional: waits until the daemon has noticed that a handle is finalized. */
	void (*await_disconnect)(struct slot *);
	/* Optional: prepares a handle for `cause_event`, and returns whether that was possible. */
	bool (*subscribe)(struct slot *);
	/* Causes a callback. It may run in another thread, so it neither prints nor uses the dice. */
	cs_error_t (*cause_event)(struct slot *);
	/* The list ends with a weight of 0. */
	const struct action *actions;
};

extern const struct library cpg_library, cmap_library, cfg_library, quorum_library, votequorum_library;
extern struct slot slots[SLOTS];

void create_slots(void);
void finalize(struct slot *);
void await_disconnect(struct slot *);
/* Makes one random call, or a few that belong together. */
void step(struct slot *);

/* dispatch.c */

/* The number of dispatch calls in progress on all handles. */
unsigned depth(void);
/* Each callback calls `enter_callback`, prints its arguments, and calls `act_in_callback`. */
struct slot *enter_callback(uint64_t handle);
void act_in_callback(void);
void dispatch_pending(struct slot *);
void sleep_until_event(struct slot *);
/* Dispatches all pending events, without making calls from their callbacks. */
void drain(struct slot *);

/* waiters.c */

void create_waiters(void);
bool is_readable(struct slot *);
unsigned any_waiter(void);
bool is_edge_triggered(unsigned waiter);
/* Waits for the descriptor of an open handle, or only checks it, and prints the result. */
void wait_with(unsigned waiter, struct slot *, bool block);
/* Discards the wake-ups that a waiter has collected. */
void forget_edges(unsigned waiter, struct slot *);
void remove_waiters(struct slot *);

/* uring.c */

bool uring_create(void);
/* Returns the descriptor's poll events. */
int uring_poll(int fd, bool block);

/* turns.c */

extern unsigned local_node;
extern uint32_t ring_node;
extern uint64_t ring_seq;

/* Waits for the other player, and then for the first turn. */
void meet_peer(void);
/* Returns when both daemons have delivered everything that the local one has accepted so far. */
void barrier(void);
/* Makes the other player call `await_reload` or `copy_device_vote`, and waits for the effects. */
enum peer_task { AWAIT_RELOAD, COPY_DEVICE_VOTE, PEER_TASKS };
void run_on_peer(enum peer_task);
/* Lets the other player run until it passes the turn back. */
void pass_turn(void);
/* Answers the other player's barriers until it has finished too. */
void finish_turns(void);
/* Process ids and ring ids vary between runs, so the output only says whether they are right. */
const char *process_label(uint32_t node, uint32_t pid);
const char *ring_label(uint32_t node, uint64_t seq);
struct cpg_name;
bool is_local_member(struct cpg_name *group);

/* cfg.c */

/* Waits until the daemon has read its file, which evensong does in the background. */
void await_reload(void);

/* votes.c */

void await_both_nodes(void);
void record_configured_votes(void);
/* Tries to undo all changes of the votes, and returns whether that has succeeded. */
bool restore_configured_votes(void);
bool may_cast_device_vote(void);
/* Makes the other node's quorum device vote as the local one does. `copy_device_vote` is that node's part. */
void share_device_vote(void);
void copy_device_vote(unsigned node);
/* Withdraws the vote on both nodes, which unregistering would do on only one. */
void withdraw_device_vote(void);

/* transcript.c */

void note(const struct slot *, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints a call and its result, and returns whether that is CS_OK. */
bool report(const struct slot *, cs_error_t result, const char *format, ...) __attribute__((format(printf, 3, 4)));
void note_nodes(const struct slot *, const char *list, const uint32_t *nodes, size_t count);
uint32_t checksum(const void *bytes, size_t length);
const char *nullness(const void *pointer);
_Noreturn void fail(const char *file, int line, const char *condition);
#define REQUIRE(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))

#endif
