#include "node/index/aggregate/group_table.h"

#include "base/error.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* One allocation: the tallies, then the encoded keys. */
struct row_group {
    struct chained by_keys;
    struct row_group *next;
    struct bytes keys;
    struct tally tallies[];
};

static size_t group_size(const struct group_table *table, size_t keys_size)
{
    return sizeof(struct row_group) + table->grouping->reducer_count * sizeof(struct tally) +
           keys_size;
}

/* Leaves the hash tables dangling. */
static void free_first_group(struct group_table *table)
{
    struct row_group *group = table->groups;
    table->groups = group->next;
    for (uint32_t i = 0; i < table->grouping->reducer_count; i++) {
        tally_deinit(&group->tallies[i], &table->grouping->reducers[i], &table->reduction);
    }
    allowance_free(table->reduction.allowance, group, group_size(table, group->keys.size));
}

void group_table_deinit(struct group_table *table)
{
    while (table->groups != NULL) {
        free_first_group(table);
    }
    chains_deinit(&table->by_keys);
    chains_deinit(&table->reduction.elements);
    buf_deinit(&table->reduction.scratch);
}

static int create_group(struct group_table *table, struct bytes keys, uint64_t hash,
                        struct row_group **out)
{
    if (table->by_keys.count == AGGREGATE_ROWS_MAX) {
        return TORC_EOVERLOAD;
    }
    const size_t size = group_size(table, keys.size);
    void *memory = NULL;
    const int status = allowance_allocate(table->reduction.allowance, size, &memory);
    if (status != 0) {
        return status;
    }
    struct row_group *group = memset(memory, 0, size - keys.size);
    group->keys.data = memcpy((char *)memory + size - keys.size, keys.data, keys.size);
    group->keys.size = keys.size;
    group->next = table->groups;
    table->groups = group;
    *out = group;
    return allowance_chain(table->reduction.allowance, &table->by_keys, &group->by_keys, hash);
}

static int find_or_create_group(struct group_table *table, const struct cell *keys,
                                struct row_group **out)
{
    struct bytes encoded;
    const int status =
        reduction_encode(&table->reduction, keys, table->grouping->key_count, &encoded);
    if (status != 0) {
        return status;
    }
    /* The table's address is the seed, so that nobody can prepare keys that collide. */
    const uint64_t hash = XXH3_64bits_withSeed(encoded.data, encoded.size, (uintptr_t)table);
    for (struct chained *at = chains_first(&table->by_keys, hash); at != NULL;
         at = chains_next(at)) {
        *out = CHAINED_IN(at, struct row_group, by_keys);
        if (bytes_equal((*out)->keys, encoded)) {
            return 0;
        }
    }
    return create_group(table, encoded, hash, out);
}

static int reduce(struct group_table *table, struct row_group *group, const struct cell *row)
{
    int status = 0;
    for (uint32_t i = 0; i < table->grouping->reducer_count && status == 0; i++) {
        status =
            tally_add(&group->tallies[i], &table->grouping->reducers[i], &table->reduction, row);
    }
    return status;
}

/* The first `known` keys are chosen. */
static int add_with_keys(struct group_table *table, const struct cell *row, struct cell *keys,
                         uint32_t known)
{
    if (known == table->grouping->key_count) {
        struct row_group *group = NULL;
        const int status = find_or_create_group(table, keys, &group);
        return status != 0 ? status : reduce(table, group, row);
    }
    const struct cell *cell = &row[table->grouping->key_columns[known]];
    if (cell->kind != CELL_LIST || cell->bytes.size == 0) {
        keys[known] = cell->kind == CELL_LIST ? (struct cell){0} : *cell;
        return add_with_keys(table, row, keys, known + 1);
    }
    int status = 0;
    for (struct bytes rest = cell->bytes; status == 0 && cell_take_element(&rest, &keys[known]);) {
        status = add_with_keys(table, row, keys, known + 1);
    }
    return status;
}

int group_table_add(struct group_table *table, const struct cell *row)
{
    struct cell keys[AGGREGATE_COLUMNS_MAX];
    return add_with_keys(table, row, keys, 0);
}

/* ---- between nodes ---- */

void group_table_encode(const struct group_table *table, struct buf *out)
{
    const struct grouping *grouping = table->grouping;
    write_u32(out, (uint32_t)table->by_keys.count);
    for (const struct row_group *group = table->groups; group != NULL; group = group->next) {
        buf_append(out, group->keys.data, group->keys.size);
        for (uint32_t i = 0; i < grouping->reducer_count; i++) {
            tally_encode(&group->tallies[i], &grouping->reducers[i], out);
        }
    }
}

int group_table_merge(struct group_table *table, struct reader *reader)
{
    const struct grouping *grouping = table->grouping;
    const uint32_t count = read_u32(reader);
    /* Without keys there is one group, which may take no bytes at all. */
    reader->failed |= grouping->key_count == 0 && count > 1;
    int status = 0;
    for (uint32_t merged = 0; merged < count && status == 0 && !reader->failed; merged++) {
        struct cell keys[AGGREGATE_COLUMNS_MAX];
        for (uint32_t i = 0; i < grouping->key_count; i++) {
            keys[i] = cell_read(reader);
        }
        struct row_group *group = NULL;
        status = find_or_create_group(table, keys, &group);
        for (uint32_t i = 0; i < grouping->reducer_count && status == 0; i++) {
            status =
                tally_merge(&group->tallies[i], &grouping->reducers[i], &table->reduction, reader);
        }
    }
    return status;
}

/* ---- results ---- */

static int finish_group(struct group_table *table, struct row_group *group, struct rows *out)
{
    const struct grouping *grouping = table->grouping;
    struct cell cells[AGGREGATE_COLUMNS_MAX];
    memset(cells, 0, grouping->width * sizeof(*cells));
    struct reader keys;
    reader_init(&keys, group->keys);
    for (uint32_t i = 0; i < grouping->key_count; i++) {
        cells[i] = cell_read(&keys);
    }
    struct cell *results = cells + grouping->key_count;
    buf_reset(&table->reduction.scratch, SIZE_MAX);
    for (uint32_t i = 0; i < grouping->reducer_count; i++) {
        const int status = tally_finish(&group->tallies[i], &grouping->reducers[i],
                                        &table->reduction, &results[i]);
        if (status != 0) {
            return status;
        }
    }
    /* The buffer has stopped moving, so the lists can now point into it. */
    const char *list = buf_head(&table->reduction.scratch);
    for (uint32_t i = 0; i < grouping->reducer_count; i++) {
        if (grouping->reducers[i].kind == REDUCE_TOLIST && cell_size(&results[i]) > 0) {
            results[i].bytes.data = list;
            list += results[i].bytes.size;
        }
    }
    return rows_append(out, cells, grouping->width, table->reduction.allowance);
}

int group_table_finish(struct group_table *table, struct rows *out)
{
    chains_deinit(&table->by_keys);
    chains_deinit(&table->reduction.elements);
    int status = 0;
    while (table->groups != NULL && status == 0) {
        status = finish_group(table, table->groups, out);
        free_first_group(table);
    }
    return status;
}
