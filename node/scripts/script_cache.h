/*
 * The script cache for EVALSHA, shared by all threads of a node. Scripts from SCRIPT LOAD stay. Of
 * scripts from EVAL only the most recently used stay, as in Redis 7.4. The total size is bounded
 * too: beyond it, the least recently used scripts are dropped. Clients no longer find a dropped
 * script, but the requests that have retained it do.
 *
 * Each worker has a *shelf* of stand-ins for the scripts that it has used since the cache last
 * changed. A stand-in has a reference count of its own, so using it writes nothing that is shared.
 * The LRU list only learns of a worker's first use of a script after each change.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_CACHE_H
#define TORC_NODE_SCRIPTS_SCRIPT_CACHE_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/scripts/sha1.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SCRIPT_NO_SHELF UINT_MAX /* for a thread that is no worker */

struct script_cache;

/* Whether a script can use only the keys that it declares: see scripts/confinement.h. */
enum script_reach { SCRIPT_NOT_ANALYSED, SCRIPT_CONFINED, SCRIPT_UNCONFINED };

enum script_standing {
    SCRIPT_DROPPED, /* it is freed with its last reference */
    SCRIPT_HIDDEN,  /* cached, but only for requests of peers */
    SCRIPT_PUBLIC,  /* clients find it too */
};

/* A cached script. Reference counted, so that its text stays valid while it is in use. */
struct known_script {
    struct bytes text;
    char sha[SHA1_TEXT_SIZE];
    struct known_script *original;    /* itself, unless it is a stand-in; then it is retained */
    _Atomic(enum script_reach) reach; /* only the original's counts */
    _Atomic uint64_t next_send_ms;    /* the same; see script_name_may_send_text */
    /* private to the cache */
    struct script_cache *cache;
    _Atomic unsigned references;
    _Atomic(enum script_standing) standing;
    bool loaded; /* by SCRIPT LOAD */
    struct known_script *next_in_bucket;
    struct known_script *newer, *older; /* the LRU list */
};

/* NULL if there is no memory. */
struct script_cache *script_cache_create(void);
void script_cache_destroy(struct script_cache *cache);

/* Adds the script, or notes that it was used. `loaded`: by SCRIPT LOAD. True if it is new to
 * clients. Without memory nothing happens. */
bool script_cache_add(struct script_cache *cache, struct bytes text, const char sha[SHA1_TEXT_SIZE],
                      bool loaded);
/* Adds a script that has come with a peer's request. Clients do not find it, because that request
 * may be older than a SCRIPT FLUSH. NULL without memory; otherwise release it. */
struct known_script *script_cache_add_hidden(struct script_cache *cache, struct bytes text,
                                             const char sha[SHA1_TEXT_SIZE]) TORC_MUST_USE;
/* Finds a public script by its SHA-1, ignoring case. NULL if there is none; else release it. */
struct known_script *script_cache_find(struct script_cache *cache, struct bytes sha) TORC_MUST_USE;
/* The same for a worker, which names its shelf by its index. Any thread may release the result. */
struct known_script *script_cache_find_shelved(struct script_cache *cache, unsigned worker,
                                               struct bytes sha) TORC_MUST_USE;
/* The same for a script of any standing. `worker` may be SCRIPT_NO_SHELF. */
struct known_script *script_cache_find_any(struct script_cache *cache, unsigned worker,
                                           const char sha[SHA1_TEXT_SIZE]) TORC_MUST_USE;
/* Empties the worker's shelf if the cache has changed, so that dropped scripts are freed. */
void script_cache_tidy_shelf(struct script_cache *cache, unsigned worker);
void script_cache_release(struct known_script *script);
void script_cache_clear(struct script_cache *cache);
/* The number of scripts, and the size of their texts. */
void script_cache_measure(struct script_cache *cache, size_t *count, size_t *bytes);

#endif
