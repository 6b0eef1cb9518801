#include "rdb/rdb_value.h"

#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_template.h"
#include "rdb/rdb_type.h"

#include <assert.h>

/* A letter for each field: s a string, l a length, 8 eight bytes, t a score as text. */
struct layout {
    enum rdb_type type;
    enum rdb_kind kind;
    const char *head;
    const char *member; /* if not NULL, the head is followed by a count and that many members */
};

static const struct layout layouts[] = {
    {RDB_STRING, RDB_KIND_STRING, "s", NULL},
    {RDB_HASH_LISTPACK, RDB_KIND_HASH, "s", NULL},
    {RDB_HASH, RDB_KIND_HASH, "", "ss"},
    {RDB_HASH_ZIPMAP, RDB_KIND_HASH, "s", NULL},
    {RDB_HASH_ZIPLIST, RDB_KIND_HASH, "s", NULL},
    {RDB_HASH_TIMED_EARLY, RDB_KIND_HASH, "", "lss"},
    {RDB_HASH_TIMED_LISTPACK_EARLY, RDB_KIND_HASH, "s", NULL},
    {RDB_HASH_TIMED, RDB_KIND_HASH, "8", "lss"},
    {RDB_HASH_TIMED_LISTPACK, RDB_KIND_HASH, "8s", NULL},
    {RDB_VALKEY_HASH_TIMED, RDB_KIND_HASH, "", "ss8"},
    {RDB_DRAGONFLY_HASH_TIMED, RDB_KIND_HASH, "", "sss"},
    {RDB_DRAGONFLY_SET_TIMED, RDB_KIND_SET, "", "ss"},
    {RDB_DRAGONFLY_JSON, RDB_KIND_JSON, "s", NULL},
    {RDB_DRAGONFLY_BLOOM, RDB_KIND_BLOOM, "l88lll", "ls"},
    {RDB_SET_TIMED_LISTPACK, RDB_KIND_SET, "8s", NULL},
    {RDB_SET_TIMED, RDB_KIND_SET, "8", "ls"},
    {RDB_BITMAP, RDB_KIND_STRING, "ls", NULL},
    {RDB_RATE_LIMITER, RDB_KIND_STRING, "l", NULL},
    {RDB_LIST, RDB_KIND_LIST, "", "s"},
    {RDB_LIST_ZIPLIST, RDB_KIND_LIST, "s", NULL},
    {RDB_LIST_ZIPLISTS, RDB_KIND_LIST, "", "s"},
    {RDB_LIST_LISTPACKS, RDB_KIND_LIST, "", "ls"},
    {RDB_SET, RDB_KIND_SET, "", "s"},
    {RDB_SET_INTSET, RDB_KIND_SET, "s", NULL},
    {RDB_SET_LISTPACK, RDB_KIND_SET, "s", NULL},
    {RDB_ZSET_TEXT, RDB_KIND_ZSET, "", "st"},
    {RDB_ZSET, RDB_KIND_ZSET, "", "s8"},
    {RDB_ZSET_ZIPLIST, RDB_KIND_ZSET, "s", NULL},
    {RDB_ZSET_LISTPACK, RDB_KIND_ZSET, "s", NULL},
    /* These types have further parts: see rdb_walk_value. */
    {RDB_STREAM, RDB_KIND_STREAM, "", "ss"},
    {RDB_STREAM_7_0, RDB_KIND_STREAM, "", "ss"},
    {RDB_STREAM_7_2, RDB_KIND_STREAM, "", "ss"},
    {RDB_STREAM_8_6, RDB_KIND_STREAM, "", "ss"},
    {RDB_STREAM_8_8, RDB_KIND_STREAM, "", "ss"},
    {RDB_TEMPLATE_LISTPACK, RDB_KIND_HASH, "", NULL},
    {RDB_TEMPLATE_STRINGS, RDB_KIND_HASH, "", NULL},
    {RDB_VALKEY_PATH_HASH, RDB_KIND_HASH, "", NULL},
    {RDB_MODULE, RDB_KIND_MODULE, "", NULL},
    {RDB_ARRAY, RDB_KIND_ARRAY, "", NULL},
};

static const struct layout *find_layout(unsigned type)
{
    for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++) {
        if (layouts[i].type == type) {
            return &layouts[i];
        }
    }
    return NULL;
}

enum rdb_kind rdb_kind_of(unsigned type)
{
    const struct layout *layout = find_layout(type);
    return layout == NULL ? RDB_KIND_UNKNOWN : layout->kind;
}

const char *rdb_kind_name(enum rdb_kind kind)
{
    static const char *const names[RDB_KIND_COUNT] = {"string",  "list",   "set",    "zset",
                                                      "hash",    "stream", "json",   "bloom",
                                                      "library", "array",  "module", "unknown"};
    return names[kind];
}

/* The reader does not say why it failed. Near the end of the input, assume that bytes are missing.
 * Real damage fails again once there is more input. */
static void note_failure(struct rdb_walk *walk, bool failed_before)
{
    if (walk->in.failed && !failed_before && walk->in.end - walk->in.at < RDB_LENGTH_SIZE_MAX) {
        walk->missing = 1;
    }
}

uint64_t rdb_walk_length(struct rdb_walk *walk)
{
    const bool failed_before = walk->in.failed;
    const uint64_t length = rdb_read_length(&walk->in);
    note_failure(walk, failed_before);
    return length;
}

struct bytes rdb_walk_bytes(struct rdb_walk *walk, uint64_t size)
{
    if (!walk->in.failed && size > reader_left(&walk->in)) {
        walk->missing = size - reader_left(&walk->in);
    }
    return rdb_read_bytes(&walk->in, size);
}

static struct bytes since(const struct rdb_walk *walk, const uint8_t *begin)
{
    return (struct bytes){(const char *)begin, (size_t)(walk->in.at - begin)};
}

struct bytes rdb_walk_string(struct rdb_walk *walk)
{
    const uint8_t *begin = walk->in.at;
    const bool failed_before = walk->in.failed;
    const struct rdb_string_head head = rdb_read_string_head(&walk->in);
    note_failure(walk, failed_before);
    walk->expanded += head.expanded;
    (void)rdb_walk_bytes(walk, head.stored);
    return since(walk, begin);
}

static void walk_text_score(struct rdb_walk *walk)
{
    enum { FIRST_WITHOUT_TEXT = 253 }; /* 253 to 255 mean NaN and the infinities */
    const struct bytes size = rdb_walk_bytes(walk, 1);
    if (size.size == 1 && (uint8_t)size.data[0] < FIRST_WITHOUT_TEXT) {
        (void)rdb_walk_bytes(walk, (uint8_t)size.data[0]);
    }
}

static void walk_fields(struct rdb_walk *walk, const char *fields)
{
    for (; *fields != '\0'; fields++) {
        switch (*fields) {
        case 's': (void)rdb_walk_string(walk); break;
        case 'l': (void)rdb_walk_length(walk); break;
        case '8': (void)rdb_walk_bytes(walk, sizeof(uint64_t)); break;
        default: walk_text_score(walk); break;
        }
    }
}

/* Skips a count, and then `fields` that many times. Returns the count. */
static uint64_t walk_repeated(struct rdb_walk *walk, const char *fields)
{
    const uint64_t count = rdb_walk_length(walk);
    for (uint64_t i = 0; i < count && !walk->in.failed; i++) {
        walk_fields(walk, fields);
    }
    return count;
}

static void walk_group(struct rdb_walk *walk, unsigned type)
{
    walk_fields(walk, type == RDB_STREAM ? "sll" : "slll");
    walk->members += walk_repeated(walk, "888l"); /* pending entries: id, time, deliveries */
    for (uint64_t left = rdb_walk_length(walk); left > 0 && !walk->in.failed; left--) {
        walk_fields(walk, type >= RDB_STREAM_7_2 ? "s88" : "s8"); /* a consumer */
        (void)walk_repeated(walk, "88");
    }
    if (type >= RDB_STREAM_8_8) {
        (void)walk_repeated(walk, "88"); /* released entries */
    }
}

/* Skips the part of a stream that follows its entries. */
static void walk_stream(struct rdb_walk *walk, unsigned type)
{
    walk_fields(walk, type == RDB_STREAM ? "lll" : "llllllll"); /* counts and ids */
    for (uint64_t left = rdb_walk_length(walk); left > 0 && !walk->in.failed; left--) {
        walk_group(walk, type);
    }
    if (type < RDB_STREAM_8_6) {
        return;
    }
    walk_fields(walk, "ll");
    for (uint64_t left = rdb_walk_length(walk); left > 0 && !walk->in.failed; left--) {
        (void)rdb_walk_string(walk); /* an idempotent producer, and the ids that it has sent */
        walk->members += walk_repeated(walk, "sll");
    }
    walk_fields(walk, "ll");
}

static void walk_module(struct rdb_walk *walk)
{
    const enum rdb_type type = rdb_module_type(rdb_module_unpack_id(rdb_walk_length(walk)));
    walk->kind = type == RDB_MODULE       ? RDB_KIND_MODULE
                 : type == RDB_TORC_BLOOM ? RDB_KIND_BLOOM
                                          : RDB_KIND_JSON;
    for (uint64_t tag; (tag = rdb_walk_length(walk)) != RDB_MODULE_END;) {
        switch (tag) {
        case RDB_MODULE_SIGNED:
        case RDB_MODULE_UNSIGNED: (void)rdb_walk_length(walk); break;
        case RDB_MODULE_FLOAT: (void)rdb_walk_bytes(walk, sizeof(float)); break;
        case RDB_MODULE_DOUBLE: (void)rdb_walk_bytes(walk, sizeof(double)); break;
        case RDB_MODULE_STRING: (void)rdb_walk_string(walk); break;
        default: walk->in.failed = true; break;
        }
    }
}

/* An array has a count, an optional position for ARINSERT, and for each element an index, a tag and
 * the value. Source: dumps of Redis 8.8. */
static void walk_array(struct rdb_walk *walk)
{
    enum { STRING, INTEGER, DOUBLE, SHORT_STRING };
    uint64_t left = rdb_walk_length(walk);
    walk_fields(walk, rdb_walk_length(walk) != 0 ? "l" : "");
    for (; left > 0 && !walk->in.failed; left--) {
        (void)rdb_walk_length(walk);
        const uint64_t tag = rdb_walk_length(walk);
        walk->in.failed = walk->in.failed || tag > SHORT_STRING;
        walk_fields(walk, tag == INTEGER || tag == DOUBLE ? "8" : "s");
    }
}

/* Each path has its own fields and values. */
static void walk_path_hash(struct rdb_walk *walk)
{
    for (uint64_t left = rdb_walk_length(walk); left > 0 && !walk->in.failed; left--) {
        (void)rdb_walk_string(walk);
        walk->members += walk_repeated(walk, "ss");
    }
}

/* True if Torc can store no value of this type. */
static bool is_foreign(unsigned type)
{
    switch (type) {
    case RDB_ARRAY:
    case RDB_BITMAP:
    case RDB_SET_TIMED_LISTPACK:
    case RDB_SET_TIMED:
    case RDB_RATE_LIMITER:
    case RDB_VALKEY_PATH_HASH:
    case RDB_DRAGONFLY_SET_TIMED:
    case RDB_DRAGONFLY_BLOOM: return true;
    default: return false;
    }
}

struct bytes rdb_walk_value(struct rdb_walk *walk, unsigned type)
{
    const uint8_t *begin = walk->in.at;
    const struct layout *layout = find_layout(type);
    assert(layout != NULL);
    walk->kind = layout->kind;
    walk_fields(walk, layout->head);
    if (layout->member != NULL) {
        walk->members += walk_repeated(walk, layout->member);
    }
    if (type == RDB_TEMPLATE_LISTPACK || type == RDB_TEMPLATE_STRINGS) {
        rdb_walk_templated(walk, type);
    } else if (type == RDB_VALKEY_PATH_HASH) {
        walk_path_hash(walk);
    }
    switch (layout->kind) {
    case RDB_KIND_STREAM: walk_stream(walk, type); break;
    case RDB_KIND_MODULE: walk_module(walk); break;
    case RDB_KIND_ARRAY: walk_array(walk); break;
    default: break;
    }
    walk->foreign = walk->foreign || walk->kind == RDB_KIND_MODULE || is_foreign(type);
    return since(walk, begin);
}
