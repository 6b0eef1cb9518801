#include "tests/sim/real/balancing.h"

#include "node/core/worker.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define NODES 3
#define THREADS 4
#define CLIENTS 16
#define KEYS 6             /* of a client, so that some are at each node */
#define LARGE_SIZE 2000000 /* a value that travels in parts */

static enum { MOVES_NONE, MOVES_BY_LOAD, MOVES_BY_CHANCE } moves;
static uint64_t peer_request_ns; /* the CPU time that a peer's request takes */

/* A thread's clock is its worker's index + 1. */
REPLACE(void, balancer_enter, struct worker *worker)
{
    atomic_store(&worker->node->balancer.clocks[worker->index], (int)worker->index + 1);
}

REPLACE(bool, thread_read_cpu_clock, int clock, uint64_t *ns)
{
    static uint64_t counted[HOSTS][WORKERS_MAX];
    const struct host *host = host_self();
    if (moves == MOVES_NONE) {
        return false; /* all workers stay in use */
    }
    const uint64_t requests = stat_read(&host->node->workers[clock - 1]->stats.commands_from_peers);
    *ns += (requests - counted[host->index][clock - 1]) * peer_request_ns;
    /* Clients cost their own node little. */
    for (const struct session *at = host->node->sessions.first; at != NULL; at = at->next) {
        *ns += at->worker_index == (unsigned)clock - 1 ? 500000 : 0;
    }
    counted[host->index][clock - 1] = requests;
    return true;
}

void __real_balance_decide(struct balance *balance, const struct balance_round *round);
REPLACE(void, balance_decide, struct balance *balance, const struct balance_round *round)
{
    const unsigned count = balance->worker_count;
    __real_balance_decide(balance, round);
    if (moves == MOVES_BY_CHANCE && !round->needs_all) {
        balance->used.senders = (unsigned)draw(1, count);
        for (unsigned i = 0; i < count; i++) {
            balance->orders[i] = (struct move_order){(unsigned)draw(0, 2) * BALANCE_SHARE_ALL / 2,
                                                     (i + (unsigned)draw(1, count - 1)) % count};
        }
    }
}

void __real_width_exchange_hear(struct width_exchange *exchange, struct width asked);
REPLACE(void, width_exchange_hear, struct width_exchange *exchange, struct width asked)
{
    if (!is_planted(NEED_UNHEARD)) {
        __real_width_exchange_hear(exchange, asked);
    }
}

int __real_replica_stream_append(struct replica_stream *stream, const struct op *op,
                                 uint64_t *position);
REPLACE(int, replica_stream_append, struct replica_stream *stream, const struct op *op,
        uint64_t *position)
{
    const int result = __real_replica_stream_append(stream, op, position);
    if (is_planted(MOVE_AMID_PARTS)) {
        stream->unfinished_count = 0;
    }
    return result;
}

int __real_replica_stream_stage(struct replica_stream *stream, unsigned worker, const struct op *op,
                                uint64_t *position);
REPLACE(int, replica_stream_stage, struct replica_stream *stream, unsigned worker,
        const struct op *op, uint64_t *position)
{
    *position = is_planted(STAGE_OVERTAKES) ? 0 : *position;
    return __real_replica_stream_stage(stream, worker, op, position);
}

void balancing_choose(void)
{
    moves = chance(0.7) ? MOVES_BY_CHANCE : chance(0.5) ? MOVES_BY_LOAD : MOVES_NONE;
}

void balancing_set_up(void)
{
    scenario =
        (struct scenario){.node_count = NODES, .copies = 2, .threads = THREADS, .is_calm = true};
}

void balancing_set_up_copies_everywhere(void)
{
    balancing_set_up();
    scenario.copies = NODES;
}

static uint64_t sum_of(size_t stats_offset)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < NODES * THREADS; i++) {
        const char *stats = (const char *)&host_at(i % NODES)->node->workers[i / NODES]->stats;
        sum += stat_read((const _Atomic uint64_t *)(stats + stats_offset));
    }
    return sum;
}

#define SUM_OF(counter) sum_of(offsetof(struct worker_stats, counter))

/* ---- moves by chance ---- */

/* The pipelines overlap, so the client never stops by itself to be moved. */
static void count_in_pipelines(struct client *client)
{
    int64_t before[KEYS] = {0};
    for (unsigned i = 0; i < 9 * KEYS; i++) {
        if (i < 8 * KEYS) {
            client_queue(client, "INCR `%s %u`", client->name, i % KEYS);
        }
        if (i >= KEYS) {
            const int64_t count = must(client, client_read(client))->number;
            if (before[i % KEYS] != 0 && count != before[i % KEYS] + 1) {
                fail("balancing", "%s counts %lld after %lld", client->name, (long long)count,
                     (long long)before[i % KEYS]);
            }
            before[i % KEYS] = count;
        }
    }
}

static void note_push(struct client *client, const struct reply *push)
{
    (void)push;
    *(bool *)client->context = true;
}

/* Others find a client by its id, wherever it is at that moment. */
static void reach_a_moving_client(struct client *client)
{
    bool was_told = false;
    struct client moving = {.name = "moving",
                            .needs_resp3 = true,
                            .is_steady = true,
                            .may_be_closed = true,
                            .on_push = note_push,
                            .context = &was_told};
    struct client reader = {.name = "reader", .is_steady = true};
    client_connect_to(&reader, client->host);
    client_connect_to(&moving, client->host);
    const long long id = must(&moving, client_call(&moving, "CLIENT ID"))->number;
    const bool kills = chance(0.5);
    client_queue(&moving, "PING");
    client_send(&moving);
    if (kills) {
        must(client, client_call(client, "CLIENT KILL ID %lld", id));
    } else {
        must(&reader, client_call(&reader, "CLIENT TRACKING ON REDIRECT %lld", id));
        must(&reader, client_call(&reader, "GET cached"));
        must(&reader, client_call(&reader, "INCR cached"));
    }
    fiber_sleep(30 * MS);
    const bool is_open = client_read(&moving) != NULL && client_call(&moving, "PING") != NULL;
    if (kills ? is_open : !was_told) {
        fail("balancing", "a client that moves misses %s", kills ? "its kill" : "an invalidation");
    }
    client_close(&moving);
    client_close(&reader);
}

void balancing_moves_everything(struct client *client)
{
    const uint64_t refused = SUM_OF(effects_refused); /* while the cluster formed */
    moves = MOVES_BY_CHANCE;
    scenario.pause_max = 200 * MS;
    for (unsigned i = 0; i < NODES; i++) {
        network_route(host_at(i), host_at((i + 1) % NODES))->delay = 2 * MS;
        network_route(host_at((i + 1) % NODES), host_at(i))->delay = 2 * MS;
        scenario_add_client("counter", count_in_pipelines);
    }
    for (unsigned i = 0; i < 12; i++) {
        must(client, client_call(client, "SET large:%u #%d", i % 3, LARGE_SIZE));
        reach_a_moving_client(client);
    }
    if (SUM_OF(effects_refused) > refused) {
        fail("balancing", "a replica has lost an effect of a stream that moved");
    }
    if (SUM_OF(clients_moved) < 10 || SUM_OF(streams_moved) < 10) {
        fail("balancing", "too little has moved");
    }
    must(client, client_call(client, "DEL large:0 large:1 large:2"));
    scenario_end_load(client);
}

/* Only the last node has a limit, and it copies every slot. */
void balancing_beside_a_full_replica(struct client *client)
{
    moves = MOVES_BY_CHANCE;
    client_connect_to(client, host_at(NODES - 1));
    must(client, client_call(client, "CONFIG SET eviction none"));
    for (unsigned i = 0; i < 5; i++) {
        must(client, client_call(client, "SET large:%u #%ld", i, MEMORY_LIMIT / 4));
    }
    must(client, client_call(client, "CONFIG SET memory %ld", MEMORY_LIMIT));
    fiber_sleep(2 * SECOND);
    for (unsigned i = 0; i < 300; i++) {
        client_connect_to(client, host_at(i % NODES));
        if (strncmp(client_call(client, "SET small:%u 1", i)->text, "OOM", 3) != 0) {
            fail("balancing", "a stream that moves forgets that its replica is full");
        }
        fiber_sleep(MS);
    }
    must(client, client_call(client, "FLUSHALL"));
    scenario_end_load(client);
}

/* ---- no moves ---- */

void balancing_shares_streams(struct client *client)
{
    const uint64_t refused = SUM_OF(effects_refused);
    struct client clients[CLIENTS];
    moves = MOVES_NONE;
    fibers_init(5);
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = (struct client){.name = "writer", .is_steady = true};
        client_connect_to(&clients[i], host_at(i % NODES));
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        for (unsigned n = 0; n < 4 * KEYS; n++) {
            client_queue(&clients[i], "INCR count:%u", n / 4);
        }
        client_send(&clients[i]);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        for (unsigned n = 0; n < 4 * KEYS; n++) {
            must(&clients[i], client_read(&clients[i]));
        }
        client_close(&clients[i]);
    }
    if (SUM_OF(effects_refused) > refused) {
        fail("balancing", "the effects of a slot have reached a replica out of order");
    }
    scenario_end_load(client);
}

/* ---- moves by the load ---- */

/* Has all clients read for so long. Returns how many workers of the other nodes have served them in
 * the last 100 ms, at the node with the fewest. */
static unsigned read_for(struct client *clients, uint64_t time)
{
    uint64_t before[NODES][THREADS] = {{0}};
    unsigned least = THREADS;
    for (const uint64_t end = world_now() + time; world_now() < end; fiber_sleep(10 * MS)) {
        for (unsigned i = 0; i < NODES * THREADS && world_now() + 100 * MS < end; i++) {
            const struct worker *worker = host_at(i % NODES)->node->workers[i / NODES];
            before[i % NODES][i / NODES] = stat_read(&worker->stats.commands_from_peers);
        }
        for (unsigned i = 0; i < CLIENTS; i++) {
            for (unsigned n = 0; n < KEYS; n++) {
                client_queue(&clients[i], "EVAL `return 1` 1 key:%u", draw_index(64));
            }
            client_send(&clients[i]);
        }
        for (unsigned i = 0; i < CLIENTS * KEYS; i++) {
            must(&clients[i / KEYS], client_read(&clients[i / KEYS]));
        }
    }
    for (unsigned host = 1; host < NODES; host++) {
        unsigned busy = 0;
        for (unsigned i = 0; i < THREADS; i++) {
            const struct worker *worker = host_at(host)->node->workers[i];
            busy += stat_read(&worker->stats.commands_from_peers) > before[host][i] + 2;
        }
        least = busy < least ? busy : least;
    }
    return least;
}

static void expect_one_worker(struct client *clients)
{
    (void)read_for(clients, SECOND);
    for (const struct session *at = host_at(0)->node->sessions.first; at != NULL; at = at->next) {
        if (at->worker_index != 0 && stat_read(&at->command_count) > 20) {
            fail("balancing", "a light load keeps worker %u in use", at->worker_index);
        }
    }
}

void balancing_follows_a_peer(struct client *client)
{
    struct client clients[CLIENTS];
    moves = MOVES_BY_LOAD;
    client_close(client);
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = (struct client){.name = "reader", .is_steady = true};
        client_connect_to(&clients[i], host_at(0));
    }
    expect_one_worker(clients);
    peer_request_ns = 10 * MS * 1000;
    const unsigned busy = read_for(clients, SECOND);
    if (busy < THREADS - 1) {
        fail("balancing", "a saturated node serves a peer with %u workers", busy);
    }
    peer_request_ns = 0;
    expect_one_worker(clients);
    for (unsigned i = 0; i < CLIENTS; i++) {
        client_close(&clients[i]);
    }
    client_connect(client);
    scenario_end_load(client);
}
