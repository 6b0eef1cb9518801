#include "node/transactions/script_steps.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/messages.h"
#include "node/core/guesses.h"
#include "node/core/replay.h"
#include "node/core/slot.h"
#include "node/core/worker.h"
#include "node/resp/element.h"
#include "node/resp/reply.h"
#include "node/store/databases.h"
#include "node/store/list.h"
#include "ring/slot.h"

#include <stdlib.h>
#include <xxhash.h>

#define FORESEEN_BYTES_MAX (16u * 1024)

struct script_steps {
    struct plan_origin origin;
    const struct bytes *argv; /* borrowed */
    size_t argc;
    struct replay replay;
    struct buf wanted;              /* the commands under way, as a batch, */
    struct argument_list arguments; /* its arguments, */
    struct plan *inner;             /* and how it is executed; NULL = none */
    struct buf reply;
};

/* NULL: there is no memory, and nothing is guessed. */
static struct guesses *guesses_of(struct worker *worker)
{
    if (worker->transactions.guesses == NULL) {
        worker->transactions.guesses = guesses_create();
    }
    return worker->transactions.guesses;
}

/* What a job queue pops differs from run to run. But if this node leads the list's slot, it can
 * look at the list. */
static bool foresee_pop(void *context, const struct replay_command *command, struct buf *out)
{
    const struct script_steps *script = context;
    const struct bytes key = command->argv[1];
    const bool from_head = bytes_equal_nocase(command->argv[0], "lpop");
    if (command->argc != 2 || !(from_head || bytes_equal_nocase(command->argv[0], "rpop"))) {
        return false;
    }
    struct slot *slot = &script->origin.worker->node->slots[slot_of_key(key)];
    if (!slot_try_lock(slot)) {
        return false;
    }
    struct keyspace *keys =
        slot_leads(slot) ? keyspace_find_in(slot_keys(slot), script->replay.database) : NULL;
    const struct object *list = keys == NULL ? NULL : keyspace_find(keys, key, key_hash(key));
    struct reply_writer writer = {.out = out, .protocol = command->protocol};
    bool known = keys != NULL && list == NULL;
    if (known) {
        reply_null(&writer);
    } else if (list != NULL && object_type(list) == OBJECT_LIST) {
        struct list_cursor cursor;
        struct bytes value;
        list_cursor_init(&cursor, list, from_head ? 0 : list_count(list) - 1, LIST_TAIL);
        known = list_next(&cursor, &value) && value.size <= FORESEEN_BYTES_MAX;
        if (known) {
            reply_bulk(&writer, value);
        }
    }
    slot_unlock(slot);
    return known;
}

struct script_steps *script_steps_create(const struct plan_origin *origin, const struct bytes *argv,
                                         size_t argc)
{
    struct script_steps *script = calloc(1, sizeof(*script));
    if (script != NULL) {
        script->origin = *origin;
        script->replay.home = origin->home;
        script->replay.begins_in = origin->database;
        script->replay.script = XXH3_64bits(argv[1].data, argv[1].size);
        script->replay.seed = prng_next(&origin->worker->prng);
        script->replay.foresee = foresee_pop;
        script->replay.context = script;
        script->replay.argv = argv;
        script->replay.argc = argc;
        script->replay.splits = origin->misled == 0;
        script->replay.guesses =
            origin->misled > 1 || origin->worker->is_helper ? NULL : guesses_of(origin->worker);
        script->argv = argv;
        script->argc = argc;
    }
    return script;
}

void script_steps_destroy(struct script_steps *script)
{
    if (script == NULL) {
        return;
    }
    transaction_plan_destroy(script->inner);
    buf_deinit(&script->wanted);
    argument_list_deinit(&script->arguments);
    replay_deinit(&script->replay);
    buf_deinit(&script->reply);
    free(script);
}

struct step *script_steps_steps(const struct script_steps *script)
{
    return script->inner == NULL ? NULL : plan_steps(script->inner);
}

bool script_steps_are_last(const struct script_steps *script)
{
    return script->inner != NULL && !script->replay.interrupted &&
           plan_is_last_round(script->inner);
}

uint16_t script_steps_database(const struct script_steps *script)
{
    return script->inner == NULL ? 0 : plan_database(script->inner);
}

/* ---- executing the script ---- */

static void execute(struct script_steps *script, struct buf *reply)
{
    struct worker *worker = script->origin.worker;
    struct replay *replay = &script->replay;
    const struct command *command = command_find(worker->node->commands, *script->argv);
    struct reply_writer writer = {.out = reply, .protocol = script->origin.protocol};
    struct call call = {.command = command,
                        .argv = script->argv,
                        .argc = script->argc,
                        .reply = &writer,
                        .session = plan_session(&script->origin),
                        .worker = worker,
                        .prng = &worker->prng,
                        .inner = true};
    const size_t messages_before = buf_size(&worker->messages);
    call_set_clock(&call, script->origin.clock);
    replay_begin(replay);
    buf_reset(reply, SIZE_MAX);
    worker->replay = replay;
    command->handler(&call);
    worker->replay = NULL;
    messages_move(&worker->messages, messages_before, &replay->messages);
}

/* ---- the steps ---- */

static enum plan_state fail(struct buf *reply, const char *error)
{
    buf_reset(reply, 0);
    buf_append_format(reply, "-%s\r\n", error);
    return PLAN_FAILED;
}

/* The commands that the script wants become a plan. */
static enum plan_state begin_wanted(struct script_steps *script, struct buf *reply)
{
    /* See batch.h. Its name and the keys in front say nothing to a plan. */
    struct buf *batch = &script->wanted;
    struct reply_writer writer = {.out = batch, .protocol = 2};
    reply_array(&writer, 3 + script->replay.wanted_arguments);
    reply_bulk_text(&writer, "torc.batch.grow");
    reply_bulk_text(&writer, "0");
    reply_bulk_text(&writer, "0");
    buf_append_consuming(batch, buf_head(&script->replay.wanted), buf_size(&script->replay.wanted));
    if (!batch->failed &&
        request_parse_whole(buf_head(batch), buf_size(batch), &script->arguments)) {
        struct plan_origin origin = script->origin;
        origin.protocol = script->replay.protocol;
        origin.database = script->replay.database;
        script->inner =
            transaction_plan_create(&origin, script->arguments.items, script->arguments.count);
    }
    return script->inner == NULL ? fail(reply, "ERR out of memory") : PLAN_STEPS;
}

/* Takes the replies to all commands of a round, which are an array. */
static bool take_replies(struct script_steps *script)
{
    struct bytes replies;
    (void)element_number(buf_bytes(plan_reply(script->inner)), &replies);
    return replay_add(&script->replay, replies, true);
}

/* Finds out what replies the script does not care for. */
static void learn(struct script_steps *script)
{
    struct buf ignored = {0};
    if (replay_learn(&script->replay)) {
        execute(script, &ignored);
        replay_judge(&script->replay);
    }
    buf_deinit(&ignored);
}

/* The script was executed, and wants nothing more. */
static enum plan_state end(struct script_steps *script, struct buf *reply)
{
    if (!replay_end(&script->replay)) {
        return PLAN_AGAIN;
    }
    messages_move(&script->replay.messages, 0, script->origin.messages);
    learn(script);
    buf_append_consuming(reply, buf_head(&script->reply), buf_size(&script->reply));
    return PLAN_DONE;
}

enum plan_state script_steps_next(struct script_steps *script, struct worker *thread,
                                  struct buf *reply)
{
    script->origin.worker = thread;
    if (thread->is_helper) {
        script->replay.guesses = NULL; /* they belong to the worker */
    }
    for (;;) {
        if (script->inner != NULL) {
            const enum plan_state state = plan_next(script->inner, thread);
            if (state != PLAN_DONE && state != PLAN_FAILED) {
                return state;
            }
            struct buf *result = plan_reply(script->inner);
            if (state == PLAN_FAILED) {
                buf_reset(reply, 0);
                buf_append(reply, buf_head(result), buf_size(result));
                return PLAN_FAILED;
            }
            if (!take_replies(script)) {
                return fail(reply, replay_lacks_memory(&script->replay)
                                       ? "ERR out of memory"
                                       : "ERR a node has replied nothing");
            }
            transaction_plan_destroy(script->inner);
            script->inner = NULL;
            buf_reset(&script->wanted, WORKER_BUFFER_KEPT);
        }
        execute(script, &script->reply);
        if (thread->headroom.refused) {
            return fail(reply, HEADROOM_ERROR);
        }
        if (replay_lacks_memory(&script->replay) || script->reply.failed) {
            return fail(reply, "ERR out of memory");
        }
        if (script->replay.diverged) {
            return fail(reply,
                        "ERR the script uses keys of several slots, and does not do the same "
                        "when it is executed again");
        }
        if (script->replay.misled) {
            return PLAN_AGAIN;
        }
        if (script->replay.killed) {
            buf_reset(reply, 0);
            buf_append(reply, buf_head(&script->reply), buf_size(&script->reply));
            return PLAN_FAILED;
        }
        if (script->replay.too_long) {
            return PLAN_LONG;
        }
        if (buf_size(&script->replay.wanted) == 0) {
            return end(script, reply);
        }
        const enum plan_state state = begin_wanted(script, reply);
        if (state != PLAN_STEPS) {
            return state;
        }
    }
}
