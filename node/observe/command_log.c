#include "node/observe/command_log.h"

#include "base/linked_list.h"
#include "node/resp/element.h"

#include <stdlib.h>
#include <string.h>

#define ENTRY_FIELDS 6

struct command_log_entry {
    struct command_log_entry *next, *previous;
    size_t size;
    char text[];
};

void command_log_add(struct command_log *log, const struct logged_command *call)
{
    struct buf text = {0};
    struct reply_writer writer = {.out = &text, .protocol = 2};
    /* Ids grow even if the clock is set back: tools fetch the entries above the last id seen. */
    log->last_id = call->at_us > log->last_id ? call->at_us : log->last_id + 1;
    reply_array(&writer, ENTRY_FIELDS);
    reply_integer(&writer, (int64_t)log->last_id);
    reply_integer(&writer, (int64_t)(call->at_us / 1000000));
    reply_integer(&writer, (int64_t)call->amount);
    buf_append(&text, call->words.data, call->words.size);
    reply_bulk_text(&writer, call->address);
    reply_bulk_text(&writer, call->name);
    struct command_log_entry *entry = text.failed ? NULL : malloc(sizeof(*entry) + buf_size(&text));
    if (entry != NULL) {
        entry->size = buf_size(&text);
        memcpy(entry->text, buf_head(&text), entry->size);
        LIST_PREPEND(log->newest, entry, next, previous);
        log->count++;
        log->bytes += entry->size;
    }
    buf_deinit(&text);
}

void command_log_trim(struct command_log *log, uint64_t count)
{
    while (log->newest != NULL && (log->count > count || log->bytes > COMMAND_LOG_BYTES_MAX)) {
        struct command_log_entry *oldest = LIST_LAST(log->newest, previous);
        LIST_REMOVE(log->newest, oldest, next, previous);
        log->count--;
        log->bytes -= oldest->size;
        free(oldest);
    }
}

void command_log_write(const struct command_log *log, uint64_t count, struct buf *out)
{
    for (const struct command_log_entry *at = log->newest; at != NULL && count > 0; at = at->next) {
        buf_append(out, at->text, at->size);
        count--;
    }
}

struct sorted_entry {
    int64_t id;
    struct bytes text;
};

static int newest_first(const void *a, const void *b)
{
    const struct sorted_entry *left = a;
    const struct sorted_entry *right = b;
    return left->id > right->id ? -1 : left->id < right->id;
}

void command_log_merge(struct bytes entries, uint64_t count, struct reply_writer *reply)
{
    struct buf table = {0};
    for (size_t size = 0; entries.size > 0 && (size = element_size(entries)) > 0;) {
        struct sorted_entry entry = {.text = {entries.data, size}};
        struct bytes fields;
        element_number(entry.text, &fields);
        entry.id = element_number(fields, &fields);
        buf_append(&table, &entry, sizeof(entry));
        entries = bytes_after(entries, size);
    }
    struct sorted_entry *sorted = (void *)buf_head(&table);
    const size_t found = buf_size(&table) / sizeof(*sorted);
    if (found > 1) {
        qsort(sorted, found, sizeof(*sorted), newest_first);
    }
    if (table.failed) {
        reply_error(reply, "ERR out of memory");
    } else {
        reply_array(reply, found < count ? found : count);
        for (size_t i = 0; i < found && i < count; i++) {
            buf_append(reply->out, sorted[i].text.data, sorted[i].text.size);
        }
    }
    buf_deinit(&table);
}
