/* The lines of INFO, of the dashboard and of the metrics. */
#include "node/core/helpers.h"
#include "node/core/node.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/resp/info_text.h"
#include "node/usage/precious.h"
#include "node/usage/usage.h"
#include "node/usage/usage_state.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#define CURVE_READS_MIN 10000
#define ADVICE_LINES_MAX 16
/* Keys in a census. A kind with a hundredth of the keys is then known within 3, 6 and 8 %. */
#define CENSUS_SIZE 131072
#define NAMED_CENSUS_SIZE 32768
#define SHOWN_CENSUS_SIZE 16384
#define ADVICE_CENSUS_SIZE 2048    /* a worker makes it, and a rough size will do */
#define SEARCHED_KEYS_MAX 10000000 /* about two seconds of a helper */
/* A slot's lock is not fair. Without pauses, a large slot's clients would wait for the whole
 * census. */
#define PIECE_STEPS 2048
#define PAUSE_NS 100000
#define SHOWN_STEPS 4096   /* for each call; a worker may have to make it */
#define SHOWN_AGE_MS 60000 /* after so long without a page, the census is outdated */

/* ---- the curve ---- */

void usage_write_curve(struct buf *out, struct node *node)
{
    const uint64_t memory = atomic_load(&node->config.memory_bytes_max);
    struct curve_estimate estimate = {0};
    if (node->usage != NULL) {
        usage_lock_current(node);
        hit_curve_estimate(node->usage->curve, &estimate);
        pthread_mutex_unlock(&node->usage->lock);
    }
    buf_append_format(out,
                      "curve_memory:%" PRIu64 "\r\n"
                      "curve_reads:%.0f\r\n"
                      "curve_misses:%.0f\r\n"
                      "curve_sampled_keys:%" PRIu32 "\r\n"
                      "curve_has_enough_keys:%d\r\n",
                      memory, estimate.reads, estimate.misses, estimate.sampled_keys,
                      estimate.has_enough_keys);
    if (node->flash != NULL) {
        buf_append_text(out, "curve_has_flash:1\r\n");
    }
    for (size_t i = 0; memory != 0 && i < CURVE_POINTS; i++) {
        buf_append_format(out, "curve_point%zu:factor=%g,memory=%.0f,extra_misses=%lld", i,
                          curve_factors[i], floor((double)memory * curve_factors[i]),
                          llround(estimate.extra_misses[i]));
        buf_append_format(out, ",fits=%d", i >= estimate.too_small_count);
        if (i >= estimate.too_small_count && estimate.has_enough_keys &&
            estimate.reads >= CURVE_READS_MIN) {
            const double ratio = 1 - (estimate.misses + estimate.extra_misses[i]) / estimate.reads;
            buf_append_format(out, ",hit_ratio=%.4f", fmin(fmax(ratio, 0), 1));
        }
        buf_append_text(out, "\r\n");
    }
}

/* ---- prefixes ---- */

static void write_figures(struct buf *out, const struct prefix_figures *figures, size_t first)
{
    static const char *const names[PREFIX_FIGURES] = {"keys",  "bytes", "flash",  "lasting",
                                                      "reads", "hits",  "writes", "evictions"};
    for (size_t i = first; i < PREFIX_FIGURES; i++) {
        if (i != PREFIX_FLASH || figures->of[i] > 0) {
            buf_append_format(out, "%s%s=%lld", i == first ? "" : ",", names[i],
                              llround(figures->of[i]));
        }
    }
}

/* Adds the uses to the kinds of a census, and writes them. */
static void write_kinds(struct buf *out, struct node *node, const struct census *census,
                        const struct prefix_table *counted, struct bytes inside)
{
    struct usage *usage = node->usage;
    struct prefix_table *kinds = calloc(1, sizeof(*kinds));
    if (kinds == NULL) {
        out->failed = true;
        return;
    }
    prefix_table_add_kinds(kinds, counted, counted, inside);
    usage_lock_current(node);
    prefix_table_add_kinds(kinds, &usage->uses[0], counted, inside);
    prefix_table_add_kinds(kinds, &usage->uses[1], counted, inside);
    const uint64_t period_ms = clock_monotonic_ms() - usage->began_ms[1 - usage->present];
    pthread_mutex_unlock(&usage->lock);
    prefix_table_finish(kinds, inside);
    buf_append_format(out, "prefixes:period_ms=%" PRIu64 ",sampled_keys=%" PRIu64 ",busy_slots=%u",
                      period_ms, census->sampled_keys, census->busy_slots);
    info_text_end_with_name(out, inside);
    for (size_t i = 0; i < kinds->count; i++) {
        buf_append_format(out, "prefix%zu:", i);
        write_figures(out, &kinds->rows[i].figures, PREFIX_KEYS);
        info_text_end_with_name(out, prefix_row_text(&kinds->rows[i]));
    }
    free(kinds);
}

struct counting {
    struct prefix_table *table;
    struct bytes inside;
};

/* Other keys are left out at once, so that they do not crowd the table. */
static void count_pattern(void *context, struct bytes key, const struct prefix_figures *figures)
{
    const struct counting *counting = context;
    struct prefix_figures *sum =
        prefix_table_at(counting->table, key, counting->inside, figures->of[PREFIX_KEYS]);
    if (sum != NULL) {
        prefix_figures_add(sum, figures);
    }
}

void usage_write_prefixes(struct buf *out, struct worker *thread, struct bytes inside)
{
    struct node *node = thread->node;
    struct counting counting = {calloc(1, sizeof(struct prefix_table)), key_pattern_inside(inside)};
    struct census census;
    if (counting.table == NULL) {
        out->failed = true;
        return;
    }
    census_begin(&census, node, CENSUS_SIZE);
    census.search_left = SEARCHED_KEYS_MAX;
    census.may_wait = thread->is_helper;
    while (!census_go_on(&census, node, PIECE_STEPS, count_pattern, &counting)) {
        if (thread->is_helper) {
            helpers_sleep(thread, PAUSE_NS);
        }
    }
    write_kinds(out, node, &census, counting.table, counting.inside);
    free(counting.table);
}

void usage_write_prefixes_so_far(struct buf *out, struct node *node)
{
    struct usage *usage = node->usage;
    if (usage == NULL || pthread_mutex_trylock(&usage->shown_lock) != 0) {
        return; /* another page is being served */
    }
    struct counting counting = {&usage->counted, BYTES_LITERAL("")};
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_outdated = usage->wanted_ms == 0 || now_ms > usage->wanted_ms + SHOWN_AGE_MS;
    usage->wanted_ms = now_ms;
    if (is_outdated) {
        buf_deinit(&usage->shown);
    }
    if (is_outdated || usage->census.slot == SLOT_COUNT) {
        prefix_table_clear(&usage->counted);
        census_begin(&usage->census, node, SHOWN_CENSUS_SIZE);
    }
    if (census_go_on(&usage->census, node, SHOWN_STEPS, count_pattern, &counting)) {
        buf_deinit(&usage->shown);
        write_kinds(&usage->shown, node, &usage->census, &usage->counted, counting.inside);
    }
    if (!usage->shown.failed) {
        buf_append(out, buf_head(&usage->shown), buf_size(&usage->shown));
    }
    pthread_mutex_unlock(&usage->shown_lock);
}

/* ---- prefixes that the operator has named ---- */

struct named_counting {
    const struct usage *usage;
    struct prefix_figures sums[CONFIG_PREFIXES_MAX];
};

static void count_named(void *context, struct bytes key, const struct prefix_figures *figures)
{
    struct named_counting *counting = context;
    for (size_t i = 0; i < counting->usage->named_count; i++) {
        if (bytes_begin_with(key, counting->usage->names[i])) {
            prefix_figures_add(&counting->sums[i], figures);
        }
    }
}

void usage_write_named_prefixes(struct buf *out, struct node *node)
{
    struct usage *usage = node->usage;
    if (usage == NULL || usage->named_count == 0) {
        return;
    }
    struct named_counting counting = {.usage = usage};
    struct census census;
    usage_lock_current(node);
    memcpy(counting.sums, usage->named, sizeof(counting.sums));
    pthread_mutex_unlock(&usage->lock);
    census_begin(&census, node, NAMED_CENSUS_SIZE);
    (void)census_go_on(&census, node, SIZE_MAX, count_named, &counting);
    for (size_t i = 0; i < usage->named_count; i++) {
        buf_append_format(out, "named_prefix%zu:", i);
        /* A busy slot may have all keys of a prefix. A gap in a chart misleads less than a zero. */
        write_figures(out, &counting.sums[i], census.busy_slots == 0 ? PREFIX_KEYS : PREFIX_READS);
        /* The option allows neither a comma nor a control character. */
        buf_append_format(out, ",prefix=%.*s\r\n", (int)usage->names[i].size, usage->names[i].data);
    }
}

/* ---- advice ---- */

/* True if a tenant has just this prefix, or keeps all keys that begin with it. */
static bool is_decided(const struct tenants *tenants, struct bytes prefix)
{
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *tenant = &tenants->items[i];
        for (size_t j = 0; j < tenant->prefix_count; j++) {
            if (bytes_begin_with(prefix, tenant->prefixes[j]) &&
                (tenant->evict == EVICT_NEVER || tenant->prefixes[j].size == prefix.size)) {
                return true;
            }
        }
    }
    return false;
}

struct advised_prefixes {
    size_t count;
    struct {
        char text[PATTERN_SIZE_MAX];
        size_t size;
    } items[ADVICE_LINES_MAX];
    double bytes; /* of the keys that begin with any of them */
};

static void count_advised(void *context, struct bytes key, const struct prefix_figures *figures)
{
    struct advised_prefixes *advised = context;
    for (size_t i = 0; i < advised->count; i++) {
        if (bytes_begin_with(key, (struct bytes){advised->items[i].text, advised->items[i].size})) {
            advised->bytes += figures->of[PREFIX_BYTES] + figures->of[PREFIX_FLASH];
            return;
        }
    }
}

void usage_write_advice(struct buf *out, struct node *node)
{
    if (node->usage == NULL) {
        return;
    }
    const struct tenants *tenants = tenancy_tenants(node);
    struct advised_prefixes advised = {0};
    usage_lock_current(node);
    for (const struct prefix_table *uses = node->usage->uses; uses < node->usage->uses + 2;
         uses++) {
        for (size_t i = 0; i < uses->count && advised.count < ADVICE_LINES_MAX; i++) {
            const struct prefix_row *row = &uses->rows[i];
            const double evictions = row->figures.of[PREFIX_EVICTIONS];
            const size_t size = evictions > 0 ? precious_prefix(prefix_row_text(row)) : 0;
            if (size > 0 && !is_decided(tenants, (struct bytes){row->text, size})) {
                buf_append_format(out, "keep_advice%zu:evictions=%.0f,prefix=%.*s\r\n",
                                  advised.count, evictions, (int)size, row->text);
                memcpy(advised.items[advised.count].text, row->text, size);
                advised.items[advised.count++].size = size;
            }
        }
    }
    pthread_mutex_unlock(&node->usage->lock);
    tenants_release(tenants);
    if (advised.count > 0) {
        struct census census;
        census_begin(&census, node, ADVICE_CENSUS_SIZE);
        (void)census_go_on(&census, node, SIZE_MAX, count_advised, &advised);
        buf_append_format(out, "keep_bytes:%.0f\r\n", advised.bytes);
    }
}
