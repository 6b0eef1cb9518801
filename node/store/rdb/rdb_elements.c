#include "node/store/rdb/rdb_elements.h"

#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "rdb/rdb_string.h"

#include <endian.h>

struct rdb_elements rdb_elements_begin(struct buf *out)
{
    const struct rdb_elements elements = {.out = out, .count_at = buf_size(out)};
    write_u32(out, 0);
    return elements;
}

void rdb_elements_end(const struct rdb_elements *elements, struct reader *in, unsigned strings_each)
{
    const uint64_t count = elements->strings / strings_each;
    if (elements->strings % strings_each != 0 || count > UINT32_MAX) {
        in->failed = true;
    } else if (!elements->out->failed) {
        const uint32_t wire = htole32((uint32_t)count);
        memcpy(buf_head(elements->out) + elements->count_at, &wire, sizeof(wire));
    }
}

void rdb_elements_add(void *context, struct bytes string)
{
    struct rdb_elements *elements = context;
    dump_write_value(elements->out, string);
    elements->strings++;
}

void rdb_elements_read_strings(struct rdb_elements *elements, struct reader *in, uint64_t count)
{
    struct buf scratch = {0};
    for (uint64_t i = 0; i < count && !in->failed && !elements->out->failed; i++) {
        struct bytes string = rdb_read_string(in, &scratch);
        if (!in->failed) {
            rdb_elements_add(elements, string);
        }
    }
    elements->out->failed = elements->out->failed || scratch.failed;
    buf_deinit(&scratch);
}

void rdb_elements_read_run(struct rdb_elements *elements, struct reader *in, enum rdb_run kind)
{
    struct buf scratch = {0};
    struct bytes run = rdb_read_string(in, &scratch);
    if (!in->failed && rdb_run_visit(kind, run, rdb_elements_add, elements) != TORC_OK) {
        in->failed = true;
    }
    elements->out->failed = elements->out->failed || scratch.failed;
    buf_deinit(&scratch);
}
