#include "node/index/schema/matches.h"

#include "base/codec.h"
#include "base/error.h"

#define FIRST_BUDGET 4096 /* steps; nearly every path needs fewer */
#define BUDGET_GROWTH 8

static bool collect(void *context, struct json_value match)
{
    struct matches *matches = context;
    write_fixed(matches->memory, &match, sizeof(match));
    return !matches->wants_only_first && !matches->memory->failed;
}

/* A path cannot pause to ask `work`. So a path that exceeds its budget starts again with a larger
 * budget, which is paid in advance. */
int matches_find(struct matches *matches, const struct json_path *path)
{
    for (uint64_t wanted = FIRST_BUDGET;; wanted *= BUDGET_GROWTH) {
        const bool is_first = wanted == FIRST_BUDGET;
        const bool is_last = wanted >= matches->steps_left;
        const uint64_t budget = is_last ? matches->steps_left : wanted;
        if (!is_first && !work_spend(matches->work, budget)) {
            return TORC_ETOOBIG;
        }
        buf_consume(matches->memory, buf_size(matches->memory));
        uint64_t unused = budget;
        const int status = json_path_find(path, matches->root, &unused, collect, matches);
        if (status == TORC_ENOMEM || matches->memory->failed) {
            return TORC_ENOMEM;
        }
        if (is_first && !work_spend(matches->work, budget - unused)) {
            return TORC_ETOOBIG;
        }
        if (status == 0) {
            matches->steps_left -= budget - unused;
            matches->values = (const struct json_value *)(void *)buf_head(matches->memory);
            matches->count = buf_size(matches->memory) / sizeof(struct json_value);
            return 0;
        }
        if (is_last) {
            return TORC_EINVAL;
        }
    }
}
