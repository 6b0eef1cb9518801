#include "node/core/script_cache.h"

#include "base/limits.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define BUCKETS 1024

struct script_cache {
    pthread_mutex_t lock;
    struct known_script *buckets[BUCKETS];
    struct known_script *newest, *oldest;
    size_t count, eval_count, bytes; /* eval_count: scripts not loaded by SCRIPT LOAD */
};

struct script_cache *script_cache_create(void)
{
    struct script_cache *cache = calloc(1, sizeof(*cache));
    if (cache != NULL) {
        pthread_mutex_init(&cache->lock, NULL);
    }
    return cache;
}

void script_cache_destroy(struct script_cache *cache)
{
    if (cache != NULL) {
        script_cache_clear(cache);
        pthread_mutex_destroy(&cache->lock);
        free(cache);
    }
}

void script_cache_release(struct known_script *script)
{
    if (atomic_fetch_sub(&script->references, 1) == 1) {
        free(script);
    }
}

static int digit_of(char c)
{
    return c >= '0' && c <= '9' ? c - '0' : (c | 32) - 'a' + 10;
}

/* `sha` need not be valid: any bucket will do, since the caller compares it afterwards. */
static struct known_script **bucket_of(struct script_cache *cache, const char *sha)
{
    const unsigned bucket = (unsigned)digit_of(sha[0]) << 8 | (unsigned)digit_of(sha[1]) << 4 |
                            (unsigned)digit_of(sha[2]);
    return &cache->buckets[bucket % BUCKETS];
}

/* Lock held. */
static struct known_script *find(struct script_cache *cache, const char *sha)
{
    struct known_script *script = *bucket_of(cache, sha);
    while (script != NULL && strncasecmp(script->sha, sha, SHA1_TEXT_SIZE) != 0) {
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

/* Lock held. */
static void drop(struct script_cache *cache, struct known_script *script)
{
    struct known_script **at = bucket_of(cache, script->sha);
    while (*at != script) {
        at = &(*at)->next_in_bucket;
    }
    *at = script->next_in_bucket;
    unlink_use(cache, script);
    cache->count--;
    cache->eval_count -= !script->loaded;
    cache->bytes -= script->text.size;
    script_cache_release(script);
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

bool script_cache_add(struct script_cache *cache, struct bytes text, const char sha[SHA1_TEXT_SIZE],
                      bool loaded)
{
    pthread_mutex_lock(&cache->lock);
    struct known_script *script = find(cache, sha);
    const bool is_new = script == NULL;
    if (!is_new) {
        unlink_use(cache, script);
        link_newest(cache, script);
        cache->eval_count -= loaded && !script->loaded;
        script->loaded = script->loaded || loaded;
        pthread_mutex_unlock(&cache->lock);
        return false;
    }
    script = malloc(sizeof(*script) + text.size);
    if (script != NULL) {
        char *copy = (char *)(script + 1);
        memcpy(copy, text.data, text.size);
        memset(script, 0, sizeof(*script));
        script->text = (struct bytes){copy, text.size};
        memcpy(script->sha, sha, SHA1_TEXT_SIZE);
        atomic_store(&script->references, 1);
        script->loaded = loaded;
        struct known_script **bucket = bucket_of(cache, sha);
        script->next_in_bucket = *bucket;
        *bucket = script;
        link_newest(cache, script);
        cache->count++;
        cache->eval_count += !loaded;
        cache->bytes += text.size;
    }
    while (cache->eval_count > SCRIPTS_OF_EVAL_MAX ||
           (cache->bytes > SCRIPT_CACHE_BYTES_MAX && cache->count > 1)) {
        drop_oldest(cache);
    }
    pthread_mutex_unlock(&cache->lock);
    return script != NULL;
}

struct known_script *script_cache_find(struct script_cache *cache, struct bytes sha)
{
    if (sha.size != SHA1_TEXT_SIZE) {
        return NULL;
    }
    pthread_mutex_lock(&cache->lock);
    struct known_script *script = find(cache, sha.data);
    if (script != NULL) {
        atomic_fetch_add(&script->references, 1);
        if (script != cache->newest) {
            unlink_use(cache, script);
            link_newest(cache, script);
        }
    }
    pthread_mutex_unlock(&cache->lock);
    return script;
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
