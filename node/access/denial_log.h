/*
 * ACL LOG: the latest requests and logins that this node has refused. Equal ones within a minute
 * share an entry, as in Redis. Any thread; no other lock is taken under its lock.
 */
#ifndef TORC_NODE_ACCESS_DENIAL_LOG_H
#define TORC_NODE_ACCESS_DENIAL_LOG_H

#include "node/access/permit.h"
#include "node/resp/reply.h"

#include <pthread.h>

struct denial_entry;

struct denial_log {
    pthread_mutex_t lock;
    struct denial_entry *first; /* lock; the oldest */
    size_t count;               /* lock */
    int64_t next_id;            /* lock */
    _Atomic uint64_t totals[DENIED_LOGIN + 1];
};

/* The texts are copied, and long ones are cut. */
struct denial_event {
    enum denial denial;
    const char *context; /* "toplevel", "multi", "lua" or "http"; static */
    struct bytes object; /* the command, key or channel */
    struct bytes user;
    struct bytes client; /* as in CLIENT LIST */
    uint64_t now_ms;     /* wall clock */
};

void denial_log_init(struct denial_log *log);
void denial_log_deinit(struct denial_log *log);
void denial_log_add(struct denial_log *log, const struct denial_event *event, size_t count_max);
void denial_log_clear(struct denial_log *log);
/* Replies with at most `count` entries, the latest first. */
void denial_log_reply(struct denial_log *log, size_t count, struct reply_writer *reply,
                      uint64_t now_ms);

#endif
