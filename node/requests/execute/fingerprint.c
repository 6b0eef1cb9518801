#include "node/requests/execute/fingerprint.h"

#include "base/consume.h"
#include "node/os/clock.h"

#include <xxhash.h>

#define BAN_MS 60000       /* a client may retry a write with a request ID for so long */
#define ARGUMENTS_MAX 1024 /* hashing must not hold a worker up */
#define ARGUMENT_SIZE_MAX 4096

static_assert(ARGUMENT_SIZE_MAX < CONSUME_SIZE_MIN, "a command may consume a large argument");

static uint64_t hash_number(uint64_t hash, uint64_t number)
{
    return XXH3_64bits_withSeed(&number, sizeof(number), hash);
}

bool fingerprint_is_wanted(const struct execution *execution)
{
    return execution->request_id != NULL ||
           (execution->argc > 0 && execution->command->first_key > 0 &&
            execution->session->access == ACCESS_DIRECT);
}

uint64_t fingerprint_of_name(const struct request_id *name)
{
    return hash_number(name->origin, name->id) | 1;
}

uint64_t fingerprint_of(const struct execution *execution)
{
    if (execution->request_id != NULL) {
        return fingerprint_of_name(execution->request_id);
    }
    uint64_t hash = hash_number(execution->database, execution->argc);
    for (size_t i = 0; i < execution->argc && i < ARGUMENTS_MAX; i++) {
        const struct bytes argument = execution->argv[i];
        hash = argument.size > ARGUMENT_SIZE_MAX
                   ? hash_number(hash, argument.size)
                   : XXH3_64bits_withSeed(argument.data, argument.size, hash);
    }
    return hash | 1;
}

void fingerprint_ban(struct node *node, uint64_t fingerprint)
{
    atomic_store(&node->banned_until_ms, clock_monotonic_ms() + BAN_MS);
    atomic_store(&node->banned_fingerprint, fingerprint);
}

bool fingerprint_refuse(struct node *node, const struct execution *execution,
                        struct reply_writer *writer)
{
    uint64_t banned = atomic_load(&node->banned_fingerprint);
    const bool expired = clock_monotonic_ms() >= atomic_load(&node->banned_until_ms);
    if (!expired && (!fingerprint_is_wanted(execution) || fingerprint_of(execution) != banned)) {
        return false;
    }
    if (!atomic_compare_exchange_strong(&node->banned_fingerprint, &banned, 0) || expired) {
        return false;
    }
    reply_error(writer, CRASHED_ERROR);
    return true;
}
