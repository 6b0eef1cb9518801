/*
 * Charges commands to their rate limits. All workers share a limit's bucket, so each worker takes
 * tokens for a batch of commands, and returns the rest at the end of its round. A worker that finds
 * a bucket empty first takes back what other workers hold. So a limit refuses no command while one
 * of its tokens is unused. Any thread; the time is an argument.
 */
#ifndef TORC_NODE_ACCESS_TOKEN_CACHE_H
#define TORC_NODE_ACCESS_TOKEN_CACHE_H

#include "base/limits.h"
#include "node/access/policy.h"
#include "node/os/spinlock.h"

#define TOKEN_CACHE_LIMITS 16 /* a worker that meets more in one round flushes its cache */

/* Zeroed = empty. */
struct token_caches {
    _Atomic uint64_t refused; /* commands, by all limits, up to the last flush */
    struct token_cache {
        char padding[CACHE_LINE];
        struct spinlock lock;            /* taken alone */
        _Atomic(struct policy *) policy; /* lock to write; retained; NULL = the cache is empty */
        size_t count;                    /* lock */
        struct cached_tokens {
            struct limit *limit; /* of `policy` */
            uint32_t tokens, refused;
        } items[TOKEN_CACHE_LIMITS]; /* lock */
    } by_worker[WORKERS_MAX];
};

struct token_charge {
    unsigned worker; /* the index of the calling worker */
    struct policy *policy;
    struct limit *own; /* of the user, in that policy; NULL = none */
    const struct invocation *request;
    uint64_t now_ns;
};

/* Takes a token from the user's limit, and from the limit of each prefix that matches a key of the
 * request. Returns NULL on success. Otherwise takes no token, returns an exhausted limit, and sets
 * *wait_ns. */
struct limit *token_caches_charge(struct token_caches *caches, const struct token_charge *charge,
                                  uint64_t *wait_ns);
/* Undoes a charge that has succeeded. */
void token_caches_refund(struct token_caches *caches, const struct token_charge *charge);
/* Returns unused tokens, and counts refusals. `workers`: their bits; UINT64_MAX = all. */
void token_caches_flush(struct token_caches *caches, uint64_t workers);

#endif
