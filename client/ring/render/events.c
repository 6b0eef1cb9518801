#include "client/ring/render/events.h"

#include "base/error.h"
#include "base/text.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIME_SIZE 40

void events_deinit(struct events *events)
{
    free(events->items);
    *events = (struct events){0};
}

static uint64_t take_number(struct bytes *line)
{
    uint64_t number;
    return text_parse_digits(text_take_until(line, ' '), &number) ? number : 0;
}

static void take_word(struct bytes *line, char out[EVENT_WORD_SIZE])
{
    const struct bytes word = text_take_until(line, ' ');
    (void)snprintf(out, EVENT_WORD_SIZE, "%.*s", (int)word.size, word.size == 0 ? "" : word.data);
}

int events_add(struct events *events, const struct view_node *node, struct bytes reply)
{
    size_t lines = 1;
    for (size_t i = 0; i < reply.size; i++) {
        lines += reply.data[i] == '\n';
    }
    struct event *items = realloc(events->items, (events->count + lines) * sizeof(*items));
    if (items == NULL) {
        return TORC_ENOMEM;
    }
    events->items = items;
    while (reply.size > 0) {
        struct bytes line = text_trim(text_take_line(&reply));
        if (!bytes_begin_with(text_take_until(&line, ':'), BYTES_LITERAL("event"))) {
            continue;
        }
        /* The reply has the newest event first. */
        struct event event = {.node = node, .order = SIZE_MAX - events->count};
        event.time_ms = take_number(&line);
        take_word(&line, event.kind);
        take_word(&line, event.level);
        event.after_epoch = take_number(&line);
        event.epoch = take_number(&line);
        event.text = line;
        if (line.size > 0) {
            items[events->count++] = event;
        }
    }
    return TORC_OK;
}

/* ---- merging ---- */

static int compare_times(const void *left, const void *right)
{
    const struct event *a = left;
    const struct event *b = right;
    if (a->time_ms != b->time_ms) {
        return a->time_ms < b->time_ms ? -1 : 1;
    }
    return (a->order > b->order) - (a->order < b->order);
}

static bool is_among(const struct event *event, const struct event *others, size_t count)
{
    for (size_t i = count; event->epoch != 0 && i-- > 0;) {
        if (event->after_epoch < others[i].epoch && others[i].after_epoch < event->epoch &&
            bytes_equal(event->text, others[i].text)) {
            return true;
        }
    }
    return false;
}

void events_merge(struct events *events)
{
    size_t kept = 0;
    if (events->count > 0) {
        qsort(events->items, events->count, sizeof(*events->items), compare_times);
    }
    for (size_t i = 0; i < events->count; i++) {
        if (!is_among(&events->items[i], events->items, kept)) {
            events->items[kept++] = events->items[i];
        }
    }
    events->count = kept;
}

/* ---- showing ---- */

/* "2026-01-31T12:00:00.123Z", as in the log. */
static void format_time(char out[TIME_SIZE], uint64_t time_ms)
{
    const time_t seconds = (time_t)(time_ms / 1000);
    struct tm utc = {0};
    (void)gmtime_r(&seconds, &utc);
    const size_t size = strftime(out, TIME_SIZE, "%Y-%m-%dT%H:%M:%S", &utc);
    (void)snprintf(out + size, TIME_SIZE - size, ".%03" PRIu64 "Z", time_ms % 1000);
}

void events_render(struct buf *out, const struct events *events, struct look look)
{
    char day[TIME_SIZE] = "";
    struct buf text = {0};
    for (size_t i = 0; i < events->count; i++) {
        const struct event *event = &events->items[i];
        char time[TIME_SIZE], title[CELL_SIZE];
        format_time(time, event->time_ms);
        if (strncmp(day, time, strlen("2026-01-31")) != 0) {
            memcpy(day, time, sizeof(day));
            buf_append_format(out, "%s%.10s (UTC)%s\n", cells_colour(look, COLOUR_BOLD), day,
                              cells_colour(look, COLOUR_NONE));
        }
        (void)snprintf(title, sizeof(title), "%.8s %7s", time + strlen("2026-01-31T"), event->kind);
        buf_reset(&text, SIZE_MAX);
        if (event->epoch == 0) {
            buf_append_format(&text, "at %s: ", naming_address(event->node).text);
        }
        buf_append(&text, event->text.data, event->text.size);
        const char *colour = strcmp(event->level, "error") == 0     ? COLOUR_RED
                             : strcmp(event->level, "warning") == 0 ? COLOUR_YELLOW
                                                                    : "";
        cells_titled_lines(out, &text, title, colour, look);
        out->failed = out->failed || text.failed;
    }
    buf_deinit(&text);
}

json_t *events_render_json(const struct events *events)
{
    json_t *list = json_array();
    for (size_t i = 0; i < events->count; i++) {
        const struct event *event = &events->items[i];
        char time[TIME_SIZE];
        format_time(time, event->time_ms);
        json_t *epoch = event->epoch == 0 ? json_null() : json_integer((json_int_t)event->epoch);
        json_t *item = json_pack("{s:s, s:s, s:s, s:o, s:s, s:s%}", "time", time, "event",
                                 event->kind, "level", event->level, "epoch", epoch, "node",
                                 naming_address(event->node).text, "message", event->text.data,
                                 event->text.size);
        if (json_array_append_new(list, item) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}
