/*
 * Each line of the input is an argument of FT.AGGREGATE, from the query on. A command that parses
 * runs on made-up rows, in one part and in three, and both replies must be equal. The bytes after
 * the last line then damage a part, and are also merged as a part of their own.
 */
#include "node/index/aggregate/aggregation.h"

#include "base/error.h"
#include "base/text.h"

#include <assert.h>

#define ARGUMENTS_MAX 128
#define ROW_COUNT 12u
#define BYTES_MAX (1u << 20)
#define STEPS_MAX 1000000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct schema *create_schema(void)
{
    struct bytes argv[ARGUMENTS_MAX];
    size_t argc = 0;
    struct bytes rest = BYTES_LITERAL("FT.CREATE i ON JSON SCHEMA $.t AS t TAG $.n AS n NUMERIC "
                                      "$.s AS s TEXT $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 "
                                      "DISTANCE_METRIC L2");
    while (rest.size > 0) {
        argv[argc++] = text_take_until(&rest, ' ');
    }
    struct schema *schema = NULL;
    struct schema_error error;
    const int status = schema_parse(argv, argc, 0, &schema, &error);
    assert(status == 0);
    return schema;
}

static void make_row(const struct aggregate_plan *plan, unsigned number, struct cell *cells)
{
    const struct cell choices[] = {cell_of_number(1),           cell_of_number(-2.5),
                                   cell_of_text(bytes_of("1")), (struct cell){0},
                                   cell_of_text(bytes_of("")),  cell_of_text(bytes_of("red")),
                                   cell_of_number(0.1)};
    for (uint32_t i = 0; i < plan->hit_width; i++) {
        cells[i] = choices[(number * (i + 1) + i) % (sizeof(choices) / sizeof(choices[0]))];
    }
    cells[COLUMN_KEY] = cell_of_text((struct bytes){&"abcdefghijkl"[number], 1});
}

static int write_part(const struct aggregate_plan *plan, unsigned first, unsigned stride,
                      struct buf *out)
{
    struct meter meter = {.steps_left = STEPS_MAX};
    struct aggregation aggregation;
    aggregation_init(&aggregation, plan, &meter, BYTES_MAX);
    int status = 0;
    for (unsigned number = first; number < ROW_COUNT && status == 0; number += stride) {
        struct cell cells[AGGREGATE_COLUMNS_MAX];
        make_row(plan, number, cells);
        status = aggregation_add(&aggregation, cells);
    }
    status = status == 0 ? aggregation_encode(&aggregation, out) : status;
    aggregation_deinit(&aggregation);
    return status;
}

static int merge(const struct aggregate_plan *plan, const struct buf *parts, size_t count,
                 struct buf *reply)
{
    struct meter meter = {.steps_left = STEPS_MAX};
    struct aggregation aggregation;
    aggregation_init(&aggregation, plan, &meter, BYTES_MAX);
    int status = 0;
    for (size_t i = 0; i < count && status == 0; i++) {
        status = aggregation_merge(&aggregation, buf_bytes(&parts[i]));
    }
    struct reply_writer writer = {.out = reply, .protocol = 3};
    buf_reset(reply, 0);
    status = status == 0 ? aggregation_reply(&aggregation, &writer) : status;
    assert(status == 0 || buf_size(reply) == 0);
    assert(buf_size(reply) <= BYTES_MAX + 256);
    aggregation_deinit(&aggregation);
    return status;
}

/* Deviations, and sums of numbers that differ enough in size, depend on their order. */
static bool has_sum(const struct aggregate_plan *plan)
{
    bool found = false;
    for (const struct step *step = plan->steps; step < plan->steps + plan->step_count; step++) {
        for (uint32_t i = 0; i < step->grouping.reducer_count; i++) {
            const enum reducer_kind kind = step->grouping.reducers[i].kind;
            found = found || kind == REDUCE_SUM || kind == REDUCE_AVG || kind == REDUCE_STDDEV;
        }
    }
    return found;
}

static void check(const struct aggregate_plan *plan, struct bytes noise)
{
    struct buf parts[4] = {{0}}; /* all rows; then a third of them in each */
    struct buf replies[2] = {{0}};
    int status = write_part(plan, 0, 1, &parts[0]);
    for (unsigned i = 0; i < 3 && status == 0; i++) {
        status = write_part(plan, i, 3, &parts[1 + i]);
    }
    status = status == 0 ? merge(plan, parts, 1, &replies[0]) : status;
    status = status == 0 ? merge(plan, parts + 1, 3, &replies[1]) : status;
    assert(status == 0 || status == TORC_ETOOBIG || status == TORC_EOVERLOAD);
    if (status == 0) {
        assert(has_sum(plan) || bytes_equal(buf_bytes(&replies[0]), buf_bytes(&replies[1])));
        for (size_t i = 0; i + 1 < noise.size; i += 2) {
            buf_head(&parts[1])[(uint8_t)noise.data[i] % buf_size(&parts[1])] = noise.data[i + 1];
        }
        merge(plan, parts + 1, 3, &replies[1]);
        buf_reset(&parts[0], 0);
        buf_append(&parts[0], noise.data, noise.size);
        merge(plan, parts, 1, &replies[0]);
    }
    for (size_t i = 0; i < 4; i++) {
        buf_deinit(&parts[i]);
        buf_deinit(&replies[i % 2]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes argv[ARGUMENTS_MAX] = {BYTES_LITERAL("FT.AGGREGATE"), BYTES_LITERAL("i")};
    size_t argc = 2;
    struct bytes rest = {(const char *)data, size};
    while (argc < ARGUMENTS_MAX && rest.size > 0 && memchr(rest.data, '\n', rest.size) != NULL) {
        argv[argc++] = text_take_line(&rest);
    }
    if (argc < 3) {
        return 0;
    }
    struct schema *schema = create_schema();
    struct analyzer *analyzer = analyzer_create();
    struct aggregate_plan plan;
    struct buf error = {0};
    const int status = aggregate_plan_init(&plan, schema, analyzer, argv, argc, NULL, &error);
    assert(status == 0 || status == TORC_EINVAL);
    assert((status == 0) == (buf_size(&error) == 0));
    if (status == 0) {
        check(&plan, rest);
    }
    buf_deinit(&error);
    aggregate_plan_deinit(&plan);
    analyzer_destroy(analyzer);
    schema_release(schema);
    return 0;
}
