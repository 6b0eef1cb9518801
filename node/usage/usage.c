#include "node/usage/usage.h"

#include "base/error.h"
#include "base/text.h"
#include "node/compression/compression.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/os/clock.h"
#include "node/store/keys/observer.h"
#include "node/usage/usage_state.h"

#include <math.h>
#include <stdlib.h>

#define MEMORY_MAX 0x1p50 /* more than any machine has, and far from an overflow */
#define PLAIN_PER_STORED_MAX 1000
#define OVERHEAD_SHARE 16 /* of further memory, about one part in so many goes to the overhead */

static_assert(CONFIG_PREFIX_SIZE_MAX <= PATTERN_NAME_SIZE, "a sample has so much of a name");

int usage_create(struct node *node)
{
    struct usage *usage = aligned_alloc(CACHE_LINE, sizeof(*usage));
    if (usage == NULL) {
        return TORC_ENOMEM;
    }
    memset(usage, 0, sizeof(*usage));
    pthread_mutex_init(&usage->lock, NULL);
    pthread_mutex_init(&usage->shown_lock, NULL);
    usage->gap = PREFIX_GAP_MIN;
    usage->began_ms[0] = usage->began_ms[1] = clock_monotonic_ms();
    for (struct bytes rest = bytes_of(node->config.metrics_prefixes); rest.size > 0;) {
        assert(usage->named_count < CONFIG_PREFIXES_MAX);
        usage->names[usage->named_count++] = text_take_until(&rest, ',');
    }
    usage->curve = hit_curve_create();
    node->usage = usage;
    return usage->curve == NULL ? TORC_ENOMEM : TORC_OK;
}

void usage_destroy(struct node *node)
{
    struct usage *usage = node->usage;
    if (usage != NULL) {
        hit_curve_destroy(usage->curve);
        buf_deinit(&usage->shown);
        pthread_mutex_destroy(&usage->lock);
        pthread_mutex_destroy(&usage->shown_lock);
        free(usage);
    }
    node->usage = NULL;
}

/* ---- samples ---- */

static inline void count_use(struct prefix_figures *figures, const struct sample *sample)
{
    const unsigned flags = sample->use.flags;
    if ((flags & (USE_HIT | USE_MISS)) != 0) {
        figures->of[PREFIX_READS] += sample->weight;
    }
    if ((flags & USE_HIT) != 0) {
        figures->of[PREFIX_HITS] += sample->weight;
    }
    if ((flags & (USE_WRITE | USE_EVICTION)) != 0) {
        figures->of[(flags & USE_WRITE) != 0 ? PREFIX_WRITES : PREFIX_EVICTIONS] += sample->weight;
    }
}

static void take_for_prefixes(struct usage *usage, const struct sample *sample)
{
    const struct bytes name = {sample->name, sample->name_size};
    const unsigned flags = sample->use.flags;
    count_use(prefix_table_at(&usage->uses[usage->present], name, BYTES_LITERAL(""), 1), sample);
    for (size_t i = 0; i < usage->named_count; i++) {
        if (bytes_begin_with(name, usage->names[i])) {
            count_use(&usage->named[i], sample);
        }
    }
    if ((flags & USE_MISS) != 0) {
        hit_curve_note_miss(usage->curve, (flags & USE_AT_REPLICA) != 0);
    }
    if (++usage->sample_count % PREFIX_SAMPLES_EACH_GAP == 0 && usage->gap < PREFIX_GAP_MAX) {
        usage->gap = (uint8_t)(2 * usage->gap);
    }
}

static void tell_threshold(struct node *node)
{
    struct usage *usage = node->usage;
    if (usage->threshold != hit_curve_threshold(usage->curve)) {
        usage->threshold = hit_curve_threshold(usage->curve);
        for (unsigned i = 0; i < node->worker_count + node->helper_count; i++) {
            atomic_store_explicit(&node->workers[i]->usage.threshold, usage->threshold,
                                  memory_order_relaxed);
        }
    }
}

void usage_take_samples_locked(struct node *node)
{
    struct usage *usage = node->usage;
    /* Others may add as fast as this thread takes, so it stops after one round. */
    const struct sample *sample = sample_queue_first(&usage->queue);
    for (size_t i = 0; i < SAMPLE_QUEUE_SIZE && sample != NULL; i++) {
        if (sample->for_curve) {
            hit_curve_use(usage->curve, &sample->use);
        }
        if (sample->weight > 0) {
            take_for_prefixes(usage, sample);
        }
        sample_queue_drop_first(&usage->queue);
        sample = sample_queue_first(&usage->queue);
    }
    if (atomic_load(&usage->has_flushed) && atomic_exchange(&usage->has_flushed, false)) {
        uint64_t databases[DATABASES_MAX / 64];
        for (size_t i = 0; i < DATABASES_MAX / 64; i++) {
            databases[i] = atomic_exchange(&usage->flushed[i], 0);
        }
        hit_curve_forget(usage->curve, databases);
    }
    tell_threshold(node);
}

void usage_forget(struct node *node, unsigned database)
{
    struct usage *usage = node->usage;
    if (usage == NULL) {
        return;
    }
    if (database == USAGE_ALL_DATABASES) {
        for (size_t i = 0; i < DATABASES_MAX / 64; i++) {
            atomic_store(&usage->flushed[i], UINT64_MAX);
        }
    } else {
        atomic_fetch_or(&usage->flushed[database / 64], UINT64_C(1) << database % 64);
    }
    atomic_store(&usage->has_flushed, true);
}

/* ---- following the node ---- */

/* The models count values uncompressed, and know no search indexes. So their room is as much larger
 * or smaller than the node's as its keys are in those terms. */
static double plain_per_stored(struct node *node)
{
    const double stored = (double)node_stored_memory(node);
    const struct compressed_sizes values = compression_figures(node).values;
    const double plain = stored + (double)values.plain_bytes - (double)values.stored_bytes -
                         (double)store_derived_memory(node->store);
    return stored > 0 && plain > 0 ? fmin(plain / stored, PLAIN_PER_STORED_MAX) : 1;
}

/* What a --memory would leave for keys. A part of the overhead grows and shrinks with them. A node
 * whose overhead alone fills it evicts nearly all of them. */
static double room_in(double memory, const struct budget *budget)
{
    const int64_t limit = (int64_t)fmin(memory, MEMORY_MAX);
    const int64_t change = (limit - budget->overhead - budget->stored) / OVERHEAD_SHARE;
    const int64_t least = budget->overhead / 2;
    const int64_t overhead = budget->overhead + change > least ? budget->overhead + change : least;
    const int64_t most = budget_watermark(limit, WATERMARK_CEILING) - overhead;
    const struct budget other = {
        .limit = limit, .overhead = overhead, .may_evict = budget->may_evict};
    return fmax(fmin((double)budget_target(&other), (double)most), 0);
}

/* Kept keys take the same bytes with any --memory. Of the rest, the primary slots get the same
 * part as today. A flash file grows and shrinks with --memory, since its keys need memory too. */
static struct curve_setting setting_of(struct node *node)
{
    const struct budget budget = ledger_budget(node);
    const double plain = plain_per_stored(node);
    const double share = (double)budget_primary_permille(&budget) / 1000;
    const double flash = (double)flash_capacity(node);
    const double protected =
        (double)(budget.slots.protected_primary + budget.slots.protected_copied);
    struct curve_setting setting = {
        .policy = (enum eviction_policy)atomic_load(&node->config.eviction),
        .memory = (uint64_t)budget.limit,
        .filled =
            (uint64_t)(fmax((double)(budget.primary - budget.slots.protected_primary) * plain, 0) +
                       (double)flash_absent(node) * share)};
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        const double room = room_in((double)budget.limit * curve_factors[i], &budget);
        setting.rooms[i] =
            (uint64_t)((fmax(room - protected, 0) * plain + flash * curve_factors[i]) * share);
        setting.too_small_count += i < CURVE_TODAY && room < (double)budget.slots.unevictable;
    }
    return setting;
}

static void begin_period(struct usage *usage, uint64_t now_ms)
{
    usage->present = 1 - usage->present;
    usage->began_ms[usage->present] = now_ms;
    usage->sample_count = 0;
    usage->gap = PREFIX_GAP_MIN;
    prefix_table_clear(&usage->uses[usage->present]);
}

static void follow_locked(struct node *node, const struct curve_setting *setting)
{
    struct usage *usage = node->usage;
    const uint64_t hits = NODE_STAT(node, hits);
    const uint64_t misses = NODE_STAT(node, misses);
    const uint64_t now_ms = clock_monotonic_ms();
    usage_take_samples_locked(node);
    hit_curve_count(usage->curve,
                    (struct curve_counts){.reads = hits + misses - usage->hits - usage->misses,
                                          .misses = misses - usage->misses,
                                          .now_ms = clock_wall_ms()});
    usage->hits = hits;
    usage->misses = misses;
    hit_curve_set(usage->curve, setting);
    tell_threshold(node);
    if (now_ms >= usage->began_ms[usage->present] + PREFIX_PERIOD_MS) {
        begin_period(usage, now_ms);
    }
}

static bool leads(const void *context, uint16_t slot)
{
    const struct worker *worker = context;
    uint16_t owners[COPIES_MAX];
    return view_owners(worker->view, slot, owners) > 0 &&
           node_id_equal(&worker->view->nodes[owners[0]].id, &worker->node->id);
}

void usage_tick(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    struct node *node = worker->node;
    struct usage *usage = node->usage;
    const struct curve_setting setting = setting_of(node);
    if (pthread_mutex_trylock(&usage->lock) == 0) {
        follow_locked(node, &setting);
        if (worker->view != NULL && worker->view->epoch != usage->epoch) {
            usage->epoch = worker->view->epoch;
            hit_curve_keep_slots(usage->curve, leads, worker);
        }
        pthread_mutex_unlock(&usage->lock);
    }
}

void usage_lock_current(struct node *node)
{
    const struct curve_setting setting = setting_of(node);
    pthread_mutex_lock(&node->usage->lock);
    follow_locked(node, &setting);
}

void usage_reset(struct node *node)
{
    struct usage *usage = node->usage;
    if (usage == NULL) {
        return;
    }
    usage_lock_current(node);
    hit_curve_reset(usage->curve);
    begin_period(usage, clock_monotonic_ms());
    begin_period(usage, clock_monotonic_ms());
    memset(usage->named, 0, sizeof(usage->named));
    pthread_mutex_unlock(&usage->lock);
}
