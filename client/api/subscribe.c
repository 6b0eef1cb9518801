/* torc_subscribe and torc_unsubscribe. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/helper.h"
#include "client/api/inherited.h"
#include "client/api/last_error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/subscription.h"
#include "client/rules/reply.h"
#include "ring/slot.h"

#include <stdlib.h>

/* Memory of a message besides its text, about. */
#define MESSAGE_OVERHEAD 400

struct torc_subscription {
    struct torc *handle; /* borrowed */
    torc_on_message *on_message;
    void *context;
    /* the handle's lock */
    struct listener listener;
    bool is_confirmed; /* as far as the callback knows */
    struct subscription subscription;
    size_t waiting_bytes;   /* of messages that wait for the callback */
    struct waiter *waiter;  /* of torc_subscribe; NULL once that has returned */
    int error;              /* while there is a waiter: why it has ended ... */
    char *text;             /* ... owned */
    bool closed;            /* the callback is not called any more */
    bool running;           /* its callback is ... */
    pthread_t runner;       /* ... on this thread */
    pthread_cond_t stopped; /* the callback has returned */
    unsigned references;    /* the program's, and one for each event in the queue */
};

/* An event that waits for the callback. */
struct item {
    struct delivery delivery; /* first */
    struct torc_subscription *subscription;
    struct subscription_event event; /* the item owns its text and its reply */
    char *text;
    size_t size;
};

/* ------------------------------------------------------------------------------------- delivery */

/* Lock held. */
static void release(struct torc_subscription *subscription)
{
    subscription->references--;
    if (subscription->references == 0) {
        (void)pthread_cond_destroy(&subscription->stopped);
        free(subscription->text);
        free(subscription);
    }
}

static struct torc_bytes text_of(const redisReply *reply)
{
    const struct bytes bytes = reply_bytes(reply);
    return (struct torc_bytes){bytes.data, bytes.size};
}

static void read_message(struct torc_message *out, const redisReply *reply)
{
    const size_t last = reply->elements - 1;
    out->channel = text_of(reply->element[last - 1]);
    out->payload = text_of(reply->element[last]);
    if (reply->elements > 3) {
        out->pattern = text_of(reply->element[1]);
    }
}

static enum torc_event event_of(enum subscription_event_kind event)
{
    switch (event) {
    case SUBSCRIPTION_OPENED: return TORC_SUBSCRIBED;
    case SUBSCRIPTION_MESSAGE: return TORC_MESSAGE;
    case SUBSCRIPTION_LOST: return TORC_LOST;
    case SUBSCRIPTION_ENDED: break;
    }
    return TORC_ENDED;
}

static void call_program(struct torc *handle, const struct item *item)
{
    struct torc_message message = {.event = event_of(item->event.kind), .error = item->event.error};
    if (item->event.reply != NULL) {
        read_message(&message, item->event.reply);
    }
    last_error_begin(handle);
    if (message.error != TORC_OK) {
        (void)last_error_set(handle, message.error, "%s",
                             item->text != NULL ? item->text : torc_strerror(message.error));
    }
    item->subscription->on_message(handle, &message, item->subscription->context);
}

static void end_delivery(struct item **delivered)
{
    struct item *item = *delivered;
    struct torc_subscription *subscription = item->subscription;
    struct torc *handle = subscription->handle;
    torc_reply_free(item->event.reply);
    free(item->text);
    free(item);
    handle_lock(handle);
    subscription->running = false;
    (void)pthread_cond_broadcast(&subscription->stopped);
    release(subscription);
    handle_unlock(handle);
}

static void deliver(struct torc *handle, struct delivery *delivery)
{
    ON_EXIT(end_delivery) struct item *item = (struct item *)(void *)delivery;
    struct torc_subscription *subscription = item->subscription;
    handle_lock(handle);
    subscription->waiting_bytes -= item->size;
    const bool wanted = !subscription->closed;
    subscription->is_confirmed =
        item->event.kind == SUBSCRIPTION_OPENED || item->event.kind == SUBSCRIPTION_MESSAGE;
    subscription->running = wanted;
    subscription->runner = pthread_self();
    handle_unlock(handle);
    if (wanted) {
        call_program(handle, item);
    }
}

static size_t size_of(const redisReply *reply)
{
    size_t size = MESSAGE_OVERHEAD;
    for (size_t i = 0; reply != NULL && i < reply->elements; i++) {
        size += reply->element[i]->len;
    }
    return size;
}

/* ------------------------------------------------------------------------------------- events */

/* While torc_subscribe waits, events go to it and not to the callback. */
static void notify_waiter(struct torc *handle, struct torc_subscription *subscription,
                          const struct subscription_event *event)
{
    if (event->kind == SUBSCRIPTION_ENDED) {
        subscription->error = event->error;
        subscription->text = strdup(event->text);
    }
    if (event->kind == SUBSCRIPTION_ENDED || event->kind == SUBSCRIPTION_OPENED) {
        waiter_call_done(handle, subscription->waiter);
        subscription->waiter = NULL;
    }
}

static void close_connection(struct torc_subscription *subscription, int error, const char *text)
{
    if (subscription_is_open(&subscription->subscription)) {
        connection_fail(subscription_connection(&subscription->subscription), error, text);
    }
}

static void handle_event(struct torc *handle, struct subscription *part,
                         struct subscription_event *event)
{
    struct torc_subscription *subscription =
        (struct torc_subscription *)(void *)((char *)part -
                                             offsetof(struct torc_subscription, subscription));
    if (subscription->waiter != NULL) {
        notify_waiter(handle, subscription, event);
        if (event->kind != SUBSCRIPTION_OPENED) {
            return;
        }
    }
    const size_t size = size_of(event->reply);
    if (event->kind == SUBSCRIPTION_MESSAGE &&
        subscription->waiting_bytes + size > SUBSCRIPTION_WAITING_MAX) {
        close_connection(subscription, TORC_EOVERLOAD, "messages come faster than they are taken");
        return;
    }
    struct item *item = calloc(1, sizeof(*item));
    if (item == NULL) {
        close_connection(subscription, TORC_ENOMEM, NULL);
        return;
    }
    item->delivery.run = deliver;
    item->subscription = subscription;
    item->event = *event;
    item->text = event->text == NULL ? NULL : strdup(event->text);
    item->size = size;
    event->reply = NULL;
    subscription->references++;
    subscription->waiting_bytes += size;
    callbacks_enqueue(handle, &item->delivery);
}

/* Sends the request of the parent's call. 0 or TORC_ENOMEM. */
static int subscribe_again(struct torc *handle, struct subscription *part, const struct call *old)
{
    struct arguments argv = {0};
    int result = request_split(&argv, (struct bytes){old->request, old->size});
    if (result == TORC_OK) {
        result = subscription_begin(handle, part, argv.items, argv.count, old->route.slot, NULL);
        part->was_open = true;
    }
    arguments_deinit(&argv);
    return result;
}

static void adopt(struct listener *listener, int error)
{
    struct torc_subscription *subscription =
        (struct torc_subscription *)(void *)((char *)listener -
                                             offsetof(struct torc_subscription, listener));
    struct torc *handle = subscription->handle;
    struct subscription *part = &subscription->subscription;
    const struct call *old = part->call;
    part->call = NULL;
    subscription->waiting_bytes = 0;
    subscription->running =
        subscription->running && pthread_equal(subscription->runner, pthread_self());
    (void)pthread_cond_init(&subscription->stopped, NULL);
    if (old == NULL) {
        return; /* it has ended in the parent */
    }
    if (error == TORC_OK && subscription->is_confirmed) {
        handle_event(handle, part,
                     &(struct subscription_event){.kind = SUBSCRIPTION_LOST,
                                                  .error = TORC_ECLOSED,
                                                  .text = "the process has forked"});
    }
    const int result = error == TORC_OK ? subscribe_again(handle, part, old) : error;
    if (result != TORC_OK) {
        const char *text = error == TORC_OK ? torc_strerror(result) : INHERITED_LOOP_LOST;
        handle_event(handle, part,
                     &(struct subscription_event){
                         .kind = SUBSCRIPTION_ENDED, .error = result, .text = text});
    }
}

/* ---------------------------------------------------------- torc_subscribe, torc_unsubscribe */

static int check(struct torc *handle, const struct torc_subscribe_options *options, uint16_t *slot)
{
    if (options == NULL || options->on_message == NULL || options->names == NULL) {
        return last_error_set(handle, TORC_EINVAL, "an argument is NULL");
    }
    if (options->to < TORC_CHANNELS || options->to > TORC_SHARD_CHANNELS) {
        return last_error_set(handle, TORC_EINVAL, "to: %d is no enum torc_subscribe_to",
                              (int)options->to);
    }
    if (options->count == 0 || options->count >= LIBTORC_ARGUMENTS_MAX) {
        return last_error_set(handle, TORC_EINVAL, "count: %zu is not accepted; accepted: 1 to %u",
                              options->count, (unsigned)LIBTORC_ARGUMENTS_MAX - 1);
    }
    *slot = REQUEST_NO_SLOT;
    for (size_t i = 0; i < options->count; i++) {
        if (!helper_is_valid(options->names[i])) {
            return last_error_set(handle, TORC_EINVAL, "an argument is NULL");
        }
        const uint16_t its = slot_of_key(helper_bytes(options->names[i]));
        if (options->to == TORC_SHARD_CHANNELS && i > 0 && its != *slot) {
            return last_error_set(handle, TORC_EINVAL,
                                  "SSUBSCRIBE: the channels are in several slots");
        }
        *slot = options->to == TORC_SHARD_CHANNELS ? its : REQUEST_NO_SLOT;
    }
    return TORC_OK;
}

static struct torc_subscription *create(struct torc *handle,
                                        const struct torc_subscribe_options *options)
{
    struct torc_subscription *subscription = calloc(1, sizeof(*subscription));
    if (subscription != NULL) {
        subscription->handle = handle;
        subscription->listener =
            (struct listener){.fork_count = handle->fork_count, .adopt = adopt};
        subscription->on_message = options->on_message;
        subscription->context = options->context;
        subscription->subscription.handler = handle_event;
        subscription->references = 1;
        (void)pthread_cond_init(&subscription->stopped, NULL);
    }
    return subscription;
}

static void end_wait(struct torc_subscription **awaited)
{
    struct torc_subscription *subscription = *awaited;
    handle_lock(subscription->handle);
    subscription->waiter = NULL;
    handle_unlock(subscription->handle);
}

/* Lock held; returns without it. 0 or the error. */
static int begin_and_wait(struct torc *handle, struct torc_subscription *subscription,
                          const struct arguments *argv, uint16_t slot)
{
    struct waiter waiter = {.remaining = 1};
    const uint64_t until_ms = clock_now_ms() + handle->options.timeout_ms;
    int result = callbacks_promise_thread(handle);
    subscription->waiter = &waiter;
    ON_EXIT(end_wait) struct torc_subscription *awaited = subscription;
    if (result == TORC_OK) {
        result = subscription_begin(handle, &subscription->subscription, argv->items, argv->count,
                                    slot, NULL);
    }
    if (result != TORC_OK) {
        handle_unlock(handle);
        return last_error_of_callbacks(handle, result);
    }
    engine_flush_now(handle);
    if (waiter_wait(handle, &waiter, until_ms)) {
        return subscription->error == TORC_OK
                   ? TORC_OK
                   : last_error_set(handle, subscription->error, "%s",
                                    subscription->text == NULL ? torc_strerror(subscription->error)
                                                               : subscription->text);
    }
    handle_lock(handle);
    const struct call *call = subscription->subscription.call;
    result = last_error_set(
        handle, call != NULL && call->error != TORC_OK ? call->error : TORC_ETIMEOUT, "%s",
        call != NULL && call->text != NULL ? call->text : "not subscribed in time");
    handle_unlock(handle);
    return result;
}

static void unsubscribe_at(struct torc_subscription **subscription)
{
    torc_unsubscribe(*subscription);
}

int torc_subscribe(struct torc *handle, const struct torc_subscribe_options *options,
                   struct torc_subscription **out)
{
    static const struct bytes verbs[] = {BYTES_LITERAL("SUBSCRIBE"), BYTES_LITERAL("PSUBSCRIBE"),
                                         BYTES_LITERAL("SSUBSCRIBE")};
    uint16_t slot = REQUEST_NO_SLOT;
    ON_EXIT(arguments_deinit) struct arguments argv = {0};
    if (out != NULL) {
        *out = NULL;
    }
    int result = helper_begin(handle, out != NULL);
    if (result == TORC_OK && !handle->options_valid) {
        result = last_error_of_options(handle);
    }
    if (result == TORC_OK) {
        result = check(handle, options, &slot);
    }
    if (result != TORC_OK) {
        return result;
    }
    ON_EXIT(unsubscribe_at) struct torc_subscription *subscription = create(handle, options);
    if (subscription == NULL || arguments_resize(&argv, options->count + 1) != TORC_OK) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    argv.items[0] = verbs[options->to];
    for (size_t i = 0; i < options->count; i++) {
        argv.items[i + 1] = helper_bytes(options->names[i]);
    }
    handle_lock(handle);
    result = begin_and_wait(handle, subscription, &argv, slot);
    if (result != TORC_OK) {
        return result;
    }
    handle_lock(handle);
    listener_add(handle, &subscription->listener);
    handle_unlock(handle);
    *out = subscription;
    subscription = NULL;
    return TORC_OK;
}

void torc_unsubscribe(struct torc_subscription *subscription)
{
    if (subscription == NULL) {
        return;
    }
    struct torc *handle = subscription->handle;
    handle_lock(handle);
    listener_remove(handle, &subscription->listener);
    if (listener_is_inherited(handle, &subscription->listener)) {
        handle_unlock(handle);
        return;
    }
    subscription_cancel(handle, &subscription->subscription);
    subscription->closed = true;
    while (subscription->running && !pthread_equal(subscription->runner, pthread_self())) {
        handle_unlock(handle);
        handle_lock(handle);
        if (subscription->running) {
            (void)pthread_cond_wait(&subscription->stopped, &handle->lock);
        }
    }
    release(subscription);
    handle_unlock(handle);
}
