/* Jobs in lists over slots, which workers pop in every way, also blocking. None may be lost,
 * doubled or overtaken, and no worker may sleep beside a job. */
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <string.h>

#define QUEUES 4
#define JOBS_MAX 4000
#define POPS_MAX 2000
#define WAKE_LIMIT (400 * MS) /* a value may be kept for another waiter for 0.3 s */
#define IDLE_KEYS "idle:0 idle:1 idle:2 idle:3 idle:4 idle:5 idle:6 idle:7"
#define TAKEN "queue:taken" /* where BLMOVE puts jobs */

static struct pop {
    struct span span;
    unsigned queues; /* a bit for each that it looks at */
    bool moves, found_nothing;
} pops[POPS_MAX];
static size_t pop_count;

static struct job {
    struct span push;
    unsigned queue;
    const struct pop *pop;
    bool is_left, is_in_taken; /* at the end */
} jobs[JOBS_MAX];
static size_t job_count;

static size_t queue_push(struct client *client, unsigned queue, bool by_script)
{
    assert(job_count < JOBS_MAX);
    jobs[job_count] = (struct job){.push = span_begin(), .queue = queue};
    client_queue(client,
                 by_script ? "EVAL `return redis.call('rpush', ARGV[1], ARGV[2])` 0 queue:%u %zu"
                           : "RPUSH queue:%u %zu",
                 queue, job_count);
    return job_count++;
}

static void produce(struct client *client)
{
    const unsigned queue = draw_index(QUEUES);
    if (chance(0.7)) {
        const size_t job = queue_push(client, queue, chance(0.2));
        span_end(&jobs[job].push, client, client_read(client));
        return;
    }
    client_queue(client, "MULTI");
    const size_t first = queue_push(client, queue, false);
    const size_t second = queue_push(client, (queue + 1) % QUEUES, false);
    client_queue(client, "EXEC");
    span_end(&jobs[first].push, client, client_read_exec(client, 2));
    jobs[second].push = jobs[first].push;
}

static void note_taken(const struct pop *pop, const struct reply *reply)
{
    while (reply->count > 0) {
        reply = &reply->items[reply->count - 1];
    }
    struct job *job = &jobs[reply->number];
    if (job->pop != NULL || (pop->queues & 1u << job->queue) == 0) {
        fail("queues", "job %lld is delivered twice, or from another queue",
             (long long)reply->number);
    }
    job->pop = pop;
}

static void consume(struct client *client)
{
    assert(pop_count < POPS_MAX);
    struct pop *pop = &pops[pop_count++];
    const unsigned first = draw_index(QUEUES);
    const unsigned second = (first + 1) % QUEUES;
    const double timeout = (double)draw(1, chance(0.8) ? 60 : 600) / 1000;
    const unsigned way = draw_index(6);
    *pop = (struct pop){.span = span_begin(), .queues = 1u << first, .moves = way == 2};
    if (way == 0) {
        client_queue(client, "LPOP queue:%u", first);
    } else if (way == 1) {
        client_queue(client, "BLPOP queue:%u %.3f", first, timeout);
    } else if (way == 2) {
        client_queue(client, "BLMOVE queue:%u " TAKEN " LEFT RIGHT %.3f", first, timeout);
    } else if (way == 3) {
        client_queue(client, "BLPOP queue:%u queue:%u %.3f", first, second, timeout);
    } else if (way == 5) { /* so many that each node has several */
        client_queue(client, "BLPOP " IDLE_KEYS " queue:3 queue:2 queue:1 queue:0 %.3f", timeout);
        pop->queues = (1u << QUEUES) - 1;
    } else {
        client_queue(client, "BLMPOP %.3f 2 queue:%u queue:%u LEFT", timeout, first, second);
    }
    pop->queues |= way >= 3 ? 1u << second : 0;
    const struct reply *reply = client_read(client);
    if (span_end(&pop->span, client, reply)) {
        pop->found_nothing = reply->type == REPLY_NIL;
        if (!pop->found_nothing) {
            note_taken(pop, reply);
        }
    }
}

/* ---- a wait that outlasts all faults ---- */

static uint64_t rung_at = NEVER;

static void sleep_until_rung(struct client *client)
{
    const char *const keys = chance(0.3)   ? "bell:1"
                             : chance(0.3) ? "bell:0 bell:1"
                                           : IDLE_KEYS " bell:1";
    client->is_steady = true;
    for (bool has_woken = false; !has_woken;) {
        client_connect(client);
        const uint64_t began = world_now();
        const struct reply *reply = client_call(client, "BLPOP %s 10", keys);
        /* Each node times its part by its own clock, so the fastest may have ended before the bell.
         * The reply waits for the slowest, and a last look may then still find the value. */
        const bool was_over = rung_at > began + 9 * SECOND;
        if (reply != NULL && !was_over && rung_at != NEVER && world_now() > rung_at + WAKE_LIMIT &&
            world_now() > began + WAKE_LIMIT) {
            fail("queues", "%s sleeps beside a value", client->name);
        }
        has_woken = outcome_of(client, reply) == OUTCOME_DONE && reply->type != REPLY_NIL;
        fiber_sleep(draw(0, 20 * MS));
    }
}

static void ring(struct client *client)
{
    while (scenario.phase != PHASE_CHECKING) {
        fiber_sleep(20 * MS);
    }
    client_connect(client);
    must(client, client_call(client, "RPUSH bell:1 1"));
    rung_at = world_now();
}

/* ---- checking ---- */

static void read_back(struct client *client)
{
    for (unsigned queue = 0; queue < QUEUES; queue++) {
        const struct reply *left = must(client, client_call(client, "LRANGE queue:%u 0 -1", queue));
        for (size_t i = 0; i < left->count; i++) {
            struct job *job = &jobs[left->items[i].number];
            if (job->pop != NULL || job->is_left) {
                fail("queues", "job %s is there twice", left->items[i].text);
            }
            job->is_left = true;
        }
    }
    const struct reply *taken = must(client, client_call(client, "LRANGE " TAKEN " 0 -1"));
    for (size_t i = 0; i < taken->count; i++) {
        struct job *job = &jobs[taken->items[i].number];
        if (job->is_left || job->is_in_taken || (job->pop != NULL && !job->pop->moves)) {
            fail("queues", "job %s was moved, and is elsewhere too", taken->items[i].text);
        }
        job->is_in_taken = true;
    }
}

/* True if it is certain that the job was in its queue until then. */
static bool stayed_until(const struct job *job, uint64_t time)
{
    return job->is_left || (job->pop != NULL && job->pop->span.began > time);
}

static void check_order(size_t index)
{
    const struct job *job = &jobs[index];
    for (size_t i = index + 1; i < job_count; i++) {
        if (jobs[i].queue == job->queue && span_precedes(&job->push, &jobs[i].push) &&
            jobs[i].pop != NULL && stayed_until(job, jobs[i].pop->span.ended)) {
            fail("queues", "job %zu overtakes job %zu", i, index);
        }
    }
    for (const struct pop *pop = pops; pop < pops + pop_count; pop++) {
        if (pop->found_nothing && (pop->queues & 1u << job->queue) != 0 &&
            stayed_until(job, pop->span.ended) &&
            (job->push.ended <= pop->span.began ||
             (scenario.is_calm && job->push.ended + WAKE_LIMIT < pop->span.ended))) {
            fail("queues", "the pop of %.3f ms finds nothing beside job %zu",
                 (double)pop->span.began / MS, index);
        }
    }
}

static void check(struct client *client)
{
    read_back(client);
    size_t unanswered = 0; /* each such pop may have taken a job along */
    for (const struct pop *pop = pops; pop < pops + pop_count; pop++) {
        unanswered += pop->span.ended == NEVER && (!pop->moves || scenario.allocations_fail);
    }
    for (size_t i = 0; i < job_count; i++) {
        const struct job *job = &jobs[i];
        const bool is_seen = job->pop != NULL || job->is_left || job->is_in_taken;
        if (job->push.outcome == OUTCOME_REFUSED && is_seen) {
            fail("queues", "job %zu was refused, and is there", i);
        }
        if ((job->push.outcome == OUTCOME_DONE && !is_seen && unanswered-- == 0) ||
            (job->pop != NULL && job->pop->moves && !job->is_in_taken)) {
            fail("queues", "job %zu is lost", i);
        }
        if (job->push.outcome == OUTCOME_DONE) {
            check_order(i);
        }
    }
}

static void start(struct client *client)
{
    (void)client;
    scenario_add_client("producer", produce);
    if (!scenario.memory_is_limited) {
        scenario_add_listener("sleeper", sleep_until_rung);
        scenario_add_listener("ringer", ring);
    }
    for (uint64_t count = draw(1, 4); count > 0; count--) {
        scenario_add_client("worker", consume);
    }
}

const struct workload queues_workload = {"queues", 0.3, start, check};
