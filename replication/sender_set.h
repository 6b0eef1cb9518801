/*
 * A set of the numbers of senders.h, in which a member expires as an outcome does: at the second
 * call of sender_set_age. Numbers are given out from the lowest, so the set keeps them as bits, in
 * groups of 32. Pure; one thread at a time.
 */
#ifndef TORC_REPLICATION_SENDER_SET_H
#define TORC_REPLICATION_SENDER_SET_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sender_set; /* NULL = empty; sender_set_add allocates and moves it */

typedef void sender_visitor(void *context, uint16_t number);

void sender_set_destroy(struct sender_set *set);
/* The bytes that it has allocated. */
size_t sender_set_size(const struct sender_set *set);
bool sender_set_has(const struct sender_set *set, uint16_t number);
/* Adds a number that is no member. If `is_aged`, it expires one call sooner. 0 or TORC_ENOMEM. */
int sender_set_add(struct sender_set **set, uint16_t number, bool is_aged) TORC_MUST_USE;
/* Removes a member. */
void sender_set_remove(struct sender_set *set, uint16_t number);
void sender_set_each(const struct sender_set *set, sender_visitor *visit, void *context);
/* Removes the members that the set had at the previous call, and calls `expired` for each. */
void sender_set_age(struct sender_set **set, sender_visitor *expired, void *context);

#endif
