#include "rdb/rdb_template.h"

#include "base/error.h"
#include "rdb/aof.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <stdlib.h>

enum names_form { NAMES_IN_LISTPACK, NAMES_AS_STRINGS };

/* ---- listpacks ---- */

/* The elements of a listpack, encoded as RDB strings. */
struct unpacked {
    struct buf strings;
    uint64_t count;
};

static void add_string(void *context, struct bytes value)
{
    struct unpacked *unpacked = context;
    rdb_write_string(&unpacked->strings, value);
    unpacked->count++;
}

/* Reads a string that is a listpack. */
static void unpack(struct reader *in, struct unpacked *out)
{
    struct buf scratch = {0};
    const struct bytes run = rdb_read_string(in, &scratch);
    in->failed = in->failed || rdb_run_visit(RDB_RUN_LISTPACK, run, add_string, out) != TORC_OK;
    out->strings.failed = out->strings.failed || scratch.failed;
    in->failed = in->failed || out->strings.failed;
    buf_deinit(&scratch);
}

/* Like unpack, but advances a walk. Returns the listpack as it is stored. */
static struct bytes walk_listpack(struct rdb_walk *walk, struct unpacked *out)
{
    const struct bytes stored = rdb_walk_string(walk);
    struct reader in;
    reader_init(&in, stored);
    if (!walk->in.failed) {
        unpack(&in, out);
        walk->in.failed = in.failed;
    }
    return stored;
}

static struct bytes walk_strings(struct rdb_walk *walk, uint64_t count)
{
    const uint8_t *begin = walk->in.at;
    for (; count > 0 && !walk->in.failed; count--) {
        (void)rdb_walk_string(walk);
    }
    return (struct bytes){(const char *)begin, (size_t)(walk->in.at - begin)};
}

/* ---- values that contain their field names ---- */

/* Returns the field names as RDB strings, borrowed from the input or from *unpacked. Sets
 * unpacked->count in both cases. */
static struct bytes walk_names(struct rdb_walk *walk, struct unpacked *unpacked)
{
    const uint64_t form = rdb_walk_length(walk);
    if (form == NAMES_AS_STRINGS) {
        unpacked->count = rdb_walk_length(walk);
        return walk_strings(walk, unpacked->count);
    }
    walk->in.failed = walk->in.failed || form != NAMES_IN_LISTPACK;
    (void)walk_listpack(walk, unpacked);
    return buf_bytes(&unpacked->strings);
}

void rdb_walk_templated(struct rdb_walk *walk, unsigned type)
{
    struct unpacked names = {0};
    (void)walk_names(walk, &names);
    (void)walk_strings(walk, type == RDB_TEMPLATE_LISTPACK ? 1 : names.count);
    buf_deinit(&names.strings);
}

int rdb_visit_templated(struct reader *in, unsigned type, rdb_value_visitor *visit, void *context)
{
    struct rdb_walk walk = {.in = *in};
    struct unpacked names = {0};
    struct unpacked values = {0};
    struct buf scratch = {0};
    struct reader parts[2];
    reader_init(&parts[0], walk_names(&walk, &names));
    if (type == RDB_TEMPLATE_LISTPACK) {
        (void)walk_listpack(&walk, &values);
        reader_init(&parts[1], buf_bytes(&values.strings));
        (void)rdb_read_string(&parts[1], &scratch); /* the id means nothing outside its server */
    } else {
        reader_init(&parts[1], walk_strings(&walk, names.count));
    }
    *in = walk.in;
    for (uint64_t i = 0; i / 2 < names.count && !in->failed; i++) {
        const struct bytes text = rdb_read_string(&parts[i % 2], &scratch);
        in->failed = parts[i % 2].failed;
        if (!in->failed) {
            visit(context, text);
        }
    }
    in->failed = in->failed || reader_left(&parts[1]) > 0;
    const bool no_memory = names.strings.failed || values.strings.failed || scratch.failed;
    buf_deinit(&names.strings);
    buf_deinit(&values.strings);
    buf_deinit(&scratch);
    return no_memory ? TORC_ENOMEM : in->failed ? TORC_ECORRUPT : TORC_OK;
}

/* ---- the templates of a file ---- */

struct template
{
    uint64_t id;
    uint64_t count;
    size_t at, size; /* the range of its field names in rdb_templates.names */
};

void rdb_templates_deinit(struct rdb_templates *templates)
{
    buf_deinit(&templates->index);
    buf_deinit(&templates->names);
    buf_deinit(&templates->value);
}

int rdb_templates_read(struct rdb_templates *templates, struct rdb_walk *walk)
{
    struct template template = {.id = rdb_walk_length(walk), .at = buf_size(&templates->names)};
    template.count = rdb_walk_length(walk);
    const struct bytes names = walk_strings(walk, template.count);
    if (!walk->in.failed) {
        template.size = names.size;
        buf_append(&templates->names, names.data, names.size);
        buf_append(&templates->index, &template, sizeof(template));
        templates->is_sorted = false;
    }
    return templates->names.failed || templates->index.failed ? TORC_ENOMEM : TORC_OK;
}

static int compare_ids(const void *left, const void *right)
{
    const struct template *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

/* NULL if no template has this ID. */
static const struct template *find(struct rdb_templates *templates, uint64_t id)
{
    const size_t count = buf_size(&templates->index) / sizeof(struct template);
    if (count == 0) {
        return NULL;
    }
    if (!templates->is_sorted) {
        qsort(buf_head(&templates->index), count, sizeof(struct template), compare_ids);
        templates->is_sorted = true;
    }
    return bsearch(&(struct template){.id = id}, buf_head(&templates->index), count,
                   sizeof(struct template), compare_ids);
}

/* Reads the listpack of values, whose first element is the id. */
static uint64_t walk_id_in_listpack(struct rdb_walk *walk, struct bytes *values)
{
    struct unpacked unpacked = {0};
    struct buf scratch = {0};
    struct reader in;
    uint64_t id = 0;
    *values = walk_listpack(walk, &unpacked);
    reader_init(&in, buf_bytes(&unpacked.strings));
    walk->in.failed = walk->in.failed || !aof_parse_number(rdb_read_string(&in, &scratch), &id);
    buf_deinit(&scratch);
    buf_deinit(&unpacked.strings);
    return id;
}

int rdb_templates_resolve(struct rdb_templates *templates, struct rdb_walk *walk, uint8_t *type,
                          struct bytes *out)
{
    const bool packed = *type == RDB_TEMPLATE_LISTPACK_REFERENCE;
    struct buf *value = &templates->value;
    struct bytes values = {NULL, 0};
    const struct template *template =
        find(templates, packed ? walk_id_in_listpack(walk, &values) : rdb_walk_length(walk));
    if (walk->in.failed || template == NULL || template->count == 0) {
        walk->in.failed = true;
        return TORC_OK;
    }
    values = packed ? values : walk_strings(walk, template->count);
    walk->expanded += template->size;
    buf_consume(value, buf_size(value));
    rdb_write_length(value, NAMES_AS_STRINGS);
    rdb_write_length(value, template->count);
    buf_append(value, buf_head(&templates->names) + template->at, template->size);
    buf_append(value, values.data, values.size);
    *type = packed ? RDB_TEMPLATE_LISTPACK : RDB_TEMPLATE_STRINGS;
    *out = buf_bytes(value);
    return value->failed ? TORC_ENOMEM : TORC_OK;
}
