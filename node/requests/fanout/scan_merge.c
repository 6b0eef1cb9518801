#include "node/requests/fanout/scan_merge.h"

#include "node/commands/shared/scan_options.h"
#include "node/requests/fanout/scan_cursor.h"
#include "node/resp/element.h"

#define PAGES_BEFORE_GROWTH 8
#define COUNT_AT 3 /* index of the count in torc.scan */

static struct bytes int64_text(char out[NUMBER_INT64_SIZE], int64_t value)
{
    return (struct bytes){out, format_int64(out, value)};
}

bool scan_request_build(struct scan_request *request, const struct command_table *commands,
                        const struct key_groups *groups, const struct execution *scan,
                        struct execution *out, struct reply_writer *writer)
{
    struct call call = {.argv = scan->argv, .argc = scan->argc, .reply = writer};
    struct scan_options options;
    uint64_t cursor = 0;
    if (!scan_cursor_parse(&call, 1, &cursor) || !scan_options_parse(&call, 2, &options)) {
        return false;
    }
    struct scan_position from = scan_cursor_resume(cursor, groups);
    if (from.slot == SLOT_COUNT) {
        from = (struct scan_position){0, SLOT_COUNT - 1};
    }
    size_t argc = 0;
    request->argv[argc++] = BYTES_LITERAL("torc.scan");
    request->argv[argc++] = int64_text(request->slot, from.slot);
    request->argv[argc++] = int64_text(request->place, (int64_t)from.place);
    request->argv[argc++] = int64_text(request->count, (int64_t)options.count);
    if (options.has_pattern) {
        request->argv[argc++] = BYTES_LITERAL("MATCH");
        request->argv[argc++] = options.pattern;
    }
    if (options.has_type) {
        request->argv[argc++] = BYTES_LITERAL("TYPE");
        request->argv[argc++] = options.type;
    }
    request->page_size = options.count;
    *out = *scan;
    /* out->command is only for the nodes. The client's own command says how to combine the
     * replies. */
    out->command = command_find(commands, request->argv[0]);
    out->argv = request->argv;
    out->argc = argc;
    return true;
}

void scan_request_grow(struct scan_request *request, unsigned earlier_pages, size_t node_count)
{
    const size_t count = request->page_size;
    size_t size = count;
    for (unsigned page = PAGES_BEFORE_GROWTH; page <= earlier_pages && size < SCAN_PAGE_SIZE;
         page++) {
        size += (size + 1) / 2;
        request->page_size = size < SCAN_PAGE_SIZE ? size : SCAN_PAGE_SIZE;
    }
    const size_t share = scan_page_share(request->page_size, node_count);
    if (share > count) {
        request->argv[COUNT_AT] = int64_text(request->count, (int64_t)share);
    }
}

/* The keys that one node has returned from one slot. */
struct run {
    struct scan_position reached; /* by that node */
    uint32_t slot;
    size_t count;
    struct bytes bulks; /* borrowed from the node's reply */
};

struct runs {
    const struct run *items;
    size_t count;
};

/* Removes the first line from *rest. False unless it has this type, and a number from 0 to
 * `max`. */
static bool take_number(struct bytes *rest, char type, int64_t max, uint64_t *out)
{
    const bool has_type = rest->size > 0 && rest->data[0] == type;
    const int64_t number = element_number(*rest, rest);
    *out = (uint64_t)number;
    return has_type && rest->data != NULL && number >= 0 && number <= max;
}

static bool take_run(struct bytes *rest, struct run *run)
{
    uint64_t slot, count;
    if (!take_number(rest, ':', SLOT_COUNT - 1, &slot) ||
        !take_number(rest, '*', INT64_MAX, &count)) {
        return false;
    }
    const struct bytes bulks = *rest;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t size;
        if (!take_number(rest, '$', INT64_MAX, &size) || size + 2 > rest->size) {
            return false;
        }
        *rest = bytes_after(*rest, size + 2);
    }
    run->slot = (uint32_t)slot;
    run->count = count;
    run->bulks = (struct bytes){bulks.data, bulks.size - rest->size};
    return true;
}

/* Appends a struct run for each slot of a node's reply, and sets *reached. False if the reply does
 * not have the agreed format. */
static bool read_part(struct bytes rest, struct buf *runs, struct scan_position *reached)
{
    uint64_t elements, slot;
    if (!take_number(&rest, '*', INT64_MAX, &elements) || elements < 2 || elements % 2 != 0 ||
        !take_number(&rest, ':', SLOT_COUNT, &slot) ||
        !take_number(&rest, ':', INT64_MAX, &reached->place)) {
        return false;
    }
    reached->slot = (uint32_t)slot;
    for (uint64_t i = 2; i < elements; i += 2) {
        struct run run = {.reached = *reached};
        if (!take_run(&rest, &run)) {
            return false;
        }
        buf_append(runs, &run, sizeof(run));
    }
    return scan_position_is_valid(*reached);
}

/* True if the keys of the run come before the position where the scan continues. */
static bool is_before(const struct run *run, struct scan_position end)
{
    return scan_position_compare(run->reached, end) == 0 || run->slot < end.slot;
}

static size_t count_keys_before(struct runs runs, struct scan_position end)
{
    size_t keys = 0;
    for (size_t i = 0; i < runs.count; i++) {
        keys += is_before(&runs.items[i], end) ? runs.items[i].count : 0;
    }
    return keys;
}

static struct scan_position earlier(struct scan_position a, struct scan_position b)
{
    return scan_position_compare(a, b) < 0 ? a : b;
}

/* Where the scan continues: at `least`, unless the page is too large. That is cut between two
 * slots. */
static struct scan_position page_end(struct runs runs, struct scan_position least, size_t page_size)
{
    if (page_size == 0 || count_keys_before(runs, least) <= page_size) {
        return least;
    }
    struct scan_position end = {0, 0};
    for (uint32_t step = SLOT_COUNT; step > 0; step /= 2) { /* a binary search */
        const struct scan_position next = {0, end.slot + step};
        if (next.slot <= least.slot && count_keys_before(runs, next) <= page_size) {
            end = next;
        }
    }
    end.slot += count_keys_before(runs, end) == 0; /* or the scan would stand still */
    return earlier(least, end);
}

static void write_page(const struct key_groups *groups, struct runs runs, struct scan_position end,
                       struct reply_writer *writer)
{
    char cursor[NUMBER_INT64_SIZE];
    reply_array(writer, 2);
    reply_bulk(writer, int64_text(cursor, (int64_t)scan_cursor_give(end, groups)));
    reply_array(writer, count_keys_before(runs, end));
    for (size_t i = 0; i < runs.count; i++) {
        const struct run *run = &runs.items[i];
        if (is_before(run, end)) {
            buf_append(writer->out, run->bulks.data, run->bulks.size);
        }
    }
}

void scan_merge(const struct key_groups *groups, size_t page_size, const struct buf *parts,
                size_t part_count, struct reply_writer *writer)
{
    if (part_count == 0) {
        reply_error(writer, "CLUSTERDOWN no node is up");
        return;
    }
    struct buf list = {0};
    struct scan_position least = SCAN_END;
    bool valid = true;
    for (size_t i = 0; valid && i < part_count; i++) {
        struct scan_position reached = SCAN_END;
        valid = read_part(buf_bytes(&parts[i]), &list, &reached);
        least = earlier(least, reached);
    }
    if (!valid) {
        reply_error(writer, "ERR the nodes' answers to SCAN could not be put together");
    } else if (list.failed) {
        reply_error(writer, "ERR out of memory");
    } else {
        const struct runs runs = {(const struct run *)(const void *)buf_head(&list),
                                  buf_size(&list) / sizeof(struct run)};
        write_page(groups, runs, page_end(runs, least, page_size), writer);
    }
    buf_deinit(&list);
}
