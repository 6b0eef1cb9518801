/*
 * Collects the key groups that the nodes suggest in `INFO advice`. Each node sees only the
 * transactions that it coordinates, so suggestions that share a prefix are merged. Also collects
 * what compression would gain, and the prefixes that a tenant should keep. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_ADVICE_H
#define TORC_RING_DIAGNOSIS_ADVICE_H

#include "base/buf.h"
#include "ring/diagnosis/info.h"
#include "ring/view/view.h"

#include <stdint.h>

#define ADVICE_GROUPS_MAX 8
#define ADVICE_NAME_SIZE 32

/* Zeroed: empty. */
struct advice {
    size_t count;
    struct advised_group {
        char name[ADVICE_NAME_SIZE];
        uint64_t per_minute; /* transactions that cross slots */
        struct buf prefixes; /* quoted for a shell, each preceded by a space */
        bool is_rest;
    } groups[ADVICE_GROUPS_MAX];

    /* Sums over the nodes, for the advice on a group for the rest. */
    size_t node_count;
    uint64_t transaction_calls, crossing_calls, crossing_per_minute;
    uint64_t memory_bytes, ops_per_second;
    uint64_t least_memory; /* that any node may use; 0 = not known yet */

    /* Over the nodes that evict, and have measured what compression would gain. */
    size_t estimate_count;
    uint64_t estimate_percent_sum;

    /* Sessions and locks that were evicted lately. */
    struct buf keep_prefixes; /* each preceded by a space */
    uint64_t keep_evictions;
    uint64_t keep_bytes, keep_slots; /* of such keys at the nodes that tell; the slots these lead */
    uint64_t memory_for_keys;        /* of all nodes */
    bool has_kept_room;
    uint64_t kept_room; /* the highest limit that all nodes would accept for one more tenant */
};

void advice_deinit(struct advice *advice);
/* Adds the suggestions in a node's reply to INFO. Skips malformed lines. */
void advice_read(struct advice *advice, struct bytes info);
/* Adds a node's figures. */
void advice_count(struct advice *advice, const struct node_info *info);
/* After all nodes were read: advises a group for the rest if most transactions cross slots, the
 * other advice would not end that, and one node could take all keys and all requests. */
void advice_consider_rest(struct advice *advice, const struct view *view);
/* How many keys would fit with --compress auto, in percent of now. 0 = it is not worth advising. */
uint64_t advice_compression_percent(const struct advice *advice);
/* The limit for a tenant that keeps the sessions and locks. 0 = they are too large for any limit
 * that the nodes would accept. */
uint64_t advice_tenant_limit_mb(const struct advice *advice, const struct view *view);
/* The node that an advised command names: one that is up, if there is any. */
const struct view_node *advice_node_to_ask(const struct view *view);
/* Appends "torc-ring -s ADDRESS" for that node; with rediss:// if it has only TLS ports. */
void advice_begin_command(struct buf *out, const struct view_node *node);
/* Appends the command that adds the group. It names a node of the view, because the operator's own
 * -s may hold a password. */
void advice_write_command(struct buf *out, const struct advised_group *group,
                          const struct view *view);
/* The same for the command that sets a tenant of that name, which keeps those prefixes. */
void advice_write_tenant_command(struct buf *out, const struct advice *advice, const char *name,
                                 uint64_t limit_mb, const struct view *view);
/* The same for the command that switches compression on. */
void advice_write_compress_command(struct buf *out, const struct view *view);

#endif
