/* SENTINEL: the subcommands that clients use. The subcommands with which operators configure a
 * sentinel have no meaning here. */
#include "node/sentinel/sentinel_commands.h"

#include "base/error.h"
#include "node/commands/command_errors.h"
#include "node/commands/handlers.h"
#include "node/config/config_checks.h"
#include "node/control/views/member_meta.h"
#include "node/sentinel/master.h"
#include "node/sentinel/sentinel.h"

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
static const struct view_node *find_master(const struct call *call)
{
    return call->worker->has_lease ? sentinel_master_of(call->worker, call->session) : NULL;
}

/* ---- the other sentinels ---- */

/* The Sentinel port of another node that is up; 0 if the client cannot use one. */
static uint16_t port_of_other(const struct call *call, const struct view_node *other)
{
    struct node *node = call->worker->node;
    struct member_meta meta;
    if (other->status != NODE_UP || node_id_equal(&other->id, &node->id) ||
        master_port(other, call->session->tls) == 0) {
        return 0;
    }
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *member =
        node->gossip == NULL ? NULL : gossip_find(node->gossip, &other->id);
    const bool is_known = member != NULL && member_meta_decode(&meta, member->meta) == TORC_OK;
    pthread_mutex_unlock(&node->gossip_lock);
    return is_known ? meta.sentinel_port : 0;
}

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

/* Writes a map for each other sentinel, unless `writer` is NULL. Returns how many there are. */
static size_t list_others(const struct call *call, struct reply_writer *writer)
{
    const struct view *view = worker_view(call->worker);
    size_t count = 0;
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        const uint16_t port = port_of_other(call, &view->nodes[i]);
        count += port != 0;
        if (port != 0 && writer != NULL) {
            char id[NODE_ID_TEXT_SIZE];
            node_id_format(&view->nodes[i].id, id);
            reply_map(writer, 5);
            reply_field(writer, "name", id);
            reply_field(writer, "ip", view->nodes[i].host);
            reply_number_field(writer, "port", port);
            reply_field(writer, "runid", id);
            reply_field(writer, "flags", "sentinel");
        }
    }
    return count;
}

void sentinel_sentinels_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    /* Gossip may change, so they are counted while they are written. */
    struct buf maps = {0};
    const size_t count =
        list_others(call, &(struct reply_writer){.out = &maps, .protocol = call->reply->protocol});
    if (maps.failed) {
        call_reply_no_memory(call);
    } else {
        reply_array(call->reply, count);
        buf_append(call->reply->out, buf_head(&maps), buf_size(&maps));
    }
    buf_deinit(&maps);
}

/* ---- the master ---- */

/* If there is no master, the reply names this node, as down. An error would keep redis-py from
 * asking the next sentinel. */
static void reply_master(struct call *call, struct bytes name)
{
    const struct node *node = call->worker->node;
    const struct view_node *master = find_master(call);
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(master != NULL ? &master->id : &node->id, id);
    reply_map(call->reply, 10);
    reply_bulk_text(call->reply, "name");
    reply_bulk(call->reply, name);
    reply_field(call->reply, "ip", master != NULL ? master->host : node->announce);
    reply_number_field(call->reply, "port",
                       master != NULL ? master_port(master, call->session->tls)
                                      : node->config.announce_port);
    reply_field(call->reply, "runid", id);
    reply_field(call->reply, "flags", master != NULL ? "master" : "s_down,o_down,master");
    reply_field(call->reply, "role-reported", "master");
    reply_number_field(call->reply, "config-epoch", call->worker->view_epoch);
    reply_number_field(call->reply, "num-slaves", 0);
    reply_number_field(call->reply, "num-other-sentinels", list_others(call, NULL));
    reply_number_field(call->reply, "quorum", 1);
}

void sentinel_master_command(struct call *call)
{
    if (accept_name(call)) {
        reply_master(call, call->argv[2]);
    }
}

void sentinel_masters_command(struct call *call)
{
    if (is_at_sentinel(call)) {
        reply_array(call->reply, 1);
        reply_master(call, bytes_of(call->worker->node->config.sentinel_name));
    }
}

void sentinel_get_master_addr_command(struct call *call)
{
    if (!accept_name(call)) {
        return;
    }
    const struct view_node *master = find_master(call);
    if (master == NULL) {
        reply_null_array(call->reply);
        return;
    }
    reply_array(call->reply, 2);
    reply_bulk_text(call->reply, master->host);
    reply_bulk_integer(call->reply, master_port(master, call->session->tls));
}

/* Clients that want a replica then read from the master. */
void sentinel_replicas_command(struct call *call)
{
    if (accept_name(call)) {
        reply_array(call->reply, 0);
    }
}

/* ---- the sentinel itself ---- */

void sentinel_myid_command(struct call *call)
{
    char id[NODE_ID_TEXT_SIZE];
    if (is_at_sentinel(call)) {
        node_id_format(&call->worker->node->id, id);
        reply_bulk_text(call->reply, id);
    }
}

void sentinel_write_info(struct buf *out, const struct call *call)
{
    const struct node *node = call->worker->node;
    const struct view_node *master = find_master(call);
    buf_append_format(out,
                      "sentinel_masters:1\r\n"
                      "sentinel_tilt:0\r\n"
                      "master0:name=%s,status=%s,address=%s:%u,slaves=0,sentinels=%zu\r\n",
                      node->config.sentinel_name, master != NULL ? "ok" : "odown",
                      master != NULL ? master->host : node->announce,
                      master != NULL ? master_port(master, call->session->tls)
                                     : node->config.announce_port,
                      list_others(call, NULL) + 1);
}

void sentinel_reply_role(struct call *call)
{
    reply_array(call->reply, 2);
    reply_bulk_text(call->reply, "sentinel");
    reply_array(call->reply, 1);
    reply_bulk_text(call->reply, call->worker->node->config.sentinel_name);
}
