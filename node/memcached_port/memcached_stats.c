#include "node/memcached_port/memcached_stats.h"

#include "base/error.h"
#include "base/text.h"
#include "node/commands/call.h"
#include "node/config/version.h"
#include "node/core/totals.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/memcached/memcached_codec.h"
#include "node/memcached_port/delayed_flush.h"
#include "node/memcached_port/handlers.h"
#include "node/memory/memory_report.h"
#include "node/os/net.h"
#include "node/store/keys/databases.h"

#include <arpa/inet.h>
#include <assert.h>
#include <inttypes.h>
#include <sys/resource.h>
#include <unistd.h>

#define NAME_OF(value, name) name,
static const char *const counter_names[] = {MEMCACHED_COUNTERS(NAME_OF)};

/* The pairs of a reply, before their number is known. */
struct pairs {
    struct reply_writer writer;
    size_t count;
};

static struct reply_writer *add_name(struct pairs *pairs, const char *name)
{
    pairs->count++;
    reply_bulk_text(&pairs->writer, name);
    return &pairs->writer;
}

static void add(struct pairs *pairs, const char *name, uint64_t number)
{
    reply_bulk_format(add_name(pairs, name), "%" PRIu64, number);
}

static void add_time(struct pairs *pairs, const char *name, struct timeval time)
{
    reply_bulk_format(add_name(pairs, name), "%ld.%06ld", (long)time.tv_sec, (long)time.tv_usec);
}

static uint64_t counter_of(struct node *node, size_t counter)
{
    return node_stat_shown(node,
                           offsetof(struct worker_stats, memcached) + counter * sizeof(uint64_t));
}

/* In the slots that this node leads. A slot that a long command holds is left out. */
static uint64_t count_items(struct node *node)
{
    uint64_t count = 0;
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_lock_for_report(slot, true)) {
            continue;
        }
        struct keyspace *keys = slot->copy.role == COPY_PRIMARY ? slot_keys(slot) : NULL;
        for (; keys != NULL; keys = keyspace_next(keys)) {
            count +=
                keyspace_number(keys) == node->config.memcached_database ? keyspace_count(keys) : 0;
        }
        slot_unlock(slot);
    }
    return count;
}

/* The lines of INFO flash for which memcached's extstore has a name. */
static void add_flash(struct pairs *pairs, struct node *node, const struct call *call)
{
    static const char *const names[][2] = {{"flash_size", "extstore_limit_maxbytes"},
                                           {"flash_live_bytes", "extstore_bytes_used"},
                                           {"flash_values", "extstore_objects_used"},
                                           {"flash_moved_values", "extstore_objects_written"},
                                           {"flash_written_bytes", "extstore_bytes_written"},
                                           {"flash_reads", "extstore_objects_read"},
                                           {"flash_read_bytes", "extstore_bytes_read"},
                                           {"flash_evicted_keys", "extstore_objects_evicted"},
                                           {"flash_open_reads", "extstore_io_queue"},
                                           {"flash_failed_reads", "badcrc_from_extstore"}};
    struct buf info = {0};
    flash_write_info(&info, node, call);
    for (struct bytes rest = buf_bytes(&info); rest.size > 0;) {
        struct bytes value = text_trim(text_take_line(&rest));
        const struct bytes field = text_take_until(&value, ':');
        for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
            if (bytes_equal(field, bytes_of(names[i][0]))) {
                reply_bulk(add_name(pairs, names[i][1]), value);
            }
        }
    }
    buf_deinit(&info);
}

static void add_general(struct pairs *pairs, struct node *node, const struct call *call)
{
    struct rusage usage = {0};
    struct memory_report memory;
    getrusage(RUSAGE_SELF, &usage);
    memory_report_take(&memory, node);
    add(pairs, "pid", (uint64_t)getpid());
    add(pairs, "uptime", node_uptime_ms(node) / 1000);
    add(pairs, "time", call->now_ms / 1000);
    reply_bulk_text(add_name(pairs, "version"), MEMCACHED_VERSION);
    reply_bulk_text(add_name(pairs, "torc_version"), TORC_VERSION);
    add(pairs, "pointer_size", 8 * sizeof(void *));
    add_time(pairs, "rusage_user", usage.ru_utime);
    add_time(pairs, "rusage_system", usage.ru_stime);
    add(pairs, "threads", node->worker_count);
    add(pairs, "max_connections", atomic_load(&node->config.clients_max));
    add(pairs, "curr_connections", session_registry_census(&node->sessions).memcached_clients);
    add(pairs, "rejected_connections", NODE_STAT_SHOWN(node, connections_rejected));
    add(pairs, "accepting_conns", 1);
    add(pairs, "listen_disabled_num", 0);
    add(pairs, "cmd_get",
        counter_of(node, MEMCACHED_GET_HITS) + counter_of(node, MEMCACHED_GET_MISSES));
    add(pairs, "cmd_touch",
        counter_of(node, MEMCACHED_TOUCH_HITS) + counter_of(node, MEMCACHED_TOUCH_MISSES));
    for (size_t i = 0; i < MEMCACHED_COUNTER_COUNT; i++) {
        add(pairs, counter_names[i], counter_of(node, i));
    }
    add(pairs, "limit_maxbytes", memory.limit != 0 ? memory.limit : memory.machine);
    add(pairs, "bytes", memory.used);
    add(pairs, "curr_items", count_items(node));
    add(pairs, "evictions", NODE_STAT_SHOWN(node, evicted));
    add(pairs, "reclaimed", NODE_STAT_SHOWN(node, expired));
    add_flash(pairs, node, call);
}

static void add_settings(struct pairs *pairs, struct node *node)
{
    const struct config *config = &node->config;
    struct memory_report memory;
    memory_report_take(&memory, node);
    add(pairs, "maxbytes", memory.limit != 0 ? memory.limit : memory.machine);
    add(pairs, "maxconns", atomic_load(&config->clients_max));
    add(pairs, "tcpport",
        config->memcached_port != 0 ? config->memcached_port : config->tls_memcached_port);
    add(pairs, "udpport", 0);
    add(pairs, "verbosity", 0);
    add(pairs, "num_threads", node->worker_count);
    add(pairs, "item_size_max", MEMCACHED_VALUE_SIZE_MAX);
    add(pairs, "client_flags_size", sizeof(uint32_t));
    add(pairs, "idle_timeout", atomic_load(&config->idle_timeout_s));
    reply_bulk_text(add_name(pairs, "evictions"), node_may_evict(node) ? "on" : "off");
    reply_bulk_text(add_name(pairs, "cas_enabled"), "yes");
    reply_bulk_text(add_name(pairs, "flush_enabled"), "yes");
    reply_bulk_text(add_name(pairs, "binding_protocol"), "auto-negotiate");
    reply_bulk_text(add_name(pairs, "lru_crawler"), "no");
    reply_bulk_text(add_name(pairs, "ssl_enabled"), config->tls_memcached_port != 0 ? "yes" : "no");
}

/* Torc has no slab classes, so the groups about them are empty. */
void item_stats_command(struct call *call)
{
    struct node *node = call->worker->node;
    struct buf text = {0};
    struct pairs pairs = {.writer = {.out = &text, .protocol = 2}};
    if (call->argc > 2) {
        call_reply_syntax_error(call);
        return;
    }
    if (call->argc == 1 || call->argv[1].size == 0) {
        add_general(&pairs, node, call);
    } else if (call_argument_is(call, 1, "settings")) {
        add_settings(&pairs, node);
    } else if (call_argument_is(call, 1, "slabs")) {
        add(&pairs, "active_slabs", 0);
        add(&pairs, "total_malloced", 0);
    } else if (call_argument_is(call, 1, "sizes")) {
        reply_bulk_text(add_name(&pairs, "sizes_status"), "disabled");
    }
    if (text.failed) {
        call_reply_no_memory(call);
    } else {
        reply_map(call->reply, pairs.count);
        buf_append(call->reply->out, buf_head(&text), buf_size(&text));
    }
    buf_deinit(&text);
}

/* Many clients ignore a node without an IP address. For a name, use the address at which other
 * nodes reach this one. The control thread has resolved it, so no worker waits for a name server.
 */
static struct gossip_address own_address(struct node *node, const char *host)
{
    struct gossip_address address;
    if (net_parse_address(host, 0, &address) == TORC_OK) {
        return address;
    }
    const int literal = net_parse_address(node->own_host, 0, &address);
    assert(literal == TORC_OK);
    pthread_mutex_lock(&node->gossip_lock);
    if (node->gossip != NULL) {
        address = gossip_find(node->gossip, &node->id)->address;
    }
    pthread_mutex_unlock(&node->gossip_lock);
    return address;
}

/* This node's part: "name|address|port epoch", if it has such a port. The view does not have the
 * memcached ports, so each node is asked for its own. */
void item_cluster_command(struct call *call)
{
    struct node *node = call->worker->node;
    const struct view *view = worker_view(call->worker);
    const int own = view == NULL ? -1 : view_find(view, &node->id);
    const bool wants_tls = call->argc == 2 && call_argument_is(call, 1, "tls");
    const uint16_t port = wants_tls ? node->config.tls_memcached_port : node->config.memcached_port;
    if (call->argc > 1 && !wants_tls) {
        call_reply_syntax_error(call);
    } else if (own < 0 || port == 0) {
        reply_array(call->reply, 0);
    } else {
        const char *host = view_node_client_host(&view->nodes[own]);
        const struct gossip_address address = own_address(node, host);
        char ip[INET6_ADDRSTRLEN];
        net_format_host(&address, ip, sizeof(ip));
        reply_array(call->reply, 1);
        reply_bulk_format(call->reply, "%s|%s|%u %" PRIu64, host, ip, port, view->epoch);
    }
}

void item_noop_command(struct call *call)
{
    reply_ok(call->reply);
}

void memcached_write_info(struct buf *out, struct node *node)
{
    const struct config *config = &node->config;
    buf_append_format(out,
                      "memcached_port:%u\r\n"
                      "tls_memcached_port:%u\r\n"
                      "memcached_database:%u\r\n"
                      "memcached_clients:%zu\r\n"
                      "memcached_get_hits:%" PRIu64 "\r\n"
                      "memcached_get_misses:%" PRIu64 "\r\n"
                      "memcached_sets:%" PRIu64 "\r\n"
                      "memcached_flush_at:%" PRIu64 "\r\n",
                      config->memcached_port, config->tls_memcached_port,
                      config->memcached_database,
                      session_registry_census(&node->sessions).memcached_clients,
                      counter_of(node, MEMCACHED_GET_HITS), counter_of(node, MEMCACHED_GET_MISSES),
                      counter_of(node, MEMCACHED_CMD_SET),
                      delayed_flush_due_ms(node, config->memcached_database) / 1000);
}
