#include "client/ring/render/render_usage.h"

#include "client/ring/shared/json_parts.h"

#include <math.h>
#include <stdio.h>

#define ROWS_EACH 12 /* by bytes, and by uses */
#define NAME_WIDTH 25
#define BAR_WIDTH 50

/* ---- prefixes ---- */

static void write_share(char out[CELL_SIZE], double part, double whole)
{
    (void)snprintf(out, CELL_SIZE, whole > 0 ? "%.0f%%" : "-", whole > 0 ? 100 * part / whole : 0);
}

/* The column for flash is taken from the names, so that a row still fits a terminal. */
static size_t name_width(const struct prefix_sums *all)
{
    return NAME_WIDTH - (all->flash > 0 ? strlen(" flash") : 0);
}

/* A name that is too wide gets a line of its own: its end may be what tells it from another. */
static void render_row(struct buf *out, struct bytes name, const struct prefix_sums *sums,
                       const struct prefix_sums *all, struct look look)
{
    char cells[8][CELL_SIZE];
    const size_t width = cells_name(out, name, look);
    const size_t most = name_width(all);
    buf_append_format(out, "%s%*s", width > most ? "\n" : "",
                      (int)(width > most ? most : most - width), "");
    cells_number(cells[0], sums->keys, 1000);
    cells_number(cells[1], sums->bytes, 1024);
    write_share(cells[2], sums->bytes, all->bytes);
    write_share(cells[3], sums->lasting, sums->keys);
    cells_number(cells[4], sums->reads, 1000);
    write_share(cells[5], sums->hits, sums->reads);
    cells_number(cells[6], sums->writes, 1000);
    cells_number(cells[7], sums->evictions, 1000);
    buf_append_format(out, " %5s %5s %5s %9s %5s %4s %6s %7s", cells[0], cells[1], cells[2],
                      cells[3], cells[4], cells[5], cells[6], cells[7]);
    if (all->flash > 0) {
        cells_number(cells[0], sums->flash, 1024);
        buf_append_format(out, " %5s", cells[0]);
    }
    buf_append_text(out, "\n");
}

static double uses_of(const struct prefix_kind *kind)
{
    return kind->sums.reads + kind->sums.writes;
}

static bool is_busy(const struct prefix_list *list, const struct prefix_kind *kind)
{
    size_t busier = 0;
    for (size_t i = 0; i < prefix_list_count(list) && busier < ROWS_EACH; i++) {
        const struct prefix_kind *other = prefix_list_at(list, i);
        busier +=
            uses_of(other) > uses_of(kind) || (uses_of(other) == uses_of(kind) && other < kind);
    }
    return uses_of(kind) > 0 && busier < ROWS_EACH;
}

void render_prefixes(struct buf *out, const struct prefix_list *list, struct look look)
{
    struct prefix_sums all = {0};
    struct prefix_sums others = {0};
    bool has_others = false;
    char keys[CELL_SIZE];
    char period[CELL_SIZE];
    if (prefix_list_count(list) == 0) {
        buf_append_text(out, list->inside.size == 0
                                 ? "The samples have no key.\n"
                                 : "The samples have no key with this prefix.\n");
        return;
    }
    for (size_t i = 0; i < prefix_list_count(list); i++) {
        prefix_sums_add(&all, &prefix_list_at(list, i)->sums);
    }
    buf_append_format(out, "%-*s  keys bytes share no expiry reads hits writes evicted%s\n",
                      (int)name_width(&all), "prefix", all.flash > 0 ? " flash" : "");
    for (size_t i = 0; i < prefix_list_count(list); i++) {
        const struct prefix_kind *kind = prefix_list_at(list, i);
        if (kind->name.size > 0 && (i < ROWS_EACH || is_busy(list, kind))) {
            render_row(out, prefix_name_bytes(&kind->name), &kind->sums, &all, look);
        } else {
            prefix_sums_add(&others, &kind->sums);
            has_others = true;
        }
    }
    if (has_others) {
        render_row(out, BYTES_LITERAL("(all others)"), &others, &all, look);
    }
    cells_number(keys, list->sampled_keys, 1000);
    cells_duration(period, list->period_ms / 1000);
    buf_append_format(
        out,
        "\nThese are estimates from samples of %s keys and of the last "
        "%s.\nBytes are those of one copy. `prefixes PREFIX` looks inside a prefix.\n",
        keys, period);
    if (list->inside.size > 0 && all.reads + all.writes == 0) {
        buf_append_text(out,
                        "Reads and writes are not counted for a prefix that reaches into an id.\n");
    }
}

static json_t *whole_json(double number)
{
    return json_integer(number < 0x1p62 ? llround(number) : INT64_MAX);
}

static json_t *ratio_json(double part, double whole)
{
    return whole > 0 ? json_real(round(1e4 * part / whole) / 1e4) : json_null();
}

/* As json_parts_text, for a name that may have a zero byte. */
static json_t *name_json(const struct prefix_name *name)
{
    json_t *string = json_stringn(name->text, name->size);
    if (string == NULL) {
        struct buf shown = {0};
        (void)cells_name(&shown, prefix_name_bytes(name), (struct look){0});
        string = shown.failed ? NULL : json_stringn(buf_head(&shown), buf_size(&shown));
        buf_deinit(&shown);
    }
    return string;
}

json_t *render_prefixes_json(const struct prefix_list *list)
{
    json_t *kinds = json_array();
    for (size_t i = 0; i < prefix_list_count(list); i++) {
        const struct prefix_kind *kind = prefix_list_at(list, i);
        const struct prefix_sums *sums = &kind->sums;
        kinds = json_parts_append(
            kinds,
            json_pack("{so so so so* so so so so so}", "prefix", name_json(&kind->name), "keys",
                      whole_json(sums->keys), "bytes", whole_json(sums->bytes), "flash_bytes",
                      sums->flash > 0 ? whole_json(sums->flash) : NULL, "share_without_expiry",
                      ratio_json(sums->lasting, sums->keys), "reads", whole_json(sums->reads),
                      "hit_ratio", ratio_json(sums->hits, sums->reads), "writes",
                      whole_json(sums->writes), "evictions", whole_json(sums->evictions)));
    }
    return json_pack("{sb so so so}", "estimated", true, "sampled_keys",
                     whole_json(list->sampled_keys), "period_ms", whole_json(list->period_ms),
                     "prefixes", kinds);
}

/* ---- the curve ---- */

void render_curve(struct buf *out, const struct curve *curve, struct look look)
{
    char cell[CELL_SIZE];
    if (curve_is_known(curve)) {
        buf_append_text(out, "--memory        hit ratio\n");
    }
    for (size_t i = 0; curve_is_known(curve) && i < curve->point_count; i++) {
        const struct curve_point *point = &curve->points[i];
        const double ratio = curve_hit_ratio(curve, point);
        cells_number(cell, curve_memory(curve, point), 1024);
        buf_append_format(out, "%8s x%-5g ", cell, point->factor);
        if (point->is_too_small) {
            buf_append_text(out, "     - the kept keys would not fit: writes would fail\n");
            continue;
        }
        buf_append_format(out, "%5.1f%% ", 100 * ratio);
        cells_bar(out, ratio, BAR_WIDTH, true, look);
        buf_append_text(out, point->factor == 1 ? " today\n" : "\n");
    }
    buf_append_text(out, curve_is_known(curve) ? "\n" : "");
    curve_write_summary(out, curve);
    buf_append_text(out, "\n");
    if (curve_is_known(curve)) {
        cells_number(cell, curve->reads, 1000);
        buf_append_format(
            out,
            "This is an estimate for about the last %s reads, from a sample of "
            "the keys.\n%s",
            cell,
            curve->memories_differ ? "The nodes differ in --memory: this is the mean.\n" : "");
    }
}

json_t *render_curve_json(const struct curve *curve)
{
    struct buf summary = {0};
    json_t *points = json_array();
    for (size_t i = 0; curve_is_known(curve) && i < curve->point_count; i++) {
        const struct curve_point *point = &curve->points[i];
        const bool fits = !point->is_too_small;
        points = json_parts_append(
            points, json_pack("{so sf sb so}", "memory", whole_json(curve_memory(curve, point)),
                              "factor", point->factor, "fits", fits, "hit_ratio",
                              fits ? ratio_json(curve_hit_ratio(curve, point), 1) : json_null()));
    }
    curve_write_summary(&summary, curve);
    json_t *json =
        json_pack("{sb so so so}", "estimated", true, "reads", whole_json(curve->reads), "summary",
                  summary.failed ? NULL : json_stringn(buf_head(&summary), buf_size(&summary)),
                  "points", points);
    buf_deinit(&summary);
    return json;
}
