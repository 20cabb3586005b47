/*
 * Circular doubly linked lists of corosync 1. All functions are inline.
 *
 * A list head points to the first and last entries, or to itself if the list is empty.
 *
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_LIST_H
#define EVENSONG_LIST_H

#include <stddef.h>

struct list_head {
	struct list_head *next;
	struct list_head *prev;
};

/* Declares an empty list. */
#define DECLARE_LIST_INIT(name) struct list_head name = {&(name), &(name)}

/* The structure that contains an entry. */
#define list_entry(ptr, type, member) ((type *)((char *)(ptr) - offsetof(type, member)))

static inline void list_init(struct list_head *head)
{
	head->next = head->prev = head;
}

/* Inserts an entry, or a chain of entries, between two neighbours. */
static inline void list_join_between(struct list_head *first, struct list_head *last, struct list_head *before,
				     struct list_head *after)
{
	first->prev = before;
	last->next = after;
	before->next = first;
	after->prev = last;
}

/* Prepends an entry. */
static inline void list_add(struct list_head *element, struct list_head *head)
{
	list_join_between(element, element, head, head->next);
}

/* Appends an entry. */
static inline void list_add_tail(struct list_head *element, struct list_head *head)
{
	list_join_between(element, element, head->prev, head);
}

static inline void list_del(struct list_head *element)
{
	element->next->prev = element->prev;
	element->prev->next = element->next;
}

static inline int list_empty(const struct list_head *head)
{
	return head->next == head;
}

/* Prepends all entries of one list to another. */
static inline void list_splice(struct list_head *list, struct list_head *head)
{
	if (!list_empty(list))
		list_join_between(list->next, list->prev, head, head->next);
}

#endif /* EVENSONG_LIST_H */
