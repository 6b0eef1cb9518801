#include "client/rules/consumer_plan.h"

#include "base/error.h"
#include "client/rules/limits.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define FIRST_ID "0-0"

static void keep_id(char *out, struct bytes id)
{
    memcpy(out, id.data, id.size);
    out[id.size] = '\0';
}

static void begin_again(struct consumer_stream *stream)
{
    keep_id(stream->last, bytes_of(FIRST_ID));
    keep_id(stream->cursor, bytes_of(FIRST_ID));
}

void consumer_plan_init(struct consumer_plan *plan)
{
    plan->recovers = true;
    for (size_t i = 0; i < plan->count; i++) {
        plan->streams[i].missing = true;
        begin_again(&plan->streams[i]);
    }
    consumer_plan_route(plan, NULL);
}

void consumer_plan_route(struct consumer_plan *plan, const struct key_groups *groups)
{
    for (size_t i = 0; i < plan->count; i++) {
        plan->streams[i].slot = key_groups_slot(groups, plan->streams[i].name);
    }
}

void consumer_plan_choose(struct consumer_plan *plan, uint64_t now_ms)
{
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->streams[i].missing) {
            plan->at = i;
            plan->step = CONSUMER_CREATE;
            return;
        }
    }
    if (now_ms >= plan->claim_due_ms) {
        plan->at = plan->step == CONSUMER_CLAIM ? plan->at : 0;
        plan->step = CONSUMER_CLAIM;
    } else {
        plan->step = plan->recovers ? CONSUMER_RECOVER : CONSUMER_READ;
    }
}

uint16_t consumer_plan_slot(const struct consumer_plan *plan)
{
    if (plan->step == CONSUMER_CREATE || plan->step == CONSUMER_CLAIM) {
        return plan->streams[plan->at].slot;
    }
    for (size_t i = 1; i < plan->count; i++) {
        if (plan->streams[i].slot != plan->streams[0].slot) {
            return REQUEST_NO_SLOT;
        }
    }
    return plan->streams[0].slot;
}

/* ------------------------------------------------------------------------------------- commands */

static void append(struct arguments *argv, struct bytes text)
{
    argv->items[argv->count++] = text;
}

/* XREADGROUP GROUP group name COUNT batch [BLOCK ms] STREAMS stream ... id ... */
static void append_read(const struct consumer_plan *plan, const struct consumer_texts *texts,
                        struct arguments *argv)
{
    append(argv, BYTES_LITERAL("XREADGROUP"));
    append(argv, BYTES_LITERAL("GROUP"));
    append(argv, plan->group);
    append(argv, plan->name);
    append(argv, BYTES_LITERAL("COUNT"));
    append(argv, bytes_of(texts->batch));
    if (plan->step == CONSUMER_READ) {
        append(argv, BYTES_LITERAL("BLOCK"));
        append(argv, bytes_of(texts->wait));
    }
    append(argv, BYTES_LITERAL("STREAMS"));
    for (size_t i = 0; i < plan->count; i++) {
        append(argv, plan->streams[i].name);
    }
    for (size_t i = 0; i < plan->count; i++) {
        append(argv, bytes_of(plan->step == CONSUMER_READ ? ">" : plan->streams[i].last));
    }
}

/* XGROUP CREATE stream group start MKSTREAM */
static void append_create(const struct consumer_plan *plan, struct arguments *argv)
{
    append(argv, BYTES_LITERAL("XGROUP"));
    append(argv, BYTES_LITERAL("CREATE"));
    append(argv, plan->streams[plan->at].name);
    append(argv, plan->group);
    append(argv, plan->start);
    append(argv, BYTES_LITERAL("MKSTREAM"));
}

/* XAUTOCLAIM stream group name idle_ms cursor COUNT batch */
static void append_claim(const struct consumer_plan *plan, const struct consumer_texts *texts,
                         struct arguments *argv)
{
    append(argv, BYTES_LITERAL("XAUTOCLAIM"));
    append(argv, plan->streams[plan->at].name);
    append(argv, plan->group);
    append(argv, plan->name);
    append(argv, bytes_of(texts->idle));
    append(argv, bytes_of(plan->streams[plan->at].cursor));
    append(argv, BYTES_LITERAL("COUNT"));
    append(argv, bytes_of(texts->batch));
}

int consumer_plan_command(const struct consumer_plan *plan, uint64_t now_ms,
                          struct consumer_texts *texts, struct arguments *out)
{
    /* 0 would be for ever. */
    uint64_t wait_ms = plan->claim_due_ms > now_ms ? plan->claim_due_ms - now_ms : 1;
    wait_ms = wait_ms < CONSUMER_WAIT_MS ? wait_ms : CONSUMER_WAIT_MS;
    (void)snprintf(texts->batch, sizeof(texts->batch), "%u", plan->batch);
    (void)snprintf(texts->idle, sizeof(texts->idle), "%u", plan->idle_ms);
    (void)snprintf(texts->wait, sizeof(texts->wait), "%" PRIu64, wait_ms);
    if (arguments_resize(out, 9 + 2 * plan->count) != TORC_OK) {
        return TORC_ENOMEM;
    }
    out->count = 0;
    switch (plan->step) {
    case CONSUMER_CREATE: append_create(plan, out); break;
    case CONSUMER_CLAIM: append_claim(plan, texts, out); break;
    case CONSUMER_RECOVER:
    case CONSUMER_READ: append_read(plan, texts, out); break;
    }
    return TORC_OK;
}

/* -------------------------------------------------------------------------------------- replies */

bool consumer_plan_accepts(const struct consumer_plan *plan, const redisReply *reply)
{
    switch (plan->step) {
    case CONSUMER_CREATE:
        return reply->type == REDIS_REPLY_STATUS || reply_is_error(reply, "BUSYGROUP");
    case CONSUMER_CLAIM: return stream_reply_is_claim(reply);
    case CONSUMER_RECOVER:
    case CONSUMER_READ: break;
    }
    return stream_reply_is_read(reply);
}

static struct consumer_stream *find(const struct consumer_plan *plan, struct bytes name)
{
    for (size_t i = 0; i < plan->count; i++) {
        if (bytes_equal(plan->streams[i].name, name)) {
            return &plan->streams[i];
        }
    }
    return NULL;
}

bool consumer_plan_batch(const struct consumer_plan *plan, const redisReply *reply, size_t index,
                         struct consumer_batch *out)
{
    if (plan->step == CONSUMER_CLAIM && index == 0) {
        *out = (struct consumer_batch){&plan->streams[plan->at], reply->element[1]};
        return true;
    }
    if (plan->step < CONSUMER_RECOVER || index >= reply->elements) {
        return false;
    }
    const redisReply *part = reply->element[index];
    *out = (struct consumer_batch){find(plan, reply_bytes(part->element[0])), part->element[1]};
    return out->stream != NULL;
}

static void take_read(struct consumer_plan *plan, const redisReply *reply)
{
    bool empty = true;
    struct consumer_batch batch;
    for (size_t i = 0; consumer_plan_batch(plan, reply, i, &batch); i++) {
        if (batch.entries->elements == 0) {
            continue;
        }
        const redisReply *last = batch.entries->element[batch.entries->elements - 1];
        if (stream_reply_id(last).size > 0) {
            keep_id(find(plan, batch.stream->name)->last, stream_reply_id(last));
            empty = false;
        }
    }
    plan->recovers = plan->recovers && !empty;
}

static void take_claim(struct consumer_plan *plan, const redisReply *reply, uint64_t now_ms)
{
    struct consumer_stream *stream = &plan->streams[plan->at];
    keep_id(stream->cursor, reply_bytes(reply->element[0]));
    if (strcmp(stream->cursor, FIRST_ID) != 0) {
        return;
    }
    plan->at++;
    if (plan->at == plan->count) {
        plan->at = 0;
        plan->claim_due_ms = now_ms + plan->idle_ms / 2 + 1;
    }
}

void consumer_plan_succeeded(struct consumer_plan *plan, const redisReply *reply, uint64_t now_ms)
{
    if (plan->step == CONSUMER_CREATE) {
        plan->streams[plan->at].missing = false; /* it may be lost again at once: still a failure */
        return;
    }
    plan->failures = 0;
    if (plan->step == CONSUMER_CLAIM) {
        take_claim(plan, reply, now_ms);
    } else {
        take_read(plan, reply);
    }
}

/* Redis 7.0 has an error of its own for a stream that is deleted while a read waits. */
static bool reports_lost_group(const redisReply *reply)
{
    return reply_is_error(reply, "NOGROUP") || reply_is_error(reply, "UNBLOCKED the stream key");
}

void consumer_plan_failed(struct consumer_plan *plan, const redisReply *reply)
{
    plan->recovers = true;
    plan->failures++;
    if (reply != NULL && reports_lost_group(reply)) {
        for (size_t i = 0; i < plan->count; i++) {
            plan->streams[i].missing = true;
            begin_again(&plan->streams[i]);
        }
    }
}
