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

#include "client/import/demand.h"
#include "client/import/link.h"
#include "rdb/rdb_property.h"
#include "ring/view/view.h"

struct definition;

struct definitions {
    struct job *job;
    uint16_t level;                  /* the cluster's feature level */
    unsigned databases;              /* how many the cluster has */
    struct keep_rules rules;         /* the cluster's after the import: see key_rules.h */
    struct keep_rules source_rules;  /* the file's alone */
    struct buf warnings;             /* lines of definitions_restore for the operator */
    struct definition *first, *last; /* owned */
    size_t count, size;              /* of that list; in bytes of the file */
    struct buf dropped;              /* a line for each index that a flush would not bring back */
    bool flush_deletes;              /* the cluster has indexes or functions, or does not tell */
};

/* Asks the cluster for its rules. Call definitions_deinit in any case. */
int definitions_init(struct definitions *definitions, struct link *link,
                     const struct view *view) TORC_MUST_USE;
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
/* A definition that the cluster refuses is left out. Fails only if a later attempt may work. With
 * `allows_eviction`, a tenant is added even if the nodes lack the memory for its whole limit. */
int definitions_restore(struct definitions *definitions, struct link *link,
                        bool allows_eviction) TORC_MUST_USE;
/* Fails if a group or tenant is left out on which `rules` rely to keep keys. */
int definitions_check_protection(const struct definitions *definitions) TORC_MUST_USE;

/* True if the file has this tenant of `rules` as it is, so that its limit will be raised. */
bool definitions_have_tenant(const struct definitions *definitions, const struct tenant *tenant);
/* Raises the limits of the file's tenants, so that they admit the file's keys. Lower them after the
 * last key. */
int definitions_raise_limits(struct definitions *definitions, struct link *link,
                             const struct demand *demand) TORC_MUST_USE;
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
