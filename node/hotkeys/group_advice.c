#include "node/hotkeys/group_advice.h"

#include <inttypes.h>
#include <string.h>

#define TRANSACTIONS_MIN 100
/* Sidekiq rarely crosses slots, but its pipelines wait too. */
#define FRAMEWORK_TRANSACTIONS_MIN 3
#define GROUP_PREFIXES_MAX 16 /* more prefixes are probably unrecognized ids */
#define GROUPS_MAX 8
#define NAME_SIZE_MAX 16

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static uint64_t bit(size_t entry)
{
    return UINT64_C(1) << entry;
}

static uint64_t seen(const struct advice_entry *entry)
{
    return entry->current.seen + entry->previous.seen;
}

/* ---- samples ---- */

static void free_locked(struct group_advice *self, size_t entry)
{
    self->entries[entry] = (struct advice_entry){0};
    for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
        self->entries[i].current.met &= ~bit(entry);
        self->entries[i].previous.met &= ~bit(entry);
    }
}

static void age_locked(struct group_advice *self, uint64_t now_ms)
{
    const uint64_t period = now_ms / ADVICE_PERIOD_MS;
    if (period <= self->period) {
        return;
    }
    for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
        struct advice_entry *entry = &self->entries[i];
        entry->previous = period == self->period + 1 ? entry->current : (struct advice_period){0};
        entry->current = (struct advice_period){0};
        if (seen(entry) == 0) {
            entry->prefix.size = 0;
        }
    }
    self->crossing_before = period == self->period + 1 ? self->crossing : 0;
    self->crossing = 0;
    self->period = period;
}

/* Finds or creates the prefix's entry. A new entry replaces the rarest one that is not in
 * `spared`. */
static size_t claim_locked(struct group_advice *self, const struct crossing_prefix *prefix,
                           uint64_t spared)
{
    size_t rarest = ADVICE_ENTRIES;
    for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
        const struct advice_entry *entry = &self->entries[i];
        if (entry->prefix.size == prefix->size && crossing_prefix_covers(&entry->prefix, prefix)) {
            return i;
        }
        if ((spared & bit(i)) == 0 &&
            (rarest == ADVICE_ENTRIES || seen(entry) < seen(&self->entries[rarest]))) {
            rarest = i;
        }
    }
    free_locked(self, rarest);
    self->entries[rarest].prefix = *prefix;
    return rarest;
}

static bool shares_locked(struct group_advice *self, const struct crossing *sample)
{
    bool shares = false;
    for (size_t i = 0; i < sample->collection_count; i++) {
        uint64_t *recent = &self->recent[sample->collections[i] % ADVICE_RECENT];
        shares = shares || *recent == sample->collections[i];
        *recent = sample->collections[i];
    }
    return shares;
}

void group_advice_add(struct group_advice *advice, struct crossing *sample, uint64_t weight,
                      uint64_t now_ms)
{
    const struct framework *framework;
    const bool has_prefixes = crossing_finish(sample, &framework);
    spin_lock(&advice->lock);
    age_locked(advice, now_ms);
    advice->crossing += weight;
    if (!has_prefixes) {
        spin_unlock(&advice->lock);
        return;
    }
    const size_t first = claim_locked(advice, &sample->prefixes[0], 0);
    uint64_t met = bit(first);
    for (size_t i = 1; i < sample->prefix_count; i++) {
        met |= bit(claim_locked(advice, &sample->prefixes[i], met));
    }
    for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
        if ((met & bit(i)) != 0) {
            advice->entries[i].current.seen++;
            advice->entries[i].current.met |= met;
        }
    }
    struct advice_period *counts = &advice->entries[first].current;
    counts->transactions += weight;
    counts->samples++;
    counts->shared += shares_locked(advice, sample);
    counts->framework = framework != NULL ? framework : counts->framework;
    spin_unlock(&advice->lock);
}

/* The rate of what has been counted in this period and in the last. */
static uint64_t per_minute(uint64_t count, uint64_t now_ms)
{
    const uint64_t window_ms = ADVICE_PERIOD_MS + now_ms % ADVICE_PERIOD_MS;
    return (count * 60000 + window_ms - 1) / window_ms;
}

uint64_t group_advice_per_minute(struct group_advice *advice, uint64_t now_ms)
{
    spin_lock(&advice->lock);
    age_locked(advice, now_ms);
    const uint64_t count = advice->crossing + advice->crossing_before;
    spin_unlock(&advice->lock);
    return per_minute(count, now_ms);
}

void group_advice_forget(struct group_advice *advice)
{
    spin_lock(&advice->lock);
    memset(advice->entries, 0, sizeof(advice->entries));
    advice->crossing = advice->crossing_before = 0;
    spin_unlock(&advice->lock);
}

/* ---- groups ---- */

/* The set of entries connected to `first`, by a common transaction or by overlapping prefixes. */
static uint64_t find_group(const struct advice_entry *entries, size_t first)
{
    uint64_t group = bit(first);
    for (uint64_t left = group; left != 0;) {
        const size_t at = (size_t)__builtin_ctzll(left);
        uint64_t more = entries[at].current.met | entries[at].previous.met;
        for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
            if (entries[i].prefix.size > 0 &&
                (crossing_prefix_covers(&entries[i].prefix, &entries[at].prefix) ||
                 crossing_prefix_covers(&entries[at].prefix, &entries[i].prefix))) {
                more |= bit(i);
            }
        }
        left = (left & ~bit(at)) | (more & ~group);
        group |= more;
    }
    return group;
}

static void add_period(struct advice_period *sum, const struct advice_period *period)
{
    sum->transactions += period->transactions;
    sum->samples += period->samples;
    sum->shared += period->shared;
    sum->framework = sum->framework != NULL ? sum->framework : period->framework;
}

/* Adds the group's counts up, and returns the entries whose prefix no other entry covers. */
static uint64_t sum_up(const struct advice_entry *entries, uint64_t group,
                       struct advice_period *sum)
{
    uint64_t widest = group;
    for (size_t at = 0; at < ADVICE_ENTRIES; at++) {
        if ((group & bit(at)) == 0) {
            continue;
        }
        add_period(sum, &entries[at].current);
        add_period(sum, &entries[at].previous);
        for (size_t i = 0; i < ADVICE_ENTRIES; i++) {
            if (i != at && crossing_prefix_covers(&entries[at].prefix, &entries[i].prefix)) {
                widest &= ~bit(i);
            }
        }
    }
    return widest;
}

static bool is_advised(const struct advice_period *sum, uint64_t prefixes)
{
    if (__builtin_popcountll(prefixes) > GROUP_PREFIXES_MAX) {
        return false;
    }
    return sum->framework != NULL
               ? sum->transactions >= FRAMEWORK_TRANSACTIONS_MIN
               : sum->transactions >= TRANSACTIONS_MIN && 2 * sum->shared > sum->samples;
}

/* ---- text ---- */

static bool is_among(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static bool needs_escape(char c)
{
    return (uint8_t)c <= ' ' || (uint8_t)c >= 0x7f || is_among(c, "'\\,=");
}

static void write_word(struct buf *out, struct bytes word)
{
    bool quotes = false;
    bool escapes = false;
    for (size_t i = 0; i < word.size; i++) {
        quotes = quotes || !is_among(word.data[i], LETTERS "_:./@%+-");
        escapes = escapes || needs_escape(word.data[i]);
    }
    buf_append_text(out, escapes ? "$'" : quotes ? "'" : "");
    for (size_t i = 0; i < word.size; i++) {
        if (needs_escape(word.data[i])) {
            buf_append_format(out, "\\%03o", (uint8_t)word.data[i]); /* \x has no fixed length */
        } else {
            buf_append(out, &word.data[i], 1);
        }
    }
    buf_append_text(out, quotes ? "'" : "");
}

/* Writes a name for the group: the words of the prefix, with '-' between them. */
static void write_name(struct buf *out, struct bytes prefix)
{
    size_t size = 0;
    bool has_gap = false;
    for (size_t i = 0; i < prefix.size && size + has_gap < NAME_SIZE_MAX; i++) {
        if (!is_among(prefix.data[i], LETTERS)) {
            has_gap = size > 0;
            continue;
        }
        buf_append_format(out, "%s%c", has_gap ? "-" : "", prefix.data[i]);
        size += 1 + (size_t)has_gap;
        has_gap = false;
    }
    buf_append_text(out, size == 0 ? "jobs" : "");
}

static void write_group(struct buf *out, const struct advice_entry *entries, uint64_t prefixes,
                        const struct advice_period *sum, uint64_t now_ms)
{
    buf_append_text(out, "name=");
    if (sum->framework != NULL) {
        buf_append_text(out, sum->framework->name);
    } else {
        write_name(out, crossing_prefix_bytes(&entries[__builtin_ctzll(prefixes)].prefix));
    }
    buf_append_format(out,
                      ",per_minute=%" PRIu64 ",prefixes=", per_minute(sum->transactions, now_ms));
    for (uint64_t left = prefixes; left != 0; left &= left - 1) {
        buf_append_text(out, left == prefixes ? "" : " ");
        write_word(out, crossing_prefix_bytes(&entries[__builtin_ctzll(left)].prefix));
    }
    buf_append_text(out, "\r\n");
}

void group_advice_write(struct group_advice *advice, uint64_t now_ms, struct buf *out)
{
    struct advice_entry entries[ADVICE_ENTRIES];
    spin_lock(&advice->lock);
    age_locked(advice, now_ms);
    memcpy(entries, advice->entries, sizeof(entries));
    spin_unlock(&advice->lock);

    uint64_t done = 0;
    unsigned count = 0;
    for (size_t i = 0; i < ADVICE_ENTRIES && count < GROUPS_MAX; i++) {
        if (entries[i].prefix.size == 0 || (done & bit(i)) != 0) {
            continue;
        }
        struct advice_period sum = {0};
        const uint64_t group = find_group(entries, i);
        const uint64_t prefixes = sum_up(entries, group, &sum);
        done |= group;
        if (is_advised(&sum, prefixes)) {
            buf_append_format(out, "group_advice%u:", count++);
            write_group(out, entries, prefixes, &sum, now_ms);
        }
    }
}
