#include "node/index/schema/matches.h"

#include "base/codec.h"
#include "base/error.h"

int matches_parse_path(struct bytes text, struct json_path *out, struct json_error *error)
{
    const int status = json_path_parse(text, out, error);
    if (status != 0 || !out->is_legacy || text.data[0] != '$') {
        return status;
    }
    /* Whether a path is valid does not depend on this, so all releases read the same definitions.
     */
    struct json_path below_root;
    const int again = json_path_parse(bytes_after(text, 1), &below_root, error);
    if (again == TORC_EINVAL) {
        return 0;
    }
    json_path_deinit(out);
    if (again == 0) {
        *out = below_root;
    }
    return again;
}

static bool collect(void *context, struct json_value match)
{
    struct matches *matches = context;
    write_fixed(matches->memory, &match, sizeof(match));
    return !matches->wants_only_first && !matches->memory->failed;
}

int matches_find(struct matches *matches, const struct json_path *path)
{
    struct json_budget budget = {matches->steps_left, matches->meter};
    buf_consume(matches->memory, buf_size(matches->memory));
    const int status = json_path_find(path, matches->root, &budget, collect, matches);
    if (status == TORC_ENOMEM || matches->memory->failed) {
        return TORC_ENOMEM;
    }
    if (status != 0) {
        return matches->meter->steps_left < 0 ? TORC_ETOOBIG : TORC_EINVAL;
    }
    matches->steps_left = budget.steps_left;
    matches->values = (const struct json_value *)(void *)buf_head(matches->memory);
    matches->count = buf_size(matches->memory) / sizeof(struct json_value);
    return 0;
}
