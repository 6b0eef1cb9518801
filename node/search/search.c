#include "node/search/search.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/search/catalog.h"
#include "node/search/marks.h"
#include "node/search/search_state.h"

#include <stdlib.h>

int search_create(struct node *node)
{
    struct search *search = calloc(1, sizeof(*search));
    if (search == NULL) {
        return TORC_ENOMEM;
    }
    search->node = node;
    node->search = search;
    pthread_mutex_init(&search->catalog.lock, NULL);
    marks_start(search);
    return TORC_OK;
}

void search_destroy(struct node *node)
{
    struct search *search = node->search;
    if (search == NULL) {
        return;
    }
    catalog_end(search);
    store_set_observer(node->store, NULL);
    store_set_observer(node->incoming_store, NULL);
    for (size_t i = 0; i < sizeof(search->threads) / sizeof(*search->threads); i++) {
        analyzer_destroy(search->threads[i].analyzer);
        document_deinit(&search->threads[i].document);
        buf_deinit(&search->threads[i].key);
    }
    prefix_table_deinit(&search->prefixes);
    pthread_mutex_destroy(&search->catalog.lock);
    free(search);
    node->search = NULL;
}
