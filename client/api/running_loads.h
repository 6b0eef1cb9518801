/*
 * The loads that are running in a process, so that a key is loaded once even if many threads miss
 * it at the same time (torc_get_or_load). Has a lock of its own, which is not held during a load.
 *
 * A leased call must not get a row that was invalidated before the call began. *Ticks* of a counter
 * tell what came first. A call reads the counter when it begins. A loading thread raises it before
 * it asks a source: the cache, the loader, or the server for a confirmation of its lease. The
 * answer is *fresh* for the calls that have read a lower number, and only they may take it.
 *
 *      begun --> the loader runs --> published --> ended, perhaps with a confirmed lease
 */
#ifndef TORC_CLIENT_API_RUNNING_LOADS_H
#define TORC_CLIENT_API_RUNNING_LOADS_H

#include "client/api/load_request.h"
#include "client/engine/own_writes.h"

struct loads;

struct load {
    /* of the loading thread */
    struct torc *handle;
    struct loading_key loading; /* borrows the key from that thread */
    unsigned lease_ms;          /* 0 = it has no lease */

    /* under the lock of the loads */
    struct load *next;
    unsigned users;         /* the loading thread, and those that wait for it */
    unsigned awaited_count; /* loads of other processes for which it has waited ... */
    unsigned awaited_max;   /* ... and may wait, by the least patient of its users */
    uint64_t expires_ms;    /* of its lease; UINT64_MAX until the loader runs */
    bool is_published;
    bool has_ended;
    uint64_t fresh_tick;
    int result;
    struct torc_value value; /* owned */
};

/* NULL without memory. */
struct loads *loads_create(void);
/* No load may be running. NULL is allowed. */
void loads_destroy(struct loads *loads);
/* In the child of a fork: forgets the loads, which threads of the parent run. */
void loads_abandon(struct loads *loads);

/* The tick of a call that begins now. */
uint64_t loads_read_tick(const struct loads *loads);
/* The tick of an answer that is asked for next. */
uint64_t loads_raise_tick(struct loads *loads);
/* True if a load of the key may have ended after that tick, so the cache must be read again. */
bool loads_have_ended_since(const struct loads *loads, struct bytes key, uint64_t tick);

/* Takes the result of another thread's load of the key, or else begins a load. It waits for other
 * loads only if `waits`, and counts them in the request.
 * True: *out is a new load, which the caller ends; NULL without memory.
 * False: another thread has loaded, and *result and *value are set; or !waits, and one is loading.
 */
bool load_join_or_begin(struct load_request *request, bool waits, int *result,
                        struct torc_value *value, struct load **out);

/* For the loading thread. */

/* Another process holds the lease. `is_next`: it is not the holder of the last time. False: a user
 * of this load has waited for enough loads. */
bool load_may_wait(struct load *load, bool is_next);
/* The loader is about to run. Returns the tick of its result. */
uint64_t load_start_loader(struct load *load);
/* True if the handle has written the key since the load began. */
bool load_is_outdated(const struct load *load);
/* Hands a copy of the result to the waiting threads. They need not wait until it is stored. */
void load_publish(struct load *load, int result, struct torc_value value, uint64_t fresh_tick);
/* The lease was still held after that tick, so the result is fresh for more calls. */
void load_confirm(struct load *load, uint64_t fresh_tick);
/* Threads that still wait go on to another load. Frees this one. */
void load_end(struct load *load);

#endif
