#include "node/commands/lent_keys.h"

#include "node/store/store.h"

#include <stdlib.h>

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

void lent_keys_sort(struct lent_keys *lent)
{
    qsort(lent->names, lent->count, sizeof(*lent->names), compare_names);
}

struct object *lent_keys_find(const struct lent_keys *lent, struct bytes key, uint64_t hash)
{
    const bool is_lent =
        bsearch(&key, lent->names, lent->count, sizeof(*lent->names), compare_names) != NULL;
    return is_lent ? keyspace_find(lent->from, key, hash) : NULL;
}
