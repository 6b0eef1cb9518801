/*
 * torc_consume and torc_consumer_stop. The thread that runs callbacks takes the reply to the
 * consumer's command, gives its entries to the program, and sends the next command: see
 * consumer_plan.h.
 */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/call_build.h"
#include "client/api/consumer_acks.h"
#include "client/api/helper.h"
#include "client/api/inherited.h"
#include "client/api/last_error.h"
#include "client/api/submit.h"
#include "client/engine/clock.h"
#include "client/engine/outcome.h"
#include "client/rules/blocking.h"
#include "client/rules/consumer_plan.h"

#include <stdio.h>
#include <stdlib.h>

struct torc_consumer {
    struct torc *handle; /* borrowed */
    torc_on_entry *on_entry;
    torc_on_outage *on_outage;
    void *context;

    /* of whoever runs callbacks */
    struct consumer_plan plan; /* its streams and texts lie behind this struct */
    unsigned pause_ms;         /* before the next command, after a failure */
    int fork_error;            /* why it cannot go on after a fork */
    struct torc_pair *pairs;   /* of the entry that is given */
    size_t pair_capacity;

    /* the handle's lock */
    struct listener listener;
    struct call *call;     /* the plan's command; one reference */
    struct delivery reply; /* it is completed */
    struct consumer_acks acks;
    bool closed;            /* the callback is not called any more */
    bool running;           /* it may be running ... */
    pthread_t runner;       /* ... on this thread */
    pthread_cond_t stopped; /* it has returned */
    unsigned references;    /* the program's, and the call's */
};

/* Lock held. */
static void release(struct torc_consumer *consumer)
{
    consumer->references--;
    if (consumer->references == 0) {
        (void)pthread_cond_destroy(&consumer->stopped);
        free(consumer->pairs);
        free(consumer);
    }
}

static bool is_inherited(const struct torc_consumer *consumer)
{
    return listener_is_inherited(consumer->handle, &consumer->listener);
}

static bool is_closed(struct torc_consumer *consumer)
{
    handle_lock(consumer->handle);
    const bool closed = consumer->closed || consumer->handle->closing;
    handle_unlock(consumer->handle);
    return closed || is_inherited(consumer);
}

/* ------------------------------------------------------------------------------------- commands */

/* Builds a call that goes to the slot. NULL without memory. */
static struct call *build(struct torc_consumer *consumer, const struct arguments *argv,
                          uint16_t slot)
{
    struct call *call;
    if (call_build_bytes(consumer->handle, &call, argv->items, argv->count) != TORC_OK) {
        return NULL;
    }
    /* Before Redis 7, the table of commands does not say where the names of streams are. */
    call->route.slot = slot;
    call->routed = true;
    call->origin = NULL;
    call->long_lived = true;
    call->context = consumer;
    call_set_deadline(consumer->handle, call, 0);
    call->deadline_ms = blocking_deadline(argv->items, argv->count, call->deadline_ms);
    return call;
}

/* The call of the plan's step. NULL without memory. */
static struct call *build_step(struct torc_consumer *consumer, uint64_t now_ms)
{
    struct arguments argv = {0};
    struct consumer_texts texts;
    struct consumer_plan *plan = &consumer->plan;
    struct call *call = NULL;
    const struct key_groups *groups = submit_key_groups(consumer->handle);
    consumer_plan_route(plan, groups);
    key_groups_release(groups);
    if (consumer_plan_command(plan, now_ms, &texts, &argv) == TORC_OK) {
        call = build(consumer, &argv, consumer_plan_slot(plan));
    }
    if (call != NULL) {
        call->route.blocking = plan->step == CONSUMER_READ;
        /* If a reply with new or claimed entries is lost, to ask again does not bring them. */
        call->repeatable = plan->step == CONSUMER_CREATE || plan->step == CONSUMER_RECOVER;
    }
    arguments_deinit(&argv);
    return call;
}

static void deliver(struct torc *handle, struct delivery *delivery);

/* Lock held. The call of a step is completed. */
static void step_completed(struct torc *handle, struct call *call)
{
    struct torc_consumer *consumer = call->context;
    if (consumer->closed) {
        consumer->call = NULL;
        call_release(call);
        release(consumer);
    } else {
        consumer->reply.run = deliver;
        callbacks_enqueue(handle, &consumer->reply);
    }
}

/* Sends the next command. 0 or TORC_ENOMEM. */
static int try_step(struct torc_consumer *consumer)
{
    struct torc *handle = consumer->handle;
    const uint64_t now_ms = clock_now_ms();
    consumer_plan_choose(&consumer->plan, now_ms);
    struct call *call = build_step(consumer, now_ms);
    if (call == NULL) {
        return TORC_ENOMEM;
    }
    if (consumer->pause_ms > 0) {
        call->due_ms = now_ms + consumer->pause_ms;
        call->deadline_ms += consumer->pause_ms;
    }
    handle_lock(handle);
    if (consumer->closed || handle->closing) {
        call_release(call);
    } else {
        (void)consumer_acks_sweep(&consumer->acks);
        consumer->call = call;
        consumer->references++;
        call->on_complete = step_completed;
        submit_long_lived(handle, call);
    }
    handle_unlock(handle);
    return TORC_OK;
}

static void begin_step(struct torc_consumer *consumer)
{
    /* Without a command there is no reply that would make it go on. */
    while (!is_closed(consumer) && try_step(consumer) != TORC_OK) {
        const struct timespec pause = {.tv_nsec = CONSUMER_RETRY_MS * 1000000};
        (void)nanosleep(&pause, NULL);
    }
}

/* ------------------------------------------------------------------------------------- entries */

/* False: there is no memory for it, or the program has not processed it. */
static bool give(struct torc_consumer *consumer, const struct consumer_stream *stream,
                 const redisReply *entry)
{
    const struct bytes id = stream_reply_id(entry);
    const redisReply *fields = stream_reply_fields(entry);
    const size_t count = fields->elements / 2;
    if (count > consumer->pair_capacity) {
        struct torc_pair *pairs = realloc(consumer->pairs, count * sizeof(*pairs));
        if (pairs == NULL) {
            return false;
        }
        consumer->pairs = pairs;
        consumer->pair_capacity = count;
    }
    for (size_t i = 0; i < count; i++) {
        const redisReply *const *pair = (const redisReply *const *)&fields->element[2 * i];
        consumer->pairs[i].key = (struct torc_bytes){pair[0]->str, pair[0]->len};
        consumer->pairs[i].value = (struct torc_bytes){pair[1]->str, pair[1]->len};
    }
    const struct torc_entry given = {.stream = {stream->name.data, stream->name.size},
                                     .id = {id.data, id.size},
                                     .fields = consumer->pairs,
                                     .count = count,
                                     .again = consumer->plan.step != CONSUMER_READ};
    last_error_begin(consumer->handle);
    return consumer->on_entry(consumer->handle, &given, consumer->context) == 0;
}

/* XACK stream group id ...; `argv` begins with the first three, and is as it was then. */
static void acknowledge(struct torc_consumer *consumer, struct arguments *argv, uint16_t slot)
{
    struct call *call =
        argv->count > 3 && !is_inherited(consumer) ? build(consumer, argv, slot) : NULL;
    if (call != NULL) {
        consumer_acks_send(&consumer->acks, call, argv->items[1], argv->items + 3, argv->count - 3);
    }
    argv->count = 3;
}

/* True if the program need not get it: it has been deleted, or processed. */
static bool is_done(struct torc_consumer *consumer, const struct consumer_stream *stream,
                    const redisReply *entry)
{
    return stream_reply_fields(entry) == NULL ||
           (consumer->plan.step != CONSUMER_READ &&
            consumer_acks_have(&consumer->acks, stream->name, stream_reply_id(entry)));
}

static void give_all(struct torc_consumer *consumer, const struct consumer_batch *batch)
{
    const redisReply *entries = batch->entries;
    ON_EXIT(arguments_deinit) struct arguments acks = {0};
    uint64_t due_ms = UINT64_MAX;
    if (arguments_resize(&acks, 3 + entries->elements) != TORC_OK) {
        return; /* they come again */
    }
    acks.items[0] = BYTES_LITERAL("XACK");
    acks.items[1] = batch->stream->name;
    acks.items[2] = consumer->plan.group;
    acks.count = 3;
    for (size_t i = 0; i < entries->elements && !is_closed(consumer); i++) {
        const redisReply *entry = entries->element[i];
        const struct bytes id = stream_reply_id(entry);
        if (id.size == 0 ||
            (!is_done(consumer, batch->stream, entry) && !give(consumer, batch->stream, entry))) {
            continue;
        }
        acks.items[acks.count++] = id;
        const uint64_t now_ms = clock_now_ms();
        due_ms = due_ms == UINT64_MAX ? now_ms + CONSUMER_ACK_MS : due_ms;
        if (now_ms >= due_ms) {
            acknowledge(consumer, &acks, batch->stream->slot);
            due_ms = UINT64_MAX;
        }
    }
    acknowledge(consumer, &acks, batch->stream->slot);
}

/* ------------------------------------------------------------------------------------- replies */

/* Sets the thread's last error, and returns it. */
static int error_of(struct torc *handle, const struct call *call)
{
    char name[24];
    const struct bytes command = call_command_name(call);
    (void)snprintf(name, sizeof(name), "%.*s", (int)command.size, command.data);
    return call->error != TORC_OK ? last_error_of_call(handle, call)
                                  : helper_fail_with_reply(handle, name, call->reply);
}

static void take_reply(struct torc_consumer *consumer, const struct call *call)
{
    struct consumer_batch batch;
    struct consumer_plan *plan = &consumer->plan;
    consumer->pause_ms = 0;
    if (call->error == TORC_OK && consumer_plan_accepts(plan, call->reply)) {
        for (size_t i = 0; consumer_plan_batch(plan, call->reply, i, &batch); i++) {
            give_all(consumer, &batch);
        }
        consumer_plan_succeeded(plan, call->reply, clock_now_ms());
        return;
    }
    consumer_plan_failed(plan, call->error == TORC_OK ? call->reply : NULL);
    /* If a node is silent, the next command is for its successor, which is not known at once. */
    if (plan->failures > 1 || call->error == TORC_ETIMEOUT) {
        consumer->pause_ms = CONSUMER_RETRY_MS;
    }
    /* The first failure may be that of one connection or one node, or a group that was deleted. */
    if (plan->failures == 2 && consumer->on_outage != NULL) {
        last_error_begin(consumer->handle);
        consumer->on_outage(consumer->handle, error_of(consumer->handle, call), consumer->context);
    }
}

/* `call` NULL: the process has forked, and the parent gets the reply. */
static void take_step(struct torc_consumer *consumer, const struct call *call)
{
    struct torc *handle = consumer->handle;
    if (call != NULL) {
        take_reply(consumer, call);
    } else if (consumer->fork_error == TORC_OK) {
        consumer_plan_failed(&consumer->plan, NULL);
    } else if (consumer->on_outage != NULL) {
        consumer->on_outage(handle,
                            last_error_set(handle, consumer->fork_error, INHERITED_LOOP_LOST),
                            consumer->context);
    }
}

/* After an exception too, the consumer goes on. Entries that it has not acknowledged come again. */
static void end_delivery(struct torc_consumer **delivered)
{
    struct torc_consumer *consumer = *delivered;
    struct torc *handle = consumer->handle;
    DEFER_CANCELLATION();
    if (consumer->running && consumer->fork_error == TORC_OK) {
        begin_step(consumer);
    }
    handle_lock(handle);
    if (consumer->running && consumer->closed) {
        /* The callback may have stopped it, and could not wait. */
        consumer_acks_finish(&consumer->acks);
    }
    consumer->running = false;
    (void)pthread_cond_broadcast(&consumer->stopped);
    release(consumer);
    handle_unlock(handle);
}

static void deliver(struct torc *handle, struct delivery *delivery)
{
    ON_EXIT(end_delivery)
    struct torc_consumer *consumer =
        (struct torc_consumer *)(void *)((char *)delivery - offsetof(struct torc_consumer, reply));
    handle_lock(handle);
    ON_EXIT(call_release_at) struct call *call = consumer->call;
    consumer->call = NULL;
    consumer->running = !consumer->closed;
    consumer->runner = pthread_self();
    handle_unlock(handle);
    if (consumer->running) {
        take_step(consumer, call);
    }
}

static void adopt(struct listener *listener, int error)
{
    struct torc_consumer *consumer =
        (struct torc_consumer *)(void *)((char *)listener -
                                         offsetof(struct torc_consumer, listener));
    consumer->fork_error = error;
    consumer->call = NULL;
    consumer->acks = (struct consumer_acks){.handle = consumer->handle};
    consumer->running = false;
    (void)pthread_cond_init(&consumer->stopped, NULL);
    consumer->references++;
    consumer->reply.run = deliver;
    callbacks_enqueue(consumer->handle, &consumer->reply);
}

/* -------------------------------------------------------------- torc_consume, torc_consumer_stop
 */

static int check(struct torc *handle, const struct torc_consume_options *options)
{
    if (options != NULL && (options->count == 0 || options->count > CONSUMER_STREAMS_MAX)) {
        return last_error_set(handle, TORC_EINVAL, "count: %zu is not accepted; accepted: 1 to %d",
                              options->count, CONSUMER_STREAMS_MAX);
    }
    bool valid = options != NULL && options->on_entry != NULL && options->streams != NULL &&
                 helper_is_valid(options->group) && helper_is_valid(options->name) &&
                 helper_is_valid(options->start);
    for (size_t i = 0; valid && i < options->count; i++) {
        valid = helper_is_valid(options->streams[i]);
    }
    if (!valid) {
        return last_error_set(handle, TORC_EINVAL, "an argument is NULL");
    }
    if (options->group.size == 0 || options->name.size == 0) {
        return last_error_set(handle, TORC_EINVAL, "group, name: they are required");
    }
    if (options->idle_ms < 0 || options->idle_ms > TIMEOUT_MS_MAX) {
        return last_error_set(handle, TORC_EINVAL, "idle_ms: %d is not accepted; accepted: 0 to %d",
                              options->idle_ms, TIMEOUT_MS_MAX);
    }
    if (options->batch < 0 || options->batch > CONSUMER_BATCH_MAX) {
        return last_error_set(handle, TORC_EINVAL, "batch: %d is not accepted; accepted: 0 to %d",
                              options->batch, CONSUMER_BATCH_MAX);
    }
    return TORC_OK;
}

static struct bytes keep_text(char **end, struct torc_bytes text)
{
    const struct bytes kept = {*end, text.size};
    if (text.size > 0) {
        memcpy(*end, text.data, text.size);
    }
    *end += text.size;
    return kept;
}

static struct torc_consumer *create(struct torc *handle, const struct torc_consume_options *options)
{
    const struct torc_bytes start = options->start.size > 0 ? options->start : torc_text("0");
    const size_t size =
        sizeof(struct torc_consumer) + options->count * sizeof(struct consumer_stream);
    size_t text_size = options->group.size + options->name.size + start.size;
    for (size_t i = 0; i < options->count; i++) {
        text_size += options->streams[i].size;
    }
    struct torc_consumer *consumer = calloc(1, size + text_size);
    if (consumer == NULL) {
        return NULL;
    }
    char *end = (char *)consumer + size;
    struct consumer_plan *plan = &consumer->plan;
    consumer->handle = handle;
    consumer->listener = (struct listener){.fork_count = handle->fork_count, .adopt = adopt};
    consumer->acks.handle = handle;
    consumer->on_entry = options->on_entry;
    consumer->on_outage = options->on_outage;
    consumer->context = options->context;
    consumer->references = 1;
    (void)pthread_cond_init(&consumer->stopped, NULL);
    plan->group = keep_text(&end, options->group);
    plan->name = keep_text(&end, options->name);
    plan->start = keep_text(&end, start);
    plan->idle_ms = options->idle_ms > 0 ? (unsigned)options->idle_ms : CONSUMER_IDLE_MS_DEFAULT;
    plan->batch = options->batch > 0 ? (unsigned)options->batch : CONSUMER_BATCH_DEFAULT;
    plan->streams = (struct consumer_stream *)(void *)(consumer + 1);
    plan->count = options->count;
    for (size_t i = 0; i < options->count; i++) {
        plan->streams[i].name = keep_text(&end, options->streams[i]);
    }
    consumer_plan_init(plan);
    return consumer;
}

/* Runs the steps until every stream has its group. */
static int create_groups(struct torc_consumer *consumer)
{
    for (;;) {
        consumer_plan_choose(&consumer->plan, 0);
        if (consumer->plan.step != CONSUMER_CREATE) {
            return TORC_OK;
        }
        ON_EXIT(call_release_at) struct call *call = build_step(consumer, 0);
        if (call == NULL) {
            return last_error_plain(consumer->handle, TORC_ENOMEM);
        }
        int result = submit_and_wait(consumer->handle, call);
        if (result == TORC_OK && !consumer_plan_accepts(&consumer->plan, call->reply)) {
            result = helper_fail_with_reply(consumer->handle, "XGROUP CREATE", call->reply);
        } else if (result == TORC_OK) {
            consumer_plan_succeeded(&consumer->plan, call->reply, 0);
        }
        if (result != TORC_OK) {
            return result;
        }
    }
}

/* For a consumer that has not started. *failed may be NULL. */
static void discard(struct torc_consumer **failed)
{
    if (*failed != NULL) {
        struct torc *handle = (*failed)->handle;
        handle_lock(handle);
        listener_remove(handle, &(*failed)->listener);
        release(*failed);
        handle_unlock(handle);
    }
}

int torc_consume(struct torc *handle, const struct torc_consume_options *options,
                 struct torc_consumer **out)
{
    if (out == NULL) {
        return helper_begin(handle, false);
    }
    *out = NULL;
    int result = helper_begin(handle, true);
    if (result == TORC_OK && !handle->options_valid) {
        result = last_error_of_options(handle);
    }
    if (result == TORC_OK) {
        result = check(handle, options);
    }
    if (result != TORC_OK) {
        return result;
    }
    ON_EXIT(discard) struct torc_consumer *consumer = create(handle, options);
    if (consumer == NULL) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    result = create_groups(consumer);
    handle_lock(handle);
    if (result == TORC_OK) {
        result = callbacks_promise_thread(handle);
        result = result == TORC_OK ? TORC_OK : last_error_of_callbacks(handle, result);
        listener_add(handle, &consumer->listener);
    }
    handle_unlock(handle);
    if (result == TORC_OK) {
        *out = consumer; /* its callback may run before this returns */
        result = try_step(consumer) == TORC_OK ? TORC_OK : last_error_plain(handle, TORC_ENOMEM);
    }
    if (result == TORC_OK) {
        consumer = NULL;
    } else {
        *out = NULL;
    }
    return result;
}

void torc_consumer_stop(struct torc_consumer *consumer)
{
    if (consumer == NULL) {
        return;
    }
    struct torc *handle = consumer->handle;
    DEFER_CANCELLATION();
    handle_lock(handle);
    listener_remove(handle, &consumer->listener);
    if (is_inherited(consumer)) {
        handle_unlock(handle);
        return;
    }
    consumer->closed = true;
    consumer->acks.closed = true;
    struct call *call = consumer->call;
    if (call != NULL && !call->completed && (call->route.blocking || call->place == CALL_DELAYED)) {
        outcome_timed_out(handle, call, UINT64_MAX);
    }
    while (consumer->running && !pthread_equal(consumer->runner, pthread_self())) {
        handle_unlock(handle);
        handle_lock(handle);
        if (consumer->running) {
            (void)pthread_cond_wait(&consumer->stopped, &handle->lock);
        }
    }
    if (!consumer->running) {
        consumer_acks_finish(&consumer->acks);
    }
    release(consumer);
    handle_unlock(handle);
}
