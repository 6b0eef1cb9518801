#include "node/requests/fanout/scan_merge.h"

#include "node/commands/shared/scan_options.h"
#include "node/requests/fanout/scan_cursor.h"

#include <hiredis/hiredis.h>
#include <stdlib.h>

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

static redisReply *read_part(const struct buf *part)
{
    redisReader *reader = redisReaderCreate();
    void *reply = NULL;
    if (reader != NULL) {
        if (redisReaderFeed(reader, buf_head(part), buf_size(part)) != REDIS_OK ||
            redisReaderGetReply(reader, &reply) != REDIS_OK) {
            reply = NULL;
        }
        redisReaderFree(reader);
    }
    return reply;
}

static bool in_range(const redisReply *reply, int64_t end)
{
    return reply->type == REDIS_REPLY_INTEGER && reply->integer >= 0 && reply->integer < end;
}

static bool keys_are_valid(const redisReply *keys)
{
    if (keys->type != REDIS_REPLY_ARRAY) {
        return false;
    }
    for (size_t i = 0; i < keys->elements; i++) {
        if (keys->element[i]->type != REDIS_REPLY_STRING) {
            return false;
        }
    }
    return true;
}

static struct scan_position part_position(const redisReply *part)
{
    return (struct scan_position){(uint64_t)part->element[1]->integer,
                                  (uint32_t)part->element[0]->integer};
}

/* True if the reply has the agreed format. */
static bool part_is_valid(const redisReply *part)
{
    if (part == NULL || part->type != REDIS_REPLY_ARRAY || part->elements < 2 ||
        part->elements % 2 != 0 || !in_range(part->element[0], SLOT_COUNT + 1) ||
        !in_range(part->element[1], INT64_MAX) || !scan_position_is_valid(part_position(part))) {
        return false;
    }
    for (size_t i = 2; i < part->elements; i += 2) {
        if (!in_range(part->element[i], SLOT_COUNT) || !keys_are_valid(part->element[i + 1])) {
            return false;
        }
    }
    return true;
}

/* True if the keys that this part has for this slot come before the position where the scan
 * continues. */
static bool slot_counts(const redisReply *part, size_t index, struct scan_position least)
{
    return scan_position_compare(part_position(part), least) == 0 ||
           part->element[index]->integer < (int64_t)least.slot;
}

static size_t count_keys_before(redisReply *const *parts, size_t part_count,
                                struct scan_position end)
{
    size_t keys = 0;
    for (size_t i = 0; i < part_count; i++) {
        for (size_t j = 2; j < parts[i]->elements; j += 2) {
            keys += slot_counts(parts[i], j, end) ? parts[i]->element[j + 1]->elements : 0;
        }
    }
    return keys;
}

static struct scan_position earlier(struct scan_position a, struct scan_position b)
{
    return scan_position_compare(a, b) < 0 ? a : b;
}

/* Where the scan continues. A page that is too large is cut between two slots. */
static struct scan_position page_end(redisReply *const *parts, size_t part_count, size_t page_size)
{
    struct scan_position least = SCAN_END;
    for (size_t i = 0; i < part_count; i++) {
        least = earlier(least, part_position(parts[i]));
    }
    if (page_size == 0 || count_keys_before(parts, part_count, least) <= page_size) {
        return least;
    }
    struct scan_position end = {0, 0};
    for (uint32_t step = SLOT_COUNT; step > 0; step /= 2) { /* a binary search */
        const struct scan_position next = {0, end.slot + step};
        if (next.slot <= least.slot && count_keys_before(parts, part_count, next) <= page_size) {
            end = next;
        }
    }
    end.slot += count_keys_before(parts, part_count, end) == 0; /* or the scan would stand still */
    return earlier(least, end);
}

static void write_merged(const struct key_groups *groups, redisReply *const *parts,
                         size_t part_count, struct scan_position least, struct reply_writer *writer)
{
    char cursor[NUMBER_INT64_SIZE];
    reply_array(writer, 2);
    reply_bulk(writer, int64_text(cursor, (int64_t)scan_cursor_give(least, groups)));
    reply_array(writer, count_keys_before(parts, part_count, least));
    for (size_t i = 0; i < part_count; i++) {
        for (size_t j = 2; j < parts[i]->elements; j += 2) {
            const redisReply *list = parts[i]->element[j + 1];
            for (size_t k = 0; slot_counts(parts[i], j, least) && k < list->elements; k++) {
                reply_bulk(writer, (struct bytes){list->element[k]->str, list->element[k]->len});
            }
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
    redisReply **replies = calloc(part_count, sizeof(redisReply *));
    bool valid = replies != NULL;
    for (size_t i = 0; valid && i < part_count; i++) {
        replies[i] = read_part(&parts[i]);
        valid = part_is_valid(replies[i]);
    }
    if (valid) {
        write_merged(groups, replies, part_count, page_end(replies, part_count, page_size), writer);
    } else {
        reply_error(writer, replies == NULL
                                ? "ERR out of memory"
                                : "ERR the nodes' answers to SCAN could not be put together");
    }
    for (size_t i = 0; replies != NULL && i < part_count; i++) {
        freeReplyObject(replies[i]);
    }
    free(replies);
}
