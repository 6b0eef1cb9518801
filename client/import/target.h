/*
 * The cluster that is imported into: one pipeline to the client port of each node, for only that
 * port has databases. A key goes to the node that leads its slot. If the slot moves, that node
 * forwards it. One thread.
 *
 * Commands go to the leaders too, in *steps*: a command, or a transaction. Steps that share a slot
 * keep their order, because the later one takes the same pipeline, or waits for the reply to the
 * earlier one. A step over several slots stalls its pipeline, so there are some more for those.
 *
 * Replies come later, and are counted in the tally. A key that is refused is left out. Any other
 * error makes one of the next calls fail. If a node is lost, the target is *in doubt*: it is
 * unknown which of the requests since the last drain have been executed.
 */
#ifndef TORC_CLIENT_IMPORT_TARGET_H
#define TORC_CLIENT_IMPORT_TARGET_H

#include "client/import/footprint.h"
#include "client/import/link.h"
#include "client/import/tally.h"
#include "client/rules/command_table.h"
#include "ring/view.h"

struct target;

/* All is borrowed until target_destroy. */
struct target_options {
    struct job *job;
    struct tally *tally;
    const struct view *view;
    const struct credentials *credentials;
    const struct command_table *commands;
    bool replace; /* keys and libraries that exist */
};

/* Connects. Call target_destroy in any case. */
int target_create(struct target **out, const struct target_options *options) TORC_MUST_USE;
void target_destroy(struct target *target); /* NULL is allowed */

/* A newer view, in which no slot has lost its data. It is retained. */
void target_note_view(struct target *target, const struct view *view);
bool target_is_in_doubt(const struct target *target);
/* Then: forgets those requests, connects to the leaders of a newer view, and waits until none of
 * the requests can still be executed. The job's tick must bring that view. */
int target_reconnect(struct target *target) TORC_MUST_USE;

/* Opens another connection to some node that is there. Call link_close in any case. */
int target_open_link(struct target *target, struct link *out) TORC_MUST_USE;
/* NULL: the cluster does not have it. */
const struct command_keys *target_find_command(const struct target *target,
                                               const struct bytes *argv, size_t argc);
void target_add_footprint(const struct target *target, struct footprint *footprint,
                          const struct bytes *argv, size_t argc);
/* Fails unless the cluster has this database, and the user may use it. */
int target_check_database(struct target *target, uint64_t database) TORC_MUST_USE;
/* Writes those that have passed that check, and returns how many. */
size_t target_databases(const struct target *target, uint16_t out[DATABASES_MAX]);
int target_count_keys(struct target *target, uint64_t *out) TORC_MUST_USE;
/* Deletes all keys and libraries. */
int target_empty(struct target *target) TORC_MUST_USE;

/* The arguments of these three are borrowed until they return. */
int target_restore(struct target *target, uint64_t database, const struct rdb_record *key,
                   uint16_t version) TORC_MUST_USE;
int target_load_library(struct target *target, struct bytes text) TORC_MUST_USE;
struct target_command {
    const struct bytes *argv;
    size_t argc;
    uint64_t database;
    const char *origin; /* for messages; borrowed until target_destroy */
    uint64_t offset;    /* in the origin */
};
/* Chooses the pipeline for the commands up to the next step. Flush the keys before the first. */
int target_begin_step(struct target *target, const struct footprint *footprint) TORC_MUST_USE;
int target_execute(struct target *target, const struct target_command *command) TORC_MUST_USE;

/* Between steps: uses the connections that are idle, which a node or a firewall would close. */
int target_keep_alive(struct target *target) TORC_MUST_USE;
/* Sends the keys that are still held back (slot_batches.h), and drains. */
int target_flush(struct target *target) TORC_MUST_USE;
/* Waits for the replies to all that has been sent. */
int target_drain(struct target *target) TORC_MUST_USE;

#endif
