/*
 * One call of torc_get_or_load, and its commands. They share one time limit, and the call can do
 * without them (engine/outage.h). Used by the calling thread, without any lock.
 */
#ifndef TORC_CLIENT_API_LOAD_REQUEST_H
#define TORC_CLIENT_API_LOAD_REQUEST_H

#include "client/engine/call.h"

#define TTL_TEXT_SIZE 24

struct load_request {
    struct torc *handle;
    struct bytes key;
    const struct torc_load_options *options;
    unsigned lease_ms;      /* 0 = it loads without a lease */
    uint64_t cache_ms;      /* for which the call may still wait for the cache */
    uint64_t began_tick;    /* see running_loads.h */
    unsigned awaited_count; /* other loads for which the call has waited */
    bool is_uncertain;      /* the last command of load_request_ask may be executed, unanswered */
};

/* Counts the time from since_ms until now as spent on the cache. */
void load_request_spend(struct load_request *request, uint64_t since_ms);
/* Runs calls within the time that is left for the cache. Returns the first error. */
int load_request_run(struct load_request *request, struct call **calls, size_t count);
/* The same for one command. The caller frees the reply. NULL after any failure. */
redisReply *load_request_ask(struct load_request *request, const struct bytes *argv, size_t argc);
/* True if the reply says that the server lacks the command or an option, or that the user may not
 * use it. NULL is allowed. */
bool load_request_is_unsupported(const redisReply *reply);

/* Shortens the time by up to a tenth, at random, so that keys loaded together do not expire
 * together. */
uint64_t load_request_jitter(const struct load_request *request, uint64_t ttl_ms);
/* Writes a time to live for the loaded value in milliseconds, 0 = for ever, and returns the text.
 */
struct bytes load_request_ttl(const struct load_request *request, char text[TTL_TEXT_SIZE]);

/* These two change the key only if it still holds `old`, whose data is NULL for an absent key. If
 * the server or the ACL allows no comparison of values, they replace a value regardless. Errors are
 * ignored, because the loaded value is good in any case. */
void load_request_store(struct load_request *request, struct bytes old, struct torc_value value);
void load_request_delete(struct load_request *request, struct bytes old);

#endif
