#include "client/engine/log.h"

#include "client/engine/engine.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

struct line {
    struct delivery delivery;
    char text[ERROR_TEXT_SIZE];
};

static void free_line(struct line **line)
{
    free(*line);
}

static void deliver(struct torc *handle, struct delivery *delivery)
{
    ON_EXIT(free_line)
    struct line *line = (struct line *)(void *)((char *)delivery - offsetof(struct line, delivery));
    handle_lock(handle);
    const struct log log = handle->log;
    handle_unlock(handle);
    if (log.callback != NULL) {
        log.callback(handle, line->text, log.context);
    }
}

void log_line(struct torc *handle, const struct node *node, const char *format, ...)
{
    char where[ENDPOINT_TEXT_SIZE] = "no node";
    /* The child of a fork inherits the callback, but not the thread. */
    if (handle->log.callback == NULL || handle->closing ||
        callbacks_start_thread(handle) != TORC_OK) {
        return;
    }
    struct line *line = malloc(sizeof(*line));
    if (line == NULL) {
        return;
    }
    if (node != NULL) {
        endpoint_format(&node->endpoint, where);
    }
    line->delivery = (struct delivery){.run = deliver};
    const int size = snprintf(line->text, sizeof(line->text), "%.270s: ", where);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line->text + size, sizeof(line->text) - (size_t)size, format, arguments);
    va_end(arguments);
    callbacks_enqueue(handle, &line->delivery);
    engine_wake(handle); /* the callback thread may be the one that polls */
}

void log_breaker(struct torc *handle, const struct node *node, const struct breaker *before,
                 const char *reason)
{
    static const char *const uses[] = {
        [NODE_SHARED] = "commands",
        [NODE_REPLICA] = "reads from a replica",
        [NODE_DEDICATED] = "commands that wait",
        [NODE_SUBSCRIBER] = "subscriptions",
        [NODE_TRACKED] = "reads of the near cache",
    };
    if (node->use == NODE_TOPOLOGY || node->use == NODE_PROBE || node->use == NODE_SEED) {
        return; /* their calls ignore the circuit breaker */
    }
    const bool was_avoided = before->state != BREAKER_CLOSED;
    const bool is_avoided = node->breaker.state != BREAKER_CLOSED;
    if (is_avoided && !was_avoided) {
        log_line(handle, node, "avoided for %s after %u failures in a row, the last one: %s",
                 uses[node->use], node->breaker.failures, reason);
    } else if (was_avoided && !is_avoided) {
        log_line(handle, node, "answers again, and is used for %s", uses[node->use]);
    }
}
