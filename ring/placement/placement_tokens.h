/*
 * The circle of tokens that placement walks. It is built once for a set of members, read, and
 * thrown away. One owner. Internal to placement.
 *
 *      slot s lies at s << 50; bucket s is the arc from slot s to slot s + 1
 *
 *      tokens   | bucket 0 | bucket 1 |   ...   | bucket 16383 |     sorted by value
 *               ^ start[0] ^ start[1]                          ^ start[16384] = count
 */
#ifndef TORC_RING_PLACEMENT_TOKENS_H
#define TORC_RING_PLACEMENT_TOKENS_H

#include "base/attributes.h"
#include "base/limits.h"
#include "ring/node_id.h"

#include <stddef.h>
#include <stdint.h>

struct token {
    uint64_t value;  /* place on the circle */
    uint16_t member; /* index into the owners given to tokens_init */
};

struct token_owner {
    const struct node_id *id; /* borrowed for the call */
    uint32_t weight;          /* thousandths, > 0 */
};

struct tokens {
    struct token *token; /* sorted by value, then by member; owned */
    size_t count;
    uint32_t start[SLOT_COUNT + 1]; /* [slot]: its first token */
};

/* Makes the tokens of all owners. `owners` must be sorted by id, so that tokens of equal value have
 * an order. 0 or TORC_ENOMEM. */
int tokens_init(struct tokens *tokens, const struct token_owner *owners,
                size_t owner_count) TORC_MUST_USE;
void tokens_deinit(struct tokens *tokens);

/* Returns the place of a slot on the circle. */
uint64_t tokens_slot_place(uint16_t slot);

#endif
