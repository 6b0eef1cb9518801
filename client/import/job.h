/*
 * What all parts of an import share: its progress, why it has failed, and whether the operator has
 * interrupted it. A function of this folder that fails has said why in the job. One thread.
 *
 *      source          a running server or cluster
 *      sentinel        asks a sentinel which server that is
 *      sync            its snapshot and stream, as for a replica
 *      follow          applies the streams, and pauses the source for a switch
 *      promotion       checks that no replica of the source can take writes after a switch
 *      scan_copy       copies by SCAN and DUMP, where PSYNC is forbidden
 *      compare         the keys of source and target; value_digest: reads one value
 *      input           the bytes of a file, expanded; of a folder, its files in order
 *      load            reads inputs twice: to count and check, then to copy
 *      replay          commands of an append-only file, or of a source's stream
 *      plain_command   rewrites those that only a replica would accept, and judges them
 *      refetch         fetches the keys of those that cannot be replayed, or were lost
 *      held_expiry     keeps keys and fields from expiring meanwhile; expiry_release: ends that
 *      target          pipelines to the nodes of the cluster
 *      slot_batches    sorts keys by slot for them; footprint: the slots of a command
 *      tally           what was copied, and what was left out
 *      group_hints     the prefixes that would gain from a key group
 *      link            one connection; key_scan: all keys at its server
 */
#ifndef TORC_CLIENT_IMPORT_JOB_H
#define TORC_CLIENT_IMPORT_JOB_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "base/error.h"

#include <stdint.h>

#define JOB_FAILURE_SIZE 1024
#define JOB_TICK_MS 1000
#define JOB_INTERRUPTED (-100) /* the error after Ctrl-C, unlike all of base/error.h */
#define QUOTED_BYTES_MAX 48
#define QUOTE_SIZE (4 * QUOTED_BYTES_MAX + 8)

struct job {
    char failure[JOB_FAILURE_SIZE]; /* the first one; "" = none */
    const char *activity;           /* static; such as "copying" */
    uint64_t done, total;           /* of the activity, in any unit; total 0 = unknown */
    int (*tick)(void *context);     /* may be NULL; its error ends the work */
    void (*say)(void *context, const char *line); /* to the operator; may be NULL */
    void *context;
    uint64_t next_tick_ms;
};

/* Keeps the sentence unless there is an earlier one. Returns `error`. */
int job_fail(struct job *job, int error, const char *format, ...) TORC_PRINTF(3, 4);
int job_fail_memory(struct job *job);
/* Forgets the failure, and tells the operator of it and of what happens next. */
void job_go_on(struct job *job, const char *next);
void job_begin(struct job *job, const char *activity, uint64_t total);
/* Whoever works or waits for long calls this often. It ticks, and fails after Ctrl-C. */
int job_check(struct job *job) TORC_MUST_USE;

/* While SIGINT, SIGTERM and SIGHUP are held, they only make job_check fail. */
void job_hold_signals(bool held);
bool job_is_interrupted(void);
/* Forgets those that have come, so that the job can clean up until the next one. */
void job_forget_signals(void);

uint64_t job_unix_ms(void);
/* For messages: the beginning of a key, in quotes, with \xNN for what is not printable. */
const char *job_quote(struct bytes key, char out[QUOTE_SIZE]);

#endif
