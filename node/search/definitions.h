/*
 * How definitions of indexes and aliases are kept in the cluster's settings. Pure.
 *
 *      search:DATABASE:index:NAME = schema->encoded
 *      search:DATABASE:alias:NAME = the name of an index
 */
#ifndef TORC_NODE_SEARCH_DEFINITIONS_H
#define TORC_NODE_SEARCH_DEFINITIONS_H

#include "node/index/schema/schema.h"
#include "ring/settings/settings.h"

/* Of the whole cluster. All of them may cover one key. */
#define INDEXES_MAX 1024

enum definition_kind { DEFINITION_INDEX, DEFINITION_ALIAS };

/* Room for the name of a setting. */
struct setting_name {
    char text[32 + SCHEMA_ARGUMENT_SIZE_MAX];
};

/* The name of the setting, in *room. `name` has at most SCHEMA_ARGUMENT_SIZE_MAX bytes. */
struct bytes definition_setting(struct setting_name *room, enum definition_kind kind,
                                unsigned database, struct bytes name);
/* These three take the name of a setting of search. */
bool definition_is_index(struct bytes setting);
struct bytes definition_name(struct bytes setting);
unsigned definition_database(struct bytes setting);

/* Results below are borrowed from `settings`, which may be NULL. */
struct setting_range definitions_of_all(const struct settings *settings);
struct setting_range definitions_of(const struct settings *settings, enum definition_kind kind,
                                    unsigned database);
/* NULL if there is none. */
const struct setting *definitions_find(const struct settings *settings, enum definition_kind kind,
                                       unsigned database, struct bytes name);
/* The definition of the index with this name or alias. NULL if there is none. */
const struct setting *definitions_resolve(const struct settings *settings, unsigned database,
                                          struct bytes name);

#endif
