#include "node/index/aggregate/reducers.h"

#include "base/error.h"
#include "node/index/results/metered_sort.h"

#include <assert.h>
#include <math.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define NUMBERS_CAPACITY_MIN 4

/* A distinct value of a tally. */
struct element {
    struct chained by_value;
    const struct tally *owner;
    struct element *next;
    size_t size;
    char encoded[];
};

int reduction_encode(struct reduction *reduction, const struct cell *cells, uint32_t count,
                     struct bytes *encoded)
{
    size_t size = 0;
    for (uint32_t i = 0; i < count; i++) {
        size += cell_size(&cells[i]);
    }
    if (size > reduction->allowance->bytes_left) {
        return TORC_EOVERLOAD;
    }
    if (!meter_spend(reduction->allowance->meter, 2 + count) ||
        !meter_reserve(reduction->allowance->meter, size)) {
        return TORC_ETOOBIG;
    }
    buf_reset(&reduction->scratch, SIZE_MAX);
    for (uint32_t i = 0; i < count; i++) {
        cell_write(&reduction->scratch, &cells[i]);
    }
    *encoded = count == 0 ? BYTES_LITERAL("") : buf_bytes(&reduction->scratch);
    return reduction->scratch.failed ? TORC_ENOMEM : 0;
}

/* ---- TOLIST and COUNT_DISTINCT ---- */

static struct bytes element_bytes(const struct element *element)
{
    return (struct bytes){element->encoded, element->size};
}

static int add_element(struct reduction *reduction, struct tally *tally, const struct cell *cell)
{
    assert(cell->kind != CELL_NULL);
    struct bytes encoded;
    int status = reduction_encode(reduction, cell, 1, &encoded);
    if (status != 0) {
        return status;
    }
    const uint64_t hash = XXH3_64bits_withSeed(encoded.data, encoded.size, (uintptr_t)tally);
    for (struct chained *at = chains_first(&reduction->elements, hash); at != NULL;
         at = chains_next(at)) {
        const struct element *known = CHAINED_IN(at, struct element, by_value);
        if (known->owner == tally && bytes_equal(element_bytes(known), encoded)) {
            return 0;
        }
    }
    void *memory = NULL;
    status =
        allowance_allocate(reduction->allowance, sizeof(struct element) + encoded.size, &memory);
    if (status != 0) {
        return status;
    }
    struct element *element = memory;
    *element = (struct element){.owner = tally, .next = tally->elements, .size = encoded.size};
    memcpy(element->encoded, encoded.data, encoded.size);
    tally->elements = element;
    tally->count++;
    return allowance_chain(reduction->allowance, &reduction->elements, &element->by_value, hash);
}

static int add_to_list(struct reduction *reduction, struct tally *tally, const struct cell *cell)
{
    if (cell->kind != CELL_LIST) {
        return cell->kind == CELL_NULL ? 0 : add_element(reduction, tally, cell);
    }
    int status = 0;
    struct cell element;
    for (struct bytes rest = cell->bytes; status == 0 && cell_take_element(&rest, &element);) {
        status = add_element(reduction, tally, &element);
    }
    return status;
}

/* Appends the elements to the scratch buffer, sorted, since they arrive in any order. */
static int write_list(struct reduction *reduction, const struct tally *tally)
{
    struct rows rows = {0};
    int status = 0;
    for (const struct element *at = tally->elements; at != NULL && status == 0; at = at->next) {
        struct reader reader;
        reader_init(&reader, element_bytes(at));
        const struct cell cell = cell_read(&reader);
        status = rows_append(&rows, &cell, 1, reduction->allowance);
    }
    if (status == 0) {
        const struct sort_key by_value = {0};
        status =
            rows_sort(&rows, (struct row_order){&by_value, 1}, UINT64_MAX, reduction->allowance);
    }
    for (size_t i = 0; i < rows.count && status == 0; i++) {
        status = meter_reserve(reduction->allowance->meter, rows.at[i]->size) ? 0 : TORC_ETOOBIG;
        if (status == 0) {
            cell_write(&reduction->scratch, &rows.at[i]->cells[0]);
        }
    }
    rows_deinit(&rows, reduction->allowance);
    return status == 0 && reduction->scratch.failed ? TORC_ENOMEM : status;
}

/* ---- QUANTILE ---- */

static void free_numbers(struct reduction *reduction, struct tally *tally)
{
    if (tally->numbers != NULL) {
        allowance_free(reduction->allowance, tally->numbers, tally->capacity * sizeof(double));
    }
}

static int keep_number(struct reduction *reduction, struct tally *tally, double number)
{
    if (tally->count == tally->capacity) {
        const size_t capacity = tally->count == 0 ? NUMBERS_CAPACITY_MIN : 2 * tally->capacity;
        void *grown = NULL;
        const int status =
            allowance_allocate(reduction->allowance, capacity * sizeof(double), &grown);
        if (status != 0) {
            return status;
        }
        if (tally->count > 0) {
            memcpy(grown, tally->numbers, tally->count * sizeof(double));
        }
        free_numbers(reduction, tally);
        tally->numbers = grown;
        tally->capacity = capacity;
    }
    tally->numbers[tally->count++] = number;
    return 0;
}

static int compare_numbers(const void *a, const void *b, void *context)
{
    (void)context;
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* The least number that is not below this share of all numbers. Redis estimates the same. */
static int find_quantile(struct reduction *reduction, struct tally *tally, double quantile,
                         struct cell *result)
{
    const struct metered_sort sort = {.items = tally->numbers,
                                      .count = tally->count,
                                      .item_size = sizeof(double),
                                      .compare = compare_numbers};
    struct meter *meter = reduction->allowance->meter;
    /* qsort merges in a copy. */
    if (!meter_reserve(meter, sort.count * sort.item_size) || !metered_sort(sort, meter)) {
        return TORC_ETOOBIG;
    }
    const size_t rank = (size_t)ceil(quantile * (double)tally->count);
    *result =
        cell_of_number(tally->count == 0 ? (double)NAN : tally->numbers[rank > 0 ? rank - 1 : 0]);
    return 0;
}

/* ---- FIRST_VALUE ---- */

/* `cells` are as in tally->first. */
static int offer_first(struct reduction *reduction, struct tally *tally, struct row_order order,
                       const struct cell *cells)
{
    int place = tally->first == NULL ? -1 : 0;
    uint64_t steps = order.count;
    for (uint32_t i = 0; i < order.count && place == 0; i++) {
        steps += cell_steps(&cells[i]);
        place = sort_key_compare(order.keys[i], &cells[i], &tally->first->cells[i]);
    }
    if (!meter_spend(reduction->allowance->meter, steps)) {
        return TORC_ETOOBIG;
    }
    if (place >= 0) {
        return 0;
    }
    row_destroy(tally->first, reduction->allowance);
    tally->first = NULL;
    tally->count = 1;
    return row_create(cells, order.count + 1, reduction->allowance, &tally->first);
}

static int add_as_first(struct reduction *reduction, struct tally *tally,
                        const struct reducer *reducer, const struct cell *row)
{
    const struct row_order order = reducer->order;
    assert(order.count <= REDUCER_ORDER_MAX);
    struct cell cells[REDUCER_ORDER_MAX + 1];
    for (uint32_t i = 0; i < order.count; i++) {
        cells[i] = row[order.keys[i].column];
    }
    cells[order.count] = row[reducer->column];
    return offer_first(reduction, tally, order, cells);
}

static int merge_first(struct reduction *reduction, struct tally *tally, struct row_order order,
                       struct reader *reader)
{
    assert(order.count <= REDUCER_ORDER_MAX);
    struct cell cells[REDUCER_ORDER_MAX + 1];
    for (uint32_t i = 0; i <= order.count; i++) {
        cells[i] = cell_read(reader);
    }
    return offer_first(reduction, tally, order, cells);
}

/* ---- the reducers that keep two numbers ---- */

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

/* Chan, Golub, LeVeque: Updating formulae and a pairwise algorithm for computing sample variances,
 * 1979. Unlike a sum of squares, this stays precise for large numbers that are close together. */
static void add_to_deviation(struct tally *tally, const struct tally *other)
{
    const double share = (double)other->count / (double)(tally->count + other->count);
    const double distance = other->mean - tally->mean;
    tally->mean += distance * share;
    tally->squares += other->squares + (double)tally->count * share * distance * distance;
}

static void combine(struct tally *tally, enum reducer_kind kind, const struct tally *other)
{
    if (other->count == 0) {
        return;
    }
    if (kind == REDUCE_SUM || kind == REDUCE_AVG) {
        add_to_sum(tally, other->number);
        tally->lost += other->lost;
    } else if (kind == REDUCE_STDDEV) {
        add_to_deviation(tally, other);
    } else if (tally->count == 0) {
        tally->number = other->number;
    } else {
        tally->number = (kind == REDUCE_MIN ? fmin : fmax)(tally->number, other->number);
    }
    tally->count += other->count;
}

/* Skips what is no number. */
static int add_number(struct reduction *reduction, struct tally *tally, enum reducer_kind kind,
                      const struct cell *cell)
{
    struct tally single = {.count = 1};
    if (!cell_to_number(cell, &single.number)) {
        return 0;
    }
    if (kind == REDUCE_QUANTILE) {
        return isnan(single.number) ? 0 : keep_number(reduction, tally, single.number);
    }
    combine(tally, kind, &single);
    return 0;
}

/* As in Redis, STDDEV and QUANTILE take each element of a list. */
static int add_numbers(struct reduction *reduction, struct tally *tally, enum reducer_kind kind,
                       const struct cell *cell)
{
    if (cell->kind != CELL_LIST || (kind != REDUCE_STDDEV && kind != REDUCE_QUANTILE)) {
        return add_number(reduction, tally, kind, cell);
    }
    int status = 0;
    struct cell element;
    for (struct bytes rest = cell->bytes; status == 0 && cell_take_element(&rest, &element);) {
        status = add_number(reduction, tally, kind, &element);
    }
    return status;
}

/* ---- all reducers ---- */

static bool has_elements(const struct reducer *reducer)
{
    return reducer->kind == REDUCE_TOLIST || reducer->kind == REDUCE_COUNT_DISTINCT;
}

void tally_deinit(struct tally *tally, const struct reducer *reducer, struct reduction *reduction)
{
    if (has_elements(reducer)) {
        for (struct element *at = tally->elements, *next; at != NULL; at = next) {
            next = at->next;
            allowance_free(reduction->allowance, at, sizeof(*at) + at->size);
        }
    } else if (reducer->kind == REDUCE_QUANTILE) {
        free_numbers(reduction, tally);
    } else if (reducer->kind == REDUCE_FIRST_VALUE) {
        row_destroy(tally->first, reduction->allowance);
    }
}

int tally_add(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
              const struct cell *row)
{
    const struct cell *cell = &row[reducer->column];
    if (!meter_spend(reduction->allowance->meter, cell_steps(cell))) {
        return TORC_ETOOBIG;
    }
    switch (reducer->kind) {
    case REDUCE_COUNT: tally->count++; return 0;
    case REDUCE_TOLIST: return add_to_list(reduction, tally, cell);
    case REDUCE_COUNT_DISTINCT:
        return cell->kind == CELL_NULL ? 0 : add_element(reduction, tally, cell);
    case REDUCE_FIRST_VALUE: return add_as_first(reduction, tally, reducer, row);
    default: return add_numbers(reduction, tally, reducer->kind, cell);
    }
}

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

void tally_encode(const struct tally *tally, const struct reducer *reducer, struct buf *out)
{
    write_u64(out, tally->count);
    if (has_elements(reducer)) {
        for (const struct element *at = tally->elements; at != NULL; at = at->next) {
            buf_append(out, at->encoded, at->size);
        }
    } else if (reducer->kind == REDUCE_QUANTILE) {
        for (size_t i = 0; i < tally->count; i++) {
            write_number(out, tally->numbers[i]);
        }
    } else if (reducer->kind == REDUCE_FIRST_VALUE) {
        for (uint32_t i = 0; tally->first != NULL && i <= reducer->order.count; i++) {
            cell_write(out, &tally->first->cells[i]);
        }
    } else if (reducer->kind != REDUCE_COUNT) {
        write_number(out, tally->number);
        write_number(out, tally->lost);
    }
}

/* For a reducer whose encoded tally has as many values as its count says. */
static int merge_value(struct reduction *reduction, struct tally *tally,
                       const struct reducer *reducer, struct reader *reader)
{
    if (reducer->kind == REDUCE_FIRST_VALUE) {
        return merge_first(reduction, tally, reducer->order, reader);
    }
    const struct cell cell = cell_read(reader);
    reader->failed |= cell.kind == CELL_NULL ||
                      (cell.kind == CELL_LIST && reducer->kind != REDUCE_COUNT_DISTINCT);
    if (!meter_spend(reduction->allowance->meter, cell_steps(&cell))) {
        return TORC_ETOOBIG;
    }
    return reader->failed          ? 0
           : has_elements(reducer) ? add_element(reduction, tally, &cell)
                                   : add_number(reduction, tally, reducer->kind, &cell);
}

int tally_merge(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
                struct reader *reader)
{
    struct tally other = {.count = read_u64(reader)};
    if (has_elements(reducer) || reducer->kind == REDUCE_QUANTILE ||
        reducer->kind == REDUCE_FIRST_VALUE) {
        int status = 0;
        for (uint64_t i = 0; i < other.count && status == 0 && !reader->failed; i++) {
            status = merge_value(reduction, tally, reducer, reader);
        }
        return status;
    }
    if (reducer->kind != REDUCE_COUNT) {
        other.number = read_number(reader);
        other.lost = read_number(reader);
    }
    combine(tally, reducer->kind, &other);
    return meter_spend(reduction->allowance->meter, 1) ? 0 : TORC_ETOOBIG;
}

int tally_finish(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
                 struct cell *result)
{
    const double count = (double)tally->count;
    *result = (struct cell){0};
    switch (reducer->kind) {
    case REDUCE_TOLIST: {
        const size_t start = buf_size(&reduction->scratch);
        const int status = write_list(reduction, tally);
        *result = (struct cell){CELL_LIST, .bytes.size = buf_size(&reduction->scratch) - start};
        return status;
    }
    case REDUCE_QUANTILE: return find_quantile(reduction, tally, reducer->quantile, result);
    case REDUCE_FIRST_VALUE:
        *result = tally->first != NULL ? tally->first->cells[reducer->order.count] : *result;
        break;
    case REDUCE_COUNT:
    case REDUCE_COUNT_DISTINCT: *result = cell_of_number(count); break;
    case REDUCE_STDDEV:
        *result = cell_of_number(count > 1 ? sqrt(tally->squares / (count - 1)) : 0);
        break;
    case REDUCE_SUM: *result = cell_of_number(tally->number + tally->lost); break;
    case REDUCE_AVG:
        *result = count > 0 ? cell_of_number((tally->number + tally->lost) / count) : *result;
        break;
    case REDUCE_MIN:
    case REDUCE_MAX: *result = count > 0 ? cell_of_number(tally->number) : *result; break;
    }
    return 0;
}
