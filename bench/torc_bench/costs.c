#include "bench/torc_bench/costs.h"

#include "base/error.h"
#include "base/min_max.h"
#include "base/text.h"
#include "node/resp/number.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NUMBER_MAX 1e18 /* of a field; it must fit an integer of JSON */

/* ---- the list ---- */

static const struct reading silence = {
    .uptime_seconds = NAN,
    .cpu_seconds = NAN,
    .resident_bytes = NAN,
    .memory_bytes = NAN,
    .evicted_keys = NAN,
};

void costs_deinit(struct costs *costs)
{
    free(costs->servers);
    *costs = (struct costs){0};
}

void costs_add(struct costs *costs, const struct address *address)
{
    for (size_t i = 0; i < costs->count; i++) {
        if (address_equal(&costs->servers[i].address, address)) {
            return;
        }
    }
    struct server *servers = costs->count < COSTS_SERVERS_MAX
                                 ? realloc(costs->servers, (costs->count + 1) * sizeof(*servers))
                                 : NULL;
    if (servers == NULL) {
        costs->is_incomplete = true;
        return;
    }
    servers[costs->count++] = (struct server){.address = *address, .readings = {silence, silence}};
    costs->servers = servers;
}

/* What a server says ends on a terminal and in JSON. */
static void copy_printable(char *out, size_t size, struct bytes text)
{
    const size_t length = min_u64(text.size, size - 1);
    for (size_t i = 0; i < length; i++) {
        out[i] = text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?';
    }
    out[length] = '\0';
}

/* 0 if it is none. */
static uint16_t port_of(struct bytes text)
{
    uint64_t port = 0;
    return text_parse_digits(text, &port) && port <= UINT16_MAX ? (uint16_t)port : 0;
}

static void add_host(struct costs *costs, struct bytes host, struct bytes port)
{
    struct address address = {.port = port_of(port)};
    copy_printable(address.host, sizeof(address.host), host);
    if (host.size > 0 && address.port > 0) {
        costs_add(costs, &address);
    }
}

/* A line is "ID HOST:PORT@BUS_PORT[,NAME] FLAGS ...". */
void costs_add_nodes(struct costs *costs, struct bytes nodes, struct address asked, bool by_name)
{
    while (nodes.size > 0) {
        struct bytes line = text_take_line(&nodes);
        (void)text_take_until(&line, ' ');
        struct bytes addresses = text_take_until(&line, ' ');
        const struct bytes address = text_take_until(&addresses, '@');
        (void)text_take_until(&addresses, ',');
        const struct bytes name = text_take_until(&addresses, ',');
        const char *colon = address.size > 0 ? memrchr(address.data, ':', address.size) : NULL;
        if (colon != NULL) {
            const struct bytes host = {address.data, (size_t)(colon - address.data)};
            const struct bytes chosen = by_name && name.size > 0 ? name : host;
            add_host(costs, chosen.size > 0 ? chosen : bytes_of(asked.host),
                     (struct bytes){colon + 1, address.size - host.size - 1});
        }
    }
}

/* A line is "slave0:ip=HOST,port=PORT,...". */
void costs_add_replicas(struct costs *costs, struct bytes info)
{
    while (info.size > 0) {
        struct bytes line = text_trim(text_take_line(&info));
        if (text_take_prefix(&line, "slave") && text_take_digits(&line).size > 0 &&
            text_take_prefix(&line, ":")) {
            add_host(costs, text_item(line, "ip"), text_item(line, "port"));
        }
    }
}

/* The third line is "NAME|IP|PORT NAME|IP|PORT ...". */
void costs_add_memcached_nodes(struct costs *costs, size_t index, enum moment moment,
                               struct bytes reply)
{
    assert(index < costs->count);
    const struct address asked = costs->servers[index].address;
    const bool is_list = bytes_begin_with(text_take_line(&reply), BYTES_LITERAL("CONFIG "));
    (void)text_take_line(&reply);
    struct bytes nodes = text_trim(text_take_line(&reply));
    if (!is_list || nodes.size == 0) {
        costs->is_incomplete = true;
        return;
    }
    bool names_asked = false;
    while (nodes.size > 0) {
        struct bytes node = text_take_until(&nodes, ' ');
        const struct bytes host = text_take_until(&node, '|');
        (void)text_take_until(&node, '|');
        add_host(costs, host, node);
        names_asked |= bytes_equal(host, bytes_of(asked.host)) && port_of(node) == asked.port;
    }
    /* A node that has left the list since the start has still paid. */
    if (moment == MOMENT_BEFORE) {
        costs->servers[index].is_alias = !names_asked;
    }
}

/* ---- readings ---- */

/* The value of a line "name:value" of INFO, or "STAT name value" of stats. Empty if there is none.
 */
static struct bytes field(struct bytes text, const char *name)
{
    while (text.size > 0) {
        struct bytes line = text_trim(text_take_line(&text));
        const char *separator = text_take_prefix(&line, "STAT ") ? " " : ":";
        if (text_take_prefix(&line, name) && text_take_prefix(&line, separator)) {
            return line;
        }
    }
    return BYTES_LITERAL("");
}

static double number(struct bytes text, const char *name)
{
    double value = 0;
    return parse_double(field(text, name), &value) && value >= 0 && value <= NUMBER_MAX ? value
                                                                                        : NAN;
}

static void read_software(struct reading *reading, struct bytes text)
{
    /* Each also gives the version of the software that it stands in for, so the order matters. */
    static const char *const fields[][2] = {
        {"torc_version", "torc"},           {"valkey_version", "valkey"},
        {"dragonfly_version", "dragonfly"}, {"redis_version", "redis"},
        {"version", "memcached"},
    };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        const struct bytes version = field(text, fields[i][0]);
        if (version.size > 0) {
            copy_printable(reading->version, sizeof(reading->version), version);
            copy_printable(reading->software, sizeof(reading->software), bytes_of(fields[i][1]));
            return;
        }
    }
}

static void read_stats(struct reading *reading, struct bytes text)
{
    copy_printable(reading->process, sizeof(reading->process), field(text, "pid"));
    reading->uptime_seconds = number(text, "uptime");
    reading->cpu_seconds = number(text, "rusage_user") + number(text, "rusage_system");
    reading->resident_bytes = NAN;
    reading->memory_bytes = number(text, "bytes");
    reading->evicted_keys = number(text, "evictions");
}

/* Not every software has children, or tells of them. */
static void read_children(struct reading *reading, struct bytes text)
{
    const double seconds =
        number(text, "used_cpu_user_children") + number(text, "used_cpu_sys_children");
    if (isnan(seconds)) {
        return;
    }
    reading->cpu_seconds += seconds;
    /* Torc saves in a thread, whose time counts at once. */
    reading->has_child =
        strcmp(reading->software, "torc") != 0 && (number(text, "rdb_bgsave_in_progress") > 0 ||
                                                   number(text, "aof_rewrite_in_progress") > 0 ||
                                                   number(text, "module_fork_in_progress") > 0);
}

static void read_info(struct reading *reading, struct bytes text)
{
    const struct bytes run_id = field(text, "run_id");
    const struct bytes node_id = field(text, "node_id");
    const struct bytes incarnation = field(text, "incarnation");
    if (node_id.size > 0 && incarnation.size > 0) {
        /* The replica port of a Torc node has a run_id of its own. */
        (void)snprintf(reading->process, sizeof(reading->process), "%.*s %.*s", (int)node_id.size,
                       node_id.data, (int)incarnation.size, incarnation.data);
    } else {
        copy_printable(reading->process, sizeof(reading->process), run_id);
    }
    reading->is_process_unique = run_id.size > 0;
    reading->uptime_seconds = number(text, "uptime_in_seconds");
    reading->cpu_seconds = number(text, "used_cpu_user") + number(text, "used_cpu_sys");
    read_children(reading, text);
    reading->is_in_cluster = number(text, "cluster_enabled") > 0;
    reading->resident_bytes = number(text, "used_memory_rss");
    reading->memory_bytes = number(text, "used_memory");
    reading->evicted_keys = number(text, "evicted_keys");
}

void costs_read(struct costs *costs, size_t index, enum moment moment, struct bytes text)
{
    assert(index < costs->count);
    struct server *server = &costs->servers[index];
    struct reading *reading = &server->readings[moment];
    *reading = (struct reading){.has_answered = true};
    read_software(reading, text);
    if (bytes_begin_with(text, BYTES_LITERAL("STAT "))) {
        read_stats(reading, text);
    } else {
        read_info(reading, text);
    }
    for (size_t i = 0; i < index && reading->is_process_unique; i++) {
        server->is_alias |=
            strcmp(costs->servers[i].readings[moment].process, reading->process) == 0;
    }
}

uint16_t costs_direct_port(struct bytes info, bool is_tls)
{
    return port_of(text_item(field(info, "direct_listener"), is_tls ? "tls_port" : "port"));
}

/* ---- differences ---- */

static bool has_restarted(const struct reading *before, const struct reading *after)
{
    const bool are_named = before->process[0] != '\0' && after->process[0] != '\0';
    return (are_named && strcmp(before->process, after->process) != 0) ||
           after->uptime_seconds < before->uptime_seconds ||
           after->cpu_seconds < before->cpu_seconds;
}

struct cost server_cost(const struct server *server)
{
    const struct reading *before = &server->readings[MOMENT_BEFORE];
    const struct reading *after = &server->readings[MOMENT_AFTER];
    const struct reading *named = after->software[0] != '\0' ? after : before;
    struct cost cost = {
        .software = named->software,
        .version = named->version,
        .cpu_seconds = NAN,
        .resident_bytes = after->resident_bytes,
        .memory_bytes = after->memory_bytes,
        .evicted_keys = NAN,
    };
    if (!after->has_answered) {
        cost.why_no_cpu = "did not answer at the end";
    } else if (!before->has_answered) {
        cost.why_no_cpu = "did not answer at the start";
    } else if (has_restarted(before, after)) {
        cost.why_no_cpu = "has restarted";
    } else {
        if (before->has_child || after->has_child) {
            cost.why_no_cpu = "had a running child process";
        } else {
            cost.cpu_seconds = after->cpu_seconds - before->cpu_seconds;
            cost.why_no_cpu = isnan(cost.cpu_seconds) ? "does not tell its CPU time" : NULL;
        }
        /* CONFIG RESETSTAT sets the counter back. */
        if (after->evicted_keys >= before->evicted_keys) {
            cost.evicted_keys = after->evicted_keys - before->evicted_keys;
        }
    }
    return cost;
}

double costs_cpu_seconds(const struct costs *costs)
{
    double sum = costs->count == 0 || costs->is_incomplete ? NAN : 0;
    for (size_t i = 0; i < costs->count; i++) {
        if (!costs->servers[i].is_alias) {
            sum += server_cost(&costs->servers[i]).cpu_seconds;
        }
    }
    return sum;
}
