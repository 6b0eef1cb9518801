#include "node/search/search.h"

#include "base/error.h"
#include "node/core/node.h"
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
    return TORC_OK;
}

void search_destroy(struct node *node)
{
    free(node->search);
    node->search = NULL;
}
