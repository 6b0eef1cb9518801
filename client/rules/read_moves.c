#include "client/rules/read_moves.h"

#include "base/error.h"

#include <stdlib.h>
#include <xxhash.h>

#define FACTS_PER_CALL_MAX 3

enum fact {
    THREAD_IS_BUSY,  /* a call of the thread stays */
    SLOT_IS_BUSY,    /* ... on this slot. REQUEST_NO_SLOT: it may write to any */
    KEY_WAITS,       /* reads of this key would wait */
    SLOT_IS_SUSPECT, /* the thread reads such a key in this slot */
    SLOT_WAS_SENT,   /* one of the thread's reads of this slot is in flight */
    SLOT_MOVES,      /* the first of them has moved */
};

int read_moves_init(struct read_moves *moves, size_t call_count)
{
    moves->capacity = 16;
    while (moves->capacity <= (FACTS_PER_CALL_MAX + 1) * call_count) {
        moves->capacity *= 2;
    }
    moves->facts = calloc(moves->capacity, sizeof(*moves->facts));
    return moves->facts == NULL ? TORC_ENOMEM : TORC_OK;
}

void read_moves_deinit(struct read_moves *moves)
{
    free(moves->facts);
}

static uint64_t hash_of(enum fact fact, const void *origin, uint64_t subject)
{
    const uint64_t words[] = {fact, (uintptr_t)origin, subject};
    return XXH3_64bits(words, sizeof(words)) | UINT64_C(1) << 63;
}

/* Where the hash is, or belongs. */
static uint64_t *place_of(const struct read_moves *moves, uint64_t hash)
{
    size_t index = hash & (moves->capacity - 1);
    while (moves->facts[index] != 0 && moves->facts[index] != hash) {
        index = (index + 1) & (moves->capacity - 1);
    }
    return &moves->facts[index];
}

static void note(struct read_moves *moves, enum fact fact, const void *origin, uint64_t subject)
{
    const uint64_t hash = hash_of(fact, origin, subject);
    *place_of(moves, hash) = hash;
}

static bool holds(const struct read_moves *moves, enum fact fact, const void *origin,
                  uint64_t subject)
{
    return *place_of(moves, hash_of(fact, origin, subject)) != 0;
}

void read_moves_note_staying(struct read_moves *moves, const void *origin,
                             const struct request_route *route, bool may_wait)
{
    if (may_wait && route->key_hash != 0) {
        note(moves, KEY_WAITS, NULL, route->key_hash);
    }
    if (origin == NULL) {
        return;
    }
    note(moves, THREAD_IS_BUSY, origin, 0);
    if (route->slot != REQUEST_NO_SLOT || !route->readonly) {
        note(moves, SLOT_IS_BUSY, origin, route->slot);
    }
}

void read_moves_note_read(struct read_moves *moves, const void *origin,
                          const struct request_route *route, bool was_sent)
{
    if (holds(moves, KEY_WAITS, NULL, route->key_hash)) {
        note(moves, SLOT_IS_SUSPECT, origin, route->slot);
    }
    if (was_sent) {
        note(moves, SLOT_WAS_SENT, origin, route->slot);
    }
}

enum read_move read_moves_decide(const struct read_moves *moves, const void *origin,
                                 const struct request_route *route)
{
    const bool stays = route->slot == REQUEST_NO_SLOT
                           ? holds(moves, THREAD_IS_BUSY, origin, 0)
                           : holds(moves, SLOT_IS_BUSY, origin, route->slot) ||
                                 holds(moves, SLOT_IS_BUSY, origin, REQUEST_NO_SLOT);
    if (stays) {
        return READ_STAYS;
    }
    return holds(moves, SLOT_IS_SUSPECT, origin, route->slot) ? READ_SUSPECT : READ_MOVES;
}

bool read_moves_take(struct read_moves *moves, const void *origin,
                     const struct request_route *route, bool may_repeat)
{
    if (!may_repeat) {
        return !holds(moves, SLOT_WAS_SENT, origin, route->slot) ||
               holds(moves, SLOT_MOVES, origin, route->slot);
    }
    if (origin != NULL) {
        note(moves, SLOT_MOVES, origin, route->slot);
    }
    return true;
}
