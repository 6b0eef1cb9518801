#include "node/control/slots/takeover_driver.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/persistence/disk_credit.h"
#include "node/resp/request_text.h"
#include "replication/takeover.h"

#include <assert.h>
#include <stdlib.h>

#define REQUEST_LIMIT_MS 2000
#define COMMAND_KEPT 4096
#define URGENT_MS 100 /* after a view */

struct ask {
    struct link_request request;
    struct takeover_driver *driver;
    uint16_t peer;
    bool active;    /* in flight */
    uint64_t epoch; /* of the view for which it was sent */
    uint64_t answers;
    struct buf command; /* kept here, because a large command is sent in parts */
};

struct takeover_driver {
    struct control_thread *thread;
    struct takeover *takeover;
    uint64_t restarted_ms;       /* when the present view was installed */
    size_t unresolved;           /* slots, at the last tick */
    struct ask *asks[NODES_MAX]; /* by peer; NULL until needed */
};

struct takeover_driver *takeover_driver_create(struct control_thread *thread)
{
    struct takeover_driver *driver = calloc(1, sizeof(*driver));
    if (driver == NULL) {
        return NULL;
    }
    driver->thread = thread;
    driver->takeover = takeover_create(&thread->adapter.takeover);
    if (driver->takeover == NULL) {
        free(driver);
        return NULL;
    }
    return driver;
}

void takeover_driver_destroy(struct takeover_driver *driver)
{
    if (driver == NULL) {
        return;
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        if (driver->asks[i] != NULL) {
            buf_deinit(&driver->asks[i]->command);
        }
        free(driver->asks[i]);
    }
    takeover_destroy(driver->takeover);
    free(driver);
}

static struct ask *ask_of(struct takeover_driver *driver, uint16_t peer)
{
    if (driver->asks[peer] == NULL) {
        struct ask *ask = calloc(1, sizeof(*ask));
        if (ask != NULL) {
            ask->driver = driver;
            ask->peer = peer;
        }
        driver->asks[peer] = ask;
    }
    return driver->asks[peer];
}

void takeover_driver_restart(struct takeover_driver *driver, const struct copy_view *installed)
{
    assert(control_thread_is_current(driver->thread));
    assert(installed->view == driver->thread->node->view);
    if (takeover_begin(driver->takeover, installed) != TORC_OK) {
        log_error(&driver->thread->node->log, "out of memory for taking slots over: stopping");
        abort();
    }
    driver->unresolved = takeover_unresolved(driver->takeover);
    driver->restarted_ms = clock_monotonic_ms();
}

static void on_answer(struct link_request *request, int result, const struct frame *frame)
{
    struct ask *ask = (struct ask *)((char *)request - offsetof(struct ask, request));
    struct bytes answer = {NULL, 0};
    assert(ask->active);
    assert(ask->epoch <= takeover_epoch(ask->driver->takeover));
    if (result == TORC_OK) {
        answer = frame_bulk(frame);
        ask->answers += answer.data != NULL;
    }
    ask->active = false;
    takeover_answered(ask->driver->takeover, ask->peer, ask->epoch, answer, clock_monotonic_ms());
    node_wake_control(ask->driver->thread->node); /* clients wait for the takeover */
}

static void send_request(struct takeover_driver *driver, struct ask *ask, struct bytes body,
                         uint64_t now_ms)
{
    assert(!ask->active);
    struct control_thread *thread = driver->thread;
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&thread->node->id, id);
    struct bytes argv[] = {BYTES_LITERAL("torc.take"), bytes_of(id), body};
    buf_reset(&ask->command, COMMAND_KEPT);
    request_append(&ask->command, sizeof(argv) / sizeof(argv[0]), argv);
    ask->request.deadline_ms = now_ms + REQUEST_LIMIT_MS;
    ask->request.done = on_answer;
    ask->epoch = takeover_epoch(driver->takeover);
    ask->active = true;
    struct link *link = links_get(&thread->links, ask->peer);
    if (ask->command.failed || link == NULL ||
        link_send(link, &ask->request, FRAME_NO_SLOT, 0, (struct bytes){NULL, 0},
                  buf_bytes(&ask->command)) != TORC_OK) {
        ask->active = false;
        takeover_answered(driver->takeover, ask->peer, ask->epoch, (struct bytes){NULL, 0}, now_ms);
    }
}

void takeover_driver_tick(struct takeover_driver *driver, uint64_t now_ms)
{
    assert(control_thread_is_current(driver->thread));
    struct node *node = driver->thread->node;
    if (atomic_load(&node->disk.is_recovering)) {
        return;
    }
    const size_t unresolved = takeover_tick(driver->takeover, now_ms);
    if (unresolved < driver->unresolved) {
        workers_look_again(node); /* they must attach the replicas of those slots */
    }
    driver->unresolved = unresolved;
    takeover_note_log(driver->takeover, !disk_credit_allows_fetch(node, now_ms));
    const size_t peers = atomic_load(&node->peers->count);
    for (size_t i = 0; i < peers; i++) {
        struct buf request = {0};
        struct ask *ask = ask_of(driver, (uint16_t)i);
        /* A request for an earlier view may still be in flight. */
        enum takeover_request kind =
            ask == NULL || ask->active
                ? TAKEOVER_NOTHING
                : takeover_request(driver->takeover, (uint16_t)i, now_ms, &request);
        if (kind == TAKEOVER_STOP) {
            atomic_store(&node->handovers.stopped_us, clock_monotonic_us());
        }
        if (kind != TAKEOVER_NOTHING) {
            send_request(driver, ask, buf_bytes(&request), now_ms);
        }
        buf_deinit(&request);
    }
}

void takeover_driver_ask_again(struct takeover_driver *driver)
{
    assert(control_thread_is_current(driver->thread));
    takeover_ask_again(driver->takeover);
}

bool takeover_driver_is_busy(const struct takeover_driver *driver)
{
    return driver->unresolved > 0 || takeover_is_fetching(driver->takeover);
}

bool takeover_driver_is_urgent(const struct takeover_driver *driver, uint64_t now_ms)
{
    return takeover_is_fetching(driver->takeover) ||
           (driver->unresolved > 0 && now_ms < driver->restarted_ms + URGENT_MS);
}

bool takeover_driver_waits_for(const struct takeover_driver *driver, uint16_t peer)
{
    return takeover_waits_for(driver->takeover, peer);
}

uint64_t takeover_driver_answers(const struct takeover_driver *driver, uint16_t peer)
{
    return driver->asks[peer] == NULL ? 0 : driver->asks[peer]->answers;
}

/* torc.take NODE-ID REQUEST: a worker answers another node that takes slots over. */
void torc_take_command(struct call *call)
{
    struct worker *worker = call->worker;
    struct node *node = worker_node(worker);
    struct node_id id;
    if (call->argc != 3) {
        call_reply_syntax_error(call);
        return;
    }
    struct peer *requester =
        node_id_parse(&id, call->argv[1]) == TORC_OK ? peers_find(node->peers, &id) : NULL;
    struct buf answer = {0};
    uint64_t epoch = atomic_load(&node->epoch);
    int result = requester == NULL || atomic_load(&node->disk.is_recovering)
                     ? TORC_ESTALE
                     : takeover_serve(&worker->adapter->takeover, requester->index, epoch,
                                      call->argv[2], &answer);
    switch (result) {
    case TORC_OK:
        atomic_store(&requester->asked_epoch, epoch);
        reply_bulk(call->reply, buf_bytes(&answer));
        break;
    case TORC_ESTALE: reply_error(call->reply, "TRYAGAIN this node has another view"); break;
    case TORC_ENOMEM: call_reply_no_memory(call); break;
    default: call_reply_syntax_error(call); break;
    }
    buf_deinit(&answer);
}
