#include "node/requests/operation_finish.h"

#include "base/list.h"
#include "node/requests/blocking.h"

static const char unacknowledged[] = "UNCERTAIN the replicas did not acknowledge in time, or this "
                                     "node lost its lease; a write may or "
                                     "may not be kept";

static void waiting_add(struct operation *operation)
{
    struct worker *worker = operation->worker;
    operation->heard = ack_set_heard(&operation->answer.acks);
    LIST_PREPEND(worker->waiting, operation, wait_next, wait_previous);
    atomic_fetch_add_explicit(&worker->waiting_count, 1, memory_order_relaxed);
    worker->patient_count += operation->answer.patient;
}

static void waiting_remove(struct operation *operation)
{
    atomic_fetch_sub_explicit(&operation->worker->waiting_count, 1, memory_order_relaxed);
    operation->worker->patient_count -= operation->answer.patient;
    LIST_REMOVE(operation->worker->waiting, operation, wait_next, wait_previous);
}

static void replace_reply_by_error(struct operation *operation, const char *error)
{
    buf_reset(&operation->answer.bytes, 0);
    buf_deinit(&operation->answer.messages); /* what has sent them may not have taken effect */
    for (unsigned i = 0; i < operation->answer.count; i++) {
        buf_append_format(&operation->answer.bytes, "-%s\r\n", error);
    }
    worker_count_errors(operation->worker, bytes_of(error), operation->answer.count);
}

void operation_finish(struct operation *operation)
{
    if (operation->blocked != NULL) {
        blocking_done(operation);
    }
    if (TORC_UNLIKELY(answer_is_incomplete(&operation->answer))) {
        operation->uncertain = true;
        operation_fail(operation, "UNCERTAIN a node had no memory for the reply; a write may or "
                                  "may not have been made");
        return;
    }
    enum ack_state state = answer_state(&operation->answer, operation->worker, true);
    if (state == ACKS_PENDING) {
        waiting_add(operation);
        return;
    }
    if (state == ACKS_FAILED) {
        operation->uncertain = true;
        replace_reply_by_error(operation, unacknowledged);
    }
    operation_deliver(operation);
}

void operation_fail(struct operation *operation, const char *error)
{
    replace_reply_by_error(operation, error);
    operation_deliver(operation);
}

void operations_check_acks(struct worker *worker)
{
    struct operation *operation = worker->waiting;
    while (operation != NULL) {
        /* Delivering never removes another operation from this list. */
        struct operation *next = operation->wait_next;
        enum ack_state state = answer_state(&operation->answer, worker, true);
        if (state != ACKS_PENDING) {
            waiting_remove(operation);
            if (state == ACKS_FAILED) {
                operation->uncertain = true;
                replace_reply_by_error(operation, unacknowledged);
            }
            operation_deliver(operation);
        }
        operation = next;
    }
}

/* True if its time is over. The time counts from when the replicas were last heard of: what they
 * have to acknowledge may be large. */
static bool is_overdue(struct operation *waiting, uint64_t now_ms)
{
    if (waiting->deadline_ms > now_ms) {
        return false;
    }
    uint64_t heard = ack_set_heard(&waiting->answer.acks);
    if (waiting->late || heard == waiting->heard ||
        ack_set_state(&waiting->answer.acks, 0) != ACKS_PENDING) {
        return true;
    }
    waiting->heard = heard;
    waiting->deadline_ms = now_ms + operation_timeout_ms(waiting->worker);
    return false;
}

void operations_expire_waiting(struct worker *worker, uint64_t now_ms)
{
    struct operation *waiting = worker->waiting;
    while (waiting != NULL) {
        struct operation *next = waiting->wait_next;
        if (is_overdue(waiting, now_ms)) {
            waiting_remove(waiting);
            if (waiting->late) {
                buf_reset(&waiting->answer.bytes, 0);
                buf_append_text(&waiting->answer.bytes, ":0\r\n");
                operation_deliver(waiting);
            } else {
                waiting->uncertain = true;
                operation_fail(waiting, unacknowledged);
            }
        }
        waiting = next;
    }
}

void operations_abandon_waiting(struct worker *worker)
{
    /* If a part of a gather fails, the gather itself may be added to the waiting list. */
    while (worker->waiting != NULL) {
        struct operation *waiting = worker->waiting;
        worker->waiting = NULL;
        while (waiting != NULL) {
            struct operation *next = waiting->wait_next;
            operation_fail(waiting, unacknowledged);
            waiting = next;
        }
    }
}
