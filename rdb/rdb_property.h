/*
 * Torc's own properties (AUX fields) in an RDB file. They hold what RDB has no record for. Other
 * servers skip them, so they need no higher version. Pure. Source: docs/internals/protocol.md,
 * "Properties of an RDB file".
 */
#ifndef TORC_RDB_RDB_PROPERTY_H
#define TORC_RDB_RDB_PROPERTY_H

#include "base/attributes.h"
#include "base/codec.h"

#define RDB_PROPERTY_OF_TORC "torc-" /* begins every name */
#define RDB_PROPERTY_VERSION "torc-ver"
/* These have a decimal number. */
#define RDB_PROPERTY_DEFINITIONS                                                                   \
    "torc-definitions"                            /* so many follow; absent before release 0.4     \
                                                   */
#define RDB_PROPERTY_FLAGS "torc-flags"           /* memcached's flags of the next key */
#define RDB_PROPERTY_LOST_FLAGS "torc-lost-flags" /* items without their flags; only read */
#define RDB_PROPERTY_MISSING_SLOTS "torc-missing-slots"
#define RDB_PROPERTY_MISSING_SETTINGS "torc-missing-settings" /* 1: they were not found */
#define RDB_PROPERTY_MISSING_GROUPS "torc-missing-groups"     /* likewise */
#define RDB_PROPERTY_OLDER_SLOTS "torc-older-slots" /* they lack writes that other slots have */

void rdb_write_property(struct buf *out, const char *name, struct bytes value);
void rdb_write_number(struct buf *out, const char *name, uint64_t number);

/* In the order in which an import must restore them. */
enum rdb_definition_kind {
    RDB_DEFINITION_GROUP,
    RDB_DEFINITION_TENANT,
    RDB_DEFINITION_INDEX,
    RDB_DEFINITION_ALIAS,
    RDB_DEFINITION_KINDS,
};

/* Borrows its bytes. */
struct rdb_definition {
    enum rdb_definition_kind kind;
    struct bytes name;
    uint16_t database; /* of an index or an alias */
    bool keep;         /* of a group */
    /* Of a group: its prefixes as bytes16, where an empty one is the rest. Of a tenant: the
     * arguments of TORC.TENANT SET after its name, likewise. Of an index: its definition, as the
     * settings hold it. Of an alias: the name of its index. */
    struct bytes body;
};

void rdb_write_definition(struct buf *out, const struct rdb_definition *definition);
/* Reads a property, and checks how its body is framed. 0; TORC_ENOTFOUND: the property is no
 * definition; TORC_EVERSION: a later release has written the body of this index, and *out has the
 * rest; TORC_ECORRUPT. */
int rdb_read_definition(struct bytes name, struct bytes value,
                        struct rdb_definition *out) TORC_MUST_USE;

/* An index's arguments come in groups: those from its name to SCHEMA, and then those of each field.
 * This reads from the first group on. */
struct reader rdb_index_arguments(const struct rdb_definition *index);
/* Appends a struct bytes for each argument of the next group, unless `argv` is NULL. Returns the
 * first argument. The reader fails if there is none. */
struct bytes rdb_index_next_group(struct reader *arguments, struct buf *argv);

#endif
