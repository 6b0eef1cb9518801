#include "replication/ballot.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#include <stdlib.h>

#define PARTS_FIRST 8      /* enough for most transactions */
#define PARTS_UNINDEXED 64 /* from so many parts on, an index beats a linear search */

void ballot_deinit(struct ballot *ballot)
{
    free(ballot->parts);
    free(ballot->by_slot);
    *ballot = (struct ballot){0};
}

int ballot_add(struct ballot *ballot, uint16_t slot, uint64_t hold)
{
    struct ballot_part *parts = ballot->parts;
    if (ballot->count == ballot->capacity) {
        const size_t capacity = 2 * ballot->capacity + PARTS_FIRST;
        parts = realloc(parts, capacity * sizeof(*parts));
        if (parts == NULL) {
            return TORC_ENOMEM;
        }
        ballot->parts = parts;
        ballot->capacity = capacity;
    }
    parts[ballot->count++] = (struct ballot_part){.slot = slot, .hold = hold};
    size_t indexed = ballot->count - 1;
    if (ballot->count == PARTS_UNINDEXED) {
        ballot->by_slot = calloc(SLOT_COUNT, sizeof(*ballot->by_slot));
        indexed = 0;
    }
    for (; indexed < ballot->count && ballot->by_slot != NULL; indexed++) {
        ballot->by_slot[parts[indexed].slot] = (uint16_t)(indexed + 1);
    }
    return TORC_OK;
}

struct ballot_part *ballot_find(const struct ballot *ballot, uint16_t slot)
{
    if (ballot->by_slot != NULL) {
        const size_t place = slot < SLOT_COUNT ? ballot->by_slot[slot] : 0;
        return place == 0 ? NULL : &ballot->parts[place - 1];
    }
    for (size_t i = 0; i < ballot->count; i++) {
        if (ballot->parts[i].slot == slot) {
            return &ballot->parts[i];
        }
    }
    return NULL;
}

void ballot_vote(struct ballot *ballot, uint16_t slot, enum transaction_vote vote)
{
    struct ballot_part *part = ballot_find(ballot, slot);
    if (part != NULL) {
        part->voted = true;
        part->vote = (uint8_t)vote;
    }
}

enum ballot_result ballot_result(const struct ballot *ballot)
{
    enum ballot_result result = BALLOT_YES;
    for (size_t i = 0; i < ballot->count; i++) {
        const struct ballot_part *part = &ballot->parts[i];
        if (part->voted && part->vote == VOTE_NO) {
            return BALLOT_NO;
        }
        if (!part->voted) {
            result = BALLOT_OPEN;
        }
    }
    return result;
}

void ballot_prepared(const struct ballot *ballot, struct buf *out)
{
    for (size_t i = 0; i < ballot->count; i++) {
        if (ballot->parts[i].voted && ballot->parts[i].vote == VOTE_PREPARED) {
            write_u16(out, ballot->parts[i].slot);
        }
    }
}

void ballot_unreleased(const struct ballot *ballot, struct buf *out)
{
    for (size_t i = 0; i < ballot->count; i++) {
        if (!ballot->parts[i].voted || ballot->parts[i].vote != VOTE_READ) {
            write_u16(out, ballot->parts[i].slot);
        }
    }
}
