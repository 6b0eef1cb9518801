#include "node/admin/view_json.h"

#include <stdlib.h>

static const char *status_name(enum node_status status)
{
    switch (status) {
    case NODE_UP: return "up";
    case NODE_SYNCING: return "syncing";
    case NODE_DOWN: return "down";
    }
    return "unknown";
}

static json_t *node_json(const struct view *view, size_t index, const size_t primaries)
{
    const struct view_node *at = &view->nodes[index];
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&at->id, id);
    return json_pack(
        "{s:s, s:s, s:i, s:i, s:i, s:i, s:s, s:s, s:f, s:I}", "id", id, "host", at->host,
        "client_port", at->client_port, "direct_port", at->direct_port, "http_port", at->http_port,
        "bus_port", at->bus_port, "zone", at->zone, "status", status_name(at->status), "weight",
        (double)at->weight_current / WEIGHT_UNIT, "primary_slots", (json_int_t)primaries);
}

json_t *view_json(const struct view *view)
{
    size_t *primaries = calloc(view->node_count + 1, sizeof(*primaries));
    if (primaries == NULL) {
        return NULL;
    }
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(view, (uint16_t)slot, owners) > 0) {
            primaries[owners[0]]++;
        }
    }
    json_t *nodes = json_array();
    for (size_t i = 0; i < view->node_count; i++) {
        json_array_append_new(nodes, node_json(view, i, primaries[i]));
    }
    free(primaries);
    return json_pack("{s:s, s:I, s:i, s:o}", "cluster", view->cluster_name, "epoch",
                     (json_int_t)view->epoch, "copies", view->copies, "nodes", nodes);
}
