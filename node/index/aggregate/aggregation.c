#include "node/index/aggregate/aggregation.h"

#include "base/error.h"

#include <assert.h>

/* An upper bound for the bytes that RESP adds to a row or to a string, and for a printed number. */
#define REPLY_ROW_SIZE 48u
#define REPLY_CELL_SIZE 32u
#define NAMES_PER_STEP 4 /* that are compared */

void aggregation_init(struct aggregation *aggregation, const struct aggregate_plan *plan,
                      struct meter *meter, size_t bytes_max)
{
    *aggregation = (struct aggregation){
        .plan = plan,
        .bytes_max = bytes_max,
        .allowance = {.meter = meter, .bytes_left = bytes_max},
        .groups = {.grouping = &plan->collector->grouping,
                   .reduction.allowance = &aggregation->allowance},
        .width = plan->hit_width,
        .computed.allowance = &aggregation->allowance,
    };
}

static size_t held_bytes(const struct aggregation *aggregation)
{
    return aggregation->bytes_max - aggregation->allowance.bytes_left;
}

void aggregation_deinit(struct aggregation *aggregation)
{
    group_table_deinit(&aggregation->groups);
    rows_deinit(&aggregation->rows, &aggregation->allowance);
    computed_clear(&aggregation->computed);
    assert(held_bytes(aggregation) == 0);
}

/* For APPLY and FILTER. */
static int evaluate(struct aggregation *aggregation, const struct step *step, struct cell *cells,
                    bool *passes)
{
    struct cell result = {0};
    const int status =
        expression_evaluate(&step->expression, cells, &aggregation->computed, &result);
    if (step->kind == STEP_APPLY) {
        cells[step->column] = result;
    }
    *passes = step->kind == STEP_APPLY || cell_is_true(&result);
    return status;
}

/* ---- at each node ---- */

static int collect_row(struct aggregation *aggregation, const struct cell *cells)
{
    const struct step *sort = aggregation->plan->collector;
    aggregation->dropped += aggregation->rows.count == sort->keep;
    return rows_offer(&aggregation->rows, cells, aggregation->plan->hit_width, sort->order,
                      sort->keep, &aggregation->allowance);
}

int aggregation_add(struct aggregation *aggregation, struct cell *cells)
{
    const struct aggregate_plan *plan = aggregation->plan;
    int status = 0;
    bool passes = true;
    for (const struct step *step = plan->steps; step < plan->collector && passes && status == 0;
         step++) {
        status = evaluate(aggregation, step, cells, &passes);
    }
    if (passes && status == 0) {
        status = plan->collector->kind == STEP_GROUP ? group_table_add(&aggregation->groups, cells)
                                                     : collect_row(aggregation, cells);
    }
    computed_clear(&aggregation->computed);
    return status;
}

void aggregation_count_hits(struct aggregation *aggregation, uint64_t total)
{
    assert(aggregate_plan_hits_needed(aggregation->plan) != SIZE_MAX);
    aggregation->dropped = total > aggregation->rows.count ? total - aggregation->rows.count : 0;
}

int aggregation_encode(const struct aggregation *aggregation, struct buf *out)
{
    const struct aggregate_plan *plan = aggregation->plan;
    if (!meter_reserve(aggregation->allowance.meter, held_bytes(aggregation))) {
        return TORC_ETOOBIG;
    }
    if (plan->collector->kind == STEP_GROUP) {
        group_table_encode(&aggregation->groups, out);
    } else {
        write_u64(out, aggregation->dropped);
        write_u32(out, (uint32_t)aggregation->rows.count);
        for (size_t i = 0; i < aggregation->rows.count; i++) {
            for (uint32_t column = 0; column < plan->hit_width; column++) {
                cell_write(out, &aggregation->rows.at[i]->cells[column]);
            }
        }
    }
    return out->failed ? TORC_ENOMEM : 0;
}

/* ---- at the coordinator ---- */

static int merge_rows(struct aggregation *aggregation, struct reader *reader)
{
    const uint32_t width = aggregation->plan->hit_width;
    aggregation->dropped += read_u64(reader);
    const uint32_t count = read_u32(reader);
    int status = 0;
    for (uint32_t i = 0; i < count && status == 0 && !reader->failed; i++) {
        struct cell cells[AGGREGATE_COLUMNS_MAX];
        for (uint32_t column = 0; column < width; column++) {
            cells[column] = cell_read(reader);
        }
        status = meter_spend(aggregation->allowance.meter, width) ? collect_row(aggregation, cells)
                                                                  : TORC_ETOOBIG;
    }
    return status;
}

int aggregation_merge(struct aggregation *aggregation, struct bytes part)
{
    struct reader reader;
    reader_init(&reader, part);
    const int status = aggregation->plan->collector->kind == STEP_GROUP
                           ? group_table_merge(&aggregation->groups, &reader)
                           : merge_rows(aggregation, &reader);
    return status != 0 ? status : reader_finish(&reader);
}

/* A row that has got a computed text is made anew, with a copy of that text. */
static int evaluate_in_place(struct aggregation *aggregation, const struct step *step,
                             struct row **row, bool *passes)
{
    struct row *before = *row;
    int status = evaluate(aggregation, step, before->cells, passes);
    if (status == 0 && step->kind == STEP_APPLY && aggregation->computed.blocks != NULL) {
        status = row_create(before->cells, aggregation->width, &aggregation->allowance, row);
        row_destroy(status == 0 ? before : NULL, &aggregation->allowance);
    }
    computed_clear(&aggregation->computed);
    return status;
}

/* Keeps the order of the rows that pass. */
static int evaluate_all(struct aggregation *aggregation, const struct step *step)
{
    struct rows *rows = &aggregation->rows;
    size_t passed = 0;
    for (size_t i = 0; i < rows->count; i++) {
        bool passes;
        const int status = evaluate_in_place(aggregation, step, &rows->at[i], &passes);
        if (status != 0) {
            return status;
        }
        struct row *row = rows->at[i];
        if (passes) {
            rows->at[i] = rows->at[passed];
            rows->at[passed++] = row;
        }
    }
    rows_slice(rows, 0, passed, &aggregation->allowance);
    return 0;
}

static int group_all(struct aggregation *aggregation, const struct step *step)
{
    struct rows *rows = &aggregation->rows;
    struct group_table *groups = &aggregation->groups;
    if (step != aggregation->plan->collector) {
        group_table_deinit(groups);
        groups->grouping = &step->grouping;
    }
    int status = 0;
    for (size_t i = 0; i < rows->count && status == 0; i++) {
        status = group_table_add(groups, rows->at[i]->cells);
    }
    rows_deinit(rows, &aggregation->allowance);
    aggregation->width = step->grouping.width;
    return status != 0 ? status : group_table_finish(groups, rows);
}

static int run_step(struct aggregation *aggregation, const struct step *step)
{
    struct rows *rows = &aggregation->rows;
    switch (step->kind) {
    case STEP_GROUP: return group_all(aggregation, step);
    case STEP_SORT:
        aggregation->dropped += rows->count > step->keep ? rows->count - step->keep : 0;
        return rows_sort(rows, step->order, step->keep, &aggregation->allowance);
    case STEP_LIMIT:
        aggregation->dropped = 0;
        rows_slice(rows, step->offset, step->count, &aggregation->allowance);
        return 0;
    default: return evaluate_all(aggregation, step);
    }
}

/* ---- the reply ---- */

/* A row is walked more than once: to measure it, and to write it. */
struct row_walk {
    struct reply_writer *writer; /* NULL: only measure */
    size_t pairs;
    size_t size;
    bool is_stopped; /* by the meter */
};

static void walk_pair(struct row_walk *walk, struct bytes name, const struct cell *cell)
{
    walk->pairs++;
    /* An element of a list takes at most three times as many bytes in RESP as in a cell. */
    walk->size += name.size + REPLY_CELL_SIZE + cell_size(cell) * (cell->kind == CELL_LIST ? 3 : 1);
    if (walk->writer != NULL) {
        reply_bulk(walk->writer, name);
        cell_reply(walk->writer, cell);
    }
}

static bool is_shown(const struct aggregate_plan *plan, struct bytes name)
{
    for (uint32_t i = 0; i < plan->property_count; i++) {
        if (bytes_equal(plan->properties[i].name, name)) {
            return plan->properties[i].shown != COLUMN_NONE;
        }
    }
    return false;
}

static struct row_walk walk_row(const struct aggregate_plan *plan, const struct row *row,
                                struct meter *meter, struct reply_writer *writer)
{
    struct row_walk walk = {.writer = writer, .size = REPLY_ROW_SIZE};
    for (uint32_t i = 0; i < plan->property_count; i++) {
        const struct property *property = &plan->properties[i];
        if (property->shown != COLUMN_NONE &&
            (row->cells[property->shown].kind != CELL_NULL || !property->is_optional)) {
            walk_pair(&walk, property->name, &row->cells[property->shown]);
        }
    }
    walk.is_stopped = !meter_spend(meter, plan->property_count + walk.size / METER_STEP_BYTES);
    if (plan->all_fields == COLUMN_NONE || row->cells[plan->all_fields].kind != CELL_LIST) {
        return walk;
    }
    struct bytes rest = row->cells[plan->all_fields].bytes;
    struct cell name;
    struct cell value;
    while (!walk.is_stopped && cell_take_element(&rest, &name) &&
           cell_take_element(&rest, &value)) {
        walk.is_stopped =
            !meter_spend(meter, cell_steps(&name) * (1 + plan->property_count / NAMES_PER_STEP) +
                                    cell_steps(&value));
        if (name.kind == CELL_TEXT && !is_shown(plan, name.bytes)) {
            walk_pair(&walk, name.bytes, &value);
        }
    }
    return walk;
}

/* Names and constants are repeated in each row, so a reply can be far larger than its rows. */
static int make_room_for_reply(struct aggregation *aggregation)
{
    const struct aggregate_plan *plan = aggregation->plan;
    size_t size = 0;
    for (size_t i = 0; i < aggregation->rows.count; i++) {
        const struct row_walk walk =
            walk_row(plan, aggregation->rows.at[i], aggregation->allowance.meter, NULL);
        size += walk.size;
        if (size > aggregation->bytes_max) {
            return TORC_EOVERLOAD;
        }
        if (walk.is_stopped) {
            return TORC_ETOOBIG;
        }
    }
    return meter_reserve(aggregation->allowance.meter, size) ? 0 : TORC_ETOOBIG;
}

/* These two return false if the meter has refused. */
static bool reply_row(const struct aggregate_plan *plan, const struct row *row, struct meter *meter,
                      struct reply_writer *writer)
{
    if (writer->protocol == 3) {
        reply_map(writer, 2);
        reply_simple(writer, "extra_attributes");
    }
    const struct row_walk measured = walk_row(plan, row, meter, NULL);
    reply_map(writer, measured.pairs);
    if (measured.is_stopped || walk_row(plan, row, meter, writer).is_stopped) {
        return false;
    }
    if (writer->protocol == 3) {
        reply_simple(writer, "values");
        reply_array(writer, 0);
    }
    return true;
}

static bool reply_rows(const struct aggregation *aggregation, uint64_t total,
                       struct reply_writer *writer)
{
    const struct rows *rows = &aggregation->rows;
    if (writer->protocol == 3) {
        reply_map(writer, 5);
        reply_simple(writer, "attributes");
        reply_array(writer, 0);
        reply_simple(writer, "warning");
        reply_array(writer, 0);
        reply_simple(writer, "total_results");
        reply_integer(writer, (int64_t)total);
        reply_simple(writer, "format");
        reply_simple(writer, "STRING");
        reply_simple(writer, "results");
        reply_array(writer, rows->count);
    } else {
        reply_array(writer, 1 + rows->count);
        reply_integer(writer, (int64_t)total);
    }
    for (size_t i = 0; i < rows->count; i++) {
        if (!reply_row(aggregation->plan, rows->at[i], aggregation->allowance.meter, writer)) {
            return false;
        }
    }
    return true;
}

int aggregation_reply(struct aggregation *aggregation, struct reply_writer *writer)
{
    const struct aggregate_plan *plan = aggregation->plan;
    uint64_t total = 0;
    int status = 0;
    for (const struct step *step = plan->collector;
         step < plan->steps + plan->step_count && status == 0; step++) {
        total = step == plan->counted ? aggregation->rows.count + aggregation->dropped : total;
        status = run_step(aggregation, step);
    }
    status = status != 0 ? status : make_room_for_reply(aggregation);
    if (status != 0) {
        return status;
    }
    const size_t size_before = buf_size(writer->out);
    if (plan->with_cursor) {
        reply_array(writer, 2);
    }
    if (!reply_rows(aggregation, plan->counted != NULL ? total : aggregation->rows.count, writer)) {
        writer->out->end = writer->out->start + size_before;
        return TORC_ETOOBIG;
    }
    if (plan->with_cursor) {
        reply_integer(writer, 0); /* no rows are left */
    }
    return 0;
}
