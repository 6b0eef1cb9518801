/* SELECT and SWAPDB. */
#include "node/commands/handlers.h"
#include "node/core/flush_event.h"
#include "node/core/tenancy.h"
#include "node/requests/commands/database.h"
#include "node/requests/execute/rewrite.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"
#include "node/usage/usage.h"
#include "ring/slot.h"

#include <limits.h>
#include <stdlib.h>

void select_command(struct call *call)
{
    unsigned database;
    if (!database_read(call, 1, "ERR SELECT is not allowed in cluster mode", &database)) {
        return;
    }
    if (!call->inner) {
        session_select(call->session, database);
    } else if (call->keys != NULL && !database_enter(call, database)) {
        return; /* in a transaction or script, SELECT applies to the commands that follow */
    }
    reply_ok(call->reply);
}

static bool read_both(struct call *call, unsigned numbers[2])
{
    static const char *const names[2] = {"first", "second"};
    for (size_t i = 0; i < 2; i++) {
        int64_t number;
        if (!parse_int64(call->argv[1 + i], &number) || number < INT_MIN || number > INT_MAX) {
            reply_error(call->reply, "ERR invalid %s DB index", names[i]);
            return false;
        }
    }
    return database_read(call, 1, "", &numbers[0]) && database_read(call, 2, "", &numbers[1]);
}

/* ---- SWAPDB: a write in every slot ---- */

struct swap {
    struct rewrite rewrite;
    char keys[SLOT_COUNT][SLOT_KEY_SIZE];  /* one in each slot */
    struct bytes argv[1 + 3 * SLOT_COUNT]; /* torc.swapslot key a b key a b ... */
};

static void release(struct rewrite *rewrite)
{
    free(rewrite);
}

/* Sends a write to every slot. Like any write, each is applied once, despite failovers and
 * moves. */
void swapdb_command(struct call *call)
{
    unsigned numbers[2];
    if (database_is_only(call)) {
        reply_error(call->reply, "ERR SWAPDB is not allowed in cluster mode");
        return;
    }
    if (!read_both(call, numbers)) {
        return;
    }
    if (numbers[0] == numbers[1]) {
        reply_ok(call->reply);
        return;
    }
    const struct keep_rules rules = worker_keep_rules(call->worker);
    if (!keep_rules_allow_swap(&rules, numbers[0], numbers[1])) {
        reply_error(call->reply, "ERR the tenants of these databases differ in which keys may be "
                                 "evicted, so SWAPDB could lose kept keys");
        return;
    }
    struct swap *swap = malloc(sizeof(*swap));
    if (swap == NULL) {
        reply_error(call->reply, "ERR out of memory");
        return;
    }
    size_t argc = 0;
    swap->argv[argc++] = BYTES_LITERAL("torc.swapslot");
    for (uint16_t i = 0; i < SLOT_COUNT; i++) {
        slot_make_key(i, swap->keys[i]);
        swap->argv[argc++] = (struct bytes){swap->keys[i], sizeof(swap->keys[i])};
        swap->argv[argc++] = call->argv[1];
        swap->argv[argc++] = call->argv[2];
    }
    swap->rewrite =
        (struct rewrite){.command = command_find(call->worker->node->commands, swap->argv[0]),
                         .argv = swap->argv,
                         .argc = argc,
                         .release = release};
    flush_event_log(call->worker->node, call->session,
                    "asks to swap the databases %u and %u: SWAPDB", numbers[0], numbers[1]);
    rewrite_return(call, &swap->rewrite);
}

static size_t count_in(struct keyspace *keys, unsigned database)
{
    const struct keyspace *found = keyspace_find_in(keys, database);
    return found == NULL ? 0 : keyspace_count(found);
}

void torc_swapslot_command(struct call *call)
{
    unsigned a;
    unsigned b;
    if (!database_read(call, 2, "", &a) || !database_read(call, 3, "", &b)) {
        return;
    }
    if (a == b || count_in(call->keys, a) + count_in(call->keys, b) == 0) {
        reply_ok(call->reply);
        return;
    }
    struct keyspace *first = keyspace_in(call->keys, a);
    struct keyspace *second = keyspace_in(call->keys, b);
    if (first == NULL || second == NULL) {
        call_reply_no_memory(call);
        return;
    }
    keyspace_swap(first, second);
    if (call->worker != NULL) {
        usage_forget(worker_node(call->worker), a);
        usage_forget(worker_node(call->worker), b);
        tenancy_want_census(worker_node(call->worker));
    }
    call->changes_databases = true;
    call_effect_verbatim(call);
    reply_ok(call->reply);
}
