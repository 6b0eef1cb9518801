/*
 * The rule of --check: which writes are lost, and which reads are stale. It never accuses a server
 * that applies each request at most once, at some time after it was sent. So its counts are lower
 * bounds. Pure, with fixed memory for each key; the caller locks the key.
 *
 * A key has one write under way, and its versions count up from 1. So all versions up to
 * `acknowledged` were acknowledged, and the server must have that one or the next:
 *
 *      version     1     2     3     4     5     6
 *                        |     '--- lost --'     |
 *                      found                 under way
 *
 * An attempt without a clear answer may still be applied at any later time, and then it covers
 * newer versions through no fault of the server. Such a version is excused wherever it is found.
 *
 * That attempt may also cover the trace of a loss. The retry then finds its own version, and only
 * the replies of all earlier attempts can tell what was there. So a late reply is judged too, by
 * what was acknowledged when it was sent. A key is unjudged while it lacks such a reply, and when
 * it shows a value that may or may not mean a loss.
 */
#ifndef TORC_BENCH_LEDGER_H
#define TORC_BENCH_LEDGER_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEDGER_STAMP_SIZE_MAX 27 /* 10 digits, a colon, and 16 hexadecimal digits */
#define LEDGER_DOUBTS_MAX 4

/* What a request may find in place of a version. */
#define FOUND_NOTHING 0
#define FOUND_FOREIGN UINT32_MAX /* a value that this run has not written */

/* The versions after the first, and up to the second. All zero is empty. */
struct version_range {
    uint32_t after;
    uint32_t to;
};

/* A version with an attempt that has had no clear answer. */
struct ledger_doubt {
    uint32_t version;             /* 0 = none */
    struct version_range counted; /* as in the key, but only of older versions */
    uint32_t unanswered;          /* attempts */
    bool is_settled;              /* the acknowledged attempt has told what the write covered */
};

/* All zero: not written yet. */
struct ledger_key {
    uint64_t first_attempt_ns;                     /* of the write under way */
    uint32_t acknowledged;                         /* the newest such version */
    struct version_range counted;                  /* these are not counted as lost again */
    struct ledger_doubt doubts[LEDGER_DOUBTS_MAX]; /* excused versions, the newest first */
    uint32_t excused_to; /* all versions up to the newest doubt that was dropped */
    /* An excused version was found in place of this newer one, and no late reply has yet told that
     * it covered this one. 0 = none. */
    uint32_t displaced;
    uint32_t covered_late; /* the newest version that a late reply of an older one has found */
    bool stays_unjudged;   /* no late reply can change that */
    bool is_writing;
    bool was_missing;
    bool has_last_read;
};

/* What the reply to a request has shown. */
struct sighting {
    uint64_t key;
    uint32_t found; /* a version, FOUND_NOTHING or FOUND_FOREIGN */
    uint64_t now_ns;
};

struct ledger_fault {
    struct sighting sighting;
    uint32_t acknowledged; /* 0 = there was no such fault */
};

/* All zero is empty. */
struct ledger_counts {
    uint64_t acknowledged_writes;
    uint64_t lost_writes;
    uint64_t stale_reads;
    uint64_t missing_keys; /* each counts once */
    uint64_t unread_keys;
    uint64_t unjudged_keys;
    uint64_t longest_write_ns; /* also of those that were never acknowledged */
    struct ledger_fault first_lost_write;
    struct ledger_fault first_stale_read;
};

/* Writes the beginning of a value, and returns it. */
struct bytes ledger_stamp(uint32_t version, uint64_t run_number,
                          char out[LEDGER_STAMP_SIZE_MAX + 1]);
/* The version with which a value begins, or FOUND_FOREIGN. */
uint32_t ledger_version_of(struct bytes value, uint64_t run_number);

/* The version to send; 0 if the key cannot take a write now, and is to be read instead. */
uint32_t ledger_begin_write(struct ledger_key *key, uint64_t now_ns);
/* An attempt of the write under way has failed in a way that leaves open whether it is applied. */
void ledger_doubt_write(struct ledger_key *key);
/* The write is not sent again. The key's next write has the same version. */
void ledger_abandon_write(struct ledger_key *key, uint64_t now_ns, struct ledger_counts *counts);
/* A doubted attempt of this version was answered after all. That acknowledges nothing, and the
 * version stays excused, since other attempts may be under way. */
void ledger_take_late_reply(struct ledger_key *key, uint32_t version, struct sighting sighting,
                            struct ledger_counts *counts);

/* These three return false if the value was foreign, which makes the operation a failure. */
/* The write is acknowledged, and has covered what was found. */
bool ledger_end_write(struct ledger_key *key, struct sighting sighting,
                      struct ledger_counts *counts);
/* `expected` is what key->acknowledged was before the read was sent. */
bool ledger_take_read(struct ledger_key *key, uint32_t expected, struct sighting sighting,
                      struct ledger_counts *counts);
/* The read was sent after all writes had ended. */
bool ledger_take_last_read(struct ledger_key *key, struct sighting sighting,
                           struct ledger_counts *counts);
/* A key without an acknowledged write has nothing to lose. */
bool ledger_needs_last_read(const struct ledger_key *key);
/* A late reply may still make this false. */
bool ledger_is_unjudged(const struct ledger_key *key);

/* True if some keys may hide more losses and stale reads than were counted. */
bool ledger_counts_are_partial(const struct ledger_counts *counts);
void ledger_counts_merge(struct ledger_counts *into, const struct ledger_counts *from);

#endif
