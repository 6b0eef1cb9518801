/*
 * Which reads may leave a stuck connection without breaking the order of their thread: see
 * engine/spare_reads.h. First note all calls that stay, then all reads that could move, and then
 * ask for each of those. Pure.
 */
#ifndef TORC_CLIENT_RULES_READ_MOVES_H
#define TORC_CLIENT_RULES_READ_MOVES_H

#include "client/rules/request.h"

/* A set of facts about threads, slots and keys, each as a hash of 63 bits. */
struct read_moves {
    uint64_t *facts; /* owned; 0 = free */
    size_t capacity; /* a power of two */
};

enum read_move {
    READ_STAYS, /* its thread has something else unanswered for its slot */
    READ_MOVES,
    READ_SUSPECT, /* it may move, but will probably wait there too */
};

/* For so many calls in all. 0 or TORC_ENOMEM. */
int read_moves_init(struct read_moves *moves, size_t call_count) TORC_MUST_USE;
void read_moves_deinit(struct read_moves *moves);

/* `origin` stands for the call's thread; NULL: the call keeps no order. */

/* An unanswered call that stays where it is. `may_wait`: reads of its key would wait with it. */
void read_moves_note_staying(struct read_moves *moves, const void *origin,
                             const struct request_route *route, bool may_wait);
void read_moves_note_read(struct read_moves *moves, const void *origin,
                          const struct request_route *route, bool was_sent);
/* The same for all reads of one thread and slot. */
enum read_move read_moves_decide(const struct read_moves *moves, const void *origin,
                                 const struct request_route *route);
/* For a read that does not stay. False: it stays after all, because it or a read that moves with it
 * would be repeated. `may_repeat` decides at the first read of a thread and slot, and the others
 * follow that one. Once it is false for one of them, it must be false for the rest. */
bool read_moves_take(struct read_moves *moves, const void *origin,
                     const struct request_route *route, bool may_repeat);

#endif
