#include "bench/torc_bench/ledger.h"

#include "base/min_max.h"
#include "base/text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define VERSION_MAX (FOUND_FOREIGN - 1)

struct bytes ledger_stamp(uint32_t version, uint64_t run_number,
                          char out[LEDGER_STAMP_SIZE_MAX + 1])
{
    const int size =
        snprintf(out, LEDGER_STAMP_SIZE_MAX + 1, "%" PRIu32 ":%016" PRIx64, version, run_number);
    return (struct bytes){out, (size_t)size};
}

uint32_t ledger_version_of(struct bytes value, uint64_t run_number)
{
    char text[LEDGER_STAMP_SIZE_MAX + 1];
    struct bytes rest = value;
    uint64_t version = 0;
    if (!text_parse_digits(text_take_digits(&rest), &version) || version == 0 ||
        version > VERSION_MAX ||
        !bytes_begin_with(value, ledger_stamp((uint32_t)version, run_number, text))) {
        return FOUND_FOREIGN;
    }
    return (uint32_t)version;
}

uint32_t ledger_begin_write(struct ledger_key *key, uint64_t now_ns)
{
    if (key->is_writing || key->acknowledged == VERSION_MAX) {
        return 0;
    }
    key->is_writing = true;
    key->first_attempt_ns = now_ns;
    return key->acknowledged + 1;
}

static bool lacks_reply(const struct ledger_doubt *doubt)
{
    return doubt->unanswered > 0 && !doubt->is_settled;
}

static void add_doubt(struct ledger_key *key)
{
    const struct ledger_doubt *dropped = &key->doubts[LEDGER_DOUBTS_MAX - 1];
    key->excused_to = dropped->version;
    key->stays_unjudged |= lacks_reply(dropped);
    memmove(&key->doubts[1], &key->doubts[0], (LEDGER_DOUBTS_MAX - 1) * sizeof(key->doubts[0]));
    key->doubts[0] = (struct ledger_doubt){
        .version = key->acknowledged + 1,
        .counted = key->counted,
        .is_settled = key->acknowledged == 0, /* the first write can hide no loss */
    };
}

void ledger_doubt_write(struct ledger_key *key)
{
    assert(key->is_writing);
    if (key->doubts[0].version != key->acknowledged + 1) {
        add_doubt(key);
    }
    key->doubts[0].unanswered++;
}

static void stop_writing(struct ledger_key *key, uint64_t now_ns, struct ledger_counts *counts)
{
    assert(key->is_writing);
    key->is_writing = false;
    counts->longest_write_ns =
        max_u64(counts->longest_write_ns, beyond(now_ns, key->first_attempt_ns));
}

void ledger_abandon_write(struct ledger_key *key, uint64_t now_ns, struct ledger_counts *counts)
{
    stop_writing(key, now_ns, counts);
}

/* NULL if the key remembers no doubt of that version. */
static struct ledger_doubt *find_doubt(struct ledger_key *key, uint32_t version)
{
    assert(version > 0);
    for (size_t i = 0; i < LEDGER_DOUBTS_MAX; i++) {
        if (key->doubts[i].version == version) {
            return &key->doubts[i];
        }
    }
    return NULL;
}

/* Either a late attempt has covered that version, or it is lost. Only a late reply can tell. */
static void note_displaced(struct ledger_key *key, uint32_t version)
{
    if (version != key->covered_late && version != key->displaced) {
        key->stays_unjudged |= key->displaced > 0;
        key->displaced = version;
    }
}

enum verdict { VERDICT_RIGHT, VERDICT_TOO_OLD, VERDICT_FOREIGN };

/* Also counts a missing key, and notes what leaves the key unjudged. */
static enum verdict judge(struct ledger_key *key, uint32_t expected, uint32_t found,
                          struct ledger_counts *counts)
{
    if (expected == 0) {
        return VERDICT_RIGHT; /* before its first write, a key may have anything */
    }
    if (found == FOUND_NOTHING) {
        counts->missing_keys += !key->was_missing;
        key->was_missing = true;
        return VERDICT_RIGHT;
    }
    if (found == FOUND_FOREIGN || found - 1 > key->acknowledged) {
        /* Another client has written it, or the server is back at the data of an earlier run. */
        key->stays_unjudged = true;
        return VERDICT_FOREIGN;
    }
    if (found >= expected) {
        return VERDICT_RIGHT;
    }
    if (found <= key->excused_to || find_doubt(key, found) != NULL) {
        note_displaced(key, expected);
        return VERDICT_RIGHT;
    }
    return VERDICT_TOO_OLD;
}

static void keep_first(struct ledger_fault *first, struct ledger_fault fault)
{
    if (fault.acknowledged > 0 &&
        (first->acknowledged == 0 || fault.sighting.now_ns < first->sighting.now_ns)) {
        *first = fault;
    }
}

static uint32_t count_versions(struct version_range range)
{
    return range.to > range.after ? range.to - range.after : 0;
}

static struct version_range intersect(struct version_range a, struct version_range b)
{
    return (struct version_range){max_u32(a.after, b.after), min_u32(a.to, b.to)};
}

/* It also takes in the versions between the two ranges, so a count can only be too low. */
static void widen(struct version_range *range, struct version_range more)
{
    if (count_versions(*range) == 0) {
        *range = more;
    } else if (count_versions(more) > 0) {
        *range =
            (struct version_range){min_u32(range->after, more.after), max_u32(range->to, more.to)};
    }
}

/* The versions after the one that was found are lost, but some may have been counted before. A late
 * reply may show a loss that lies between two counted ones, so each doubt has its own range. */
static void count_lost(struct ledger_key *key, uint32_t expected, struct sighting sighting,
                       struct ledger_counts *counts)
{
    const struct version_range lost = {sighting.found, expected};
    const struct ledger_doubt *own = find_doubt(key, expected + 1);
    const struct version_range counted = own != NULL ? own->counted : key->counted;
    counts->lost_writes += count_versions(lost) - count_versions(intersect(lost, counted));
    widen(&key->counted, lost);
    for (size_t i = 0; i < LEDGER_DOUBTS_MAX && key->doubts[i].version > 0; i++) {
        const struct version_range older = {0, key->doubts[i].version - 1};
        widen(&key->doubts[i].counted, intersect(lost, older));
    }
    keep_first(&counts->first_lost_write, (struct ledger_fault){sighting, expected});
}

/* For a write or a last read that was sent when `expected` was the newest acknowledged version. */
static bool look_for_losses(struct ledger_key *key, uint32_t expected, struct sighting sighting,
                            struct ledger_counts *counts)
{
    const enum verdict verdict = judge(key, expected, sighting.found, counts);
    if (verdict == VERDICT_TOO_OLD) {
        count_lost(key, expected, sighting, counts);
    }
    return verdict != VERDICT_FOREIGN;
}

bool ledger_end_write(struct ledger_key *key, struct sighting sighting,
                      struct ledger_counts *counts)
{
    stop_writing(key, sighting.now_ns, counts);
    struct ledger_doubt *doubt = find_doubt(key, key->acknowledged + 1);
    if (doubt != NULL && sighting.found <= key->acknowledged) {
        doubt->is_settled = true;
    }
    const bool is_known = look_for_losses(key, key->acknowledged, sighting, counts);
    key->acknowledged++;
    counts->acknowledged_writes++;
    return is_known;
}

void ledger_take_late_reply(struct ledger_key *key, uint32_t version, struct sighting sighting,
                            struct ledger_counts *counts)
{
    assert(version <= key->doubts[0].version);
    struct ledger_doubt *doubt = find_doubt(key, version);
    if (doubt != NULL) {
        assert(doubt->unanswered > 0);
        doubt->unanswered--;
    }
    if (sighting.found < version - 1 && (doubt == NULL || doubt->is_settled)) {
        /* The retry did not meet this attempt. So the reply may come from a deposed primary, which
         * lacks writes that its successor has. */
        key->stays_unjudged = true;
        return;
    }
    (void)look_for_losses(key, version - 1, sighting, counts);
    if (sighting.found > version && sighting.found != FOUND_FOREIGN) {
        key->covered_late = max_u32(key->covered_late, sighting.found);
        if (key->displaced == sighting.found) {
            key->displaced = 0;
        }
    }
}

bool ledger_take_read(struct ledger_key *key, uint32_t expected, struct sighting sighting,
                      struct ledger_counts *counts)
{
    assert(expected <= key->acknowledged);
    const enum verdict verdict = judge(key, expected, sighting.found, counts);
    if (verdict == VERDICT_TOO_OLD) {
        counts->stale_reads++;
        keep_first(&counts->first_stale_read, (struct ledger_fault){sighting, expected});
    }
    return verdict != VERDICT_FOREIGN;
}

bool ledger_take_last_read(struct ledger_key *key, struct sighting sighting,
                           struct ledger_counts *counts)
{
    assert(!key->is_writing);
    key->has_last_read = true;
    return look_for_losses(key, key->acknowledged, sighting, counts);
}

bool ledger_needs_last_read(const struct ledger_key *key)
{
    return key->acknowledged > 0 && !key->has_last_read;
}

bool ledger_is_unjudged(const struct ledger_key *key)
{
    for (size_t i = 0; i < LEDGER_DOUBTS_MAX; i++) {
        if (lacks_reply(&key->doubts[i])) {
            return true;
        }
    }
    return key->displaced > 0 || key->stays_unjudged;
}

bool ledger_counts_are_partial(const struct ledger_counts *counts)
{
    return counts->missing_keys > 0 || counts->unread_keys > 0 || counts->unjudged_keys > 0;
}

void ledger_counts_merge(struct ledger_counts *into, const struct ledger_counts *from)
{
    into->acknowledged_writes += from->acknowledged_writes;
    into->lost_writes += from->lost_writes;
    into->stale_reads += from->stale_reads;
    into->missing_keys += from->missing_keys;
    into->unread_keys += from->unread_keys;
    into->unjudged_keys += from->unjudged_keys;
    into->longest_write_ns = max_u64(into->longest_write_ns, from->longest_write_ns);
    keep_first(&into->first_lost_write, from->first_lost_write);
    keep_first(&into->first_stale_read, from->first_stale_read);
}
