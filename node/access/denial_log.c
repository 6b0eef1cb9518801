#include "node/access/denial_log.h"

#include "base/linked_list.h"

#include <stdlib.h>

#define MERGE_MS 60000
#define MERGE_DEPTH 10 /* entries that are compared with a new event */
#define TEXT_SIZE_MAX 1024

struct denial_entry {
    struct denial_entry *next, *previous;
    struct denial_event event; /* the last one; its texts are in `texts` */
    int64_t id, count;
    uint64_t created_ms;
    char texts[];
};

void denial_log_init(struct denial_log *log)
{
    *log = (struct denial_log){.first = NULL};
    pthread_mutex_init(&log->lock, NULL);
}

void denial_log_deinit(struct denial_log *log)
{
    denial_log_clear(log);
    pthread_mutex_destroy(&log->lock);
}

static void remove_locked(struct denial_log *log, struct denial_entry *entry)
{
    LIST_REMOVE(log->first, entry, next, previous);
    log->count--;
    free(entry);
}

void denial_log_clear(struct denial_log *log)
{
    pthread_mutex_lock(&log->lock);
    while (log->first != NULL) {
        remove_locked(log, log->first);
    }
    pthread_mutex_unlock(&log->lock);
}

static struct denial_entry *create_entry(struct denial_event event)
{
    struct bytes *const texts[] = {&event.object, &event.user, &event.client, NULL};
    size_t size = 0;
    for (size_t i = 0; texts[i] != NULL; i++) {
        texts[i]->size = texts[i]->size < TEXT_SIZE_MAX ? texts[i]->size : TEXT_SIZE_MAX;
        size += texts[i]->size;
    }
    struct denial_entry *entry = malloc(sizeof(*entry) + size);
    if (entry == NULL) {
        return NULL;
    }
    char *at = entry->texts;
    for (size_t i = 0; texts[i] != NULL; i++) {
        texts[i]->data = texts[i]->size == 0 ? at : memcpy(at, texts[i]->data, texts[i]->size);
        at += texts[i]->size;
    }
    entry->event = event;
    return entry;
}

static struct denial_entry *find_equal_locked(struct denial_log *log,
                                              const struct denial_event *event)
{
    struct denial_entry *entry = LIST_LAST(log->first, previous);
    for (size_t i = 0; i < log->count && i < MERGE_DEPTH; i++, entry = entry->previous) {
        const struct denial_event *old = &entry->event;
        if (old->denial == event->denial && strcmp(old->context, event->context) == 0 &&
            old->now_ms + MERGE_MS > event->now_ms && bytes_equal(old->object, event->object) &&
            bytes_equal(old->user, event->user)) {
            return entry;
        }
    }
    return NULL;
}

void denial_log_add(struct denial_log *log, const struct denial_event *event, size_t count_max)
{
    atomic_fetch_add(&log->totals[event->denial], 1);
    struct denial_entry *entry = create_entry(*event);
    if (entry == NULL) {
        return;
    }
    pthread_mutex_lock(&log->lock);
    struct denial_entry *equal = find_equal_locked(log, &entry->event);
    entry->id = equal == NULL ? log->next_id++ : equal->id;
    entry->count = equal == NULL ? 1 : equal->count + 1;
    entry->created_ms = equal == NULL ? event->now_ms : equal->created_ms;
    if (equal != NULL) {
        remove_locked(log, equal);
    }
    LIST_APPEND(log->first, entry, next, previous);
    log->count++;
    while (log->count > count_max) {
        remove_locked(log, log->first);
    }
    pthread_mutex_unlock(&log->lock);
}

static void reply_entry(struct reply_writer *reply, const struct denial_entry *entry,
                        uint64_t now_ms)
{
    static const char *const reasons[] = {[DENIED_DATABASE] = "database",
                                          [DENIED_COMMAND] = "command",
                                          [DENIED_KEY] = "key",
                                          [DENIED_CHANNEL] = "channel",
                                          [DENIED_LOGIN] = "auth"};
    const struct denial_event *event = &entry->event;
    reply_map(reply, 10);
    reply_bulk_text(reply, "count");
    reply_integer(reply, entry->count);
    reply_bulk_text(reply, "reason");
    reply_bulk_text(reply, reasons[event->denial]);
    reply_bulk_text(reply, "context");
    reply_bulk_text(reply, event->context);
    reply_bulk_text(reply, "object");
    reply_bulk(reply, event->object);
    reply_bulk_text(reply, "username");
    reply_bulk(reply, event->user);
    reply_bulk_text(reply, "age-seconds");
    reply_double(reply, now_ms > event->now_ms ? (double)(now_ms - event->now_ms) / 1000 : 0);
    reply_bulk_text(reply, "client-info");
    reply_bulk(reply, event->client);
    reply_bulk_text(reply, "entry-id");
    reply_integer(reply, entry->id);
    reply_named_count(reply, "timestamp-created", entry->created_ms);
    reply_named_count(reply, "timestamp-last-updated", event->now_ms);
}

void denial_log_reply(struct denial_log *log, size_t count, struct reply_writer *reply,
                      uint64_t now_ms)
{
    pthread_mutex_lock(&log->lock);
    count = count < log->count ? count : log->count;
    reply_array(reply, count);
    const struct denial_entry *entry = LIST_LAST(log->first, previous);
    for (size_t i = 0; i < count; i++, entry = entry->previous) {
        reply_entry(reply, entry, now_ms);
    }
    pthread_mutex_unlock(&log->lock);
}
