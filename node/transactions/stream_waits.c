#include "node/transactions/stream_waits.h"

#include "base/error.h"
#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/blocking.h"
#include "node/requests/keys_by_slot.h"
#include "node/requests/operation.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"
#include "ring/slot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ID_TEXT_SIZE 48 /* enough for the id of an entry */

enum phase {
    PHASE_IDS,  /* asks for the last ids of those with "$" */
    PHASE_LOOK, /* reads all of them; only the first part is used */
    PHASE_WAIT,
};

/* The keys of one slot. */
struct part {
    struct operation *operation; /* NULL = it is not under way */
    struct buf reply;
    size_t first, count; /* in `placed` */
};

struct stream_waits {
    struct operation *operation; /* the client's */
    struct bytes *argv;          /* of its request, from which the items borrow */
    size_t keys, count;          /* index of the first key, and their number */
    struct bytes limit;          /* COUNT; empty = none */
    struct placed_key *placed;
    struct bytes *ids;           /* for each key; those for "$" are in `texts` */
    char (*texts)[ID_TEXT_SIZE]; /* for each key */
    struct bytes *words;         /* of a part's request */
    struct part *parts;
    size_t part_count, waiting;
    enum phase phase;
    bool starting; /* parts are being started: look at them afterwards */
    bool answered; /* a part of PHASE_WAIT has entries or an error */
};

static void begin_phase(struct stream_waits *waits, enum phase phase);

/* ---- ends ---- */

static void destroy(struct stream_waits *waits)
{
    for (size_t i = 0; i < waits->part_count; i++) {
        buf_deinit(&waits->parts[i].reply);
    }
    free(waits->parts);
    free(waits->words);
    free(waits->texts);
    free(waits->ids);
    free(waits->placed);
    free(waits->argv);
    free(waits);
}

/* The client's operation is no longer ours. */
static struct operation *hand_back(struct stream_waits *waits)
{
    struct operation *operation = waits->operation;
    blocking_hand_back(operation);
    destroy(waits);
    return operation;
}

static void abandon_parts(struct stream_waits *waits)
{
    for (size_t i = 0; i < waits->part_count; i++) {
        struct operation *part = waits->parts[i].operation;
        waits->parts[i].operation = NULL;
        if (part != NULL) {
            part->context = NULL;
            blocking_abandon(part);
        }
    }
    waits->waiting = 0;
}

/* The client is gone, or is to wait no longer: blocking_ends says what it gets. */
static void on_recall(struct operation *operation)
{
    struct stream_waits *waits = operation->context;
    if (waits->phase == PHASE_WAIT) { /* the others end soon */
        abandon_parts(waits);
        operation_start(hand_back(waits));
    }
}

/* Replies with those bytes, which are moved. */
static void finish(struct stream_waits *waits, struct buf *reply)
{
    struct buf taken = *reply;
    *reply = (struct buf){0};
    struct operation *operation = hand_back(waits);
    buf_deinit(&operation->answer.bytes);
    operation->answer.bytes = taken;
    operation_finish_untracked(operation);
}

/* ---- replies ---- */

/* A part that was asked for nothing has no reply. */
static bool is_error(const struct buf *reply)
{
    return buf_size(reply) > 0 && *buf_head(reply) == '-';
}

static bool has_entries(const struct buf *reply)
{
    struct bytes body;
    return buf_size(reply) > 0 && *buf_head(reply) != '_' &&
           element_number(buf_bytes(reply), &body) > 0;
}

/* ---- phases ---- */

static bool is_last(struct bytes id)
{
    return bytes_equal(id, BYTES_LITERAL("$"));
}

/* Puts the ids that a slot has told in the place of "$". */
static void note_ids(struct stream_waits *waits, const struct part *part)
{
    struct bytes left;
    (void)element_number(buf_bytes(&part->reply), &left);
    for (size_t i = part->first; i < part->first + part->count; i++) {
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

static void end_empty(struct stream_waits *waits)
{
    struct operation *operation = hand_back(waits);
    operation->blocked->reason = UNBLOCK_TIMEOUT;
    operation_start(operation);
}

static void end_phase(struct stream_waits *waits)
{
    const struct blocked *blocked = waits->operation->blocked;
    const bool one_slot = waits->part_count == 1;
    if (blocked->gone || blocked->reason != UNBLOCK_NONE) {
        operation_start(hand_back(waits));
        return;
    }
    const bool saw_all = waits->phase == PHASE_LOOK || (waits->phase == PHASE_WAIT && one_slot);
    for (size_t i = 0; i < waits->part_count; i++) {
        struct part *part = &waits->parts[i];
        if (is_error(&part->reply) || (saw_all && has_entries(&part->reply))) {
            finish(waits, &part->reply);
            return;
        }
        if (waits->phase == PHASE_IDS) {
            note_ids(waits, part);
        }
    }
    if (waits->phase == PHASE_WAIT && !waits->answered) {
        end_empty(waits);
    } else {
        begin_phase(waits, waits->phase == PHASE_LOOK || one_slot ? PHASE_WAIT : PHASE_LOOK);
    }
}

/* The first part that replies with entries or an error ends the wait of the others. */
static void note_reply(struct stream_waits *waits, const struct part *part)
{
    if (waits->phase == PHASE_WAIT && (has_entries(&part->reply) || is_error(&part->reply))) {
        waits->answered = true;
    }
}

static void look_at_parts(struct stream_waits *waits)
{
    if (waits->answered) {
        abandon_parts(waits);
    }
    if (waits->waiting == 0) {
        end_phase(waits);
    }
}

static void deliver_part(struct operation *operation)
{
    struct stream_waits *waits = operation->context;
    if (waits == NULL) {
        operation_destroy(operation);
        return;
    }
    struct part *part = &waits->parts[operation->part];
    part->operation = NULL;
    part->reply = operation->answer.bytes;
    operation->answer.bytes = (struct buf){0};
    waits->waiting--;
    operation_destroy(operation);
    note_reply(waits, part);
    if (!waits->starting) {
        look_at_parts(waits);
    }
}

static const struct asker part_asker = {.deliver = deliver_part, .session = asker_no_session};

/* Which key comes next in the request of a part. Of all of them, in the client's order. */
static size_t key_of_part(const struct stream_waits *waits, const struct part *part, size_t index)
{
    return waits->phase == PHASE_LOOK ? index : waits->placed[part->first + index].index;
}

/* Writes the request of a part; returns the number of its words, 0 = it is asked for nothing. */
static size_t write_words(const struct stream_waits *waits, const struct part *part)
{
    struct bytes *words = waits->words;
    size_t argc = 0;
    if (waits->phase == PHASE_IDS) {
        words[argc++] = BYTES_LITERAL("torc.streamids");
        for (size_t i = part->first; i < part->first + part->count; i++) {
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
    const size_t count = waits->phase == PHASE_LOOK ? waits->count : part->count;
    for (size_t i = 0; i < count; i++) {
        const size_t key = key_of_part(waits, part, i);
        words[argc + i] = waits->argv[waits->keys + key];
        words[argc + count + i] = waits->ids[key];
    }
    return argc + 2 * count;
}

#define WORDS_BESIDE_KEYS 7

static void begin_part(struct stream_waits *waits, size_t index)
{
    struct part *part = &waits->parts[index];
    const struct blocked *blocked = waits->operation->blocked;
    const size_t argc = write_words(waits, part);
    if (argc == 0) {
        return;
    }
    struct operation *operation = operation_create(waits->operation->worker, &part_asker);
    struct reply_writer writer = {.out = &part->reply, .protocol = 2};
    if (operation == NULL) {
        reply_error(&writer, "ERR out of memory");
        return;
    }
    const struct command_table *commands = operation->worker->node->commands;
    operation->command =
        command_resolve(command_find(commands, waits->words[0]), waits->words, argc);
    operation->slot = slot_of_key(waits->argv[waits->keys + key_of_part(waits, part, 0)]);
    operation->database = waits->operation->database;
    operation->protocol = waits->operation->protocol;
    operation->part = index;
    operation->context = waits;
    request_append(&operation->request, argc, waits->words);
    if (operation->request.failed ||
        (waits->phase == PHASE_WAIT &&
         blocking_of_part(operation, blocked->waiter.since_ms, blocked->until_ms) != TORC_OK)) {
        operation_destroy(operation);
        reply_error(&writer, "ERR out of memory");
        return;
    }
    part->operation = operation;
    waits->waiting++;
    operation_start(operation);
}

static void begin_phase(struct stream_waits *waits, enum phase phase)
{
    waits->phase = phase;
    waits->answered = false;
    waits->starting = true;
    for (size_t i = 0; i < waits->part_count; i++) {
        buf_reset(&waits->parts[i].reply, 0);
        if (!waits->answered && (i == 0 || phase != PHASE_LOOK)) {
            begin_part(waits, i);
            note_reply(waits, &waits->parts[i]); /* it may have failed to start */
        }
    }
    waits->starting = false;
    look_at_parts(waits);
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

static bool make_parts(struct stream_waits *waits)
{
    size_t slots = 0;
    waits->placed = keys_by_slot(waits->argv + waits->keys, waits->count, 1, &slots);
    waits->ids = malloc(waits->count * sizeof(*waits->ids));
    waits->texts = malloc(waits->count * sizeof(*waits->texts));
    waits->words = malloc((2 * waits->count + WORDS_BESIDE_KEYS) * sizeof(*waits->words));
    waits->parts = calloc(slots + 1, sizeof(*waits->parts));
    if (waits->placed == NULL || waits->ids == NULL || waits->texts == NULL ||
        waits->words == NULL || waits->parts == NULL) {
        return false;
    }
    memcpy(waits->ids, waits->argv + waits->keys + waits->count,
           waits->count * sizeof(*waits->ids));
    for (size_t i = 0; i < waits->count; i++) {
        if (i == 0 || waits->placed[i].slot != waits->placed[i - 1].slot) {
            waits->parts[waits->part_count++].first = i;
        }
        waits->parts[waits->part_count - 1].count++;
    }
    return true;
}

bool stream_waits_begin(struct operation *operation)
{
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, operation->worker, &argc);
    struct stream_waits *waits = calloc(1, sizeof(*waits));
    if (waits == NULL) {
        return false;
    }
    waits->operation = operation;
    waits->argv = malloc(argc * sizeof(*argv));
    if (waits->argv == NULL) {
        destroy(waits);
        return false;
    }
    memcpy(waits->argv, argv, argc * sizeof(*argv));
    read_options(waits, argc);
    if (!make_parts(waits)) {
        destroy(waits);
        return false;
    }
    blocking_hand_over(operation, waits, on_recall);
    begin_phase(waits, PHASE_IDS);
    return true;
}
