#include "node/index/schema/matches.h"

#include "base/codec.h"
#include "base/error.h"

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
