/*
 * Releases: in some runs each node begins with the newest or with an older one, and gets the newest
 * when it starts again; now and then somebody goes back. What an older release does is what today's
 * code does at its level. Some of these runs begin with the stored views of a still older release.
 */
#include "base/codec.h"
#include "base/error.h"
#include "ring/feature_level.h"
#include "tests/sim/cluster_node.h"

#include <stdlib.h>

#define UPGRADE_CHANCE 0.6 /* at a start */
#define OLD_JOINER_CHANCE 0.5
#define OLD_FILES_CHANCE 0.3

/* The same whatever else is drawn, so that other runs stay as they are. */
void cluster_upgrade_draw(struct cluster *cluster)
{
    prng_init(&cluster->upgrade_prng, cluster->seed ^ UINT64_C(0x6c6576656c));
    cluster->setup.upgrading = prng_unit(&cluster->upgrade_prng) < 0.35;
    /* With few the level rises soon, and the old ones come later. */
    cluster->setup.old_share = prng_unit(&cluster->upgrade_prng) < 0.5 ? 0.1 : 0.5;
    cluster->setup.back_share = prng_unit(&cluster->upgrade_prng) < 0.5 ? 0.1 : 0.7;
    cluster->setup.first_level = cluster->setup.upgrading ? FEATURE_LEVEL_OLDEST : FEATURE_LEVEL;
    if (cluster->setup.upgrading && prng_unit(&cluster->upgrade_prng) < OLD_FILES_CHANCE) {
        cluster->setup.first_level =
            (uint16_t)prng_below(&cluster->upgrade_prng, FEATURE_LEVEL_OLDEST);
        cluster->setup.stopped_in_turn = prng_unit(&cluster->upgrade_prng) < 0.5;
    }
}

void sim_write_old_files(struct sim_node *node, const struct view *first)
{
    struct view *view = view_clone(first);
    if (view == NULL) {
        abort();
    }
    const struct cluster *cluster = node->cluster;
    if (cluster->setup.stopped_in_turn && node->index > 0) {
        struct view_node *stopped = &view->nodes[view_find(view, &cluster->nodes[0]->id)];
        stopped->status = NODE_DOWN;
        stopped->last_up = view->epoch++;
    }
    if (view_seal(view) != TORC_OK) {
        abort();
    }
    sim_write_first(node, view);
    node->disk.incarnation = 1;
    node->levels[1] = view->level;
    view_release(view);
}

/* A release cannot open what was written at a higher level. */
static bool can_start(const struct sim_node *node, uint16_t level)
{
    struct view *view = NULL;
    if (view_decode(&view, buf_bytes(&node->disk.view), NULL) != TORC_OK) {
        abort();
    }
    const bool can = level_supports(level, view->level) &&
                     quorum_check_durable(buf_bytes(&node->disk.durable), level) == TORC_OK;
    view_release(view);
    return can;
}

uint16_t sim_choose_release(struct sim_node *node)
{
    struct cluster *cluster = node->cluster;
    struct prng *prng = &cluster->upgrade_prng;
    if (!cluster->setup.upgrading || cluster->replacing) {
        return FEATURE_LEVEL;
    }
    double old_chance = cluster->setup.back_share;
    if (cluster->newest_epoch == 0) {
        old_chance = cluster->setup.old_share;
    } else if (node->disk.incarnation == 0) {
        old_chance = OLD_JOINER_CHANCE;
    } else if (node->level < FEATURE_LEVEL) {
        old_chance = 1 - UPGRADE_CHANCE;
    }
    const uint16_t old = FEATURE_LEVEL_OLDEST;
    return prng_unit(prng) < old_chance && can_start(node, old) ? old : FEATURE_LEVEL;
}

uint16_t sim_level_of_run(const struct sim_node *node, uint64_t incarnation)
{
    return node->levels[incarnation % SIM_RUNS_MAX];
}

void sim_write_meta(const struct sim_node *node, struct buf *out)
{
    write_u32(out, node->weight);
    write_u16(out, node->level);
}

bool sim_read_meta(struct bytes meta, struct member_fact *fact)
{
    struct reader reader;
    reader_init(&reader, meta);
    fact->node.weight_asked = read_u32(&reader);
    fact->level = read_u16(&reader);
    return reader_finish(&reader) == TORC_OK;
}

struct view *cluster_seed_view(const struct cluster *cluster)
{
    const struct view *newest = NULL;
    struct view *remembered = NULL;
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct sim_node *node = cluster->nodes[i];
        if (node->view != NULL && (newest == NULL || node->view->epoch > newest->epoch)) {
            newest = node->view;
        }
    }
    for (size_t i = 0; i < cluster->node_count && newest == NULL; i++) {
        const struct sim_node *node = cluster->nodes[i];
        struct view *view = NULL;
        if (node->state == SIM_GONE || buf_size(&node->disk.view) == 0) {
            continue;
        }
        if (view_decode(&view, buf_bytes(&node->disk.view), NULL) != TORC_OK) {
            abort();
        }
        bool better = remembered == NULL || view->epoch > remembered->epoch;
        view_release(better ? remembered : view);
        remembered = better ? view : remembered;
    }
    return newest == NULL ? remembered : view_retain(newest);
}

bool cluster_replace_old(struct cluster *cluster, bool healthy)
{
    const struct view *view = cluster->views[cluster->newest_epoch];
    cluster->replacing = true;
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct sim_node *node = cluster->nodes[i];
        if (node->state != SIM_RUNNING || node->level == FEATURE_LEVEL) {
            continue;
        }
        /* One that the cluster goes on without need not wait for a good moment. */
        if (healthy || !level_supports(node->level, view->level)) {
            sim_crash(node);
            sim_start(node);
            return true;
        }
    }
    return false;
}
