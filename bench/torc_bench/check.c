#include "bench/torc_bench/check.h"

#include "base/min_max.h"
#include "bench/torc_bench/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define LOCK_COUNT 1024
#define SHOWN_KEY_SIZE_MAX 60 /* the rest of an error's text must fit */

struct check {
    uint64_t run_number;
    uint64_t key_count;
    struct ledger_key *keys; /* each under the lock that its index chooses */
    pthread_mutex_t locks[LOCK_COUNT];
};

struct check *check_create(uint64_t key_count)
{
    struct check *check = calloc(1, sizeof(*check));
    struct ledger_key *keys = calloc(key_count, sizeof(*keys));
    if (check == NULL || keys == NULL) {
        free(check);
        free(keys);
        return NULL;
    }
    check->keys = keys;
    check->key_count = key_count;
    /* Not from --seed: the values of an earlier run would pass for those of this one. */
    if (getrandom(&check->run_number, sizeof(check->run_number), 0) !=
        (ssize_t)sizeof(check->run_number)) {
        check->run_number = clock_now_ns();
    }
    for (size_t i = 0; i < LOCK_COUNT; i++) {
        (void)pthread_mutex_init(&check->locks[i], NULL);
    }
    return check;
}

void check_destroy(struct check *check)
{
    if (check == NULL) {
        return;
    }
    for (size_t i = 0; i < LOCK_COUNT; i++) {
        (void)pthread_mutex_destroy(&check->locks[i]);
    }
    free(check->keys);
    free(check);
}

bool check_needs_last_read(const struct check *check, uint64_t key)
{
    return ledger_needs_last_read(&check->keys[key]);
}

void check_count_keys(const struct check *check, struct ledger_counts *counts)
{
    for (uint64_t key = 0; key < check->key_count; key++) {
        counts->unread_keys += ledger_needs_last_read(&check->keys[key]);
        counts->unjudged_keys += ledger_is_unjudged(&check->keys[key]);
    }
}

static struct ledger_key *lock_key(const struct worker *worker, const struct operation *operation)
{
    struct check *check = worker->run->check;
    (void)pthread_mutex_lock(&check->locks[operation->key % LOCK_COUNT]);
    return &check->keys[operation->key];
}

static void unlock_key(const struct worker *worker, const struct operation *operation)
{
    (void)pthread_mutex_unlock(&worker->run->check->locks[operation->key % LOCK_COUNT]);
}

void check_begin(struct worker *worker, struct operation *operation)
{
    struct ledger_key *key = lock_key(worker, operation);
    operation->version = 0;
    if (operation->kind == OPERATION_SET) {
        operation->version = ledger_begin_write(key, worker->context.now_ns);
    }
    if (operation->version == 0) {
        operation->kind = OPERATION_GET;
        operation->version = key->acknowledged;
    }
    unlock_key(worker, operation);
    /* memcached answers `get` and `set` apart. */
    operation->earlier_replies =
        operation->kind == OPERATION_SET && worker->run->options->memcached;
    operation->found = FOUND_FOREIGN;
}

void check_append_write(const struct run *run, struct buf *out, const struct operation *operation)
{
    char stamp[LEDGER_STAMP_SIZE_MAX + 1];
    request_append_swap(&run->format, out, operation->key,
                        ledger_stamp(operation->version, run->check->run_number, stamp));
}

/* With --verify, the bytes after the stamp must be right too. */
static uint32_t version_in(struct worker *worker, const struct operation *operation,
                           struct bytes value)
{
    const struct run *run = worker->run;
    const uint32_t version = ledger_version_of(value, run->check->run_number);
    if (version == FOUND_FOREIGN || !run->options->verify) {
        return version;
    }
    char text[LEDGER_STAMP_SIZE_MAX + 1];
    const size_t stamp_size = ledger_stamp(version, run->check->run_number, text).size;
    const struct bytes rest = bytes_after(value, stamp_size);
    if (!bytes_equal(rest, dataset_value_after(&run->dataset, operation->key, stamp_size))) {
        return FOUND_FOREIGN;
    }
    worker->stats.verified++;
    return version;
}

const char *check_take_item(struct connection *connection, const struct operation *operation,
                            const struct reply_item *item)
{
    struct worker *worker = ((struct client *)connection->owner)->worker;
    if (worker->run->options->memcached && operation->kind == OPERATION_SET &&
        operation->earlier_replies == 0) {
        return bytes_equal(item->text, BYTES_LITERAL("STORED")) ? NULL : "NOT_STORED";
    }
    if (item->depth == 0 && item->kind != ITEM_OTHER) {
        connection_oldest(connection)->found =
            item->kind == ITEM_NIL ? FOUND_NOTHING : version_in(worker, operation, item->text);
    }
    return NULL;
}

const char *check_end(struct worker *worker, const struct operation *operation)
{
    const struct sighting sighting = {operation->key, operation->found, worker->context.now_ns};
    struct ledger_key *key = lock_key(worker, operation);
    bool is_known = false;
    if (operation->kind == OPERATION_SET) {
        is_known = ledger_end_write(key, sighting, &worker->checked);
    } else if (worker->phase == PHASE_LAST_READS) {
        is_known = ledger_take_last_read(key, sighting, &worker->checked);
    } else {
        is_known = ledger_take_read(key, operation->version, sighting, &worker->checked);
    }
    unlock_key(worker, operation);
    if (is_known) {
        return NULL;
    }
    char text[DATASET_KEY_SIZE_MAX];
    const struct bytes name = dataset_key(&worker->run->dataset, operation->key, text);
    (void)snprintf(worker->wrong_value, sizeof(worker->wrong_value),
                   "(wrong value): %.*s has no value of this run",
                   (int)min_u64(name.size, SHOWN_KEY_SIZE_MAX), name.data);
    return worker->wrong_value;
}

void check_doubt_write(struct worker *worker, const struct operation *operation)
{
    ledger_doubt_write(lock_key(worker, operation));
    unlock_key(worker, operation);
}

uint64_t check_write_age_ns(const struct worker *worker, const struct operation *operation)
{
    const struct ledger_key *key = lock_key(worker, operation);
    const uint64_t waited_ns = beyond(worker->context.now_ns, key->first_attempt_ns);
    unlock_key(worker, operation);
    return waited_ns;
}

void check_abandon_write(struct worker *worker, const struct operation *operation)
{
    ledger_abandon_write(lock_key(worker, operation), worker->context.now_ns, &worker->checked);
    unlock_key(worker, operation);
}

void check_take_late_reply(struct worker *worker, const struct operation *operation)
{
    const struct sighting sighting = {operation->key, operation->found, clock_now_ns()};
    ledger_take_late_reply(lock_key(worker, operation), operation->version, sighting,
                           &worker->checked);
    unlock_key(worker, operation);
}

bool check_is_unjudged(const struct worker *worker, const struct operation *operation)
{
    const bool is_unjudged = ledger_is_unjudged(lock_key(worker, operation));
    unlock_key(worker, operation);
    return is_unjudged;
}
