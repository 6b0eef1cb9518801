#include "rdb/rdb_timed_fields.h"

#include "base/error.h"
#include "rdb/aof.h"
#include "rdb/rdb_packed.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

enum part { PART_NAME, PART_VALUE, PART_EXPIRY, PART_COUNT };

struct walk {
    struct reader *in;
    rdb_field_visitor *visit;
    void *context;
    struct buf scratch[PART_COUNT]; /* scratch[PART_EXPIRY] holds a whole listpack */
    enum part next;                 /* what the listpack's next element is */
};

bool rdb_has_timed_fields(unsigned type)
{
    return (type >= RDB_HASH_TIMED_EARLY && type <= RDB_HASH_TIMED_LISTPACK) ||
           type == RDB_VALKEY_HASH_TIMED || type == RDB_DRAGONFLY_HASH_TIMED;
}

static uint64_t read_offset(struct reader *in, uint64_t soonest_ms)
{
    const uint64_t offset = rdb_read_length(in);
    uint64_t at_ms = 0;
    if (offset != 0 && __builtin_add_overflow(soonest_ms, offset - 1, &at_ms)) {
        in->failed = true;
    }
    return at_ms;
}

static uint64_t read_valkey_expiry(struct reader *in)
{
    const uint64_t at_ms = read_u64(in);
    if (at_ms == UINT64_MAX) {
        return 0;
    }
    in->failed = in->failed || at_ms > INT64_MAX;
    return at_ms > RDB_FIELD_EXPIRY_MS_MAX ? RDB_FIELD_EXPIRY_MS_MAX : at_ms == 0 ? 1 : at_ms;
}

static uint64_t read_dragonfly_expiry(struct reader *in, struct buf *scratch)
{
    const uint64_t base_s = 1675209600; /* 2023-02-01 */
    const struct bytes text = rdb_read_string(in, scratch);
    uint64_t after_s = 0;
    if (bytes_equal(text, BYTES_LITERAL("-1"))) {
        return 0;
    }
    in->failed = in->failed || !aof_parse_number(text, &after_s) || after_s > UINT32_MAX;
    return (base_s + after_s) * 1000;
}

static void read_table(struct walk *walk, unsigned type, uint64_t soonest_ms)
{
    const bool has_offsets = type == RDB_HASH_TIMED || type == RDB_HASH_TIMED_EARLY;
    struct reader *in = walk->in;
    for (uint64_t left = rdb_read_length(in); left > 0 && !in->failed; left--) {
        struct rdb_field field = {.expire_at_ms = has_offsets ? read_offset(in, soonest_ms) : 0};
        field.name = rdb_read_string(in, &walk->scratch[PART_NAME]);
        field.value = rdb_read_string(in, &walk->scratch[PART_VALUE]);
        if (type == RDB_VALKEY_HASH_TIMED) {
            field.expire_at_ms = read_valkey_expiry(in);
        } else if (type == RDB_DRAGONFLY_HASH_TIMED) {
            field.expire_at_ms = read_dragonfly_expiry(in, &walk->scratch[PART_EXPIRY]);
        }
        if (!in->failed) {
            walk->visit(walk->context, &field);
        }
    }
}

/* Name and value are copied, because the text of an integer does not outlast the call. */
static void take_part(void *context, struct bytes part)
{
    struct walk *walk = context;
    if (walk->next != PART_EXPIRY) {
        struct buf *kept = &walk->scratch[walk->next++];
        buf_consume(kept, buf_size(kept));
        buf_append(kept, part.data, part.size);
        walk->in->failed = walk->in->failed || kept->failed;
        return;
    }
    struct rdb_field field = {.name = buf_bytes(&walk->scratch[PART_NAME]),
                              .value = buf_bytes(&walk->scratch[PART_VALUE])};
    walk->next = PART_NAME;
    walk->in->failed = walk->in->failed || !aof_parse_number(part, &field.expire_at_ms);
    if (!walk->in->failed) {
        walk->visit(walk->context, &field);
    }
}

static void read_listpack(struct walk *walk)
{
    struct reader *in = walk->in;
    const struct bytes run = rdb_read_string(in, &walk->scratch[PART_EXPIRY]);
    if (in->failed || rdb_run_visit(RDB_RUN_LISTPACK, run, take_part, walk) != TORC_OK ||
        walk->next != PART_NAME) {
        in->failed = true;
    }
}

int rdb_visit_timed_fields(struct reader *in, unsigned type, rdb_field_visitor *visit,
                           void *context)
{
    struct walk walk = {.in = in, .visit = visit, .context = context};
    const bool has_soonest = type == RDB_HASH_TIMED || type == RDB_HASH_TIMED_LISTPACK;
    const uint64_t soonest_ms = has_soonest ? read_u64(in) : 1;
    if (type == RDB_HASH_TIMED_LISTPACK || type == RDB_HASH_TIMED_LISTPACK_EARLY) {
        read_listpack(&walk);
    } else {
        read_table(&walk, type, soonest_ms);
    }
    int result = in->failed ? TORC_ECORRUPT : TORC_OK;
    for (size_t i = 0; i < PART_COUNT; i++) {
        result = walk.scratch[i].failed ? TORC_ENOMEM : result;
        buf_deinit(&walk.scratch[i]);
    }
    return result;
}
