#include "bench/torc_bench/sentinels.h"

#include "base/error.h"
#include "base/text.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/printable.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#define AWAIT_NS UINT64_C(10000000000) /* as long as the last reads are tried */
#define AWAIT_PAUSE_MS 10
#define SHOWN_REPLY_SIZE 200

/* What one sentinel says. */
struct opinion {
    size_t sentinel; /* its index among the seeds */
    struct address master;
    uint64_t epoch;
};

/* NULL before the first map. Only the main thread changes it, so that one needs no mutex. */
static const struct address *known_master(const struct run *run)
{
    return run->map.server_count > 0 ? &run->map.servers[run->map.owners[0]] : NULL;
}

static bool is_known_master(const struct run *run, const struct address *address)
{
    return known_master(run) != NULL && address_equal(known_master(run), address);
}

static struct topology_server sentinel_at(const struct run *run, size_t index, unsigned timeout_ms)
{
    return (struct topology_server){.address = &run->seeds.items[index],
                                    .credentials = &run->credentials,
                                    .timeout_ms = timeout_ms,
                                    .is_login_optional = true};
}

static int ask(const struct run *run, const struct topology_server *sentinel,
               const char *subcommand, redisReply **reply, char error[TOPOLOGY_ERROR_SIZE])
{
    struct buf request = {0};
    buf_append_text(&request, "*3\r\n$8\r\nSENTINEL\r\n");
    request_append_bulk(&request, bytes_of(subcommand));
    request_append_bulk(&request, bytes_of(run->options->sentinel));
    int result = TORC_ENOMEM;
    if (request.failed) {
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "out of memory");
    } else {
        result = topology_ask(sentinel, buf_bytes(&request), reply, error);
    }
    buf_deinit(&request);
    return result;
}

/* Empty if the element is no string. */
static struct bytes text_at(const redisReply *array, size_t index)
{
    if (index >= array->elements || array->element[index]->type != REDIS_REPLY_STRING) {
        return BYTES_LITERAL("");
    }
    return (struct bytes){array->element[index]->str, array->element[index]->len};
}

/* The epoch is 0 if the sentinel answers, but does not tell it. */
static int ask_epoch(const struct run *run, const struct topology_server *sentinel, uint64_t *epoch,
                     char error[TOPOLOGY_ERROR_SIZE])
{
    redisReply *reply = NULL;
    const int result = ask(run, sentinel, "MASTER", &reply, error);
    *epoch = 0;
    for (size_t i = 0; result == TORC_OK && i < reply->elements; i += 2) {
        if (bytes_equal(text_at(reply, i), BYTES_LITERAL("config-epoch"))) {
            (void)text_parse_digits(text_at(reply, i + 1), epoch);
        }
    }
    freeReplyObject(reply);
    return result;
}

static bool read_address(const redisReply *reply, struct address *master)
{
    const struct bytes host = text_at(reply, 0);
    const struct bytes port = text_at(reply, 1);
    char text[ADDRESS_TEXT_SIZE];
    const size_t size = (size_t)snprintf(text, sizeof(text), "%.*s:%.*s", (int)host.size, host.data,
                                         (int)port.size, port.data);
    return size < sizeof(text) && address_parse(master, bytes_of(text)) == TORC_OK;
}

/* SENTINEL MASTER has an address too. But during a failover, that is still the old one. */
static int ask_address(const struct run *run, const struct topology_server *sentinel,
                       struct address *master, char error[TOPOLOGY_ERROR_SIZE])
{
    redisReply *reply = NULL;
    int result = ask(run, sentinel, "GET-MASTER-ADDR-BY-NAME", &reply, error);
    if (result == TORC_OK && !read_address(reply, master)) {
        char name[ADDRESS_TEXT_SIZE];
        char text[SHOWN_REPLY_SIZE];
        address_format(sentinel->address, name);
        if (reply->type == REDIS_REPLY_ERROR) {
            (void)snprintf(error, TOPOLOGY_ERROR_SIZE,
                           "--sentinel: -s must name sentinels, but %s answers: %s", name,
                           printable_copy(text, sizeof(text), bytes_of(reply->str)));
        } else {
            (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "--sentinel: %s knows no master '%s'", name,
                           printable_copy(text, sizeof(text), bytes_of(run->options->sentinel)));
        }
        result = TORC_EREPLY;
    }
    freeReplyObject(reply);
    return result;
}

static void note_master(struct run *run, size_t sentinel, const struct address *master)
{
    run->has_named_master[sentinel] |= is_known_master(run, master);
}

/* A lower epoch alone proves nothing: SENTINEL REMOVE and MONITOR set it back to 0. A sentinel that
 * has named the map's master, and now names another, has news. */
static bool is_outdated(const struct run *run, const struct opinion *opinion)
{
    return opinion->epoch < run->master_epoch && !run->has_named_master[opinion->sentinel];
}

static bool is_newer(const struct run *run, const struct opinion *a, const struct opinion *b)
{
    if (a->epoch != b->epoch) {
        return a->epoch > b->epoch;
    }
    return run->has_named_master[a->sentinel] && !run->has_named_master[b->sentinel];
}

/* False if no sentinel names a master, outdated ones aside; `error` is then about the last one. */
static bool find_newest_opinion(struct run *run, unsigned timeout_ms, struct opinion *newest,
                                char error[TOPOLOGY_ERROR_SIZE])
{
    bool is_found = false;
    for (size_t i = 0; i < run->seeds.count; i++) {
        const struct topology_server sentinel = sentinel_at(run, i, timeout_ms);
        struct opinion opinion = {.sentinel = i};
        if (ask_epoch(run, &sentinel, &opinion.epoch, error) != TORC_OK ||
            ask_address(run, &sentinel, &opinion.master, error) != TORC_OK) {
            continue;
        }
        note_master(run, i, &opinion.master);
        if (is_outdated(run, &opinion)) {
            (void)snprintf(error, TOPOLOGY_ERROR_SIZE,
                           "--sentinel: only outdated sentinels answer");
        } else if (!is_found || is_newer(run, &opinion, newest)) {
            *newest = opinion;
            is_found = true;
        }
    }
    return is_found;
}

/* A server that does not tell its role, as to a user without ROLE, is believed to be the master. */
static int require_master_role(const struct run *run, const struct address *address,
                               char error[TOPOLOGY_ERROR_SIZE])
{
    const struct topology_server server = {
        .address = address, .credentials = &run->credentials, .timeout_ms = TOPOLOGY_TIMEOUT_MS};
    char role[TOPOLOGY_ROLE_SIZE];
    const int result = topology_role(&server, role, error);
    if (result != TORC_OK || role[0] == '\0' || strcmp(role, "master") == 0) {
        return result;
    }
    char name[ADDRESS_TEXT_SIZE];
    address_format(address, name);
    (void)snprintf(error, TOPOLOGY_ERROR_SIZE,
                   "--sentinel: the sentinels name %s as the master, but its role is '%s'", name,
                   role);
    return TORC_EREPLY;
}

int sentinels_fetch_map(struct run *run, struct slot_map *map, char error[TOPOLOGY_ERROR_SIZE])
{
    struct opinion opinion;
    if (!find_newest_opinion(run, TOPOLOGY_SHORT_TIMEOUT_MS, &opinion, error) &&
        !find_newest_opinion(run, TOPOLOGY_TIMEOUT_MS, &opinion, error)) {
        return TORC_ECONNECT;
    }
    const bool is_new = !is_known_master(run, &opinion.master);
    /* Under load, a wait for a frozen master would delay the news of its successor. */
    int result = is_new || atomic_load(&run->has_measured)
                     ? require_master_role(run, &opinion.master, error)
                     : TORC_OK;
    if (result != TORC_OK) {
        return result;
    }
    result = slot_map_give_all(map, &opinion.master);
    if (result != TORC_OK) {
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "%s", torc_strerror(result));
        return result;
    }
    if (is_new) {
        memset(run->has_named_master, 0, sizeof(run->has_named_master));
        run->has_named_master[opinion.sentinel] = true;
    }
    if (is_new || opinion.epoch > run->master_epoch) {
        run->master_epoch = opinion.epoch;
    }
    return TORC_OK;
}

bool sentinels_name_other_master(struct run *run, uint64_t turn)
{
    const size_t index = turn % run->seeds.count;
    const struct topology_server sentinel = sentinel_at(run, index, TOPOLOGY_SHORT_TIMEOUT_MS);
    char error[TOPOLOGY_ERROR_SIZE];
    struct address master;
    if (ask_address(run, &sentinel, &master, error) != TORC_OK) {
        return false;
    }
    note_master(run, index, &master);
    return !is_known_master(run, &master);
}

bool sentinels_await_master(struct run *run)
{
    /* The next map may come from questions that were asked before now. */
    const uint64_t awaited = atomic_load(&run->map_generation) + 2;
    const uint64_t end_ns = clock_now_ns() + AWAIT_NS;
    while (atomic_load(&run->map_generation) < awaited) {
        if (clock_now_ns() > end_ns) {
            return false;
        }
        run_want_map(run);
        (void)poll(NULL, 0, AWAIT_PAUSE_MS);
    }
    return true;
}
