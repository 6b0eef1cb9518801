#include "node/index/aggregate/group_table.h"

#include "base/error.h"

#include <assert.h>
#include <math.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* A distinct value of a TOLIST. */
struct element {
    struct chained by_value;
    const struct tally *owner;
    struct element *next;
    size_t size;
    char encoded[];
};

/* The state of one reducer in one group. */
struct tally {
    uint64_t count; /* of rows for COUNT, of elements for TOLIST, otherwise of numbers */
    double number;  /* the sum, the least or the greatest */
    double lost;    /* what rounding has taken from the sum */
    struct element *elements;
};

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
        for (struct element *at = group->tallies[i].elements, *next; at != NULL; at = next) {
            next = at->next;
            allowance_free(table->allowance, at, sizeof(*at) + at->size);
        }
    }
    allowance_free(table->allowance, group, group_size(table, group->keys.size));
}

void group_table_deinit(struct group_table *table)
{
    while (table->groups != NULL) {
        free_first_group(table);
    }
    chains_deinit(&table->by_keys);
    chains_deinit(&table->elements);
    buf_deinit(&table->scratch);
}

/* The result is borrowed until the next call. */
static int encode_cells(struct group_table *table, const struct cell *cells, uint32_t count,
                        struct bytes *encoded)
{
    size_t size = 0;
    for (uint32_t i = 0; i < count; i++) {
        size += cell_size(&cells[i]);
    }
    if (size > table->allowance->bytes_left) {
        return TORC_EOVERLOAD;
    }
    if (!meter_spend(table->allowance->meter, 2 + count) ||
        !meter_reserve(table->allowance->meter, size)) {
        return TORC_ETOOBIG;
    }
    buf_reset(&table->scratch, SIZE_MAX);
    for (uint32_t i = 0; i < count; i++) {
        cell_write(&table->scratch, &cells[i]);
    }
    *encoded = count == 0 ? BYTES_LITERAL("") : buf_bytes(&table->scratch);
    return table->scratch.failed ? TORC_ENOMEM : 0;
}

static int create_group(struct group_table *table, struct bytes keys, uint64_t hash,
                        struct row_group **out)
{
    if (table->by_keys.count == AGGREGATE_ROWS_MAX) {
        return TORC_EOVERLOAD;
    }
    const size_t size = group_size(table, keys.size);
    void *memory = NULL;
    const int status = allowance_allocate(table->allowance, size, &memory);
    if (status != 0) {
        return status;
    }
    struct row_group *group = memset(memory, 0, size - keys.size);
    group->keys.data = memcpy((char *)memory + size - keys.size, keys.data, keys.size);
    group->keys.size = keys.size;
    group->next = table->groups;
    table->groups = group;
    *out = group;
    return chains_add(&table->by_keys, &group->by_keys, hash);
}

static int find_or_create_group(struct group_table *table, const struct cell *keys,
                                struct row_group **out)
{
    struct bytes encoded;
    const int status = encode_cells(table, keys, table->grouping->key_count, &encoded);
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

static struct bytes element_bytes(const struct element *element)
{
    return (struct bytes){element->encoded, element->size};
}

static int add_element(struct group_table *table, struct tally *tally, const struct cell *cell)
{
    assert(cell->kind == CELL_NUMBER || cell->kind == CELL_TEXT);
    struct bytes encoded;
    int status = encode_cells(table, cell, 1, &encoded);
    if (status != 0) {
        return status;
    }
    const uint64_t hash = XXH3_64bits_withSeed(encoded.data, encoded.size, (uintptr_t)tally);
    for (struct chained *at = chains_first(&table->elements, hash); at != NULL;
         at = chains_next(at)) {
        const struct element *known = CHAINED_IN(at, struct element, by_value);
        if (known->owner == tally && bytes_equal(element_bytes(known), encoded)) {
            return 0;
        }
    }
    void *memory = NULL;
    status = allowance_allocate(table->allowance, sizeof(struct element) + encoded.size, &memory);
    if (status != 0) {
        return status;
    }
    struct element *element = memory;
    *element = (struct element){.owner = tally, .next = tally->elements, .size = encoded.size};
    memcpy(element->encoded, encoded.data, encoded.size);
    tally->elements = element;
    tally->count++;
    return chains_add(&table->elements, &element->by_value, hash);
}

static int add_to_list(struct group_table *table, struct tally *tally, const struct cell *cell)
{
    if (cell->kind != CELL_LIST) {
        return cell->kind == CELL_NULL ? 0 : add_element(table, tally, cell);
    }
    int status = 0;
    struct cell element;
    for (struct bytes rest = cell->bytes; status == 0 && cell_take_element(&rest, &element);) {
        status = add_element(table, tally, &element);
    }
    return status;
}

/* Neumaier's summation. While `lost` is exact, which it is unless the numbers differ by many orders
 * of magnitude, the sum does not depend on their order. So equal sums tie on any cluster. */
static void add_to_sum(struct tally *tally, double number)
{
    const double sum = tally->number + number;
    if (isfinite(sum)) {
        tally->lost += fabs(tally->number) >= fabs(number) ? (tally->number - sum) + number
                                                           : (number - sum) + tally->number;
    }
    tally->number = sum;
}

/* For all reducers but TOLIST. */
static void combine(struct tally *tally, enum reducer_kind kind, const struct tally *other)
{
    if (other->count == 0) {
        return;
    }
    if (kind == REDUCE_SUM || kind == REDUCE_AVG) {
        add_to_sum(tally, other->number);
        tally->lost += other->lost;
    } else if (tally->count == 0) {
        tally->number = other->number;
    } else {
        tally->number = (kind == REDUCE_MIN ? fmin : fmax)(tally->number, other->number);
    }
    tally->count += other->count;
}

static int reduce(struct group_table *table, struct row_group *group, const struct cell *row)
{
    for (uint32_t i = 0; i < table->grouping->reducer_count; i++) {
        const struct reducer reducer = table->grouping->reducers[i];
        const struct cell *cell = &row[reducer.column];
        struct tally single = {.count = 1};
        if (!meter_spend(table->allowance->meter, cell_steps(cell))) {
            return TORC_ETOOBIG;
        }
        if (reducer.kind == REDUCE_TOLIST) {
            const int status = add_to_list(table, &group->tallies[i], cell);
            if (status != 0) {
                return status;
            }
        } else if (reducer.kind == REDUCE_COUNT || cell_to_number(cell, &single.number)) {
            combine(&group->tallies[i], reducer.kind, &single);
        }
    }
    return 0;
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

static void write_number(struct buf *out, double number)
{
    const struct cell cell = cell_of_number(number);
    cell_write(out, &cell);
}

static double read_number(struct reader *reader)
{
    const struct cell cell = cell_read(reader);
    reader->failed |= cell.kind != CELL_NUMBER;
    return reader->failed ? 0 : cell.number;
}

static void write_tally(struct buf *out, enum reducer_kind kind, const struct tally *tally)
{
    write_u64(out, tally->count);
    if (kind == REDUCE_TOLIST) {
        for (const struct element *at = tally->elements; at != NULL; at = at->next) {
            buf_append(out, at->encoded, at->size);
        }
    } else if (kind != REDUCE_COUNT) {
        write_number(out, tally->number);
        write_number(out, tally->lost);
    }
}

static int merge_tally(struct group_table *table, struct tally *tally, enum reducer_kind kind,
                       struct reader *reader)
{
    struct tally other = {.count = read_u64(reader)};
    if (kind != REDUCE_TOLIST) {
        if (kind != REDUCE_COUNT) {
            other.number = read_number(reader);
            other.lost = read_number(reader);
        }
        combine(tally, kind, &other);
        return meter_spend(table->allowance->meter, 1) ? 0 : TORC_ETOOBIG;
    }
    int status = 0;
    for (uint64_t i = 0; i < other.count && status == 0 && !reader->failed; i++) {
        const struct cell cell = cell_read(reader);
        reader->failed |= cell.kind == CELL_NULL || cell.kind == CELL_LIST;
        status = reader->failed ? 0 : add_element(table, tally, &cell);
    }
    return status;
}

void group_table_encode(const struct group_table *table, struct buf *out)
{
    const struct grouping *grouping = table->grouping;
    write_u32(out, (uint32_t)table->by_keys.count);
    for (const struct row_group *group = table->groups; group != NULL; group = group->next) {
        buf_append(out, group->keys.data, group->keys.size);
        for (uint32_t i = 0; i < grouping->reducer_count; i++) {
            write_tally(out, grouping->reducers[i].kind, &group->tallies[i]);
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
            status = merge_tally(table, &group->tallies[i], grouping->reducers[i].kind, reader);
        }
    }
    return status;
}

/* ---- results ---- */

/* Appends the elements to the scratch buffer, sorted, since they arrive in any order. */
static int write_list(struct group_table *table, const struct tally *tally)
{
    struct rows rows = {0};
    int status = 0;
    for (const struct element *at = tally->elements; at != NULL && status == 0; at = at->next) {
        struct reader reader;
        reader_init(&reader, element_bytes(at));
        const struct cell cell = cell_read(&reader);
        status = rows_append(&rows, &cell, 1, table->allowance);
    }
    if (status == 0) {
        const struct sort_key by_value = {0};
        status = rows_sort(&rows, (struct row_order){&by_value, 1}, UINT64_MAX, table->allowance);
    }
    for (size_t i = 0; i < rows.count && status == 0; i++) {
        status = meter_reserve(table->allowance->meter, rows.at[i]->size) ? 0 : TORC_ETOOBIG;
        if (status == 0) {
            cell_write(&table->scratch, &rows.at[i]->cells[0]);
        }
    }
    rows_deinit(&rows, table->allowance);
    return status == 0 && table->scratch.failed ? TORC_ENOMEM : status;
}

static struct cell result_of(enum reducer_kind kind, const struct tally *tally)
{
    if (kind == REDUCE_COUNT) {
        return cell_of_number((double)tally->count);
    }
    if (kind != REDUCE_SUM && tally->count == 0) {
        return (struct cell){0};
    }
    const double number = tally->number + tally->lost;
    return cell_of_number(kind == REDUCE_AVG ? number / (double)tally->count : number);
}

static int finish_group(struct group_table *table, const struct row_group *group, struct rows *out)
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
    buf_reset(&table->scratch, SIZE_MAX);
    for (uint32_t i = 0; i < grouping->reducer_count; i++) {
        if (grouping->reducers[i].kind != REDUCE_TOLIST) {
            results[i] = result_of(grouping->reducers[i].kind, &group->tallies[i]);
            continue;
        }
        const size_t start = buf_size(&table->scratch);
        const int status = write_list(table, &group->tallies[i]);
        if (status != 0) {
            return status;
        }
        results[i] = (struct cell){CELL_LIST, .bytes.size = buf_size(&table->scratch) - start};
    }
    /* The buffer has stopped moving, so the lists can now point into it. */
    const char *list = buf_head(&table->scratch);
    for (uint32_t i = 0; i < grouping->reducer_count; i++) {
        if (cell_size(&results[i]) > 0) {
            results[i].bytes.data = list;
            list += results[i].bytes.size;
        }
    }
    return rows_append(out, cells, grouping->width, table->allowance);
}

int group_table_finish(struct group_table *table, struct rows *out)
{
    chains_deinit(&table->by_keys);
    chains_deinit(&table->elements);
    int status = 0;
    while (table->groups != NULL && status == 0) {
        status = finish_group(table, table->groups, out);
        free_first_group(table);
    }
    return status;
}
