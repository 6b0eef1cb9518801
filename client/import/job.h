/*
 * An import copies a *source* (a Redis, a Valkey, or their files) into the *target*, a Torc
 * cluster. The job is what all parts of an import share: its progress, its error message, and
 * whether the operator has interrupted it. A function of this folder that fails has put its message
 * in the job. One thread.
 *
 *      source          a running server or cluster
 *      sentinel        asks a sentinel for the address of the source
 *      sync            receives a server's snapshot and replication stream
 *      follow          applies the streams, and pauses the source for a switch
 *      promotion       checks that no replica of the source can take writes after a switch
 *      scan_copy       copies by SCAN and DUMP, where PSYNC is forbidden
 *      compare         compares the keys of source and target; value_digest reads one value
 *      input           reads a file, or the files of an appendonlydir, and decompresses them
 *      backup          warns of a file that is only a part of a backup
 *      load            makes a pass over an input: first to check and count, then to copy
 *      definitions     restores the key groups, tenants, indexes and aliases of a file of Torc
 *      key_rules       the groups, tenants and policy that the cluster will then have
 *      demand          estimates the memory of the keys, and of the kept ones
 *      item_dump       the payload of RESTORE for a string with memcached's flags
 *      replay          executes the commands of an append-only file or a replication stream
 *      plain_command   rewrites commands that only a replica would accept
 *      refetch         fetches the keys of commands that cannot be replayed, or may be lost
 *      held_expiry     keeps keys from expiring during a replay; expiry_release undoes that
 *      target          pipelines to the nodes of the cluster
 *      slot_batches    groups keys by slot for the target; footprint finds a command's slots
 *      tally           counts what was copied, and what was left out
 *      group_hints     suggests key groups
 *      link            one connection; key_scan visits all keys of its server
 */
#ifndef TORC_CLIENT_IMPORT_JOB_H
#define TORC_CLIENT_IMPORT_JOB_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/error.h"

#include <stdint.h>

#define JOB_FAILURE_SIZE 1024
#define JOB_TICK_MS 1000
#define JOB_INTERRUPTED (-100) /* the error after Ctrl-C; distinct from those of base/error.h */
#define QUOTED_BYTES_MAX 48
#define QUOTE_SIZE (4 * QUOTED_BYTES_MAX + 8)

struct job {
    char failure[JOB_FAILURE_SIZE]; /* the first error message; "" = none */
    const char *activity;           /* static; such as "copying" */
    uint64_t done, total;           /* of the activity, in any unit; total 0 = unknown */
    int (*tick)(void *context);     /* called every JOB_TICK_MS; may be NULL */
    void (*say)(void *context, const char *line); /* to the operator; may be NULL */
    void *context;
    uint64_t next_tick_ms;
};

/* Records the message, unless an earlier failure is recorded. Returns `error`. */
int job_fail(struct job *job, int error, const char *format, ...) TORC_PRINTF(3, 4);
int job_fail_memory(struct job *job);
/* Prints the failure followed by `next`, which says how the job continues, and clears the
 * failure. */
void job_recover(struct job *job, const char *next);
void job_begin(struct job *job, const char *activity, uint64_t total);
/* Call this often during long work or waits. It runs the tick when due. Fails after Ctrl-C, or with
 * the tick's error. */
int job_check(struct job *job) TORC_MUST_USE;

/* Blocks or unblocks SIGINT, SIGTERM and SIGHUP. While blocked, they only make job_check fail. */
void job_hold_signals(bool held);
bool job_is_interrupted(void);
/* Discards pending signals, so that the job can clean up until the next signal. */
void job_forget_signals(void);

uint64_t job_unix_ms(void);
/* For messages: the beginning of a key, in quotes, with \xNN for what is not printable. */
const char *job_quote(struct bytes key, char out[QUOTE_SIZE]);

#endif
