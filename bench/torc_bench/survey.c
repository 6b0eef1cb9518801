#include "bench/torc_bench/survey.h"

#include "base/error.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/topology.h"

#include <string.h>

#define TIMEOUT_MS 2000 /* a server may still be working off an overload */
/* A cluster may announce addresses that cannot be reached from here. After so much time with silent
 * servers, the others are not asked. */
#define SILENCE_MAX_NS UINT64_C(5000000000)

/* With an argument, Torc tells of one node, even if its plain INFO sums up the cluster. */
#define INFO_REQUEST BYTES_LITERAL("*2\r\n$4\r\nINFO\r\n$7\r\ndefault\r\n")
#define STATS_REQUEST BYTES_LITERAL("stats\r\n")
#define MEMCACHED_NODES_REQUEST BYTES_LITERAL("config get cluster\r\n")
#define NODES_REQUEST BYTES_LITERAL("*2\r\n$7\r\nCLUSTER\r\n$5\r\nNODES\r\n")

/* Appends the reply if that is a string. False if the server is silent. */
static bool ask(const struct run *run, const struct address *address, struct bytes request,
                struct buf *text)
{
    const struct topology_server server = {address, &run->credentials, TIMEOUT_MS};
    char error[TOPOLOGY_ERROR_SIZE];
    redisReply *reply = NULL;
    if (topology_ask(&server, request, &reply, error) != TORC_OK) {
        return false;
    }
    if (reply->type == REDIS_REPLY_STRING) {
        buf_append(text, reply->str, reply->len);
    }
    freeReplyObject(reply);
    return true;
}

/* Appends the reply. False if the server is silent. */
static bool ask_memcached(const struct run *run, const struct address *address,
                          struct bytes request, struct buf *text)
{
    const struct topology_server server = {address, &run->credentials, TIMEOUT_MS};
    char error[TOPOLOGY_ERROR_SIZE];
    return topology_ask_memcached(&server, request, text, error) == TORC_OK;
}

static void find_other_servers(struct run *run, struct address seed, struct bytes info)
{
    struct buf nodes = {0};
    const uint16_t direct_port = costs_direct_port(info, run->credentials.tls != NULL);
    /* Torc's client port may be told to hide the cluster. */
    if (ask(run, &seed, NODES_REQUEST, &nodes) && buf_size(&nodes) == 0 && direct_port > 0) {
        seed.port = direct_port;
        (void)ask(run, &seed, NODES_REQUEST, &nodes);
        run->costs.is_incomplete |= buf_size(&nodes) == 0;
    }
    if (buf_size(&nodes) > 0) {
        costs_add_nodes(&run->costs, buf_bytes(&nodes), seed);
    } else {
        costs_add_replicas(&run->costs, info);
    }
    buf_deinit(&nodes);
}

/* Only Torc's nodes work for each other's clients. */
static void find_other_memcached_ports(struct run *run, size_t seed, enum moment moment)
{
    const struct server *server = &run->costs.servers[seed];
    if (strcmp(server->readings[moment].software, "torc") != 0) {
        return;
    }
    struct buf reply = {0};
    if (ask_memcached(run, &server->address, MEMCACHED_NODES_REQUEST, &reply)) {
        costs_add_memcached_nodes(&run->costs, seed, moment, buf_bytes(&reply));
    } else {
        run->costs.is_incomplete = true;
    }
    buf_deinit(&reply);
}

/* False if the server is silent. */
static bool read_server(struct run *run, size_t index, enum moment moment, bool is_seed)
{
    const struct address address = run->costs.servers[index].address;
    struct buf text = {0};
    const bool has_answered = run->options->memcached
                                  ? ask_memcached(run, &address, STATS_REQUEST, &text)
                                  : ask(run, &address, INFO_REQUEST, &text);
    if (has_answered) {
        costs_read(&run->costs, index, moment, buf_bytes(&text));
    }
    if (has_answered && is_seed && run->options->memcached) {
        find_other_memcached_ports(run, index, moment);
    } else if (has_answered && is_seed) {
        find_other_servers(run, address, buf_bytes(&text));
    }
    buf_deinit(&text);
    return has_answered;
}

static bool is_seed(const struct run *run, const struct address *address)
{
    for (size_t i = 0; i < run->seeds.count; i++) {
        if (address_equal(&run->seeds.items[i], address)) {
            return true;
        }
    }
    return false;
}

void survey_take(struct run *run, enum moment moment)
{
    struct costs *costs = &run->costs;
    uint64_t silence_ns = 0;
    for (size_t i = 0; i < run->seeds.count; i++) {
        costs_add(costs, &run->seeds.items[i]);
    }
    for (size_t i = 0; i < costs->count && silence_ns < SILENCE_MAX_NS; i++) {
        const uint64_t asked_ns = clock_now_ns();
        if (!costs->servers[i].is_alias &&
            !read_server(run, i, moment, is_seed(run, &costs->servers[i].address))) {
            silence_ns += clock_now_ns() - asked_ns;
        }
    }
}
