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

void ledger_doubt_write(struct ledger_key *key)
{
    assert(key->is_writing);
    if (key->doubts[0] == key->acknowledged + 1) {
        return;
    }
    key->excused_to = key->doubts[LEDGER_DOUBTS_MAX - 1];
    memmove(&key->doubts[1], &key->doubts[0], (LEDGER_DOUBTS_MAX - 1) * sizeof(key->doubts[0]));
    key->doubts[0] = key->acknowledged + 1;
}

void ledger_abandon_write(struct ledger_key *key)
{
    assert(key->is_writing);
    key->is_writing = false;
}

static bool is_excused(const struct ledger_key *key, uint32_t version)
{
    for (size_t i = 0; i < LEDGER_DOUBTS_MAX; i++) {
        if (key->doubts[i] == version) {
            return true;
        }
    }
    return version <= key->excused_to;
}

enum verdict { VERDICT_RIGHT, VERDICT_TOO_OLD, VERDICT_FOREIGN };

/* Also counts a missing key. */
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
        return VERDICT_FOREIGN;
    }
    return found < expected && !is_excused(key, found) ? VERDICT_TOO_OLD : VERDICT_RIGHT;
}

static void keep_first(struct ledger_fault *first, struct ledger_fault fault)
{
    if (fault.acknowledged > 0 &&
        (first->acknowledged == 0 || fault.sighting.now_ns < first->sighting.now_ns)) {
        *first = fault;
    }
}

/* The versions after the one that was found are lost, but some may have been counted before. */
static void count_lost(struct ledger_key *key, struct sighting sighting,
                       struct ledger_counts *counts)
{
    const uint64_t counted = beyond(key->counted_to, max_u32(sighting.found, key->counted_after));
    counts->lost_writes += key->acknowledged - sighting.found - counted;
    key->counted_after =
        key->counted_to > 0 ? min_u32(key->counted_after, sighting.found) : sighting.found;
    key->counted_to = key->acknowledged;
    keep_first(&counts->first_lost_write, (struct ledger_fault){sighting, key->acknowledged});
}

/* For a request that no write of the key can have overtaken. */
static bool look_for_losses(struct ledger_key *key, struct sighting sighting,
                            struct ledger_counts *counts)
{
    const enum verdict verdict = judge(key, key->acknowledged, sighting.found, counts);
    if (verdict == VERDICT_TOO_OLD) {
        count_lost(key, sighting, counts);
    }
    return verdict != VERDICT_FOREIGN;
}

bool ledger_end_write(struct ledger_key *key, struct sighting sighting,
                      struct ledger_counts *counts)
{
    assert(key->is_writing);
    const bool is_known = look_for_losses(key, sighting, counts);
    key->is_writing = false;
    key->acknowledged++;
    counts->acknowledged_writes++;
    const uint64_t took_ns = beyond(sighting.now_ns, key->first_attempt_ns);
    if (took_ns > counts->longest_write_ns) {
        counts->longest_write_ns = took_ns;
    }
    return is_known;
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
    return look_for_losses(key, sighting, counts);
}

bool ledger_needs_last_read(const struct ledger_key *key)
{
    return key->acknowledged > 0 && !key->has_last_read;
}

void ledger_counts_merge(struct ledger_counts *into, const struct ledger_counts *from)
{
    into->acknowledged_writes += from->acknowledged_writes;
    into->lost_writes += from->lost_writes;
    into->stale_reads += from->stale_reads;
    into->missing_keys += from->missing_keys;
    into->unread_keys += from->unread_keys;
    if (from->longest_write_ns > into->longest_write_ns) {
        into->longest_write_ns = from->longest_write_ns;
    }
    keep_first(&into->first_lost_write, from->first_lost_write);
    keep_first(&into->first_stale_read, from->first_stale_read);
}
