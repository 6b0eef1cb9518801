/*
 * Finds the run that holds a member of a large JSON object. It is a hash table with linear probing.
 * A slot takes four bytes: some bits of a name's hash, and the number of a run. The table never
 * grows: when it is full, the owner builds another one from the runs. Internal to this folder.
 * Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_NAMES_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_NAMES_H

#include "base/bytes.h"
#include "node/store/types/json/json_runs.h"

struct json_names;

/* Indexes all members of the runs. The result is one block, for store_release. NULL if there is no
 * memory. */
struct json_names *json_names_create(struct json_runs *runs);

/* The entry with that name, and its run. NULL if there is none. */
const uint8_t *json_names_find(const struct json_names *names, struct bytes name,
                               struct json_run **run);

/* Adds the entries of a run from byte `from` up to byte `to`. False: the table is full, and must
 * not be used any more. */
bool json_names_add(struct json_names *names, struct json_run *run, uint32_t from, uint32_t to);
/* Removes such entries, which must still be in the run. */
void json_names_remove(struct json_names *names, const struct json_run *run, uint32_t from,
                       uint32_t to);

/* Call it after a run has moved in memory. */
void json_names_relocate(struct json_names *names, struct json_run *run);

/* True if the table may become full when so many members are added, with a few new runs. */
bool json_names_may_fill(const struct json_names *names, size_t count);
/* True if a new table for so many members would be much smaller. */
bool json_names_is_wasteful(const struct json_names *names, size_t count);

#endif
