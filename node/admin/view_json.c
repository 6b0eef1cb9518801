#include "node/admin/view_json.h"

#include "ring/diagnosis/json.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <jansson.h>
#include <stdlib.h>

static json_t *node_json(const struct view *view, size_t index, const size_t primaries,
                         struct set_aside_policy policy)
{
    const struct view_node *at = &view->nodes[index];
    return json_pack(
        "{s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:s, s:s, s:f, s:I, s:b, s:b, s:o}", "id",
        naming_id(&at->id).text, "host", at->host, "client_port", at->client_port, "direct_port",
        at->direct_port, "http_port", at->http_port, "bus_port", at->bus_port, "replica_port",
        at->replica_port, "tls_replica_port", at->tls_replica_port, "zone", at->zone, "status",
        summary_status_name(at->status), "weight", (double)at->weight_current / WEIGHT_UNIT,
        "primary_slots", (json_int_t)primaries, "voter", view_is_voter(view, &at->id), "leaving",
        at->leaving || at->removing, "trouble", trouble_json(view, index, policy));
}

static json_t *view_json(const struct view *view, struct set_aside_policy policy)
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
        json_array_append_new(nodes, node_json(view, i, primaries[i], policy));
    }
    free(primaries);
    return json_pack("{s:s, s:I, s:i, s:b, s:o, s:o}", "cluster", view->cluster_name, "epoch",
                     (json_int_t)view->epoch, "copies", view_least_copies(view), "lone",
                     view_is_lone(view), "nodes", nodes, "pins", pins_json(view));
}

static int append(const char *text, size_t size, void *out)
{
    buf_append(out, text, size);
    return 0;
}

void view_json_write(const struct view *view, struct set_aside_policy policy, struct buf *out)
{
    json_t *json = view_json(view, policy);
    if (json_array_size(json_object_get(json, "nodes")) != view->node_count ||
        json_dump_callback(json, append, out, JSON_INDENT(2)) != 0) {
        out->failed = true;
    }
    json_decref(json);
}
