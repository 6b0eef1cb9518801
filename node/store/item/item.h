/*
 * An item is a string with what memcached's clients store beside a value: flags, a token for
 * compare-and-swap, and the state that protects against stampedes. These follow the text as a
 * trailer, so that an item becomes a plain string without moving:
 *
 *      text   token   client flags    state, and the size of the flags
 *             8       0, 1, 2 or 4    1
 *
 * All functions for strings see only the text, and those that write a string make it plain. Source
 * of the format: docs/internals/protocol.md, "Objects". The caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_ITEM_ITEM_H
#define TORC_NODE_STORE_ITEM_ITEM_H

#include "node/store/store.h"

#define ITEM_TRAILER_SIZE_MAX 13

/* All zero for a plain string. */
struct item {
    uint64_t token; /* 0 = none yet */
    uint32_t client_flags;
    bool is_stale;
    bool has_winner;       /* a client was told to compute the value again */
    bool has_client_token; /* a client chose the token, so that a larger token is newer */
};

bool object_is_item(const struct object *object);
struct item object_item(const struct object *object); /* all zero unless it is an item */
/* As object_string and object_item, but a compressed value is expanded only once. */
struct bytes object_string_and_item(const struct object *string, char scratch[OBJECT_SCRATCH_SIZE],
                                    struct item *out);
/* Borrowed from the object; empty for a plain string. */
struct bytes object_item_trailer(const struct object *string);

/* Returns the size of the trailer. */
size_t item_write_trailer(const struct item *item, char out[ITEM_TRAILER_SIZE_MAX]);
/* Reads the trailer at the end of `bytes`, and returns its size; 0 if it is malformed. */
size_t item_read_trailer(struct bytes bytes, struct item *out);

/* These numbers are part of an effect's format. */
enum item_edit { ITEM_EDIT_REPLACE = 0, ITEM_EDIT_APPEND = 1, ITEM_EDIT_PREPEND = 2 };

/* To change only `item`, append an empty text. */
struct item_change {
    enum item_edit edit;
    struct bytes text; /* not inside the key's object */
    struct item item;
    uint64_t expire_at_ms; /* only for ITEM_EDIT_REPLACE; 0 = never. Other edits keep the expiry */
};

/* Makes the key an item; *out is the new object. To append or prepend, the key must hold a string.
 * 0, or TORC_ENOTFOUND, TORC_ETYPE or TORC_ENOMEM with nothing changed. */
int keyspace_change_item(struct keyspace *keys, struct bytes key, uint64_t hash,
                         const struct item_change *change, struct object **out) TORC_MUST_USE;
/* Call after a value has come to this key from another key or database. An item keeps its flags,
 * but loses its token and its winner: it may be an old version of this key that has come back. */
void keyspace_reset_item(struct keyspace *keys, struct bytes key, uint64_t hash);
/* As object_dump, for an item that is to be restored at another key. It is reset in the same way.
 */
void item_dump_reset(const struct object *item, struct buf *out);

#endif
