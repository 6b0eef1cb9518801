/* Locks: TORC.LOCK and TORC.UNLOCK. A waiting thread retries after random delays. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/backoff.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/engine/handle.h"

#include <inttypes.h>
#include <stdio.h>

static_assert(sizeof(((struct torc_held_lock *)NULL)->owner) == ONCE_ORIGIN_SIZE + 1,
              "it has room for what is drawn");

static int check_supported(struct torc *handle)
{
    const struct command_table *table =
        atomic_load_explicit(&handle->commands, memory_order_acquire);
    /* Without a table of commands, let the server report that it does not know the command. */
    return table == NULL || table->locks ? TORC_OK
                                         : helper_fail(handle, TORC_EUNSUPPORTED, "TORC.LOCK");
}

static int ask_for_lock(struct torc *handle, struct torc_bytes key, uint64_t ttl_ms, bool extend,
                        struct torc_held_lock *lock)
{
    char ttl[24];
    (void)snprintf(ttl, sizeof(ttl), "%" PRIu64, ttl_ms);
    const struct bytes argv[] = {BYTES_LITERAL("TORC.LOCK"), helper_bytes(key),
                                 bytes_of(lock->owner), bytes_of(ttl), BYTES_LITERAL("XX")};
    int result = helper_run_integer(handle, argv, extend ? 5 : 4, &lock->token);
    const int supported = result == TORC_EREPLY ? check_supported(handle) : TORC_OK;
    return supported != TORC_OK ? supported : result;
}

int torc_lock(struct torc *handle, struct torc_bytes key, const struct torc_lock_options *options,
              struct torc_held_lock *lock)
{
    int result = helper_begin(handle, helper_is_valid(key) && options != NULL && lock != NULL);
    if (result != TORC_OK) {
        return result;
    }
    if (options->ttl_ms == 0 || options->wait_ms < 0) {
        return last_error_set(handle, TORC_EINVAL, "ttl_ms: 0 is not accepted, nor is wait_ms < 0");
    }
    *lock = (struct torc_held_lock){0};
    result = check_supported(handle);
    if (result == TORC_OK && random_hex(lock->owner) != TORC_OK) {
        result = helper_fail(handle, TORC_EIO, "TORC.LOCK");
    }
    if (result != TORC_OK) {
        return result;
    }
    struct backoff backoff = backoff_begin((unsigned)options->wait_ms);
    do {
        result = ask_for_lock(handle, key, options->ttl_ms, false, lock);
    } while (result == TORC_ENOTFOUND && backoff_wait(handle, &backoff));
    return result == TORC_ENOTFOUND
               ? last_error_set(handle, TORC_EEXIST, "TORC.LOCK: another one holds the lock")
               : result;
}

int torc_lock_extend(struct torc *handle, struct torc_bytes key, uint64_t ttl_ms,
                     const struct torc_held_lock *lock)
{
    int result = helper_begin(handle, helper_is_valid(key) && lock != NULL && ttl_ms > 0);
    if (result != TORC_OK) {
        return result;
    }
    struct torc_held_lock asked = *lock;
    return ask_for_lock(handle, key, ttl_ms, true, &asked);
}

int torc_unlock(struct torc *handle, struct torc_bytes key, const struct torc_held_lock *lock)
{
    int64_t held = 0;
    int result = helper_begin(handle, helper_is_valid(key) && lock != NULL);
    if (result != TORC_OK) {
        return result;
    }
    const struct bytes argv[] = {BYTES_LITERAL("TORC.UNLOCK"), helper_bytes(key),
                                 bytes_of(lock->owner)};
    result = helper_run_integer(handle, argv, 3, &held);
    return result == TORC_OK && held == 0 ? helper_fail(handle, TORC_ENOTFOUND, "TORC.UNLOCK")
                                          : result;
}
