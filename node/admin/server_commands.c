#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/config/version.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/os/clock.h"
#include "node/persistence/persistence.h"
#include "node/requests/execute/slot_visit.h"
#include "node/resp/number.h"

#include <errno.h>
#include <math.h>
#include <time.h>

#define SLEEP_SECONDS_MAX 86400.0 /* a day; more is probably a typing error */

/* Replies with the seconds as a string, then the microseconds within the second. */
void time_command(struct call *call)
{
    const uint64_t now_us = call->inner ? call_time_us(call) : clock_wall_us();
    reply_array(call->reply, 2);
    reply_bulk_integer(call->reply, (int64_t)(now_us / 1000000));
    reply_bulk_integer(call->reply, (int64_t)(now_us % 1000000));
}

/* For tests: blocks the worker that executes it, with all its connections, as if the node did not
 * answer. Other workers go on. */
void debug_sleep_command(struct call *call)
{
    double seconds = 0;
    if (!parse_double(call->argv[2], &seconds) || seconds < 0 || seconds > SLEEP_SECONDS_MAX) {
        reply_error(call->reply, "ERR value is not a number of seconds from 0 to 86400");
        return;
    }
    double whole = floor(seconds);
    struct timespec left = {.tv_sec = (time_t)whole, .tv_nsec = (long)((seconds - whole) * 1e9)};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
    reply_ok(call->reply);
}

/* For tests of copy checks: deletes a key from a replica, and tells nobody. */
void debug_damage_command(struct call *call)
{
    struct bytes key = call->argv[2];
    struct slot *slot = &worker_node(call->worker)
                             ->slots[key_groups_slot(node_groups(worker_node(call->worker)), key)];
    if (!slot_lock_or_defer(call, slot)) {
        return;
    }
    bool follows = slot->copy.role == COPY_FOLLOWER;
    bool deleted = follows && keyspace_delete(slot_keys(slot), key, key_hash(key));
    slot_unlock(slot);
    if (deleted) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "%s",
                    follows ? "ERR no such key"
                            : "ERR the node does not hold a replica of the key's slot");
    }
}

void lolwut_command(struct call *call)
{
    int64_t version = 0;
    if (call->argc >= 3 && call_argument_is(call, 1, "version") &&
        !call_argument_int64(call, 2, &version)) {
        return;
    }
    reply_verbatim(call->reply, "txt",
                   BYTES_LITERAL("   .-=====-.\n"
                                 "  //       \\\\\n"
                                 " ||         ||\n"
                                 "  \\\\       //\n"
                                 "   '=@   @='\n"
                                 "Torc " TORC_VERSION
                                 ", compatible with Redis ver. " REDIS_COMPATIBLE_VERSION "\n"));
}

/* HELP of every container whose help is made from the command table. */
/* True if a stop would lose keys that should be on disk, as far as that is known now. */
static bool would_lose_keys(struct node *node)
{
    struct persistence_status status;
    persistence_status(node, &status);
    return status.mode != PERSIST_OFF && status.mode != PERSIST_ALWAYS && status.is_failing &&
           status.has_last_copy;
}

void shutdown_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    bool abort_wanted = false;
    bool now = false;
    bool saves = true;
    for (size_t i = 1; i < call->argc; i++) {
        if (call_argument_is(call, i, "abort")) {
            abort_wanted = true;
        } else if (call_argument_is(call, i, "now") || call_argument_is(call, i, "force")) {
            now = true;
        } else if (call_argument_is(call, i, "nosave")) {
            saves = false;
        } else if (!call_argument_is(call, i, "save")) {
            call_reply_syntax_error(call);
            return;
        }
    }
    if (abort_wanted && call->argc != 2) {
        call_reply_syntax_error(call);
        return;
    }
    if (abort_wanted) {
        reply_error(call->reply, atomic_load(&node->stopping) || atomic_load(&node->leaving)
                                     ? "ERR The shutdown has begun and cannot be aborted"
                                     : "ERR No shutdown in progress.");
        return;
    }
    if (saves && !now && would_lose_keys(node)) {
        reply_error(call->reply,
                    "ERR Errors trying to SHUTDOWN: this node has the only copy of some keys, and "
                    "cannot write to its disk. Repair the disk, or send SHUTDOWN NOSAVE");
        return;
    }
    atomic_store(&node->disk.skips_last_snapshot, !saves);
    /* Clients treat a closed connection as success, and a reply as failure. */
    call->session->reply_mode = REPLY_OFF;
    session_end(call->session);
    reply_ok(call->reply);
    if (now) {
        node_stop(node);
    } else {
        node_leave(node);
    }
}
