#include "ring/view/announced.h"

#include "base/error.h"

#include <assert.h>
#include <string.h>

void announced_copy(struct view_node *entry, const struct view_node *announced)
{
    entry->incarnation = announced->incarnation;
    memcpy(entry->host, announced->host, sizeof(entry->host));
    memcpy(entry->zone, announced->zone, sizeof(entry->zone));
    entry->client_port = announced->client_port;
    entry->direct_port = announced->direct_port;
    entry->http_port = announced->http_port;
    entry->bus_port = announced->bus_port;
    entry->tls_port = announced->tls_port;
    entry->tls_direct_port = announced->tls_direct_port;
    entry->replica_port = announced->replica_port;
    entry->tls_replica_port = announced->tls_replica_port;
    memcpy(entry->client_ip, announced->client_ip, sizeof(entry->client_ip));
}

/* ---- zones ---- */

static bool has_share(const struct view_node *node)
{
    return node->weight_current > 0 || node->weight_target > 0;
}

bool announced_follow_zone(struct view_node *entry, const struct view_node *announced)
{
    if (has_share(entry) || strcmp(entry->zone, announced->zone) == 0) {
        return false;
    }
    memcpy(entry->zone, announced->zone, sizeof(entry->zone));
    return true;
}

static bool places_alike(const struct view *a, const struct view *b, uint16_t slot)
{
    size_t (*const rings[])(const struct view *, uint16_t,
                            uint16_t[COPIES_MAX]) = {view_owners_placed, view_owners_other};
    bool alike = true;
    for (size_t i = 0; i < sizeof(rings) / sizeof(rings[0]) && alike; i++) {
        uint16_t in_a[COPIES_MAX];
        uint16_t in_b[COPIES_MAX];
        const size_t count = rings[i](a, slot, in_a);
        alike = count == rings[i](b, slot, in_b) && memcmp(in_a, in_b, count * sizeof(*in_a)) == 0;
    }
    return alike;
}

/* False also without memory. */
static bool zones_move_no_slot(const struct view *view, const struct view *next)
{
    struct view *trial = view_clone(view);
    for (size_t i = 0; trial != NULL && i < view->node_count; i++) {
        memcpy(trial->nodes[i].zone, next->nodes[i].zone, sizeof(trial->nodes[i].zone));
    }
    bool stay = trial != NULL && view_seal(trial) == TORC_OK;
    for (uint32_t slot = 0; slot < SLOT_COUNT && stay; slot++) {
        stay = places_alike(view, trial, (uint16_t)slot);
    }
    view_release(trial);
    return stay;
}

void announced_keep_placement(const struct view *view, struct view *next)
{
    assert(next->node_count == view->node_count);
    bool differ = false;
    for (size_t i = 0; i < view->node_count; i++) {
        differ = differ || strcmp(view->nodes[i].zone, next->nodes[i].zone) != 0;
    }
    if (!differ || zones_move_no_slot(view, next)) {
        return;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        if (has_share(&view->nodes[i])) {
            memcpy(next->nodes[i].zone, view->nodes[i].zone, sizeof(next->nodes[i].zone));
        }
    }
}
