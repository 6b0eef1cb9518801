/* Collects the matches of a JSON path, and pays for the work. Internal to this folder. Pure. */
#ifndef TORC_NODE_INDEX_SCHEMA_MATCHES_H
#define TORC_NODE_INDEX_SCHEMA_MATCHES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/meter.h"
#include "node/store/types/json/json_path.h"

struct matches {
    struct json_value root;
    bool wants_only_first;
    uint64_t steps_left; /* for all paths together */
    struct meter *meter;
    struct buf *memory; /* borrowed; emptied for each path */

    /* The result, in `memory`. */
    const struct json_value *values;
    size_t count;
};

/* 0; TORC_EINVAL: steps_left does not suffice; TORC_ETOOBIG: `meter` has refused; TORC_ENOMEM. */
int matches_find(struct matches *matches, const struct json_path *path) TORC_MUST_USE;

/* As json_path_parse. But in search, unlike in the JSON commands, `$city` means `$.city`. */
int matches_parse_path(struct bytes text, struct json_path *out,
                       struct json_error *error) TORC_MUST_USE;

#endif
