#include "node/requests/tell_others.h"

#include "node/commands/command.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/requests/asker.h"
#include "node/requests/operation.h"
#include "node/resp/request_text.h"

static void forget(struct operation *operation)
{
    operation_destroy(operation);
}

static const struct asker nobody = {.deliver = forget, .session = asker_no_session};

void tell_others(struct worker *worker, const struct bytes *argv, size_t argc)
{
    const struct node *node = worker->node;
    const struct view *view = worker_view(worker);
    view = view == NULL ? NULL : view_retain(view); /* starting an operation may change it */
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        const bool other =
            view->nodes[i].status == NODE_UP && !node_id_equal(&view->nodes[i].id, &node->id);
        const struct peer *peer = other ? peers_get(node->peers, &view->nodes[i].id) : NULL;
        struct operation *operation = peer == NULL ? NULL : operation_create(worker, &nobody);
        if (operation != NULL) {
            operation->command = command_find(node->commands, argv[0]);
            operation->target = peer->index;
            operation->protocol = 2;
            request_append(&operation->request, argc, argv);
            operation_start(operation);
        }
    }
    if (view != NULL) {
        view_release(view);
    }
}
