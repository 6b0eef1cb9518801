#include "client/rules/merge.h"

#include "base/error.h"
#include "torc/torc.h"

#include <stdlib.h>

enum merge merge_of_command(const char *name)
{
    static const struct {
        const char *name;
        enum merge merge;
    } rows[] = {
        {"dbsize", MERGE_SUM},           {"flushall", MERGE_ANY},
        {"flushdb", MERGE_ANY},          {"function|delete", MERGE_ANY},
        {"function|flush", MERGE_ANY},   {"function|load", MERGE_ANY},
        {"function|restore", MERGE_ANY}, {"keys", MERGE_CONCAT},
        {"randomkey", MERGE_ANY},        {"script|exists", MERGE_AND},
        {"script|flush", MERGE_ANY},     {"script|load", MERGE_ANY},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcmp(rows[i].name, name) == 0) {
            return rows[i].merge;
        }
    }
    return MERGE_NONE;
}

static int move_elements(redisReply *to, redisReply *from)
{
    if (from->elements == 0) {
        return TORC_OK;
    }
    redisReply **all = realloc(to->element, (to->elements + from->elements) * sizeof(redisReply *));
    if (all == NULL) {
        return TORC_ENOMEM;
    }
    memcpy(all + to->elements, from->element, from->elements * sizeof(redisReply *));
    to->element = all;
    to->elements += from->elements;
    from->elements = 0;
    return TORC_OK;
}

static int combine(enum merge merge, redisReply *whole, redisReply *part)
{
    switch (merge) {
    case MERGE_NONE:
    case MERGE_ANY: break;
    case MERGE_SUM:
        (void)__builtin_add_overflow(whole->integer, part->integer, &whole->integer);
        break;
    case MERGE_CONCAT: return move_elements(whole, part);
    case MERGE_AND:
        for (size_t i = 0; i < whole->elements && i < part->elements; i++) {
            whole->element[i]->integer &= part->element[i]->integer;
        }
        break;
    }
    return TORC_OK;
}

int merge_reply(enum merge merge, redisReply **merged, redisReply *part)
{
    redisReply *whole = *merged;
    if (whole == NULL || whole->type == REDIS_REPLY_NIL || part->type == REDIS_REPLY_ERROR) {
        torc_reply_free(whole);
        *merged = part;
        return TORC_OK;
    }
    const int result = whole->type == part->type ? combine(merge, whole, part) : TORC_OK;
    torc_reply_free(part);
    return result;
}
