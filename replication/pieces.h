/*
 * Tracks the large keys of one refill. A large key is sent in pieces, and the slot is served
 * between the pieces. Once the first piece is sent, the primary also sends the effects on that key,
 * and the receiver applies them to the part that it holds. A medium-sized key that was resent whole
 * after a change is entered as DONE, so that its later changes are sent as effects too. Internal to
 * a copy; the caller holds the slot's lock.
 *
 *      WAITING ─► ACTIVE ─► DONE        back to WAITING after a command that cannot be applied to
 *                                       the part that was sent
 */
#ifndef TORC_REPLICATION_PIECES_H
#define TORC_REPLICATION_PIECES_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum piece_stage {
    PIECES_WAITING, /* to be sent from the beginning */
    PIECES_ACTIVE,  /* sent up to the cursor */
    PIECES_DONE,    /* the receiver has all of it */
};

struct piece_key {
    char *key; /* owned */
    size_t size;
    uint64_t cursor; /* where the next piece begins */
    uint16_t database;
    uint8_t stage; /* enum piece_stage */
};

struct pieces {
    struct piece_key *items;
    size_t count;
    size_t capacity;
};

void pieces_destroy(struct pieces *pieces); /* NULL is allowed */
/* Returns the entry of that key, or NULL. Borrowed until a key is added or forgotten. */
struct piece_key *pieces_find(struct pieces *pieces, uint16_t database, struct bytes key);
/* Adds the key in that stage, unless it has an entry; creates *pieces if it is NULL. Without memory
 * it stops the process: a copy that lacks a key would look whole. */
void pieces_add(struct pieces **pieces, uint16_t database, struct bytes key,
                enum piece_stage stage);
/* Removes an entry and frees its key. */
void pieces_forget(struct pieces *pieces, struct piece_key *item);
/* Returns an entry that is not DONE, an ACTIVE one first; NULL if there is none. */
struct piece_key *pieces_next(struct pieces *pieces);

static inline struct bytes piece_key_bytes(const struct piece_key *item)
{
    return (struct bytes){item->key, item->size};
}

#endif
