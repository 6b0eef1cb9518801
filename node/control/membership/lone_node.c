/*
 * A lone node asks its seeds before it installs its own view. It restarts as a new node if a seed
 * has another cluster of the same name, or has this cluster with more members. But a seed's fresh
 * cluster counts only if this node's is fresh too. Otherwise the node keeps its cluster:
 *
 * - LONE_ASKS_ONCE: as soon as each seed has answered or failed.
 * - LONE_WAITS: as soon as another node has asked for its view, and each seed is new, already has
 *   that view, or is a lone node whose rank is not lower. Ranks are compared as text.
 *   Fresh clusters have the higher ones.
 */
#include "node/control/membership/lone_node.h"

#include "base/error.h"
#include "base/whole_file.h"
#include "node/access/access.h"
#include "node/commands/call.h"
#include "node/config/persist_names.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/level_floor.h"
#include "node/control/views/settings_driver.h"
#include "node/control/views/settings_file.h"
#include "node/core/node.h"
#include "node/persistence/persistence.h"
#include "node/requests/commands/shared_change.h"
#include "node/resp/info_text.h"
#include "node/resp/number.h"
#include "node/store/keys/key_counts.h"
#include "ring/quorum/quorum.h"
#include "ring/view/key_groups.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define ALONE "CLUSTERDOWN the node is alone, with the rank "
#define SETTING_ACCESS "access:" /* what a node notes about its options: see access/ */
#define FRESH_FIELD "cluster_is_fresh"
#define COPIES_DEFAULT 2 /* of --copies, and so of the cluster that an installed package founds */
#define PATH_SIZE 1300

/* ---- the value of --join with which the node has last served alone ---- */

static void record_path(const struct config *config, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%s/last-join", config->state_dir);
}

static bool is_recorded(const struct config *config, const char *join)
{
    char path[PATH_SIZE];
    struct buf text = {0};
    record_path(config, path);
    const bool same = whole_file_read(path, CONFIG_JOIN_SIZE_MAX, &text) == TORC_OK &&
                      bytes_equal(buf_bytes(&text), bytes_of(join));
    buf_deinit(&text);
    return same;
}

void lone_node_record(struct lone_node *lone)
{
    const struct config *config = &lone->thread->node->config;
    char path[PATH_SIZE];
    record_path(config, path);
    if (!is_recorded(config, config->join) &&
        whole_file_replace(path, bytes_of(config->join)) != TORC_OK) {
        log_warning(&lone->thread->node->log, "cannot write %s: %s", path, strerror(errno));
    }
}

/* ---- what a cluster has to lose ---- */

/* True for the interval that a founder takes from the `save` of its file. */
static bool is_interval_of_file(const struct config *config, const struct setting *setting)
{
    uint64_t seconds = 0;
    return config->redis_words.saves &&
           bytes_equal(setting->name, BYTES_LITERAL(SETTING_CONFIG "snapshot-every")) &&
           parse_uint64(setting->value, &seconds) &&
           seconds == config->redis_words.snapshot_every_s;
}

/* True if a new cluster would make the setting itself, or get it from this node's options. */
static bool follows_from_options(const struct node *node, const struct setting *setting)
{
    struct bytes value;
    return bytes_begin_with(setting->name, BYTES_LITERAL(SETTING_ACCESS)) ||
           bytes_equal(setting->name, BYTES_LITERAL(SETTING_FINGERPRINT_SECRET)) ||
           is_interval_of_file(&node->config, setting) ||
           (settings_find(node->access->options.users, setting->name, &value) &&
            bytes_equal(value, setting->value));
}

/* `settings` may be NULL. */
static bool is_fresh(const struct node *node, const struct view *view,
                     const struct settings *settings)
{
    bool fresh = (view->groups == NULL || view->groups->count == 0) &&
                 (persist_is_asked_for(&node->config) ||
                  view->persistence.mode <= persist_founding_mode(&node->config));
    for (size_t i = 0; fresh && settings != NULL && i < settings->count; i++) {
        fresh = follows_from_options(node, &settings->items[i]);
    }
    return fresh;
}

/* A number that is neither the default nor that of --copies may be from `torc-ring copies`. */
static bool has_chosen_copies(const struct node *node, const struct view *view)
{
    const unsigned copies = view_target_copies(view);
    return copies != COPIES_DEFAULT && copies != atomic_load(&node->config.copies);
}

/* Likewise, `older` without that option may be from CONFIG SET. */
static bool has_chosen_older(const struct node *node, const struct view *view)
{
    return view->keeps_older && !atomic_load(&node->config.keeps_older);
}

static bool files_are_fresh(const struct node *node, const struct view *view)
{
    struct node_id cluster_id;
    struct settings *settings = NULL;
    const int result = settings_file_read(node->config.state_dir, &cluster_id, &settings);
    const bool fresh = (result == TORC_OK || result == TORC_ENOTFOUND) &&
                       is_fresh(node, view, settings) && !has_chosen_copies(node, view) &&
                       !has_chosen_older(node, view);
    settings_release(settings);
    return fresh;
}

void lone_node_write_info(struct node *node, const struct view *view, struct buf *out)
{
    if (view != NULL && view_is_lone(view) && store_is_empty(node->store) &&
        store_is_empty(node->incoming_store)) {
        const struct settings *settings = node_settings(node);
        if (is_fresh(node, view, settings)) {
            buf_append_text(out, FRESH_FIELD ":1\r\n");
        }
        settings_release(settings);
    }
}

bool lone_node_may_join(const struct lone_node *lone, struct bytes info)
{
    assert(lone->state != LONE_NO);
    return lone->is_fresh || info_text_find(info, FRESH_FIELD).size == 0;
}

/* ---- deciding ---- */

static bool is_first_seed(const struct node *node)
{
    const struct config *config = &node->config;
    const struct bytes first = {config->join, strcspn(config->join, ",")};
    const unsigned ports[] = {config->announce_port, config->announce_tls_port};
    bool found = false;
    for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]) && !found; i++) {
        found = bytes_equal(first, bytes_of(naming_host_port(node->announce, ports[i]).text));
    }
    return found;
}

void lone_node_examine(struct lone_node *lone, const struct node_state *remembered)
{
    assert(lone->state == LONE_NO);
    const struct node *node = lone->thread->node;
    const struct view *view = remembered->view;
    if (node->config.join[0] == '\0' || view == NULL || !view_is_lone(view) ||
        view_find(view, &node->id) < 0 ||
        quorum_has_voted_for_others(buf_bytes(&remembered->quorum))) {
        return;
    }
    if (persistence_has_keys(lone->thread->node->persistence)) {
        log_warning(&node->log,
                    "--join has no effect: this node is a cluster of its own, with keys in %s. To "
                    "join, empty "
                    "--state-dir and --data-dir; torc-ring export and import take the keys along",
                    node->config.data_dir);
        lone->ignores_join = true;
        return;
    }
    lone->state = is_recorded(&node->config, "") ? LONE_WAITS : LONE_ASKS_ONCE;
    lone->is_fresh = files_are_fresh(node, view);
    const int rank = (lone->is_fresh ? 2 : 0) + (is_first_seed(node) ? 0 : 1);
    /* The rank does not use the node id, which machines share that were cloned after the
     * installation. */
    snprintf(lone->reply, sizeof(lone->reply), ALONE "%d %s:%u", rank, node->announce,
             node->config.announce_bus_port);
}

bool lone_node_is_outdated(const struct lone_node *lone, const struct view *remembered)
{
    const struct config *config = &lone->thread->node->config;
    return lone->state == LONE_WAITS && lone->is_fresh && config->bootstrap &&
           (strcmp(remembered->cluster_name, config->cluster_name) != 0 ||
            remembered->copies != atomic_load(&config->copies) ||
            !level_supports(level_floor_own_max(lone->thread->node), remembered->level) ||
            remembered->lease_ms != config->lease_ms ||
            remembered->databases != atomic_load(&config->databases) ||
            remembered->keeps_older != atomic_load(&config->keeps_older));
}

static bool yields(const struct seed *seed)
{
    return seed->yields;
}

bool lone_node_note_answer(struct lone_node *lone, struct seed *seed, const redisReply *reply)
{
    assert(lone->state != LONE_NO);
    const struct seed_calls *calls = seed->calls;
    const char *error = reply != NULL && reply->type == REDIS_REPLY_ERROR ? reply->str : "";
    const bool has_own_view = reply != NULL && reply->type == REDIS_REPLY_STRING;
    if (has_own_view) {
        atomic_store(&lone->was_asked, true); /* the seed got the view from an earlier run */
    }
    /* Among lone nodes, the one with the lowest rank keeps its cluster. A seed with an equal rank
     * is this node itself. */
    seed->yields = lone->state == LONE_ASKS_ONCE || has_own_view ||
                   strcmp(error, CALL_NOT_JOINED) == 0 ||
                   (strncmp(error, ALONE, strlen(ALONE)) == 0 && strcmp(error, lone->reply) >= 0);
    if (!seed_calls_agree(calls, yields)) {
        return false;
    }
    /* If no node has asked for this view, the new seeds are waiting for some other node. */
    return lone->state == LONE_ASKS_ONCE || atomic_load(&lone->was_asked);
}

/* The rename of the state file is the commit point: after a crash the node has either its old
 * identity or none. */
void lone_node_give_up(struct lone_node *lone)
{
    assert(control_thread_is_current(lone->thread));
    assert(lone->state != LONE_NO);
    assert(!lone->gave_up);
    const struct node *node = lone->thread->node;
    log_warning(&node->log,
                "this node was alone and has no keys: it gives up its cluster, and starts as a new "
                "node. Its users, functions and settings no longer count; they are in %s.former",
                settings_driver_path(lone->settings));
    persistence_discard(lone->thread->node->persistence);
    lone->gave_up = state_file_put_aside(lone->thread->state_file.path, &node->log) &&
                    state_file_put_aside(settings_driver_path(lone->settings), &node->log);
}
