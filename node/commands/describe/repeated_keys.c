#include "node/commands/describe/repeated_keys.h"

#include "node/store/store.h"

#include <stdlib.h>

bool keys_are_repeated(const struct bytes *keys, size_t count)
{
    if (count <= REPEATED_KEYS_MIN) {
        return false;
    }
    size_t places = 2 * REPEATED_KEYS_MIN;
    while (places < 2 * count) {
        places *= 2;
    }
    uint64_t *hashes = calloc(places, sizeof(*hashes)); /* open addressing; 0 = free */
    size_t repeats = hashes == NULL ? REPEATED_KEYS_MIN : 0;
    for (size_t i = 0; i < count && repeats < REPEATED_KEYS_MIN; i++) {
        const uint64_t hash = key_hash(keys[i]);
        size_t at = hash & (places - 1);
        while (hashes[at] != 0 && hashes[at] != hash) {
            at = (at + 1) & (places - 1);
        }
        repeats += hashes[at] != 0;
        hashes[at] = hash;
    }
    free(hashes);
    return repeats == REPEATED_KEYS_MIN;
}
