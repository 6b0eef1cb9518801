/* Reads the dumps of Redis and Valkey. */
#include "node/store/rdb/rdb_read.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/resp/number.h"
#include "node/store/keys/dump_value.h"
#include "node/store/table/object.h"
#include "node/store/types/hash/hash_rdb.h"
#include "node/store/types/stream/stream_rdb.h"
#include "node/store/types/zset/zset_bound.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_packed.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_template.h"
#include "rdb/rdb_type.h"

#include <endian.h>
#include <math.h>
#include <stdlib.h>

#define SMALL_DUMP_SIZE ((size_t)512) /* most are, and then take one allocation */

/* The values of a container, one after the other. */
struct values {
    struct buf *out; /* as sized values */
    uint64_t count;
};

static void add_value(void *context, struct bytes value)
{
    struct values *values = context;
    dump_write_value(values->out, value);
    values->count++;
}

/* `count` strings. */
static void read_strings(struct reader *in, uint64_t count, struct values *values)
{
    struct buf scratch = {0};
    for (uint64_t i = 0; i < count && !in->failed && !values->out->failed; i++) {
        struct bytes value = rdb_read_string(in, &scratch);
        if (!in->failed) {
            add_value(values, value);
        }
    }
    values->out->failed = values->out->failed || scratch.failed;
    buf_deinit(&scratch);
}

/* A string that is a packed run. */
static void read_run(struct reader *in, enum rdb_run kind, struct values *values)
{
    struct buf scratch = {0};
    struct bytes run = rdb_read_string(in, &scratch);
    if (!in->failed && rdb_run_visit(kind, run, add_value, values) != TORC_OK) {
        in->failed = true;
    }
    values->out->failed = values->out->failed || scratch.failed;
    buf_deinit(&scratch);
}

/* A list of Redis 3.2 and newer consists of runs; from 7.0 on long values stand alone. */
static void read_runs(struct reader *in, bool listpacks, struct values *values)
{
    enum { ALONE = 1, PACKED = 2 };
    uint64_t count = rdb_read_length(in);
    for (uint64_t i = 0; i < count && !in->failed && !values->out->failed; i++) {
        uint64_t container = listpacks ? rdb_read_length(in) : PACKED;
        if (container == ALONE) {
            read_strings(in, 1, values);
        } else if (container == PACKED) {
            read_run(in, listpacks ? RDB_RUN_LISTPACK : RDB_RUN_ZIPLIST, values);
        } else {
            in->failed = true;
        }
    }
}

static double read_score(struct reader *in, bool text)
{
    enum { SCORE_NAN = 253, SCORE_INFINITE = 254, SCORE_MINUS_INFINITE = 255 };
    double score = 0;
    if (!text) {
        uint64_t bits = read_u64(in);
        memcpy(&score, &bits, sizeof(score));
        return score;
    }
    uint8_t size = read_u8(in);
    if (size >= SCORE_NAN) {
        return size == SCORE_NAN ? NAN : size == SCORE_INFINITE ? INFINITY : -INFINITY;
    }
    in->failed = !parse_double(rdb_read_bytes(in, size), &score) || in->failed;
    return score;
}

static int compare_entries(const void *a, const void *b)
{
    const struct zset_entry *left = a;
    const struct zset_entry *right = b;
    return left->score != right->score ? (left->score < right->score ? -1 : 1)
                                       : member_compare(left->member, right->member);
}

/* `pairs` has members and scores in any order. */
struct pairs {
    struct buf bytes; /* sized values */
    uint64_t count;   /* pairs */
    bool binary;      /* scores are doubles; else text */
};

static bool read_pair(struct reader *in, bool binary, struct zset_entry *entry)
{
    entry->member = dump_read_value(in);
    struct bytes score = dump_read_value(in);
    if (binary) {
        memcpy(&entry->score, score.data, sizeof(entry->score));
        return !isnan(entry->score);
    }
    return parse_double(score, &entry->score);
}

/* False if a score is no number, or without memory (out->failed). */
static bool write_sorted(const struct pairs *pairs, struct buf *out)
{
    struct zset_entry *entries = calloc((size_t)pairs->count + 1, sizeof(*entries));
    struct reader in;
    bool good = entries != NULL;
    out->failed = out->failed || !good;
    reader_init(&in, buf_bytes(&pairs->bytes));
    for (uint64_t i = 0; i < pairs->count && good; i++) {
        good = read_pair(&in, pairs->binary, &entries[i]);
    }
    if (good) {
        qsort(entries, (size_t)pairs->count, sizeof(*entries), compare_entries);
    }
    for (uint64_t i = 0; i < pairs->count && good; i++) {
        uint64_t bits;
        memcpy(&bits, &entries[i].score, sizeof(bits));
        write_u64(out, bits);
        dump_write_value(out, entries[i].member);
    }
    free(entries);
    return good;
}

/* Members, each followed by its score. */
static void read_scored(struct reader *in, bool text, struct values *values)
{
    struct buf scratch = {0};
    uint64_t count = rdb_read_length(in);
    for (uint64_t i = 0; i < count && !in->failed && !values->out->failed; i++) {
        add_value(values, rdb_read_string(in, &scratch));
        double score = read_score(in, text);
        add_value(values, (struct bytes){(const char *)&score, sizeof(score)});
    }
    values->out->failed = values->out->failed || scratch.failed;
    buf_deinit(&scratch);
}

/* How a type of the format holds its values. */
struct form {
    enum rdb_type rdb;
    uint8_t type; /* of the portable dump */
    /* Appends its payload. False: it holds something that Torc does not have. */
    bool (*read)(struct reader *in, const struct form *form, struct buf *out);
    enum {
        FORM_STRINGS,
        FORM_RUN,
        FORM_RUNS,
        FORM_SCORED,
        FORM_TEMPLATE
    } kind;           /* for read_container */
    enum rdb_run run; /* FORM_RUN */
};

static void read_values(struct reader *in, const struct form *form, struct values *values)
{
    switch (form->kind) {
    case FORM_STRINGS: {
        uint64_t count = rdb_read_length(in);
        read_strings(in, form->type == OBJECT_HASH ? 2 * count : count, values);
        return;
    }
    case FORM_RUN: read_run(in, form->run, values); return;
    case FORM_RUNS: read_runs(in, form->rdb == RDB_LIST_LISTPACKS, values); return;
    case FORM_SCORED: read_scored(in, form->rdb == RDB_ZSET_TEXT, values); return;
    case FORM_TEMPLATE:
        if (rdb_visit_templated(in, form->rdb, add_value, values) == TORC_ENOMEM) {
            values->out->failed = true;
        }
        return;
    }
}

static void read_zset(struct reader *in, const struct form *form, struct values *values)
{
    struct pairs pairs = {.binary = form->kind == FORM_SCORED};
    struct values found = {.out = &pairs.bytes};
    read_values(in, form, &found);
    pairs.count = found.count / 2;
    values->count = found.count;
    values->out->failed = values->out->failed || pairs.bytes.failed;
    if (!in->failed && !values->out->failed && !write_sorted(&pairs, values->out)) {
        in->failed = true;
    }
    buf_deinit(&pairs.bytes);
}

/* A container: the number of its members, then these. */
static bool read_container(struct reader *in, const struct form *form, struct buf *out)
{
    struct values values = {.out = out};
    bool paired = form->type == OBJECT_HASH || form->type == OBJECT_ZSET;
    write_u32(out, 0);
    size_t begin = buf_size(out);
    if (form->type == OBJECT_ZSET) {
        read_zset(in, form, &values);
    } else {
        read_values(in, form, &values);
    }
    uint64_t count = paired ? values.count / 2 : values.count;
    if ((paired && values.count % 2 != 0) || count > UINT32_MAX) {
        in->failed = true;
    } else if (!out->failed) {
        uint32_t wire = htole32((uint32_t)count);
        memcpy(buf_head(out) + begin - sizeof(wire), &wire, sizeof(wire));
    }
    return true;
}

static bool read_text(struct reader *in, const struct form *form, struct buf *out)
{
    (void)form;
    struct buf scratch = {0};
    dump_write_string(out, rdb_read_string(in, &scratch));
    out->failed = out->failed || scratch.failed;
    buf_deinit(&scratch);
    return true;
}

static bool read_stream(struct reader *in, const struct form *form, struct buf *out)
{
    return rdb_read_stream(in, form->rdb, out);
}

static bool read_timed_hash(struct reader *in, const struct form *form, struct buf *out)
{
    rdb_read_timed_hash(in, form->rdb, out);
    return true;
}

static const struct form forms[] = {
    {.rdb = RDB_STRING, .type = OBJECT_STRING, .read = read_text},
    {RDB_LIST, OBJECT_LIST, read_container, FORM_STRINGS, 0},
    {RDB_SET, OBJECT_SET, read_container, FORM_STRINGS, 0},
    {RDB_ZSET_TEXT, OBJECT_ZSET, read_container, FORM_SCORED, 0},
    {RDB_HASH, OBJECT_HASH, read_container, FORM_STRINGS, 0},
    {RDB_ZSET, OBJECT_ZSET, read_container, FORM_SCORED, 0},
    {RDB_HASH_ZIPMAP, OBJECT_HASH, read_container, FORM_RUN, RDB_RUN_ZIPMAP},
    {RDB_LIST_ZIPLIST, OBJECT_LIST, read_container, FORM_RUN, RDB_RUN_ZIPLIST},
    {RDB_SET_INTSET, OBJECT_SET, read_container, FORM_RUN, RDB_RUN_INTSET},
    {RDB_ZSET_ZIPLIST, OBJECT_ZSET, read_container, FORM_RUN, RDB_RUN_ZIPLIST},
    {RDB_HASH_ZIPLIST, OBJECT_HASH, read_container, FORM_RUN, RDB_RUN_ZIPLIST},
    {RDB_LIST_ZIPLISTS, OBJECT_LIST, read_container, FORM_RUNS, 0},
    {RDB_HASH_LISTPACK, OBJECT_HASH, read_container, FORM_RUN, RDB_RUN_LISTPACK},
    {RDB_ZSET_LISTPACK, OBJECT_ZSET, read_container, FORM_RUN, RDB_RUN_LISTPACK},
    {RDB_LIST_LISTPACKS, OBJECT_LIST, read_container, FORM_RUNS, 0},
    {RDB_SET_LISTPACK, OBJECT_SET, read_container, FORM_RUN, RDB_RUN_LISTPACK},
    {RDB_TEMPLATE_LISTPACK, OBJECT_HASH, read_container, FORM_TEMPLATE, 0},
    {RDB_TEMPLATE_STRINGS, OBJECT_HASH, read_container, FORM_TEMPLATE, 0},
    {.rdb = RDB_STREAM, .type = OBJECT_STREAM, .read = read_stream},
    {.rdb = RDB_STREAM_7_0, .type = OBJECT_STREAM, .read = read_stream},
    {.rdb = RDB_STREAM_7_2, .type = OBJECT_STREAM, .read = read_stream},
    {.rdb = RDB_STREAM_8_6, .type = OBJECT_STREAM, .read = read_stream},
    {.rdb = RDB_STREAM_8_8, .type = OBJECT_STREAM, .read = read_stream},
    {.rdb = RDB_VALKEY_HASH_TIMED, .type = DUMP_TIMED_HASH, .read = read_timed_hash},
    {.rdb = RDB_HASH_TIMED_EARLY, .type = DUMP_TIMED_HASH, .read = read_timed_hash},
    {.rdb = RDB_HASH_TIMED_LISTPACK_EARLY, .type = DUMP_TIMED_HASH, .read = read_timed_hash},
    {.rdb = RDB_HASH_TIMED, .type = DUMP_TIMED_HASH, .read = read_timed_hash},
    {.rdb = RDB_HASH_TIMED_LISTPACK, .type = DUMP_TIMED_HASH, .read = read_timed_hash},
};

static const struct form *find_form(unsigned rdb)
{
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        if (forms[i].rdb == rdb) {
            return &forms[i];
        }
    }
    return NULL;
}

int rdb_to_object(struct bytes dump, struct buf *out)
{
    struct reader in;
    int opened = rdb_open(dump, &in);
    if (opened != TORC_OK) {
        return opened;
    }
    const struct form *form = find_form(rdb_type_of(read_u8(&in), rdb_version(dump)));
    if (form == NULL) {
        return TORC_EUNSUPPORTED;
    }
    size_t begin = buf_size(out);
    if (dump.size < SMALL_DUMP_SIZE && buf_reserve(out, 2 * SMALL_DUMP_SIZE) != TORC_OK) {
        return TORC_ENOMEM;
    }
    dump_begin(out, form->type);
    const bool whole = form->read(&in, form, out);
    int result = reader_finish(&in);
    result = result == TORC_OK && !whole ? TORC_EUNSUPPORTED : result;
    if (out->failed) {
        return TORC_ENOMEM;
    }
    dump_seal(out, begin);
    return out->failed ? TORC_ENOMEM : result;
}
