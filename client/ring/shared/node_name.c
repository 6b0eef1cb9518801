#include "client/ring/shared/node_name.h"

#include "base/error.h"
#include "client/rules/endpoint.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static int find_address(const struct view *view, const char *name, size_t *index,
                        char error[RING_ERROR_SIZE])
{
    struct endpoint endpoint;
    if (endpoint_parse(&endpoint, bytes_of(name), NULL) != TORC_OK) {
        (void)snprintf(error, RING_ERROR_SIZE, "'%.100s' is no host:port", name);
        return TORC_EINVAL;
    }
    bool found = false;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        bool listens = (strcasecmp(node->host, endpoint.host) == 0 ||
                        strcasecmp(view_node_client_host(node), endpoint.host) == 0) &&
                       (endpoint.port == node->client_port || endpoint.port == node->direct_port ||
                        endpoint.port == node->tls_port || endpoint.port == node->tls_direct_port ||
                        endpoint.port == node->http_port || endpoint.port == node->bus_port);
        /* A node that was started anew without its state has the address of one that is gone. */
        if (listens && (!found || view->nodes[*index].status == NODE_DOWN)) {
            *index = i;
            found = true;
        }
    }
    if (found) {
        return TORC_OK;
    }
    (void)snprintf(error, RING_ERROR_SIZE,
                   "no node of the ring listens at '%.100s'; `status` shows those that there are",
                   name);
    return TORC_ENOTFOUND;
}

/* The node that answers at an address. */
static int find_answering(const struct view *view, const char *name, const struct node_id *answers,
                          size_t *index, char error[RING_ERROR_SIZE])
{
    int found = view_find(view, answers);
    if (found < 0) {
        (void)snprintf(
            error, RING_ERROR_SIZE,
            "the node at '%.100s' is no member of this cluster; name one that is down by "
            "its id",
            name);
        return TORC_ENOTFOUND;
    }
    *index = (size_t)found;
    return TORC_OK;
}

int node_name_find(const struct view *view, const char *name, const struct node_id *answers,
                   size_t *index, char error[RING_ERROR_SIZE])
{
    if (strchr(name, ':') != NULL) {
        return node_id_is_zero(answers) ? find_address(view, name, index, error)
                                        : find_answering(view, name, answers, index, error);
    }
    if (!naming_is_id(bytes_of(name))) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "'%.100s' is no node; accepted: an id, its first %d or more characters, or "
                       "host:port",
                       name, NAMING_PREFIX_MIN);
        return TORC_EINVAL;
    }
    const size_t found = naming_find(view, bytes_of(name), index);
    if (found == 1) {
        return TORC_OK;
    }
    if (found == 0) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "no node of the ring has an id that begins with '%.100s'", name);
    } else {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "%zu nodes have an id that begins with '%.100s': give more of it", found,
                       name);
    }
    return TORC_ENOTFOUND;
}
