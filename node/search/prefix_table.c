#include "node/search/prefix_table.h"

#include "base/error.h"
#include "node/search/search_index.h"

#include <stdlib.h>

static int compare_prefixes(const void *a, const void *b)
{
    return bytes_compare(*((const struct index_prefix *)a)->text,
                         *((const struct index_prefix *)b)->text);
}

int index_prefixes_init(struct index_prefixes *prefixes, struct search_index *index)
{
    const struct schema *schema = index->schema;
    struct index_prefix *items = calloc(schema->prefix_count, sizeof(*items));
    if (items == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < schema->prefix_count; i++) {
        items[i] = (struct index_prefix){.text = &schema->prefixes[i], .index = index};
    }
    qsort(items, schema->prefix_count, sizeof(*items), compare_prefixes);
    size_t kept = 1;
    for (size_t i = 1; i < schema->prefix_count; i++) {
        if (!bytes_begin_with(*items[i].text, *items[kept - 1].text)) {
            items[kept++] = items[i];
        }
    }
    *prefixes = (struct index_prefixes){items, kept};
    return TORC_OK;
}

void prefix_table_deinit(struct prefix_table *table)
{
    assert(table->by_text.count == 0);
    chains_deinit(&table->by_text);
}

int prefix_table_add(struct prefix_table *table, struct index_prefixes prefixes)
{
    for (size_t i = 0; i < prefixes.count; i++) {
        const struct bytes text = *prefixes.items[i].text;
        if (chains_add(&table->by_text, &prefixes.items[i].by_text, key_hash(text)) != TORC_OK) {
            assert(i == 0);
            return TORC_ENOMEM;
        }
        table->counts[text.size]++;
        table->size_max = text.size > table->size_max ? text.size : table->size_max;
        prefix_filter_add(&table->filter, text);
    }
    return TORC_OK;
}

void prefix_table_remove(struct prefix_table *table, struct index_prefixes prefixes)
{
    for (size_t i = 0; i < prefixes.count; i++) {
        chains_remove(&table->by_text, &prefixes.items[i].by_text);
        table->counts[prefixes.items[i].text->size]--;
        prefix_filter_remove(&table->filter, *prefixes.items[i].text);
    }
    while (table->size_max > 0 && table->counts[table->size_max] == 0) {
        table->size_max--;
    }
}

struct search_index *prefix_table_next(const struct prefix_table *table, struct prefix_walk *walk)
{
    for (;;) {
        while (walk->at == NULL) {
            const struct bytes start = {walk->key.data, walk->next_size++};
            if (start.size > walk->key.size || start.size > table->size_max) {
                return NULL;
            }
            if (table->counts[start.size] > 0) {
                walk->at = chains_first(&table->by_text, key_hash(start));
            }
        }
        const struct index_prefix *prefix = CHAINED_IN(walk->at, struct index_prefix, by_text);
        walk->at = chains_next(walk->at);
        if (prefix->index->schema->database == walk->database &&
            bytes_equal(*prefix->text, (struct bytes){walk->key.data, walk->next_size - 1})) {
            return prefix->index;
        }
    }
}
