#include "node/scripts/script_cache.h"

#include "base/limits.h"
#include "node/store/store.h"

#include <assert.h>
#include <pthread.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#define BUCKETS 1024
#define SHELF_BUCKETS 32

/* Only its worker touches it. */
struct shelf {
    alignas(CACHE_LINE) uint64_t changes; /* of the cache, when the shelf was last emptied */
    struct known_script *buckets[SHELF_BUCKETS];
};

struct script_cache {
    _Atomic uint64_t changes; /* counts the scripts that were added or dropped; lock to write */
    struct shelf shelves[WORKERS_MAX];

    pthread_mutex_t lock;
    struct known_script
        *buckets[BUCKETS]; /* also has the dropped scripts that are still retained */
    struct known_script *newest, *oldest;
    size_t count, eval_count, bytes; /* eval_count: scripts not loaded by SCRIPT LOAD */
};

struct script_cache *script_cache_create(void)
{
    struct script_cache *cache = aligned_alloc(CACHE_LINE, sizeof(*cache));
    if (cache != NULL) {
        memset(cache, 0, sizeof(*cache));
        pthread_mutex_init(&cache->lock, NULL);
    }
    return cache;
}

void script_cache_destroy(struct script_cache *cache)
{
    if (cache != NULL) {
        script_cache_clear(cache);
        for (unsigned worker = 0; worker < WORKERS_MAX; worker++) {
            script_cache_tidy_shelf(cache, worker);
        }
        pthread_mutex_destroy(&cache->lock);
        free(cache);
    }
}

static int digit_of(char c)
{
    return c >= '0' && c <= '9' ? c - '0' : (c | 32) - 'a' + 10;
}

/* `sha` need not be valid: any bucket will do, since the caller compares it afterwards. */
static unsigned hash_of(const char *sha)
{
    return (unsigned)digit_of(sha[0]) << 8 | (unsigned)digit_of(sha[1]) << 4 |
           (unsigned)digit_of(sha[2]);
}

/* Lock held. */
static struct known_script **bucket_of(struct script_cache *cache, const char *sha)
{
    return &cache->buckets[hash_of(sha) % BUCKETS];
}

/* `script` is the first of a bucket. */
static struct known_script *find(struct known_script *script, const char *sha)
{
    while (script != NULL && memcmp(script->sha, sha, SHA1_TEXT_SIZE) != 0 && /* the usual case */
           strncasecmp(script->sha, sha, SHA1_TEXT_SIZE) != 0) {
        script = script->next_in_bucket;
    }
    return script;
}

/* Removes a script from the LRU list. Lock held. */
static void unlink_use(struct script_cache *cache, struct known_script *script)
{
    *(script->newer == NULL ? &cache->newest : &script->newer->older) = script->older;
    *(script->older == NULL ? &cache->oldest : &script->older->newer) = script->newer;
}

static void link_newest(struct script_cache *cache, struct known_script *script)
{
    script->newer = NULL;
    script->older = cache->newest;
    *(cache->newest == NULL ? &cache->oldest : &cache->newest->newer) = script;
    cache->newest = script;
}

/* For an original. */
static void release_locked(struct script_cache *cache, struct known_script *script)
{
    if (atomic_fetch_sub(&script->references, 1) > 1) {
        return;
    }
    struct known_script **at = bucket_of(cache, script->sha);
    while (*at != script) {
        at = &(*at)->next_in_bucket;
    }
    *at = script->next_in_bucket;
    free(script);
}

void script_cache_release(struct known_script *script)
{
    struct known_script *original = script->original;
    if (script != original) {
        if (atomic_fetch_sub(&script->references, 1) > 1) {
            return;
        }
        free(script);
    }
    struct script_cache *cache = original->cache;
    pthread_mutex_lock(&cache->lock);
    release_locked(cache, original);
    pthread_mutex_unlock(&cache->lock);
}

/* Lock held. */
static void drop(struct script_cache *cache, struct known_script *script)
{
    unlink_use(cache, script);
    atomic_store(&script->standing, SCRIPT_DROPPED);
    atomic_fetch_add(&cache->changes, 1);
    cache->count--;
    cache->eval_count -= !script->loaded;
    cache->bytes -= script->text.size;
    release_locked(cache, script);
}

/* Drops the least recently used script, preferring those that came from EVAL. Lock held. */
static void drop_oldest(struct script_cache *cache)
{
    struct known_script *script = cache->oldest;
    while (cache->eval_count > 0 && script->loaded) {
        script = script->newer;
    }
    drop(cache, script);
}

static void trim_locked(struct script_cache *cache)
{
    while (cache->eval_count > SCRIPTS_OF_EVAL_MAX ||
           (cache->bytes > SCRIPT_CACHE_BYTES_MAX && cache->count > 1)) {
        drop_oldest(cache);
    }
}

/* Creates a dropped script without references. NULL without memory. */
static struct known_script *create_locked(struct script_cache *cache, struct bytes text,
                                          const char sha[SHA1_TEXT_SIZE])
{
    struct known_script *script = malloc(sizeof(*script) + text.size);
    if (script == NULL) {
        return NULL;
    }
    char *copy = (char *)(script + 1);
    struct known_script **bucket = bucket_of(cache, sha);
    memcpy(copy, text.data, text.size);
    *script = (struct known_script){.text = {copy, text.size},
                                    .original = script,
                                    .cache = cache,
                                    .standing = SCRIPT_DROPPED,
                                    .next_in_bucket = *bucket};
    memcpy(script->sha, sha, SHA1_TEXT_SIZE);
    *bucket = script;
    return script;
}

/* Makes the script the newest in the cache, and at least hidden. NULL without memory. */
static struct known_script *add_locked(struct script_cache *cache, struct bytes text,
                                       const char sha[SHA1_TEXT_SIZE], bool loaded)
{
    struct known_script *script = find(*bucket_of(cache, sha), sha);
    if (script == NULL && (script = create_locked(cache, text, sha)) == NULL) {
        return NULL;
    }
    if (atomic_load(&script->standing) == SCRIPT_DROPPED) {
        atomic_store(&script->standing, SCRIPT_HIDDEN);
        atomic_fetch_add(&script->references, 1);
        atomic_fetch_add(&cache->changes, 1);
        script->loaded = loaded;
        cache->count++;
        cache->eval_count += !loaded;
        cache->bytes += script->text.size;
    } else {
        unlink_use(cache, script);
        cache->eval_count -= loaded && !script->loaded;
        script->loaded = script->loaded || loaded;
    }
    link_newest(cache, script);
    return script;
}

bool script_cache_add(struct script_cache *cache, struct bytes text, const char sha[SHA1_TEXT_SIZE],
                      bool loaded)
{
    pthread_mutex_lock(&cache->lock);
    struct known_script *script = add_locked(cache, text, sha, loaded);
    const bool is_new =
        script != NULL && atomic_exchange(&script->standing, SCRIPT_PUBLIC) != SCRIPT_PUBLIC;
    trim_locked(cache);
    pthread_mutex_unlock(&cache->lock);
    return is_new;
}

struct known_script *script_cache_add_hidden(struct script_cache *cache, struct bytes text,
                                             const char sha[SHA1_TEXT_SIZE])
{
    pthread_mutex_lock(&cache->lock);
    /* It counts as loaded, because the peer may use more scripts than SCRIPTS_OF_EVAL_MAX. */
    struct known_script *script = add_locked(cache, text, sha, true);
    if (script != NULL) {
        atomic_fetch_add(&script->references, 1);
    }
    trim_locked(cache);
    pthread_mutex_unlock(&cache->lock);
    return script;
}

static struct known_script *find_original(struct script_cache *cache, const char *sha)
{
    pthread_mutex_lock(&cache->lock);
    struct known_script *script = find(*bucket_of(cache, sha), sha);
    if (script != NULL) {
        atomic_fetch_add(&script->references, 1);
        if (script != cache->newest && atomic_load(&script->standing) != SCRIPT_DROPPED) {
            unlink_use(cache, script);
            link_newest(cache, script);
        }
    }
    pthread_mutex_unlock(&cache->lock);
    return script;
}

void script_cache_tidy_shelf(struct script_cache *cache, unsigned worker)
{
    assert(worker < WORKERS_MAX);
    struct shelf *shelf = &cache->shelves[worker];
    const uint64_t changes = atomic_load(&cache->changes);
    if (TORC_LIKELY(shelf->changes == changes)) {
        return;
    }
    shelf->changes = changes;
    for (size_t i = 0; i < SHELF_BUCKETS; i++) {
        while (shelf->buckets[i] != NULL) {
            struct known_script *stand_in = shelf->buckets[i];
            shelf->buckets[i] = stand_in->next_in_bucket;
            script_cache_release(stand_in);
        }
    }
}

struct known_script *script_cache_find_any(struct script_cache *cache, unsigned worker,
                                           const char sha[SHA1_TEXT_SIZE])
{
    if (worker == SCRIPT_NO_SHELF) {
        return find_original(cache, sha);
    }
    script_cache_tidy_shelf(cache, worker);
    struct known_script **bucket = &cache->shelves[worker].buckets[hash_of(sha) % SHELF_BUCKETS];
    struct known_script *stand_in = find(*bucket, sha);
    if (stand_in == NULL) {
        struct known_script *original = find_original(cache, sha);
        /* Whole cache lines, or two workers' stand-ins may share one. */
        const size_t size = (sizeof(*stand_in) + CACHE_LINE - 1) / CACHE_LINE * CACHE_LINE;
        if (original == NULL || atomic_load(&original->standing) == SCRIPT_DROPPED ||
            (stand_in = aligned_alloc(CACHE_LINE, size)) == NULL) {
            return original;
        }
        *stand_in = (struct known_script){.text = original->text,
                                          .original = original,
                                          .references = 1,
                                          .next_in_bucket = *bucket};
        memcpy(stand_in->sha, original->sha, SHA1_TEXT_SIZE);
        *bucket = stand_in;
    }
    atomic_fetch_add(&stand_in->references, 1);
    return stand_in;
}

struct known_script *script_cache_find_shelved(struct script_cache *cache, unsigned worker,
                                               struct bytes sha)
{
    struct known_script *script =
        sha.size == SHA1_TEXT_SIZE ? script_cache_find_any(cache, worker, sha.data) : NULL;
    if (script != NULL && atomic_load(&script->original->standing) != SCRIPT_PUBLIC) {
        script_cache_release(script);
        return NULL;
    }
    return script;
}

struct known_script *script_cache_find(struct script_cache *cache, struct bytes sha)
{
    return script_cache_find_shelved(cache, SCRIPT_NO_SHELF, sha);
}

void script_cache_clear(struct script_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    while (cache->newest != NULL) {
        drop(cache, cache->newest);
    }
    pthread_mutex_unlock(&cache->lock);
}

void script_cache_measure(struct script_cache *cache, size_t *count, size_t *bytes)
{
    pthread_mutex_lock(&cache->lock);
    *count = cache->count;
    *bytes = cache->bytes;
    pthread_mutex_unlock(&cache->lock);
}
