/* SENTINEL, with the fields and texts of Redis Sentinel. */
#include "node/sentinel/sentinel_commands.h"

#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/config/config_checks.h"
#include "node/sentinel/instances.h"
#include "node/sentinel/master.h"
#include "node/sentinel/sentinel.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define COMMON_FIELDS 11 /* that reply_common_fields writes */
#define ROLE_FIELDS 3    /* that reply_role_fields writes */

/* False if the client is not at the Sentinel port. The reply is then that of a server that is no
 * sentinel, which some clients test for. */
static bool is_at_sentinel(struct call *call)
{
    const bool is_sentinel = call->session != NULL && call->session->is_sentinel;
    if (!is_sentinel) {
        reply_unknown_command(call->reply, call->argv, call->argc);
    }
    return is_sentinel;
}

/* Like is_at_sentinel, for a subcommand with a master's name. Accepts any name that fits into a
 * message. */
static bool accept_name(struct call *call)
{
    if (!is_at_sentinel(call)) {
        return false;
    }
    const struct bytes name = call->argv[2];
    if (name.size == 0 || name.size > CONFIG_SENTINEL_NAME_SIZE_MAX || !config_check_word(name)) {
        reply_error(call->reply, "ERR No such master with that name");
        return false;
    }
    sentinel_note_name(call->worker->node->sentinel, name);
    return true;
}

/* NULL also if this node has no lease: its view may be outdated, and the client should ask another
 * node. */
static const struct view_node *find_master(const struct call *call, struct bytes name)
{
    return call->worker->has_lease
               ? sentinel_master_in(worker_view(call->worker), call->session, name)
               : NULL;
}

static struct listed_masters masters_of(const struct call *call)
{
    return (struct listed_masters){.node = call->worker->node, .view = worker_view(call->worker)};
}

static size_t count_masters(struct listed_masters masters)
{
    size_t count = 0;
    while (listed_masters_next(&masters)) {
        count++;
    }
    return count;
}

static struct instances instances_of(const struct call *call, enum instance_role role)
{
    return (struct instances){.node = call->worker->node,
                              .view = worker_view(call->worker),
                              .role = role,
                              .tls = call->session->tls};
}

/* Describes the client's master. Without a master, describes this node's client port, and returns
 * false. */
static bool describe_master(const struct call *call, struct bytes name, struct instance *out)
{
    const struct node *node = call->worker->node;
    const struct view_node *master = find_master(call, name);
    out->role = "master";
    out->host = master != NULL ? view_node_client_host(master) : node_client_host(node);
    out->port =
        master != NULL ? master_port(master, call->session->tls) : node->config.announce_port;
    node_id_format(master != NULL ? &master->id : &node->id, out->id);
    snprintf(out->name, sizeof(out->name), "%.*s", (int)name.size, name.data);
    return master != NULL;
}

/* ---- instances ---- */

static void reply_field(struct reply_writer *writer, const char *name, const char *value)
{
    reply_bulk_text(writer, name);
    reply_bulk_text(writer, value);
}

static void reply_number_field(struct reply_writer *writer, const char *name, uint64_t value)
{
    reply_bulk_text(writer, name);
    reply_bulk_integer(writer, (int64_t)value);
}

/* Only instances that hold a lease are listed, so the times since their last reply are 0. */
static void reply_common_fields(const struct call *call, struct reply_writer *writer,
                                const struct instance *instance, const char *flags)
{
    const struct view *view = worker_view(call->worker);
    assert(view != NULL); /* the node has a lease */
    reply_field(writer, "name", instance->name);
    reply_field(writer, "ip", instance->host);
    reply_number_field(writer, "port", instance->port);
    reply_field(writer, "runid", instance->id);
    reply_field(writer, "flags", flags);
    reply_field(writer, "link-pending-commands", "0");
    reply_field(writer, "link-refcount", "1");
    reply_field(writer, "last-ping-sent", "0");
    reply_field(writer, "last-ok-ping-reply", "0");
    reply_field(writer, "last-ping-reply", "0");
    reply_number_field(writer, "down-after-milliseconds", view->lease_ms);
}

static void reply_role_fields(const struct call *call, struct reply_writer *writer,
                              const struct instance *instance)
{
    reply_field(writer, "info-refresh", "0");
    reply_field(writer, "role-reported", instance->role);
    reply_number_field(writer, "role-reported-time", node_uptime_ms(call->worker->node));
}

static void reply_sentinel(const struct call *call, struct reply_writer *writer,
                           const struct instance *sentinel)
{
    reply_map(writer, COMMON_FIELDS + 3);
    reply_common_fields(call, writer, sentinel, "sentinel");
    reply_field(writer, "last-hello-message", "0");
    reply_field(writer, "voted-leader", "?");
    reply_field(writer, "voted-leader-epoch", "0");
}

void sentinel_sentinels_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    /* Gossip may change, so the sentinels are counted while they are written. */
    struct buf maps = {0};
    struct reply_writer writer = {.out = &maps, .protocol = call->reply->protocol};
    size_t count = 0;
    for (struct instances all = instances_of(call, INSTANCE_SENTINEL); instances_next(&all);) {
        reply_sentinel(call, &writer, &all.at);
        count++;
    }
    if (maps.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, count);
        buf_append(call->reply->out, buf_head(&maps), buf_size(&maps));
    }
    buf_deinit(&maps);
}

/* ---- the master ---- */

/* If no node has a port that suits the client, the reply names this node, as down. An error would
 * keep redis-py from asking the next sentinel. The quorum is 1, because any sentinel with a lease
 * has the decision of a majority. */
static void reply_master(struct call *call, struct bytes name)
{
    struct reply_writer *writer = call->reply;
    struct instance master;
    const bool is_up = describe_master(call, name, &master);
    reply_map(writer, COMMON_FIELDS + ROLE_FIELDS + 6);
    reply_common_fields(call, writer, &master, is_up ? "master" : "s_down,o_down,master");
    reply_role_fields(call, writer, &master);
    reply_number_field(writer, "config-epoch", call->worker->view_epoch);
    reply_number_field(writer, "num-slaves", instances_count(instances_of(call, INSTANCE_REPLICA)));
    reply_number_field(writer, "num-other-sentinels",
                       instances_count(instances_of(call, INSTANCE_SENTINEL)));
    reply_field(writer, "quorum", "1");
    reply_field(writer, "failover-timeout", "180000"); /* Sentinel's defaults */
    reply_field(writer, "parallel-syncs", "1");
}

void sentinel_master_command(struct call *call)
{
    if (accept_name(call)) {
        reply_master(call, call->argv[2]);
    }
}

void sentinel_masters_command(struct call *call)
{
    if (!is_at_sentinel(call)) {
        return;
    }
    struct listed_masters masters = masters_of(call);
    const struct view *view = masters.view == NULL ? NULL : view_retain(masters.view);
    reply_array(call->reply, count_masters(masters));
    while (listed_masters_next(&masters)) {
        reply_master(call, bytes_of(masters.name));
    }
    view_release(view);
}

void sentinel_get_master_addr_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    const struct view_node *master = find_master(call, call->argv[2]);
    if (master == NULL) {
        reply_null_array(call->reply);
        return;
    }
    reply_array(call->reply, 2);
    reply_bulk_text(call->reply, view_node_client_host(master));
    reply_bulk_integer(call->reply, master_port(master, call->session->tls));
}

void sentinel_replicas_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    struct reply_writer *writer = call->reply;
    struct instances replicas = instances_of(call, INSTANCE_REPLICA);
    struct instance master;
    (void)describe_master(call, call->argv[2], &master);
    reply_array(writer, instances_count(replicas));
    while (instances_next(&replicas)) {
        reply_map(writer, COMMON_FIELDS + ROLE_FIELDS + 7);
        reply_common_fields(call, writer, &replicas.at, "slave");
        reply_role_fields(call, writer, &replicas.at);
        reply_field(writer, "master-link-down-time", "0");
        reply_field(writer, "master-link-status", "ok");
        reply_field(writer, "master-host", master.host);
        reply_number_field(writer, "master-port", master.port);
        reply_field(writer, "slave-priority", "100");
        reply_number_field(writer, "slave-repl-offset",
                           NODE_STAT(call->worker->node, effects_sent));
        reply_field(writer, "replica-announced", "1");
    }
}

/* Sentinels ask each other this before a failover. The reply never has a vote. */
void sentinel_is_master_down_command(struct call *call)
{
    int64_t port;
    int64_t epoch;
    if (!is_at_sentinel(call) || !call_argument_int64(call, 3, &port) ||
        !call_argument_int64(call, 4, &epoch)) {
        return;
    }
    const struct view *view = worker_view(call->worker);
    bool is_down = false;
    for (const struct view_node *at = view->nodes; at < view->nodes + view->node_count; at++) {
        if (bytes_equal(call->argv[2], bytes_of(view_node_client_host(at))) &&
            port == view_node_client_port(at, call->session->tls)) {
            is_down = at->status != NODE_UP;
        }
    }
    reply_array(call->reply, 3);
    reply_integer(call->reply, is_down);
    reply_bulk_text(call->reply, "*");
    reply_integer(call->reply, 0);
}

/* The part of an instance's INFO that says what the instance is, and the age of that text. */
static void reply_cached_info(struct reply_writer *writer, const struct instance *instance)
{
    reply_array(writer, 2);
    reply_integer(writer, 0);
    reply_bulk_format(writer, "# Server\r\ntcp_port:%u\r\n\r\n# Replication\r\nrole:%s\r\n",
                      instance->port, instance->role);
}

void sentinel_info_cache_command(struct call *call)
{
    if (!is_at_sentinel(call)) {
        return;
    }
    const struct bytes configured = bytes_of(call->worker->node->config.sentinel_name);
    const struct bytes *names = call->argc > 2 ? call->argv + 2 : &configured;
    const size_t count = call->argc > 2 ? call->argc - 2 : 1;
    reply_array(call->reply, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct instance master;
        (void)describe_master(call, names[i], &master);
        reply_bulk(call->reply, names[i]);
        struct instances replicas = instances_of(call, INSTANCE_REPLICA);
        reply_array(call->reply, 1 + instances_count(replicas));
        reply_cached_info(call->reply, &master);
        while (instances_next(&replicas)) {
            reply_cached_info(call->reply, &replicas.at);
        }
    }
}

/* ---- the sentinel itself ---- */

/* A lease proves that a majority of the voters is there, which is what a failover needs. */
void sentinel_ckquorum_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    if (!call->worker->has_lease) {
        reply_error(call->reply, "NOQUORUM 1 usable Sentinels. Not enough available Sentinels to "
                                 "reach the majority and authorize a failover");
        return;
    }
    char text[128];
    snprintf(text, sizeof(text),
             "OK %zu usable Sentinels. Quorum and failover authorization can be reached",
             instances_count(instances_of(call, INSTANCE_SENTINEL)) + 1);
    reply_simple(call->reply, text);
}

#define LOG_LEVEL_SIZE 16

static bool is_log_level(void *context, const char *name)
{
    (void)context;
    return strcmp(name, "loglevel") == 0;
}

static void copy_log_level(void *context, const char *name, const char *value)
{
    (void)name;
    snprintf(context, LOG_LEVEL_SIZE, "%s", value);
}

void sentinel_config_command(struct call *call)
{
    if (!is_at_sentinel(call)) {
        return;
    }
    if (!call_argument_is(call, 2, "get")) {
        reply_error(call->reply, "ERR only SENTINEL CONFIG GET is supported: the options of the "
                                 "node configure its sentinel");
        return;
    }
    const struct node *node = call->worker->node;
    char port[sizeof("65535")];
    snprintf(port, sizeof(port), "%u", node->config.announce_sentinel_port);
    char log_level[LOG_LEVEL_SIZE] = "";
    config_get(&node->config, &(struct config_reader){is_log_level, copy_log_level, log_level});
    const char *const parameters[][2] = {{"resolve-hostnames", "yes"},
                                         {"announce-hostnames", "yes"},
                                         {"announce-ip", node_client_host(node)},
                                         {"announce-port", port},
                                         {"sentinel-user", ""},
                                         {"sentinel-pass", ""},
                                         {"loglevel", log_level}};
    const size_t total = sizeof(parameters) / sizeof(parameters[0]);
    size_t count = 0;
    for (size_t i = 0; i < total; i++) {
        count += any_pattern_matches(call, 3, parameters[i][0]);
    }
    reply_map(call->reply, count);
    for (size_t i = 0; i < total; i++) {
        if (any_pattern_matches(call, 3, parameters[i][0])) {
            reply_field(call->reply, parameters[i][0], parameters[i][1]);
        }
    }
}

/* Sentinel would forget the instances that have gone. The view has none to forget. */
void sentinel_reset_command(struct call *call)
{
    if (is_at_sentinel(call)) {
        reply_integer(call->reply,
                      any_pattern_matches(call, 2, call->worker->node->config.sentinel_name));
    }
}

/* The state file has the view already. */
void sentinel_flushconfig_command(struct call *call)
{
    if (is_at_sentinel(call)) {
        reply_ok(call->reply);
    }
}

void sentinel_pending_scripts_command(struct call *call)
{
    if (is_at_sentinel(call)) {
        reply_array(call->reply, 0);
    }
}

void sentinel_myid_command(struct call *call)
{
    if (is_at_sentinel(call)) {
        reply_bulk_text(call->reply, naming_id(&call->worker->node->id).text);
    }
}

void sentinel_write_info(struct buf *out, const struct call *call)
{
    struct listed_masters masters = masters_of(call);
    const struct view *view = masters.view == NULL ? NULL : view_retain(masters.view);
    buf_append_format(out,
                      "sentinel_masters:%zu\r\n"
                      "sentinel_tilt:0\r\n"
                      "sentinel_tilt_since_seconds:-1\r\n"
                      "sentinel_total_tilt:0\r\n"
                      "sentinel_running_scripts:0\r\n"
                      "sentinel_scripts_queue_length:0\r\n"
                      "sentinel_simulate_failure_flags:0\r\n",
                      count_masters(masters));
    for (size_t i = 0; listed_masters_next(&masters); i++) {
        struct instance master;
        const bool is_up = describe_master(call, bytes_of(masters.name), &master);
        buf_append_format(out,
                          "master%zu:name=%s,status=%s,address=%s:%u,slaves=%zu,sentinels=%zu\r\n",
                          i, master.name, is_up ? "ok" : "odown", master.host, master.port,
                          instances_count(instances_of(call, INSTANCE_REPLICA)),
                          instances_count(instances_of(call, INSTANCE_SENTINEL)) + 1);
    }
    view_release(view);
}

void sentinel_reply_role(struct call *call)
{
    struct listed_masters masters = masters_of(call);
    reply_array(call->reply, 2);
    reply_bulk_text(call->reply, "sentinel");
    reply_array(call->reply, count_masters(masters));
    while (listed_masters_next(&masters)) {
        reply_bulk_text(call->reply, masters.name);
    }
}
