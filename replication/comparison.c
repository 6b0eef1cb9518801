#include "replication/comparison.h"

#include "base/min_max.h"

#include <assert.h>
#include <stdlib.h>

#define SLICE_QUESTIONS_MAX 16 /* a new slice is walked only while fewer are open */
#define UNCLEAR_BYTES_MIN 512  /* for a smaller cell, another question saves too little */

struct question {
    struct question_name name;
    struct place_range range;
    unsigned cell_count;
    uint64_t filled, listed; /* as in struct cells */
    uint64_t divisible;      /* the cells that are worth a question of their own */
    size_t size;             /* of all its keys, in bytes */
    uint16_t sizes[CELLS_MAX];
};

struct lacking {
    struct place_range range;
    size_t size;
};

/* The three lists are queues. */
static void push(struct buf *queue, const void *item, size_t size)
{
    buf_append(queue, item, size);
    if (queue->failed) {
        abort(); /* a copy with a key missing would look whole */
    }
}

/* NULL if the queue is empty. */
static void *first_of(const struct buf *queue)
{
    return buf_size(queue) == 0 ? NULL : buf_head(queue);
}

void comparison_destroy(struct comparison *comparison)
{
    if (comparison != NULL) {
        buf_deinit(&comparison->questions);
        buf_deinit(&comparison->unclear);
        buf_deinit(&comparison->lacking);
        free(comparison);
    }
}

bool comparison_is_done(const struct comparison *comparison)
{
    return comparison->cursor == OP_PLACES_END && !comparison_awaits(comparison) &&
           buf_size(&comparison->unclear) == 0 && buf_size(&comparison->lacking) == 0;
}

/* ---- questions ---- */

bool comparison_next_range(const struct comparison *comparison, size_t questions_max,
                           struct place_range *out)
{
    const size_t open = buf_size(&comparison->questions) / sizeof(struct question);
    const struct place_range *unclear = first_of(&comparison->unclear);
    if (unclear != NULL) {
        *out = *unclear;
        return open < questions_max;
    }
    *out = (struct place_range){comparison->cursor, OP_PLACES_END};
    return out->from < out->to && open < SLICE_QUESTIONS_MAX && buf_size(&comparison->lacking) == 0;
}

void comparison_walked(struct comparison *comparison, uint64_t place)
{
    struct place_range *unclear = first_of(&comparison->unclear);
    if (unclear == NULL) {
        assert(place > comparison->cursor);
        comparison->cursor = place;
    } else if (place < unclear->to) {
        assert(place > unclear->from);
        unclear->from = place;
    } else {
        buf_consume(&comparison->unclear, sizeof(*unclear));
    }
}

void comparison_asked(struct comparison *comparison, const struct cells *cells,
                      struct question_name name)
{
    struct question question = {.name = name,
                                .range = cells->range,
                                .cell_count = cells->count,
                                .filled = cells->filled,
                                .listed = cells->listed};
    for (unsigned i = 0; i < cells->count; i++) {
        question.size += cells->sizes[i];
        question.sizes[i] = (uint16_t)min_u64(cells->sizes[i], UINT16_MAX);
        /* Only a range of one place has one cell. Keys that share a place travel together. */
        if (cells->count > 1 && cells->key_counts[i] > 1 && cells->sizes[i] >= UNCLEAR_BYTES_MIN) {
            question.divisible |= UINT64_C(1) << i;
        }
    }
    push(&comparison->questions, &question, sizeof(question));
}

bool comparison_awaits(const struct comparison *comparison)
{
    return buf_size(&comparison->questions) > 0;
}

size_t comparison_awaited_size(const struct comparison *comparison)
{
    const struct question *questions = first_of(&comparison->questions);
    size_t size = 0;
    for (size_t i = 0; i < buf_size(&comparison->questions) / sizeof(*questions); i++) {
        size += questions[i].size;
    }
    return size;
}

/* Ends the oldest question. `answer` NULL: it has got none. The receiver may then have kept any of
 * the cells, so none is asked about again. */
static void settle_oldest(struct comparison *comparison, const struct op_answer *answer)
{
    const struct question *question = first_of(&comparison->questions);
    assert(question != NULL);
    const uint64_t equal = answer == NULL ? 0 : answer->value & question->listed;
    for (uint64_t left = question->filled & ~equal; left != 0; left &= left - 1) {
        const unsigned i = (unsigned)__builtin_ctzll(left);
        const struct lacking cell = {cells_part(question->range, question->cell_count, i),
                                     question->sizes[i]};
        if (answer != NULL && cells_has(question->divisible, i)) {
            push(&comparison->unclear, &cell.range, sizeof(cell.range));
        } else {
            push(&comparison->lacking, &cell, sizeof(cell));
        }
    }
    buf_consume(&comparison->questions, sizeof(*question));
}

/* Numbers grow, and answers come in the order of their questions. */
void comparison_answered(struct comparison *comparison, const struct op_answer *answer)
{
    const struct question *oldest;
    while ((oldest = first_of(&comparison->questions)) != NULL &&
           oldest->name.number <= answer->question) {
        settle_oldest(comparison, oldest->name.number == answer->question ? answer : NULL);
    }
}

void comparison_acknowledged(struct comparison *comparison, uint64_t position)
{
    const struct question *oldest;
    while ((oldest = first_of(&comparison->questions)) != NULL &&
           oldest->name.position <= position) {
        settle_oldest(comparison, NULL);
    }
}

/* ---- lacking keys ---- */

size_t comparison_lacking(const struct comparison *comparison, size_t budget,
                          struct place_range out[COMPARISON_BATCH_MAX])
{
    const struct lacking *cells = first_of(&comparison->lacking);
    if (cells == NULL) {
        return 0;
    }
    const size_t most =
        min_u64(buf_size(&comparison->lacking) / sizeof(*cells), COMPARISON_BATCH_MAX);
    /* A size of UINT16_MAX stands for any larger one, so it must end the batch. */
    budget = min_u64(budget, UINT16_MAX);
    size_t count = 0;
    for (size_t size = 0; count < most && size < budget; count++) {
        out[count] = cells[count].range;
        size += cells[count].size;
    }
    return count;
}

void comparison_sent(struct comparison *comparison, size_t count)
{
    buf_consume(&comparison->lacking, count * sizeof(struct lacking));
}
