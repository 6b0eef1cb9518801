/*
 * What the sender of a compared refill (copy_compare.h) has yet to do. Each place of the slot
 * passes these stages. Pure; the caller holds the slot's lock. Without memory the process stops,
 * because a copy that lacks a key would look whole.
 *
 *      not walked ─► in a question ─┬─► the receiver has the cell's keys
 *                          ▲        ├─► lacking ─► sent
 *                          └────────┴── unclear: the cell differs, and has several keys
 *
 * Only a few slices are between the first stage and the last, however large the slot is.
 */
#ifndef TORC_REPLICATION_COMPARISON_H
#define TORC_REPLICATION_COMPARISON_H

#include "replication/cells.h"

#define COMPARISON_BATCH_MAX 128

/* Zeroed = nothing is walked. */
struct comparison {
    uint64_t cursor;      /* the first place that is not walked */
    struct buf questions; /* without an answer, the oldest first */
    struct buf unclear;
    struct buf lacking;
};

void comparison_destroy(struct comparison *comparison); /* NULL is allowed */
bool comparison_is_done(const struct comparison *comparison);

/* The range to ask about next. False: there is none now, or `questions_max` questions are open. */
bool comparison_next_range(const struct comparison *comparison, size_t questions_max,
                           struct place_range *out);
/* That range was walked up to this place. */
void comparison_walked(struct comparison *comparison, uint64_t place);

struct question_name {
    uint64_t number;   /* which the answer repeats */
    uint64_t position; /* in the stream: the end of the question */
};
void comparison_asked(struct comparison *comparison, const struct cells *cells,
                      struct question_name name);
/* True if a question has no answer yet. */
bool comparison_awaits(const struct comparison *comparison);
/* The size of the keys in the questions that have no answer yet, in bytes. */
size_t comparison_awaited_size(const struct comparison *comparison);
/* The receiver has the keys of these cells. An answer to no open question is ignored. */
void comparison_answered(struct comparison *comparison, const struct op_answer *answer);
/* The stream is acknowledged up to this position. An answer comes before its question's
 * acknowledgement, so the questions up to there will get none: all their keys count as lacking. */
void comparison_acknowledged(struct comparison *comparison, uint64_t position);

/* Lists the first lacking ranges, with about `budget` bytes of keys. Returns their number. */
size_t comparison_lacking(const struct comparison *comparison, size_t budget,
                          struct place_range out[COMPARISON_BATCH_MAX]);
/* So many of the first lacking ranges were sent. */
void comparison_sent(struct comparison *comparison, size_t count);

#endif
