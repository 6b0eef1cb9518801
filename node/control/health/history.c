#include "node/control/health/history.h"

#include "base/histogram.h"
#include "base/min_max.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

/* Of the commands since the last call; 0 if there were none. */
static uint64_t take_p99_ns(struct history *history)
{
    uint64_t calls[LATENCY_BUCKETS];
    uint64_t total = 0;
    node_key_latencies(history->thread->node, calls);
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        const uint64_t before = history->latencies[i];
        history->latencies[i] = calls[i];
        calls[i] -= calls[i] >= before ? before : 0; /* CONFIG RESETSTAT lowers them */
        total += calls[i];
    }
    size_t bucket = 0;
    for (uint64_t seen = calls[0]; seen < total - total / 100; seen += calls[bucket]) {
        bucket++;
    }
    return total == 0 ? 0 : histogram_bucket_top(bucket, LATENCY_SUB_BITS);
}

static void take_sample(struct history *history, uint64_t now_ms)
{
    struct node *node = history->thread->node;
    const uint64_t counters[HISTORY_COUNTERS] = {
        NODE_STAT(node, commands), NODE_STAT(node, commands_from_peers),
        NODE_STAT(node, busy_us),  NODE_STAT(node, waited_us),
        NODE_STAT(node, hits),     NODE_STAT(node, misses),
        NODE_STAT(node, evicted)};
    struct history_sample sample = {.end_s = history->period * HISTORY_PERIOD_S,
                                    .span_ms = now_ms - history->sampled_ms,
                                    .p99_ns = take_p99_ns(history),
                                    .resident_bytes = allocator_resident_bytes(),
                                    .primary_keys = node_primary_keys(node),
                                    .node_count = history->node_count_max};
    history->node_count_max = history->node_count;
    for (size_t i = 0; i < HISTORY_COUNTERS; i++) {
        sample.added[i] = counters[i] - history->counters[i];
        history->counters[i] = counters[i];
    }
    pthread_mutex_lock(&history->lock);
    history->samples[history->sample_count++ % HISTORY_SAMPLES] = sample;
    pthread_mutex_unlock(&history->lock);
}

static struct absence absence_of(const struct history *history, const struct view *view,
                                 size_t index, uint64_t now_ms)
{
    const struct view_node *member = &view->nodes[index];
    struct absence absence = {.id = member->id,
                              .since_ms = now_ms,
                              .since_wall_ms = clock_wall_ms(),
                              .was_seen = history->was_serving};
    for (size_t i = 0; i < history->absence_count; i++) {
        if (node_id_equal(&history->absences[i].id, &member->id)) {
            absence = history->absences[i];
        }
    }
    return absence;
}

static void follow_view(struct history *history, uint64_t now_ms)
{
    const struct view *view = node_view(history->thread->node);
    struct absence absences[HISTORY_ABSENCES_MAX];
    size_t count = 0;
    for (size_t i = 0; view != NULL && i < view->node_count && count < HISTORY_ABSENCES_MAX; i++) {
        if (view->nodes[i].status == NODE_DOWN) {
            absences[count++] = absence_of(history, view, i, now_ms);
        }
    }
    history->node_count = 0;
    for (size_t i = 0; view != NULL && i < view->node_count; i++) {
        history->node_count += view->nodes[i].status != NODE_DOWN;
    }
    history->node_count_max = max_u64(history->node_count_max, history->node_count);
    history->epoch = view == NULL ? 0 : view->epoch;
    view_release(view);
    pthread_mutex_lock(&history->lock);
    memcpy(history->absences, absences, count * sizeof(absences[0]));
    history->absence_count = count;
    pthread_mutex_unlock(&history->lock);
}

void history_tick(struct history *history, uint64_t now_ms)
{
    assert(control_thread_is_current(history->thread));
    const uint64_t period = clock_wall_ms() / 1000 / HISTORY_PERIOD_S;
    if (period != history->period) {
        history->period = period;
        if (history->sampled_ms != 0) {
            take_sample(history, now_ms);
        }
        history->sampled_ms = now_ms;
    }
    if (history->epoch != atomic_load(&history->thread->node->epoch)) {
        follow_view(history, now_ms);
    }
    history->was_serving = node_has_lease(history->thread->node);
}

static void write_absence(const struct history *history, size_t index, struct buf *out)
{
    const struct absence *absence = &history->absences[index];
    buf_append_format(out, "down%zu:id=%s,since_ms=%" PRIu64 ",seconds=%" PRIu64 ",seen=%d\r\n",
                      index, naming_id(&absence->id).text, absence->since_wall_ms,
                      (clock_monotonic_ms() - absence->since_ms) / 1000, absence->was_seen);
}

void history_write(struct history *history, struct buf *out)
{
    pthread_mutex_lock(&history->lock);
    const uint64_t count = history->sample_count;
    buf_append_text(out, "history:");
    for (uint64_t i = count > HISTORY_SAMPLES ? count - HISTORY_SAMPLES : 0; i < count; i++) {
        const struct history_sample *sample = &history->samples[i % HISTORY_SAMPLES];
        buf_append_format(out, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, sample->end_s,
                          sample->span_ms, sample->p99_ns, sample->resident_bytes);
        for (size_t counter = 0; counter < HISTORY_COUNTERS; counter++) {
            buf_append_format(out, " %" PRIu64, sample->added[counter]);
        }
        buf_append_format(out, " %" PRIu64 " %zu%s", sample->primary_keys, sample->node_count,
                          i + 1 < count ? ";" : "");
    }
    buf_append_text(out, "\r\n");
    for (size_t i = 0; i < history->absence_count; i++) {
        write_absence(history, i, out);
    }
    pthread_mutex_unlock(&history->lock);
}

static bool has_recent_loss_locked(const struct history *history, uint64_t now_ms)
{
    return history->emptied_ms != 0 && now_ms < history->emptied_ms + HISTORY_EMPTIED_S * 1000ull;
}

void history_note_emptied(struct history *history, uint32_t slots)
{
    pthread_mutex_lock(&history->lock);
    const uint64_t now_ms = clock_monotonic_ms();
    const uint32_t earlier = has_recent_loss_locked(history, now_ms) ? history->emptied_slots : 0;
    history->emptied_slots = min_u32(earlier + slots, SLOT_COUNT);
    history->emptied_ms = now_ms;
    pthread_mutex_unlock(&history->lock);
}

void history_write_emptied(struct history *history, struct buf *out)
{
    pthread_mutex_lock(&history->lock);
    const uint64_t now_ms = clock_monotonic_ms();
    if (has_recent_loss_locked(history, now_ms)) {
        buf_append_format(out, "slots_emptied:%u\r\nslots_emptied_seconds_ago:%" PRIu64 "\r\n",
                          history->emptied_slots, (now_ms - history->emptied_ms) / 1000);
    }
    pthread_mutex_unlock(&history->lock);
}
