/* The nodes tell each other the sizes of their tenants, and each adds them up. */
#include "base/error.h"
#include "node/bus/broadcast.h"
#include "node/commands/handlers.h"
#include "node/core/peers.h"
#include "node/requests/fanout/gather.h"
#include "node/tenants/watch.h"

#include <stdlib.h>

#define REPORT_MS 1000
#define REPEAT_MS 10000 /* a report may be lost, so an unchanged one is sent too */
/* All nodes together leave at most 1/32 of a limit unreported. */
#define UNREPORTED_SHARE 32
/* While the ring changes, the nodes may never count under one view. Their counts are then close. */
#define SUM_ANYWAY_MS 10000

static void write_report(struct worker *worker, struct buf *out)
{
    struct node *node = worker->node;
    const struct tenants *tenants = worker->tenancy->tenants;
    const int64_t nodes = (int64_t)worker->view->node_count;
    write_fixed(out, node->id.bytes, sizeof(node->id.bytes));
    write_u64(out, node_run(node));
    write_u64(out, node->tenancy->watch->counted_digest);
    write_u64(out, node->tenancy->watch->counted_epoch);
    for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
        struct tenant_account *account = &node->tenancy->accounts[at->id];
        const int64_t grown = atomic_load(&account->grown);
        atomic_store(&account->reported, grown);
        atomic_store(&account->report_step, nodes > 1 ? at->limit / UNREPORTED_SHARE / nodes : 0);
        write_u8(out, at->id);
        write_u64(out, (uint64_t)(atomic_load(&account->own_base) + grown));
        write_u64(out, (uint64_t)grown);
        for (enum tenant_counter counter = 0; counter < TENANT_COUNTERS; counter++) {
            write_u64(out, tenancy_counter(node, at->id, counter));
        }
    }
}

static void send_report(struct worker *worker, uint64_t now_ms)
{
    struct tenant_watch *watch = worker->node->tenancy->watch;
    struct buf report = {0};
    write_report(worker, &report);
    if (report.failed || (bytes_equal(buf_bytes(&report), buf_bytes(&watch->sent)) &&
                          now_ms < watch->sent_ms + REPEAT_MS)) {
        buf_deinit(&report);
        return;
    }
    const struct bytes argv[] = {BYTES_LITERAL("torc.tenants"), buf_bytes(&report)};
    notify_other_nodes(worker, argv, 2);
    buf_deinit(&watch->sent);
    watch->sent = report;
    watch->sent_ms = now_ms;
}

/* The last report of the present node; NULL = none. Lock held. */
static const struct tenant_report *report_of(const struct recipients *others)
{
    const struct tenant_report *report = others->node->tenancy->watch->reports[others->peer->index];
    return report != NULL && node_id_equal(&report->node, others->id) ? report : NULL;
}

/*
 * Replaces the totals by the sums of the nodes' sizes, if all were counted under one view. Until
 * then the totals follow only the nodes' growth. So a dead node's keys go on counting until their
 * new primaries have counted them, and no key counts twice. Lock held.
 */
static void add_up(struct worker *worker, uint64_t now_ms)
{
    struct tenancy *tenancy = worker->node->tenancy;
    struct tenant_watch *watch = tenancy->watch;
    const struct tenants *tenants = worker->tenancy->tenants;
    struct recipients others = {.node = worker->node, .view = worker->view, .scope = TO_OTHERS_UP};
    int64_t sums[TENANTS_MAX] = {0};
    bool has_all = watch->counted_digest == tenants->digest;
    bool is_of_one_view = watch->counted_epoch == worker->view->epoch;
    while (has_all && recipients_next(&others)) {
        const struct tenant_report *report = report_of(&others);
        has_all = report != NULL && report->digest == tenants->digest;
        is_of_one_view = is_of_one_view && has_all && report->epoch == worker->view->epoch;
        for (size_t i = 0; has_all && i < tenants->count; i++) {
            sums[i] += report->figures[tenants->items[i].id].bytes;
        }
    }
    if (!has_all) {
        return;
    }
    if (!is_of_one_view && watch->sum_anyway_ms == 0) {
        watch->sum_anyway_ms = now_ms + SUM_ANYWAY_MS;
    }
    if (!is_of_one_view && now_ms < watch->sum_anyway_ms) {
        return;
    }
    /* Counts of several views may have a key twice, so they only lower a total that is known. */
    const bool may_raise =
        is_of_one_view || atomic_load(&tenancy->summed_digest) != tenants->digest;
    for (size_t i = 0; i < tenants->count; i++) {
        struct tenant_account *account = &tenancy->accounts[tenants->items[i].id];
        const int64_t base = sums[i] + atomic_load(&account->own_base);
        if (may_raise || base < atomic_load(&account->total_base)) {
            atomic_store(&account->total_base, base);
        }
    }
    atomic_store(&tenancy->summed_digest, tenants->digest);
    watch->sum_anyway_ms = 0;
}

void tenants_exchange(struct worker *worker, uint64_t now_ms, bool at_once)
{
    struct tenancy *tenancy = worker->node->tenancy;
    struct tenant_watch *watch = tenancy->watch;
    const struct tenants *tenants = worker->tenancy->tenants;
    if (worker_view(worker) == NULL) {
        return;
    }
    if (at_once || now_ms >= watch->sent_ms + REPORT_MS) {
        send_report(worker, now_ms);
    }
    pthread_mutex_lock(&watch->lock);
    if (at_once || watch->has_news) {
        add_up(worker, now_ms);
    }
    watch->has_news = false;
    pthread_mutex_unlock(&watch->lock);
    uint64_t ids = 0;
    for (size_t i = 0; i < tenants->count; i++) {
        tenancy_review(tenancy, &tenants->items[i]);
        ids |= UINT64_C(1) << tenants->items[i].id;
    }
    if ((atomic_load(&tenancy->near_limit) & ~ids) != 0) {
        atomic_fetch_and(&tenancy->near_limit, ids);
    }
}

uint64_t tenants_sum_counter(struct worker *worker, unsigned id, enum tenant_counter counter)
{
    struct node *node = worker->node;
    struct recipients others = {.node = node, .view = worker_view(worker), .scope = TO_OTHERS_UP};
    uint64_t sum = tenancy_counter(node, id, counter);
    pthread_mutex_lock(&node->tenancy->watch->lock);
    while (recipients_next(&others)) {
        const struct tenant_report *report = report_of(&others);
        sum += report == NULL ? 0 : report->figures[id].counters[counter];
    }
    pthread_mutex_unlock(&node->tenancy->watch->lock);
    return sum;
}

/* Returns the ids that the report has; 0 if it is malformed. */
static uint64_t read_report(struct tenant_report *out, struct bytes input)
{
    struct reader in;
    uint64_t ids = 0;
    reader_init(&in, input);
    read_raw(&in, out->node.bytes, sizeof(out->node.bytes));
    out->run = read_u64(&in);
    out->digest = read_u64(&in);
    out->epoch = read_u64(&in);
    while (reader_left(&in) > 0) {
        const uint8_t id = read_u8(&in);
        struct tenant_figures *figures = &out->figures[id % TENANTS_MAX];
        figures->bytes = (int64_t)read_u64(&in);
        figures->grown = (int64_t)read_u64(&in);
        for (size_t i = 0; i < TENANT_COUNTERS; i++) {
            figures->counters[i] = read_u64(&in);
        }
        const int64_t most = INT64_MAX / NODES_MAX / 2; /* so that no sum overflows */
        in.failed = in.failed || id >= TENANTS_MAX || figures->bytes > most ||
                    figures->bytes < -most || figures->grown > most || figures->grown < -most;
        ids |= UINT64_C(1) << id % TENANTS_MAX;
    }
    return reader_finish(&in) == TORC_OK ? ids : 0;
}

/* TORC.TENANTS REPORT */
void torc_tenants_command(struct call *call)
{
    struct worker *worker = call->worker;
    struct tenancy *tenancy = worker->node->tenancy;
    struct tenant_report *report = calloc(1, sizeof(*report));
    const uint64_t ids = report == NULL ? 0 : read_report(report, call->argv[1]);
    const struct peer *peer = ids == 0 ? NULL : peers_find(worker->node->peers, &report->node);
    if (peer == NULL) {
        free(report);
        reply_error(call->reply, "ERR the node is unknown, or the report is malformed");
        return;
    }
    pthread_mutex_lock(&tenancy->watch->lock);
    struct tenant_report *last = tenancy->watch->reports[peer->index];
    for (size_t id = 0; last != NULL && last->run == report->run && id < TENANTS_MAX; id++) {
        if ((ids >> id & 1) == 0) {
            report->figures[id].grown = last->figures[id].grown;
        }
        atomic_fetch_add(&tenancy->accounts[id].total_base,
                         report->figures[id].grown - last->figures[id].grown);
    }
    tenancy->watch->reports[peer->index] = report;
    tenancy->watch->has_news = true;
    pthread_mutex_unlock(&tenancy->watch->lock);
    free(last);
    for (size_t i = 0; worker->tenancy != NULL && i < worker->tenancy->tenants->count; i++) {
        tenancy_review(tenancy, &worker->tenancy->tenants->items[i]);
    }
    reply_ok(call->reply);
}
