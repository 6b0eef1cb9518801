#include "node/index/aggregate/hit_row.h"

#include "base/error.h"
#include "node/resp/number.h"

#include <math.h>

void hit_row_deinit(struct hit_row *row)
{
    buf_deinit(&row->texts);
    buf_deinit(&row->scratch);
}

static bool sorts_folded(const struct schema_field *field)
{
    return field != NULL && field->is_sortable && !field->is_unnormalized &&
           (field->type == FIELD_TAG || field->type == FIELD_TEXT);
}

/* A text goes to the end of row->texts, and leaves the cell as it is. */
static int read_value(struct hit_row *row, const struct load *load, const struct hit_source *source,
                      struct cell *cell)
{
    bool is_number;
    buf_reset(&row->scratch, SIZE_MAX);
    const int status = hit_field_read_first(&load->field, source, &row->scratch, &is_number);
    if (status != 0) {
        return status;
    }
    const struct bytes text = buf_bytes(&row->scratch);
    if (is_number) {
        double number;
        *cell = parse_double(text, &number) ? cell_of_number(number) : (struct cell){0};
    } else if (load->form == LOAD_AS_SORT_VALUE && sorts_folded(load->field.declared)) {
        if (!meter_spend(source->meter, text.size / 4)) {
            return TORC_ETOOBIG;
        }
        analyzer_fold(text, &row->texts);
    } else if (meter_reserve(source->meter, text.size)) {
        buf_append(&row->texts, text.data, text.size);
    } else {
        return TORC_ETOOBIG;
    }
    return 0;
}

static void write_pair(void *context, struct bytes name, struct bytes value)
{
    const struct cell pair[] = {cell_of_text(name), cell_of_text(value)};
    cell_write(context, &pair[0]);
    cell_write(context, &pair[1]);
}

static int read_load(struct hit_row *row, const struct load *load, const struct hit_source *source)
{
    struct cell *cell = &row->cells[load->column];
    const size_t start = buf_size(&row->texts);
    cell->kind = load->form == LOAD_ALL_FIELDS ? CELL_LIST : CELL_TEXT;
    const int status =
        load->form == LOAD_ALL_FIELDS ? hit_fields_visit(source, write_pair, &row->texts)
        : load->form == LOAD_AS_TEXT  ? hit_field_read(&load->field, source, &row->texts)
                                      : read_value(row, load, source, cell);
    if (status == TORC_ENOTFOUND) {
        cell->kind = CELL_NULL;
        return 0;
    }
    if (cell->kind == CELL_TEXT || cell->kind == CELL_LIST) {
        cell->bytes = (struct bytes){"", buf_size(&row->texts) - start};
    }
    return status == 0 && row->texts.failed ? TORC_ENOMEM : status;
}

int hit_row_read(struct hit_row *row, const struct aggregate_plan *plan, const struct hit *hit,
                 const struct object *object, uint64_t now_ms, const struct allowance *allowance)
{
    if (!meter_spend(allowance->meter, plan->hit_width)) {
        return TORC_ETOOBIG;
    }
    memset(row->cells, 0, plan->hit_width * sizeof(row->cells[0]));
    row->cells[COLUMN_KEY] = cell_of_text(hit->key);
    if (plan->adds_scores) {
        row->cells[COLUMN_SCORE] = cell_of_number(hit->score);
    }
    for (uint32_t i = 0; i < plan->query.distance_count; i++) {
        if (!isnan(hit->distances[i])) {
            row->cells[COLUMN_DISTANCES + i] = cell_of_number(hit->distances[i]);
        }
    }
    const struct hit_source source = {plan->schema, object, now_ms, plan->options.dialect,
                                      allowance->meter};
    buf_reset(&row->texts, SIZE_MAX);
    for (uint32_t i = 0; i < plan->load_count; i++) {
        const int status = read_load(row, &plan->loads[i], &source);
        if (status != 0 || buf_size(&row->texts) > allowance->bytes_left) {
            return status != 0 ? status : TORC_EOVERLOAD;
        }
    }
    /* The buffer has stopped moving, so the cells can now point into it. */
    const char *text = buf_head(&row->texts);
    for (uint32_t i = 0; i < plan->load_count; i++) {
        struct cell *cell = &row->cells[plan->loads[i].column];
        if (cell_size(cell) > 0) {
            cell->bytes.data = text;
            text += cell->bytes.size;
        }
    }
    return 0;
}
