/*
 * Restores the key groups, tenants, search indexes and aliases of a file that Torc has written.
 * What the cluster has under the same name is never changed. One thread.
 *
 *      definitions_init ──► definitions_add ... ──► definitions_plan ──► definitions_restore
 *                           in the first pass       changes nothing      before the first key
 *
 * The file is not trusted. It supplies only arguments: this module chooses the commands, and the
 * nodes check them like those of any client.
 */
#ifndef TORC_CLIENT_IMPORT_DEFINITIONS_H
#define TORC_CLIENT_IMPORT_DEFINITIONS_H

#include "client/import/link.h"
#include "rdb/rdb_property.h"
#include "ring/view/view.h"

struct definition;

struct definitions {
    struct job *job;
    uint16_t level; /* the cluster's feature level */
    /* The cluster's groups as they will be after the import; retained; NULL = none. */
    const struct key_groups *groups;
    struct definition *first, *last; /* owned */
    size_t count, size;              /* of that list; in bytes of the file */
    struct buf dropped;              /* a line for each index that a flush would not bring back */
    bool flush_deletes;              /* the cluster has indexes or functions, or does not tell */
};

void definitions_init(struct definitions *definitions, struct job *job, const struct view *view);
void definitions_deinit(struct definitions *definitions);

/* Copies the definition. With `is_readable` false it is only reported as left out. TORC_ETOOBIG:
 * the file has more than a cluster can hold. For that error the caller sets the job's failure. */
int definitions_add(struct definitions *definitions, const struct rdb_definition *definition,
                    bool is_readable) TORC_MUST_USE;

/* What the cluster has when the import begins to write. */
enum target_state { TARGET_FLUSHED, TARGET_WITHOUT_KEYS, TARGET_WITH_KEYS };
/* Compares the definitions with the cluster's. `link` goes to any node. */
int definitions_plan(struct definitions *definitions, struct link *link,
                     enum target_state state) TORC_MUST_USE;
/* Fails if the user may not add all the definitions. */
int definitions_check_rights(const struct definitions *definitions,
                             struct link *link) TORC_MUST_USE;
/* A definition that the cluster refuses is left out. Fails only if a later attempt may work. */
int definitions_restore(struct definitions *definitions, struct link *link) TORC_MUST_USE;
/* definitions_restore raises the limits of tenants that keep keys. Lower them after the last key.
 */
bool definitions_have_raised_limits(const struct definitions *definitions);
int definitions_lower_limits(struct definitions *definitions, struct link *link) TORC_MUST_USE;

/* How many of this kind the import is still to add. */
size_t definitions_to_add(const struct definitions *definitions, enum rdb_definition_kind kind);
bool definitions_are_left_out(const struct definitions *definitions);
/* These two continue the output of tally_write_rows and of tally_write_reasons. */
void definitions_write_rows(const struct definitions *definitions, bool is_plan, struct buf *out);
void definitions_write_reasons(const struct definitions *definitions, const char *word,
                               struct buf *out);

#endif
