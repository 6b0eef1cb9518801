#include "client/ring/shared/measure.h"

#include <string.h>

static bool is_text(const redisReply *reply, const char *text)
{
    return (reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS) &&
           strcmp(reply->str, text) == 0;
}

/* [slot, ["key-count", n, ...]]; names that are not known here are passed over. */
static bool read_slot(const redisReply *row, struct slot_measure *out, long long *slot)
{
    *out = (struct slot_measure){.known = true};
    if (row->type != REDIS_REPLY_ARRAY || row->elements != 2 ||
        row->element[0]->type != REDIS_REPLY_INTEGER ||
        row->element[1]->type != REDIS_REPLY_ARRAY || row->element[1]->elements % 2 != 0) {
        return false;
    }
    *slot = row->element[0]->integer;
    const redisReply *pairs = row->element[1];
    for (size_t i = 0; i < pairs->elements; i += 2) {
        const redisReply *value = pairs->element[i + 1];
        const uint64_t number =
            value->type == REDIS_REPLY_INTEGER && value->integer > 0 ? (uint64_t)value->integer : 0;
        if (is_text(pairs->element[i], "key-count")) {
            out->keys = number;
        } else if (is_text(pairs->element[i], "memory-bytes")) {
            out->bytes = number;
        } else if (is_text(pairs->element[i], "flash-bytes")) {
            out->flash_bytes = number;
        } else if (is_text(pairs->element[i], "commands") ||
                   is_text(pairs->element[i], "replica-commands")) {
            out->commands = number;
        } else if (is_text(pairs->element[i], "busy")) {
            out->is_busy = true;
            out->known = false;
        }
    }
    return *slot >= 0 && *slot < SLOT_COUNT;
}

void measure_read(struct measure *measure, const redisReply *reply)
{
    struct slot_measure row;
    long long slot;
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        if (read_slot(reply->element[i], &row, &slot) &&
            (row.known || !measure->slots[slot].known)) {
            measure->slots[slot] = row;
        }
    }
}

void measure_read_replica(struct measure *measure, const redisReply *reply, const struct view *view,
                          size_t node)
{
    struct slot_measure row;
    long long slot;
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        if (!read_slot(reply->element[i], &row, &slot) || !row.known) {
            continue;
        }
        uint16_t owners[COPIES_MAX];
        const size_t count = view_owners(view, (uint16_t)slot, owners);
        for (size_t rank = 1; rank < count; rank++) {
            if (owners[rank] == node) {
                measure->slots[slot].replicas[rank - 1] =
                    (struct replica_measure){.known = true, .commands = row.commands};
            }
        }
    }
}

static void set_replica_ops(struct replica_measure *replica, const struct replica_measure *was,
                            double seconds)
{
    const bool same = replica->known && was->known && replica->commands >= was->commands;
    replica->ops = same ? (double)(replica->commands - was->commands) / seconds : 0;
}

void measure_set_ops(struct measure *measure, const struct measure *before, double seconds)
{
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        struct slot_measure *slot = &measure->slots[i];
        const struct slot_measure *was = &before->slots[i];
        const bool same = slot->known && was->known && slot->commands >= was->commands;
        slot->ops = same ? (double)(slot->commands - was->commands) / seconds : 0;
        for (size_t replica = 0; replica < COPIES_MAX - 1; replica++) {
            set_replica_ops(&slot->replicas[replica], &was->replicas[replica], seconds);
        }
    }
    measure->has_ops = true;
    measure->ops_of_one = 1 / seconds;
}

bool measure_has_busy(const struct measure *measure)
{
    bool found = false;
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        found = found || measure->slots[i].is_busy;
    }
    return found;
}

uint32_t measure_unknown(const struct measure *measure)
{
    uint32_t count = 0;
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        count += !measure->slots[i].known;
    }
    return count;
}
