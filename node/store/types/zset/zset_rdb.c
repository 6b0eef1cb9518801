/* Reads and writes sorted sets in the RDB format: see rdb/rdb_format.h. */
#include "base/error.h"
#include "node/resp/number.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/piece.h"
#include "node/store/rdb/rdb_elements.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/zset/zset.h"
#include "node/store/types/zset/zset_form.h"
#include "node/store/types/zset/zset_sort.h"
#include "rdb/rdb_string.h"

#include <math.h>
#include <stdlib.h>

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

/* Members with their scores, in the order of the input. A Torc dump needs them sorted. */
struct pairs {
    struct buf bytes; /* strings, as dump_write_value writes them */
    uint64_t count;   /* pairs */
    bool binary;      /* scores are doubles; else text */
};

static bool read_pair(struct reader *in, bool binary, struct bytes *member, double *score)
{
    *member = dump_read_value(in);
    const struct bytes held = dump_read_value(in);
    if (binary) {
        memcpy(score, held.data, sizeof(*score));
        return !isnan(*score);
    }
    return parse_double(held, score);
}

static struct bytes bytes_of_member(const void *member)
{
    return *(const struct bytes *)member;
}

/* False if a score is not a number, or if there is no memory (out->failed). */
static bool write_sorted(const struct pairs *pairs, struct buf *out)
{
    const size_t count = (size_t)pairs->count;
    struct scored *items = malloc((count + 1) * (sizeof(*items) + sizeof(struct bytes)));
    if (items == NULL) {
        out->failed = true;
        return false;
    }
    struct bytes *members = (struct bytes *)(items + count);
    struct reader in;
    bool good = true;
    reader_init(&in, buf_bytes(&pairs->bytes));
    for (size_t i = 0; i < count && good; i++) {
        items[i].member = &members[i];
        good = read_pair(&in, pairs->binary, &members[i], &items[i].score);
    }
    if (good && zset_sort(items, count, bytes_of_member) != TORC_OK) {
        out->failed = true;
        good = false;
    }
    for (size_t i = 0; i < count && good; i++) {
        uint64_t bits;
        memcpy(&bits, &items[i].score, sizeof(bits));
        write_u64(out, bits);
        dump_write_value(out, bytes_of_member(items[i].member));
    }
    free(items);
    return good;
}

/* Reads a count, and then that many members, each followed by its score. */
static void read_scored(struct reader *in, bool text, struct rdb_elements *values)
{
    struct buf scratch = {0};
    uint64_t count = rdb_read_length(in);
    for (uint64_t i = 0; i < count && !in->failed && !values->out->failed; i++) {
        rdb_elements_add(values, rdb_read_string(in, &scratch));
        double score = read_score(in, text);
        rdb_elements_add(values, (struct bytes){(const char *)&score, sizeof(score)});
    }
    values->out->failed = values->out->failed || scratch.failed;
    buf_deinit(&scratch);
}

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct rdb_elements sorted = rdb_elements_begin(out);
    struct pairs pairs = {.binary = type == RDB_ZSET || type == RDB_ZSET_TEXT};
    struct rdb_elements found = {.out = &pairs.bytes};
    switch (type) {
    case RDB_ZSET_ZIPLIST: rdb_elements_read_run(&found, in, RDB_RUN_ZIPLIST); break;
    case RDB_ZSET_LISTPACK: rdb_elements_read_run(&found, in, RDB_RUN_LISTPACK); break;
    default: read_scored(in, type == RDB_ZSET_TEXT, &found); break;
    }
    pairs.count = found.strings / 2;
    out->failed = out->failed || pairs.bytes.failed;
    if (!in->failed && !out->failed && !write_sorted(&pairs, out)) {
        in->failed = true;
    }
    buf_deinit(&pairs.bytes);
    sorted.strings = found.strings;
    rdb_elements_end(&sorted, in, 2);
    return true;
}

static void write_scored(void *context, struct bytes member, struct bytes held)
{
    const struct rdb_step *step = context;
    const double score = zset_held_score(held);
    uint64_t bits;
    memcpy(&bits, &score, sizeof(bits));
    rdb_write_element(step->writer, member, step->out);
    write_u64(step->out, bits);
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct rdb_step step = {writer, out};
    const size_t count = object_elements_within(object, budget);
    writer->cursor = zset_scan(object, writer->cursor, count, write_scored, &step);
    return writer->cursor == 0;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_ZSET},
    {.type = RDB_ZSET_TEXT},
    {.type = RDB_ZSET_ZIPLIST},
    {.type = RDB_ZSET_LISTPACK},
};

const struct rdb_format zset_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_head = rdb_write_count,
    .write_some = write_some,
};
