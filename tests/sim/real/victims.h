/*
 * In every run, checks that a key's slot does not decide what is evicted or refused:
 *
 *  - Under `lru`, a primary evicts no key in use beside many that are not. Eviction samples, so a
 *    few such victims are allowed.
 *  - Below the kept keys' share, no small write is refused while its primary has victims for each
 *    node that is full.
 */
#ifndef TORC_TESTS_SIM_REAL_VICTIMS_H
#define TORC_TESTS_SIM_REAL_VICTIMS_H

#include "node/core/stats/eviction_cause.h"
#include "tests/sim/real/scenario.h"

struct keyspace;
struct object;
struct worker;

/* For evictions.c, before the victim is deleted. */
void victims_check_choice(const struct worker *worker, struct keyspace *keys,
                          const struct object *victim, enum eviction_cause cause);
/* For evictions.c, if a write of so many bytes is refused below the kept keys' share. */
void victims_check_refusal(const struct worker *worker, uint16_t index, size_t size);

/* Scripted scenarios: see scripted.h. */
void victims_set_up_lru(void);
void victims_beside_keys_in_use(struct client *client);

void victims_set_up_volatile(void);
void victims_in_one_slot(struct client *client);

#endif
