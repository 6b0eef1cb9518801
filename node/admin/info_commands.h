/* Writes the sections of INFO, in Redis's format. Declares what the files of INFO share. */
#ifndef TORC_NODE_ADMIN_INFO_COMMANDS_H
#define TORC_NODE_ADMIN_INFO_COMMANDS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct call;
struct command;
struct command_total;
struct node;

/* Returns the command with this number, and sets *out to its statistics. NULL if the command is
 * internal, or has never been called. */
const struct command *info_find_used(struct node *node, size_t number, struct command_total *out);

void info_write_commands(struct buf *out, struct node *node, const struct call *call);
void info_write_errors(struct buf *out, struct node *node, const struct call *call);
/* The section Advice: how many transactions cross slots, and the key groups that would help. */
void info_write_advice(struct buf *out, struct node *node);
/* The section Pins: the size of each pinned slot that the node leads, and a hash tag of its keys.
 */
void info_write_pins(struct buf *out, const struct call *call, bool with_tags);
void info_write_latencies(struct buf *out, struct node *node, const struct call *call);
void info_write_load(struct buf *out, struct node *node, const struct call *call);
void info_write_jobs(struct buf *out, struct node *node, const struct call *call);
void info_write_links(struct buf *out, struct node *node, const struct call *call);
void info_write_curve(struct buf *out, struct node *node, const struct call *call);
/* True if the call is INFO prefixes. It has then replied, or was deferred to a helper. */
bool info_answers_prefixes(struct call *call);
/* The same for INFO events, INFO log and INFO metrics. */
bool info_answers_report(struct call *call);
void info_write_log_stats(struct buf *out, struct node *node);
void info_write_persistence(struct buf *out, struct node *node, const struct call *call);

void info_write_keyspace(struct buf *out, struct node *node, const struct call *call);
/* Adds up the keyspace lines of several nodes. */
void info_write_keyspace_sums(struct buf *out, struct bytes all);

/* Two lines: NAME in bytes, and NAME_human. */
void info_write_size(struct buf *out, const char *name, uint64_t bytes);
/* The sections that the call asks for, with or without the last one, which is keyspace. */
void info_write_sections(struct buf *out, const struct call *call, bool keyspace);
/* True if this INFO needs totals over the cluster. The call is then rewritten to ask all nodes, and
 * is answered when they have replied. */
bool info_asks_others(struct call *call);

#endif
