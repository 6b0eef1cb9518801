#include "node/transactions/stream_waits.h"

#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/requests/advance.h"
#include "node/requests/blocking.h"
#include "node/requests/keys_by_slot.h"
#include "node/requests/request.h"
#include "node/resp/element.h"
#include "node/resp/reply.h"
#include "node/transactions/wait_parent.h"
#include "ring/slot.h"

#include <stdlib.h>
#include <string.h>

#define ID_TEXT_SIZE 48 /* enough for the id of an entry */
#define WORDS_BESIDE_KEYS 7

enum phase {
    PHASE_IDS,  /* asks each slot for the last ids of the streams with "$" */
    PHASE_LOOK, /* one child reads all streams */
    PHASE_WAIT, /* each slot replies when it has entries */
};

struct stream_waits {
    struct wait_parent parent;
    enum phase phase;
    struct bytes *argv;        /* of the client's request, from which the items borrow */
    size_t keys, count;        /* index of the first key, and their number */
    struct bytes limit;        /* COUNT; empty = none */
    struct placed_key *placed; /* a child is known by the index of its first key here */
    size_t slot_count;
    struct bytes *ids;           /* for each key; those for "$" are in `texts` */
    char (*texts)[ID_TEXT_SIZE]; /* for each key */
    struct bytes *words;         /* of a child's request */
};

static void destroy(void *owner)
{
    struct stream_waits *waits = owner;
    free(waits->words);
    free(waits->texts);
    free(waits->ids);
    free(waits->placed);
    free(waits->argv);
    free(waits);
}

/* Where in `placed` the keys of the next slot begin. */
static size_t slot_end(const struct stream_waits *waits, size_t first)
{
    size_t end = first;
    while (end < waits->count && waits->placed[end].slot == waits->placed[first].slot) {
        end++;
    }
    return end;
}

static bool is_last(struct bytes id)
{
    return bytes_equal(id, BYTES_LITERAL("$"));
}

/* ---- requests ---- */

/* Writes the request for placed[first..end), or in PHASE_LOOK for all keys in the client's order.
 * Returns the number of its words; 0 = there is nothing to ask. */
static size_t write_words(const struct stream_waits *waits, size_t first, size_t end)
{
    struct bytes *words = waits->words;
    size_t argc = 0;
    if (waits->phase == PHASE_IDS) {
        words[argc++] = BYTES_LITERAL("torc.streamids");
        for (size_t i = first; i < end; i++) {
            const size_t key = waits->placed[i].index;
            if (is_last(waits->ids[key])) {
                words[argc++] = waits->argv[waits->keys + key];
            }
        }
        return argc > 1 ? argc : 0;
    }
    if (waits->phase == PHASE_LOOK) {
        words[argc++] = BYTES_LITERAL("torc.all.read");
        words[argc++] = waits->argv[waits->keys];
    }
    words[argc++] = BYTES_LITERAL("XREAD");
    if (waits->limit.size > 0) {
        words[argc++] = BYTES_LITERAL("COUNT");
        words[argc++] = waits->limit;
    }
    if (waits->phase == PHASE_WAIT) { /* for how long is said beside it */
        words[argc++] = BYTES_LITERAL("BLOCK");
        words[argc++] = BYTES_LITERAL("0");
    }
    words[argc++] = BYTES_LITERAL("STREAMS");
    const size_t count = end - first;
    for (size_t i = 0; i < count; i++) {
        const size_t key = waits->phase == PHASE_LOOK ? i : waits->placed[first + i].index;
        words[argc + i] = waits->argv[waits->keys + key];
        words[argc + count + i] = waits->ids[key];
    }
    return argc + 2 * count;
}

static void begin_phase(struct stream_waits *waits, enum phase phase)
{
    struct wait_parent *parent = &waits->parent;
    waits->phase = phase;
    parent->blocks = phase == PHASE_WAIT;
    for (size_t first = 0, end; first < waits->count && !parent->join.has_result; first = end) {
        end = phase == PHASE_LOOK ? waits->count : slot_end(waits, first);
        const struct wait_child child = {.argv = waits->words,
                                         .argc = write_words(waits, first, end),
                                         .slot = phase == PHASE_LOOK
                                                     ? slot_of_key(waits->argv[waits->keys])
                                                     : waits->placed[first].slot,
                                         .index = first,
                                         .protocol = parent->request->protocol,
                                         .blocks = parent->blocks,
                                         .until_ms = parent->request->blocked->until_ms};
        if (child.argc > 0 && !wait_parent_start(parent, &child)) {
            request_fail(wait_parent_end(parent), "ERR out of memory");
            return;
        }
    }
    join_wait(&parent->join);
}

/* ---- replies ---- */

static bool is_error(struct bytes reply)
{
    return reply.size > 0 && *reply.data == '-';
}

/* Puts the ids of a slot's reply in the place of "$". */
static void take_ids(struct stream_waits *waits, size_t first, struct bytes reply)
{
    const size_t end = slot_end(waits, first);
    struct bytes left;
    (void)element_number(reply, &left);
    for (size_t i = first; i < end; i++) {
        const size_t key = waits->placed[i].index;
        if (is_last(waits->ids[key])) {
            const size_t size = element_size(left);
            struct bytes id;
            if (reply_read_bulk((struct bytes){left.data, size}, &id) && id.size <= ID_TEXT_SIZE) {
                memcpy(waits->texts[key], id.data, id.size);
                waits->ids[key] = (struct bytes){waits->texts[key], id.size};
            }
            left = (struct bytes){left.data + size, left.size - size};
        }
    }
}

/* The first child that replies with entries or an error ends the phase. */
static void take_reply(void *owner, struct request *child)
{
    struct stream_waits *waits = owner;
    const struct bytes reply = buf_bytes(&child->answer.bytes);
    struct bytes body;
    if (waits->phase == PHASE_IDS && !is_error(reply)) {
        take_ids(waits, child->part, reply);
    } else if (!waits->parent.join.has_result &&
               (is_error(reply) || element_number(reply, &body) > 0)) {
        wait_parent_keep(&waits->parent, child);
        waits->parent.join.has_result = true;
    }
}

static void end_phase(void *owner)
{
    struct stream_waits *waits = owner;
    struct wait_parent *parent = &waits->parent;
    const bool has_reply = buf_size(&parent->reply) > 0;
    const bool saw_all = waits->phase == PHASE_LOOK || waits->slot_count == 1;
    if (wait_parent_end_if_unblocked(parent)) {
        return;
    }
    if (is_error(buf_bytes(&parent->reply)) || (has_reply && saw_all)) {
        request_finish_untracked(wait_parent_end(parent));
    } else if (waits->phase == PHASE_WAIT && !has_reply) {
        wait_parent_time_out(parent);
    } else {
        buf_deinit(&parent->reply);
        begin_phase(waits, saw_all ? PHASE_WAIT : PHASE_LOOK);
    }
}

/* ---- the beginning ---- */

/* The options, which are lawful. */
static void read_options(struct stream_waits *waits, size_t argc)
{
    waits->keys = stream_read_places(waits->argv, argc).first_key;
    waits->count = (argc - waits->keys) / 2;
    for (size_t i = 1; i + 1 < waits->keys; i += 2) {
        if (bytes_equal_nocase(waits->argv[i], "count")) {
            waits->limit = waits->argv[i + 1];
        }
    }
}

static bool place_keys(struct stream_waits *waits)
{
    waits->placed = keys_by_slot(waits->argv + waits->keys, waits->count, 1, &waits->slot_count);
    waits->ids = malloc(waits->count * sizeof(*waits->ids));
    waits->texts = malloc(waits->count * sizeof(*waits->texts));
    waits->words = malloc((2 * waits->count + WORDS_BESIDE_KEYS) * sizeof(*waits->words));
    if (waits->placed == NULL || waits->ids == NULL || waits->texts == NULL ||
        waits->words == NULL) {
        return false;
    }
    memcpy(waits->ids, waits->argv + waits->keys + waits->count,
           waits->count * sizeof(*waits->ids));
    return true;
}

bool stream_waits_begin(struct request *request)
{
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    struct stream_waits *waits = calloc(1, sizeof(*waits));
    if (waits == NULL) {
        return false;
    }
    waits->argv = malloc(argc * sizeof(*argv));
    if (waits->argv != NULL) {
        memcpy(waits->argv, argv, argc * sizeof(*argv));
        read_options(waits, argc);
    }
    if (waits->argv == NULL || !place_keys(waits)) {
        destroy(waits);
        return false;
    }
    waits->parent = (struct wait_parent){
        .join = {.owner = waits, .take_reply = take_reply, .done = end_phase}, .destroy = destroy};
    wait_parent_begin(&waits->parent, request);
    begin_phase(waits, PHASE_IDS);
    return true;
}
