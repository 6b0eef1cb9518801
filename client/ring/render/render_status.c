#include "client/ring/render/render.h"
#include "client/ring/render/render_groups.h"
#include "client/ring/render/render_pins.h"
#include "client/ring/shared/node_order.h"
#include "ring/diagnosis/zone_loss.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ZONE_WIDTH_MIN 4 /* "zone" */
#define BAR_WIDTH_MIN 4
#define BAR_WIDTH_MAX 24
#define NUMBER_WIDTH 5
#define LOST_ZONE_WIDTH 20

/* Each column with the blank before it: id; slots; keys, data, ops/s, lag. */
#define FIXED_WIDTH (NAMING_SHORT_ID_SIZE + 5 * (1 + NUMBER_WIDTH))

/* One row of the table, as text. */
struct row {
    struct short_id_text id;
    char address[CELL_SIZE];
    const char *zone;
    const char *state;
    char weight[CELL_SIZE];
};

/* Widths of the columns that give way to each other. A width of 0: there is no such column. */
struct columns {
    int address;
    int zone;
    int state;
    int weight;
    int bar;
};

static int width_of(const char *text)
{
    return (int)strlen(text);
}

static void widen(int *width, const char *text)
{
    *width = width_of(text) > *width ? width_of(text) : *width;
}

static void fill_row(struct row *row, const struct summary *summary, size_t index)
{
    const struct view_node *node = &summary->view->nodes[index];
    row->id = naming_short_id(&node->id);
    cells_address(row->address, summary->view, index);
    row->zone = node->zone[0] == '\0' ? "-" : node->zone;
    row->state = summary_state_name(summary, index);
    (void)snprintf(row->weight, sizeof(row->weight), "%.4g",
                   (double)node->weight_current / WEIGHT_UNIT);
}

/* Address, state and weight have what they need; the zone gives way to a short bar, and the bar has
 * what is left. */
static struct columns measure_columns(const struct summary *summary)
{
    const struct view *view = summary->view;
    struct columns columns = {
        .address = width_of("address"), .state = width_of("state"), .weight = width_of("w")};
    for (size_t i = 0; i < view->node_count; i++) {
        struct row row;
        fill_row(&row, summary, i);
        widen(&columns.address, row.address);
        widen(&columns.state, row.state);
        widen(&columns.weight, row.weight);
        if (view->nodes[i].zone[0] != '\0') {
            widen(&columns.zone, row.zone);
            widen(&columns.zone, "zone");
        }
    }
    const int room = RENDER_WIDTH - FIXED_WIDTH - (1 + columns.address) - (1 + columns.state) -
                     (1 + columns.weight);
    if (columns.zone > 0) {
        int zone_room = room - 1 - (1 + BAR_WIDTH_MIN);
        zone_room = zone_room < ZONE_WIDTH_MIN ? ZONE_WIDTH_MIN : zone_room;
        columns.zone = columns.zone < zone_room ? columns.zone : zone_room;
    }
    const int bar = room - (columns.zone > 0 ? 1 + columns.zone : 0) - 1;
    columns.bar = bar < BAR_WIDTH_MIN ? 0 : bar > BAR_WIDTH_MAX ? BAR_WIDTH_MAX : bar;
    return columns;
}

static_assert(FIXED_WIDTH + 1 + ADDRESS_WIDTH_MAX + 1 + 8 + 1 + 5 + 1 + ZONE_WIDTH_MIN <=
                  RENDER_WIDTH,
              "the widest address, state and weight leave room for a zone");

static void append_zone(struct buf *out, const char *zone, int width)
{
    if (width == 0) {
        return;
    }
    if (width_of(zone) > width) {
        buf_append_format(out, " %.*s~", width - 1, zone);
    } else {
        buf_append_format(out, " %-*s", width, zone);
    }
}

static const char *colour_of(const struct view_node *node, const char *state)
{
    return node->status == NODE_DOWN  ? COLOUR_RED
           : strcmp(state, "up") == 0 ? COLOUR_GREEN
                                      : COLOUR_YELLOW;
}

static void append_number(struct buf *out, uint64_t number, unsigned step)
{
    char text[CELL_SIZE] = "?";
    if (number != INFO_UNKNOWN) {
        cells_number(text, (double)number, step);
    }
    buf_append_format(out, " %*s", NUMBER_WIDTH, text);
}

static void render_node(struct buf *out, const struct summary *summary, size_t index,
                        const struct columns *columns, uint32_t most, struct look look)
{
    const struct view_node *node = &summary->view->nodes[index];
    const struct node_summary *counted = &summary->nodes[index];
    struct row row;
    fill_row(&row, summary, index);
    buf_append_format(out, "%s %-*s", row.id.text, columns->address, row.address);
    append_zone(out, row.zone, columns->zone);
    buf_append_format(out, " %s%-*s%s %*s %*u", cells_colour(look, colour_of(node, row.state)),
                      columns->state, row.state, cells_colour(look, COLOUR_NONE), columns->weight,
                      row.weight, NUMBER_WIDTH, counted->primaries);
    if (columns->bar > 0) {
        buf_append_text(out, " ");
        cells_bar(out, most == 0 ? 0 : (double)counted->primaries / most, (size_t)columns->bar,
                  false, look);
    }
    append_number(out, counted->info.keys, 1000);
    append_number(out, counted->info.memory_bytes, 1024);
    append_number(out, info_all_ops(&counted->info), 1000);
    append_number(out, counted->lag_bytes, 1024);
    buf_append_text(out, "\n");
}

/* The first columns of a line that is about all nodes. */
static void append_label(struct buf *out, const char *label, const struct columns *columns)
{
    const int width = NAMING_SHORT_ID_SIZE + 1 + columns->address +
                      (columns->zone > 0 ? 1 + columns->zone : 0) + 1 + columns->state + 1 +
                      columns->weight;
    buf_append_format(out, "%-*s", width, label);
}

static void append_bar_gap(struct buf *out, const struct columns *columns)
{
    if (columns->bar > 0) {
        buf_append_format(out, " %*s", columns->bar, "");
    }
}

static void append_excess(struct buf *out, double excess, bool known, struct look look)
{
    char text[CELL_SIZE] = "?";
    const bool high = known && excess > IMBALANCE_MAX;
    if (known) {
        cells_excess(text, excess);
    }
    buf_append_format(out, " %s%*s%s", high ? cells_colour(look, COLOUR_YELLOW) : "", NUMBER_WIDTH,
                      text, high ? cells_colour(look, COLOUR_NONE) : "");
}

static void render_totals(struct buf *out, const struct summary *summary,
                          const struct columns *columns, struct look look)
{
    append_label(out, "all", columns);
    buf_append_format(out, " %*u", NUMBER_WIDTH, summary->slots_served);
    append_bar_gap(out, columns);
    append_number(out, summary->keys, 1000);
    append_number(out, summary->memory_bytes, 1024);
    append_number(out, summary->ops_per_second, 1000);
    buf_append_text(out, "\n");
    append_label(out, "largest imbalance", columns);
    append_excess(out, summary->imbalance.slots, true, look);
    append_bar_gap(out, columns);
    append_excess(out, summary->imbalance.keys, true, look);
    append_excess(out, summary->imbalance.bytes, true, look);
    append_excess(out, summary->imbalance.ops, summary->ops_per_second != INFO_UNKNOWN, look);
    buf_append_text(out, "\nslots and keys count primaries, data counts all copies\n");
}

static void render_zones(struct buf *out, const struct summary *summary, struct look look)
{
    static const char *const outcomes[] = {[ZONE_STOPS] = "stops: no majority of voters",
                                           [ZONE_LOSES_KEYS] = "loses keys",
                                           [ZONE_STAYS_OFFLINE] = "has unserved slots already",
                                           [ZONE_REFUSES_WRITES] =
                                               "refuses writes: too few replicas",
                                           [ZONE_SURVIVES] = "survives"};
    const struct view *view = summary->view;
    struct zone_loss loss = {.zone = ""};
    for (bool is_first = true; zone_loss_next(summary, &loss); is_first = false) {
        if (is_first) {
            buf_append_format(out, "\n%s%-*s voters left  slots lost  the cluster%s\n",
                              cells_colour(look, COLOUR_BOLD), LOST_ZONE_WIDTH + 1,
                              "if this zone fails", cells_colour(look, COLOUR_NONE));
        }
        const bool survives = loss.outcome == ZONE_SURVIVES;
        append_zone(out, loss.zone, LOST_ZONE_WIDTH);
        buf_append_format(out, " %6zu of %zu  %10u  %s%s%s\n", loss.voters_left, view->voter_count,
                          loss.slots_lost,
                          cells_colour(look, survives ? COLOUR_GREEN : COLOUR_YELLOW),
                          outcomes[loss.outcome], cells_colour(look, COLOUR_NONE));
    }
}

/* A command is not wrapped, so that it can be copied. */
static void render_step(struct buf *out, const struct finding *finding, size_t indent)
{
    const struct bytes command = buf_bytes(&finding->command);
    char step[FINDING_STEP_SIZE + 1];
    (void)snprintf(step, sizeof(step), "%s%c", finding->step, command.size > 0 ? ':' : '.');
    buf_append_format(out, "%*s", (int)indent, "");
    cells_wrapped(out, bytes_of(step), indent);
    if (command.size > 0) {
        buf_append_format(out, "  %.*s\n", (int)command.size, command.data);
    }
}

void render_findings(struct buf *out, const struct findings *findings, bool of_notices,
                     struct look look)
{
    for (size_t i = 0; i < findings->count; i++) {
        const struct finding *finding = &findings->items[i];
        const bool has_command = buf_size(&finding->command) > 0;
        if ((finding->severity == SEVERITY_NOTICE) != of_notices) {
            continue;
        }
        const char *title = !of_notices ? "warning" : has_command ? "advice" : "note";
        const char *colour = finding->severity >= SEVERITY_CRITICAL ? COLOUR_RED
                             : of_notices                           ? COLOUR_BOLD
                                                                    : COLOUR_YELLOW;
        buf_append_format(out, "%s%s:%s ", cells_colour(look, colour), title,
                          cells_colour(look, COLOUR_NONE));
        cells_wrapped(out, bytes_of(finding->text), strlen(title) + 2);
        /* Findings with the same step share it. */
        if (has_command || i + 1 == findings->count || finding[1].kind != finding->kind ||
            strcmp(finding[1].step, finding->step) != 0) {
            render_step(out, finding, strlen(title) + 2);
        }
    }
}

static void render_persistence(struct buf *out, const struct summary *summary)
{
    char age[CELL_SIZE];
    char size[CELL_SIZE];
    cells_duration(age, (double)summary->persist_age_ms / 1000);
    cells_number(size, (double)summary->disk_bytes, 1024);
    buf_append_format(out, "persist %s, %s bytes on disk",
                      persist_mode_name((enum persist_mode)summary->view->persistence.mode), size);
    buf_append_format(out, summary->persist_age_ms == INFO_UNKNOWN ? "\n" : ", as of %s ago\n",
                      age);
}

static void render_flash(struct buf *out, const struct summary *summary)
{
    char used[CELL_SIZE];
    char size[CELL_SIZE];
    cells_number(used, (double)summary->flash_bytes, 1024);
    cells_number(size, (double)summary->flash_size, 1024);
    buf_append_format(out, "flash: %s bytes of values, in files of %s\n", used, size);
}

static void render_head(struct buf *out, const struct summary *summary, struct look look)
{
    const struct view *view = summary->view;
    size_t up = 0;
    size_t voters_up = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const bool is_up = view->nodes[i].status == NODE_UP && summary_runs(summary, i);
        up += is_up;
        voters_up += is_up && view_is_voter(view, &view->nodes[i].id);
    }
    buf_append_format(
        out, "cluster %s\nepoch %llu, copies %u, nodes %zu (%zu up), voters %zu (%zu up)\n",
        view->cluster_name, (unsigned long long)view->epoch, view_least_copies(view),
        view->node_count, up, view->voter_count, voters_up);
    if (persistence_is_on(&view->persistence)) {
        render_persistence(out, summary);
    }
    if (summary->flash_size > 0) {
        render_flash(out, summary);
    }
    if (view->copies_target != 0) {
        buf_append_format(out, "the number of copies is going from %u to %u\n", view->copies,
                          view->copies_target);
    }
    if (view->changing) {
        const struct change_progress *progress = &summary->progress;
        buf_append_format(out, "%sa change is %s: %u of %u slots have moved%s; follow it: watch\n",
                          cells_colour(look, COLOUR_YELLOW),
                          view->turned_back ? "being turned back" : "under way",
                          progress->slots_moved, progress->slots_total,
                          cells_colour(look, COLOUR_NONE));
    }
    if (summary->refill_slots > 0) {
        char duration[CELL_SIZE];
        cells_duration(duration, (double)summary->refill_seconds);
        buf_append_format(out, "refills: %llu slots to send",
                          (unsigned long long)summary->refill_slots);
        buf_append_format(out, summary->refill_seconds == 0 ? "\n" : ", about %s left\n", duration);
    }
}

void render_status(struct buf *out, const struct summary *summary,
                   const struct pin_contents *contents, struct look look)
{
    const struct view *view = summary->view;
    const struct columns columns = measure_columns(summary);
    uint32_t most = 0;
    size_t *order = node_order(view);
    if (order == NULL) {
        out->failed = true;
        return;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        most = summary->nodes[i].primaries > most ? summary->nodes[i].primaries : most;
    }
    render_findings(out, &summary->findings, false, look);
    buf_append_text(out, summary->findings.gravest > SEVERITY_NOTICE ? "\n" : "");
    render_head(out, summary, look);
    render_group_names(out, view, look);
    buf_append_format(out, "\n%s%-*s %-*s", cells_colour(look, COLOUR_BOLD), NAMING_SHORT_ID_SIZE,
                      "id", columns.address, "address");
    append_zone(out, "zone", columns.zone);
    buf_append_format(out, " %-*s %*s %*s", columns.state, "state", columns.weight, "w",
                      NUMBER_WIDTH, "slots");
    append_bar_gap(out, &columns);
    buf_append_format(out, " %*s %*s %*s %*s%s\n", NUMBER_WIDTH, "keys", NUMBER_WIDTH, "data",
                      NUMBER_WIDTH, "ops/s", NUMBER_WIDTH, "lag", cells_colour(look, COLOUR_NONE));
    for (size_t i = 0; i < view->node_count; i++) {
        render_node(out, summary, order[i], &columns, most, look);
    }
    free(order);
    render_totals(out, summary, &columns, look);
    render_zones(out, summary, look);
    render_pins(out, view, contents, look);
    const struct findings *findings = &summary->findings; /* notices rank last */
    if (findings->count > 0 && findings->items[findings->count - 1].severity == SEVERITY_NOTICE) {
        buf_append_text(out, "\n");
        render_findings(out, findings, true, look);
    }
}
