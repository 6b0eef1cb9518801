#include "bench/torc_bench/survey.h"

#include "base/error.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/topology.h"

#include <arpa/inet.h>
#include <poll.h>
#include <string.h>

#define TIMEOUT_MS 2000 /* a server may still be working off an overload */
/* A cluster may announce addresses that cannot be reached from here. After so much time with silent
 * servers, the others are not asked. */
#define SILENCE_MAX_NS UINT64_C(5000000000)
#define CHILD_WAIT_MAX_NS UINT64_C(5000000000) /* for those of all servers */
#define CHILD_PAUSE_MS 100
#define NS_PER_MS UINT64_C(1000000)

/* With an argument, Torc tells of one node, even if its plain INFO sums up the cluster. */
#define INFO_REQUEST BYTES_LITERAL("*2\r\n$4\r\nINFO\r\n$7\r\ndefault\r\n")
#define STATS_REQUEST BYTES_LITERAL("stats\r\n")
#define MEMCACHED_NODES_REQUEST BYTES_LITERAL("config get cluster\r\n")
#define NODES_REQUEST BYTES_LITERAL("*2\r\n$7\r\nCLUSTER\r\n$5\r\nNODES\r\n")

struct survey {
    struct run *run;
    enum moment moment;
    struct slot_map map;    /* a copy of the run's; empty without one */
    bool has_node_list;     /* a server has answered CLUSTER NODES */
    uint64_t child_wait_ns; /* so far */
};

static struct topology_server server_at(const struct run *run, const struct address *address)
{
    return (struct topology_server){
        .address = address, .credentials = &run->credentials, .timeout_ms = TIMEOUT_MS};
}

/* Appends the reply if that is a string. False if the server is silent. */
static bool ask(const struct run *run, const struct address *address, struct bytes request,
                struct buf *text)
{
    const struct topology_server server = server_at(run, address);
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
    const struct topology_server server = server_at(run, address);
    char error[TOPOLOGY_ERROR_SIZE];
    return topology_ask_memcached(&server, request, text, error) == TORC_OK;
}

/* A certificate may have only a server's name, or only its IP address. So the survey uses the same
 * kind of address as the load. */
static bool needs_names(const struct survey *survey, const struct address *asked)
{
    const struct address *used = survey->map.server_count > 0 ? &survey->map.servers[0] : asked;
    struct in_addr number;
    return survey->run->credentials.tls != NULL && strchr(used->host, ':') == NULL &&
           inet_pton(AF_INET, used->host, &number) != 1;
}

static void find_other_servers(struct survey *survey, size_t index, struct bytes info)
{
    struct run *run = survey->run;
    struct address asked = run->costs.servers[index].address;
    const uint16_t direct_port = costs_direct_port(info, run->credentials.tls != NULL);
    const bool is_in_cluster =
        run->costs.servers[index].readings[survey->moment].is_in_cluster || direct_port > 0;
    struct buf nodes = {0};
    /* Torc's client port may be told to hide the cluster. */
    if (ask(run, &asked, NODES_REQUEST, &nodes) && buf_size(&nodes) == 0 && direct_port > 0) {
        asked.port = direct_port;
        (void)ask(run, &asked, NODES_REQUEST, &nodes);
    }
    if (buf_size(&nodes) > 0) {
        costs_add_nodes(&run->costs, buf_bytes(&nodes), asked, needs_names(survey, &asked));
        survey->has_node_list = true;
    } else {
        /* In direct mode the map has all primaries, and each of them names its replicas. */
        costs_add_replicas(&run->costs, info);
        run->costs.is_incomplete |= is_in_cluster && run->options->mode != MODE_DIRECT;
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
static bool read_stats(const struct survey *survey, size_t index, bool may_name_others)
{
    struct run *run = survey->run;
    struct buf text = {0};
    const bool has_answered =
        ask_memcached(run, &run->costs.servers[index].address, STATS_REQUEST, &text);
    if (has_answered) {
        costs_read(&run->costs, index, survey->moment, buf_bytes(&text));
    }
    if (has_answered && may_name_others) {
        find_other_memcached_ports(run, index, survey->moment);
    }
    buf_deinit(&text);
    return has_answered;
}

/* False if the server is silent. A child's CPU time shows only when it has ended, so that is waited
 * for. */
static bool read_info(struct survey *survey, size_t index, bool may_name_others)
{
    struct run *run = survey->run;
    const struct server *server = &run->costs.servers[index];
    struct buf text = {0};
    bool has_answered = false;
    while (ask(run, &server->address, INFO_REQUEST, &text)) {
        costs_read(&run->costs, index, survey->moment, buf_bytes(&text));
        if (!server->readings[survey->moment].has_child ||
            survey->child_wait_ns >= CHILD_WAIT_MAX_NS) {
            has_answered = true;
            break;
        }
        (void)poll(NULL, 0, CHILD_PAUSE_MS);
        survey->child_wait_ns += CHILD_PAUSE_MS * NS_PER_MS;
        buf_reset(&text, SIZE_MAX);
    }
    if (has_answered && may_name_others) {
        find_other_servers(survey, index, buf_bytes(&text));
    }
    buf_deinit(&text);
    return has_answered;
}

static bool is_among(const struct address *address, const struct address *others, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (address_equal(&others[i], address)) {
            return true;
        }
    }
    return false;
}

/* False if the server is silent. */
static bool read_server(struct survey *survey, size_t index)
{
    const struct run *run = survey->run;
    const struct address *address = &run->costs.servers[index].address;
    const bool may_name_others = is_among(address, run->seeds.items, run->seeds.count) ||
                                 (!survey->has_node_list &&
                                  is_among(address, survey->map.servers, survey->map.server_count));
    return run->options->memcached ? read_stats(survey, index, may_name_others)
                                   : read_info(survey, index, may_name_others);
}

/* Those that the load goes to, or has gone to. */
static void add_known_servers(struct survey *survey)
{
    struct run *run = survey->run;
    (void)pthread_mutex_lock(&run->mutex);
    run->costs.is_incomplete |= slot_map_adopt(&survey->map, &run->map) != TORC_OK;
    (void)pthread_mutex_unlock(&run->mutex);
    for (size_t i = 0; run->options->sentinel == NULL && i < run->seeds.count; i++) {
        costs_add(&run->costs, &run->seeds.items[i]);
    }
    for (size_t i = 0; i < survey->map.server_count; i++) {
        costs_add(&run->costs, &survey->map.servers[i]);
    }
}

void survey_take(struct run *run, enum moment moment)
{
    struct survey survey = {.run = run, .moment = moment};
    uint64_t silence_ns = 0;
    slot_map_init(&survey.map);
    add_known_servers(&survey);
    for (size_t i = 0; i < run->costs.count && silence_ns < SILENCE_MAX_NS; i++) {
        const uint64_t asked_ns = clock_now_ns();
        if (!run->costs.servers[i].is_alias && !read_server(&survey, i)) {
            silence_ns += clock_now_ns() - asked_ns;
        }
    }
    slot_map_deinit(&survey.map);
}
