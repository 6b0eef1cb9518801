#include "node/transactions/blocking/stream_waits.h"

#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/request.h"
#include "node/resp/element.h"
#include "node/resp/reply.h"
#include "node/resp/request_text.h"
#include "node/transactions/blocking/slot_query.h"
#include "node/transactions/blocking/wait_parent.h"

#include <stdlib.h>
#include <string.h>

#define ID_TEXT_SIZE 48 /* enough for the id of an entry */
#define WORDS_BESIDE_KEYS 7
/* A transaction over so many slots costs about as much as one request for each node. */
#define FEW_SLOTS 4

enum phase {
    PHASE_IDS,   /* asks each slot for the last ids of the streams with "$" */
    PHASE_READ,  /* one child reads all streams */
    PHASE_WAIT,  /* each slot replies when it has entries */
    PHASE_BLOCK, /* all streams are in one slot, where one child waits and reads */
};

struct stream_waits {
    struct wait_parent parent;
    struct slot_query query;
    enum phase phase;
    bool has_entries;   /* a slot has reported entries */
    struct bytes *argv; /* the client's arguments, which point into its request */
    size_t keys, count; /* index of the first key, and their number */
    struct bytes limit; /* COUNT; empty = none */
    size_t slot_count;
    struct bytes *ids; /* for each key; those for "$" are in `last_ids` */
    struct last_id {
        size_t key;
        char text[ID_TEXT_SIZE];
    } * last_ids;        /* for each key with "$" */
    struct bytes *words; /* room for the arguments of a child's request */
};

/* Writes the resolved ids into the request. A restarted command that resolved "$" again would miss
 * entries. */
static void keep_ids(struct stream_waits *waits)
{
    struct request *request = waits->parent.request;
    struct buf text = {0};
    memcpy(waits->argv + waits->keys + waits->count, waits->ids,
           waits->count * sizeof(*waits->ids));
    request_append(&text, waits->keys + 2 * waits->count, waits->argv);
    buf_deinit(&request->text);
    request->text = text;
}

static void destroy(void *owner)
{
    struct stream_waits *waits = owner;
    if (waits->parent.request != NULL && waits->parent.request->blocked->recalled) {
        keep_ids(waits);
    }
    slot_query_deinit(&waits->query);
    free(waits->words);
    free(waits->last_ids);
    free(waits->ids);
    free(waits->argv);
    free(waits);
}

/* ---- requests ---- */

/* Builds this phase's XREAD in waits->words. Returns the number of arguments. */
static size_t write_read(const struct stream_waits *waits)
{
    struct bytes *words = waits->words;
    const struct bytes limit = waits->phase == PHASE_WAIT ? BYTES_LITERAL("1") : waits->limit;
    size_t argc = 0;
    if (waits->phase == PHASE_READ) {
        words[argc++] = BYTES_LITERAL("torc.all.read");
        words[argc++] = waits->argv[waits->keys];
    }
    words[argc++] = BYTES_LITERAL("XREAD");
    if (limit.size > 0) {
        words[argc++] = BYTES_LITERAL("COUNT");
        words[argc++] = limit;
    }
    if (waits->phase != PHASE_READ) { /* the real timeout travels outside the command */
        words[argc++] = BYTES_LITERAL("BLOCK");
        words[argc++] = BYTES_LITERAL("0");
    }
    words[argc++] = BYTES_LITERAL("STREAMS");
    memcpy(words + argc, waits->argv + waits->keys, waits->count * sizeof(*words));
    memcpy(words + argc + waits->count, waits->ids, waits->count * sizeof(*words));
    return argc + 2 * waits->count;
}

static void begin_phase(struct stream_waits *waits, enum phase phase)
{
    struct wait_parent *parent = &waits->parent;
    waits->phase = phase;
    waits->has_entries = false;
    const size_t argc = write_read(waits);
    if (phase == PHASE_WAIT) {
        slot_query_start(&waits->query, waits->words, argc);
        return;
    }
    parent->blocks = phase == PHASE_BLOCK;
    const struct wait_child child = {
        .argv = waits->words,
        .argc = argc,
        .slot = key_groups_slot(parent->request->groups, waits->argv[waits->keys]),
        .protocol = parent->request->protocol,
        .blocks = parent->blocks,
        .until_ms = parent->request->blocked->until_ms};
    wait_parent_start(parent, &child) ? join_wait(&parent->join)
                                      : request_fail(wait_parent_end(parent), "ERR out of memory");
}

static void begin_reading(struct stream_waits *waits)
{
    begin_phase(waits, waits->slot_count == 1           ? PHASE_BLOCK
                       : waits->slot_count <= FEW_SLOTS ? PHASE_READ
                                                        : PHASE_WAIT);
}

static void ask_for_ids(struct stream_waits *waits)
{
    size_t count = 0;
    waits->phase = PHASE_IDS;
    waits->words[0] = BYTES_LITERAL("torc.streamids");
    for (size_t key = 0; key < waits->count; key++) {
        if (bytes_equal(waits->ids[key], BYTES_LITERAL("$"))) {
            waits->last_ids[count++].key = key;
            waits->words[count] = waits->argv[waits->keys + key];
        }
    }
    count > 0 ? slot_query_start(&waits->query, waits->words, 1 + count) : begin_reading(waits);
}

/* ---- replies ---- */

/* Puts the ids of a slot's reply in the place of "$". */
static void take_ids(struct stream_waits *waits, const struct slot_reply *reply)
{
    struct bytes left;
    (void)element_number(reply->bytes, &left);
    for (size_t i = 0; i < reply->key_count; i++) {
        struct last_id *last = &waits->last_ids[reply->keys[i].index];
        const size_t size = element_size(left);
        struct bytes id;
        if (reply_read_bulk((struct bytes){left.data, size}, &id) && id.size <= ID_TEXT_SIZE) {
            memcpy(last->text, id.data, id.size);
            waits->ids[last->key] = (struct bytes){last->text, id.size};
        }
        left = bytes_after(left, size);
    }
}

/* An error becomes the client's reply, except for WRONGTYPE during a wait. That is only a hint,
 * which the following transaction checks. */
static void take_slot_reply(void *owner, const struct slot_reply *reply)
{
    struct stream_waits *waits = owner;
    const bool is_error = *reply->bytes.data == '-';
    if (waits->phase == PHASE_WAIT &&
        (!is_error || bytes_begin_with(reply->bytes, BYTES_LITERAL("-WRONGTYPE ")))) {
        waits->has_entries = true;
    } else if (is_error) {
        buf_append(&waits->parent.reply, reply->bytes.data, reply->bytes.size);
        waits->parent.join.has_result = true;
    } else {
        take_ids(waits, reply);
    }
}

static void take_reply(void *owner, struct request *child)
{
    struct stream_waits *waits = owner;
    const struct bytes reply = buf_bytes(&child->answer.bytes);
    struct bytes body;
    if (waits->phase == PHASE_IDS || waits->phase == PHASE_WAIT) {
        slot_query_take_child(&waits->query, child);
    } else if ((reply.size > 0 && *reply.data == '-') || element_number(reply, &body) > 0) {
        wait_parent_keep(&waits->parent, child);
    }
}

static void end_phase(void *owner)
{
    struct stream_waits *waits = owner;
    struct wait_parent *parent = &waits->parent;
    if (wait_parent_end_if_unblocked(parent)) {
        return;
    }
    if (buf_size(&parent->reply) > 0 || parent->reply.failed) {
        request_finish_untracked(wait_parent_end(parent));
    } else if (waits->phase == PHASE_IDS) {
        parent->request->blocked->has_looked =
            waits->query.key_count == waits->count; /* all ids are $ */
        begin_reading(waits);
    } else if (waits->phase == PHASE_READ) {
        parent->request->blocked->has_looked = true;
        begin_phase(waits, PHASE_WAIT);
    } else {
        waits->has_entries ? begin_phase(waits, PHASE_READ) : wait_parent_time_out(parent);
    }
}

/* ---- the beginning ---- */

/* Reads the options, which have been validated. */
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

static bool place_keys(struct stream_waits *waits, const struct key_groups *groups)
{
    struct placed_key *placed =
        keys_by_slot(groups, waits->argv + waits->keys, waits->count, 1, &waits->slot_count);
    const bool has_slots = placed != NULL;
    free(placed);
    waits->ids = malloc(waits->count * sizeof(*waits->ids));
    waits->last_ids = malloc(waits->count * sizeof(*waits->last_ids));
    waits->words = malloc((2 * waits->count + WORDS_BESIDE_KEYS) * sizeof(*waits->words));
    if (!has_slots || waits->ids == NULL || waits->last_ids == NULL || waits->words == NULL) {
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
    if (waits->argv == NULL || !place_keys(waits, request->groups)) {
        destroy(waits);
        return false;
    }
    waits->parent = (struct wait_parent){
        .join = {.owner = waits, .take_reply = take_reply, .done = end_phase}, .destroy = destroy};
    waits->query = (struct slot_query){.parent = &waits->parent, .take = take_slot_reply};
    wait_parent_begin(&waits->parent, request);
    ask_for_ids(waits);
    return true;
}
