#include "node/core/sessions/noted_keys.h"

#include "node/store/store.h"

#include <stdlib.h>
#include <string.h>

#define HASHES_KEPT 256 /* buffer capacity kept for the client's next keys */

void noted_keys_deinit(struct noted_keys *noted)
{
    buf_deinit(&noted->hashes);
    *noted = (struct noted_keys){0};
}

void noted_keys_add(struct noted_keys *noted, unsigned database, const struct bytes *keys,
                    size_t count)
{
    spin_lock(&noted->lock);
    for (size_t i = 0; i < count; i++) {
        const uint64_t hash = key_hash(keys[i]) + database;
        buf_append(&noted->hashes, &hash, sizeof(hash));
    }
    atomic_store_explicit(&noted->has_any, buf_size(&noted->hashes) > 0, memory_order_relaxed);
    spin_unlock(&noted->lock);
}

void noted_keys_clear(struct noted_keys *noted)
{
    if (atomic_load_explicit(&noted->has_any, memory_order_relaxed) || noted->hashes.failed) {
        spin_lock(&noted->lock);
        buf_reset(&noted->hashes, HASHES_KEPT);
        atomic_store_explicit(&noted->has_any, false, memory_order_relaxed);
        spin_unlock(&noted->lock);
    }
}

bool noted_keys_collect(struct noted_keys *noted, struct buf *hashes)
{
    if (!atomic_load_explicit(&noted->has_any, memory_order_relaxed)) {
        return false;
    }
    spin_lock(&noted->lock);
    buf_append(hashes, buf_head(&noted->hashes), buf_size(&noted->hashes));
    spin_unlock(&noted->lock);
    return true;
}

size_t noted_keys_count(struct buf *hashes)
{
    const size_t count = buf_size(hashes) / sizeof(uint64_t);
    const size_t places = 2 * count;
    uint64_t *seen = count > 1 ? calloc(places, sizeof(*seen)) : NULL;
    size_t different = seen == NULL ? count : 0;
    for (size_t i = 0; seen != NULL && i < count; i++) {
        uint64_t hash;
        memcpy(&hash, buf_head(hashes) + i * sizeof(hash), sizeof(hash));
        hash |= UINT64_C(1) << 63; /* 0 marks a free entry */
        size_t at = hash % places;
        while (seen[at] != 0 && seen[at] != hash) {
            at = (at + 1) % places;
        }
        different += seen[at] == 0;
        seen[at] = hash;
    }
    free(seen);
    buf_deinit(hashes);
    return different;
}
