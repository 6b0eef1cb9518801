#include "harness.h"

#include "node/command_table/command_table.h"
#include "node/commands/command_errors.h"
#include "node/commands/handlers.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/memcached_port/handlers.h"
#include "node/replicas/propagate.h"
#include "node/resp/request_parser.h"
#include "node/scripts/handlers.h"
#include "node/search/handlers.h"
#include "node/store/keys/databases.h"
#include "ring/slot.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <inttypes.h>
#include <stdlib.h>

/* The worker of a call, and whose it is. */
struct harness_worker {
    struct worker worker;
    struct harness *harness;
};

static const struct key_listener *const no_listeners[] = {NULL};

void slot_collect_acks(const struct worker *worker, const struct slot *slot, struct ack_set *acks)
{
    (void)worker;
    (void)slot;
    (void)acks;
}

void slot_replicate(struct call *call, struct slot *slot, size_t argc, const struct bytes *argv)
{
    ck_assert_uint_eq(atomic_load(&slot->lock.held), 1);
    struct harness *harness = ((struct harness_worker *)call->worker)->harness;
    struct call telling = {.keys = call->keys, .effects = &harness->effects};
    call_effect(&telling, argc, argv);
}

/* Handlers that need a whole node; the commands tested here never come to them. */
#define HANDLER_ABSENT(handler)                                                                    \
    void handler##_command(struct call *call)                                                      \
    {                                                                                              \
        ck_abort_msg("%.*s needs a node", (int)call->argv[0].size, call->argv[0].data);            \
    }
COMMAND_HANDLERS_OF_NODE(HANDLER_ABSENT)
MEMCACHED_PORT_HANDLERS(HANDLER_ABSENT)
SCRIPT_HANDLERS(HANDLER_ABSENT)
SEARCH_HANDLERS(HANDLER_ABSENT)

void harness_init(struct harness *harness)
{
    *harness = (struct harness){.now_ms = HARNESS_NOW_MS, .protocol = 2};
    prng_init(&harness->prng, 1);
    harness->store = store_create();
    harness->commands = command_table_create(command_families);
    harness->node = calloc(1, sizeof(*harness->node));
    struct harness_worker *worker = calloc(1, sizeof(*worker));
    harness->slots = calloc(SLOT_COUNT, sizeof(*harness->slots));
    harness->session = calloc(1, sizeof(*harness->session));
    ck_assert(harness->store != NULL && harness->commands != NULL && harness->node != NULL &&
              worker != NULL && harness->slots != NULL && harness->session != NULL);
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        copy_init(&harness->slots[i].copy, (uint16_t)i);
        harness->slots[i].copy.role = COPY_PRIMARY;
        harness->slots[i].copy.stage = COPY_SERVING;
        harness->slots[i].copy.complete = true;
        atomic_store(&harness->slots[i].keys, store_keyspace(harness->store, (uint16_t)i));
    }
    harness->node->store = harness->store;
    harness->node->incoming_store = store_create();
    ck_assert_ptr_nonnull(harness->node->incoming_store);
    harness->node->slots = harness->slots;
    harness->node->listeners = no_listeners;
    worker->worker.node = harness->node;
    atomic_store(&harness->node->config.databases, DATABASES_DEFAULT);
    atomic_store(&harness->node->feature_level, FEATURE_LEVEL);
    atomic_store(&harness->node->epoch, 1);
    worker->harness = harness;
    harness->worker = &worker->worker;
}

void harness_unserve(struct slot *slot, enum copy_role role)
{
    slot->copy.role = (uint8_t)role;
    slot->copy.stage = role == COPY_PRIMARY ? COPY_JOINING : COPY_IDLE;
}

void harness_deinit(struct harness *harness)
{
    store_destroy(harness->store);
    store_destroy(harness->node->incoming_store);
    command_table_destroy(harness->commands);
    free(harness->node);
    free(harness->worker);
    free(harness->slots);
    free(harness->session);
    buf_deinit(&harness->reply);
    buf_deinit(&harness->effects);
    buf_deinit(&harness->key_log);
    buf_deinit(&harness->text);
}

/* Puts a value that was not copied into the effects, where it belongs. */
static void complete_effects(struct harness *harness)
{
    const struct large_value *large = &harness->large;
    struct buf whole = {0};
    if (large->effect.size > 0) {
        struct bytes text = buf_bytes(&harness->effects);
        buf_append(&whole, text.data, large->effect_at);
        buf_append(&whole, large->effect.data, large->effect.size);
        buf_append(&whole, text.data + large->effect_at, text.size - large->effect_at);
        buf_deinit(&harness->effects);
        harness->effects = whole;
    }
}

static void run_handler(struct harness *harness, const struct command *command)
{
    struct call *call = &harness->call;
    call->command = command;
    if (command->first_key == 0) {
        if (command->route == ROUTE_LOCAL && harness->applying) {
            call->keys = slot_keys(&harness->slots[0]);
        }
        command->handler(call);
        return;
    }
    struct bytes key = call->argv[command->first_key];
    const struct slot *slot = &harness->slots[slot_of_key(key)];
    call->copy = &slot->copy;
    call->keys =
        keyspace_in(slot_keys(harness->by_slot ? slot : &harness->slots[0]), harness->database);
    call->hash = key_hash(key);
    command->handler(call);
}

const char *harness_run_arguments(struct harness *harness, size_t argc, const struct bytes *argv)
{
    buf_reset(&harness->reply, SIZE_MAX);
    buf_reset(&harness->effects, SIZE_MAX);
    struct reply_writer writer = {.out = &harness->reply, .protocol = harness->protocol};
    store_set_time(harness->store, harness->now_ms);
    harness->call = (struct call){.argv = argv,
                                  .argc = argc,
                                  .now_ms = harness->now_ms,
                                  .reply = &writer,
                                  .session = harness->applying ? NULL : harness->session,
                                  .worker = harness->worker,
                                  .prng = harness->applying ? NULL : &harness->prng,
                                  .effects = harness->applying ? NULL : &harness->effects,
                                  .log.buffer = &harness->key_log,
                                  .database = (uint16_t)harness->database,
                                  .applying = harness->applying,
                                  .may_defer = harness->may_defer,
                                  .under_pressure = harness->under_pressure,
                                  .from_replica = harness->from_replica,
                                  .large = &harness->large,
                                  .may_consume = true,
                                  .no_touch = harness->session->no_touch,
                                  .wait = &harness->wait};
    writer.meter = call_meter(&harness->call);
    harness->wait = (struct call_wait){0};
    harness->large = (struct large_value){.request = argv[argc - 1]};
    const struct command *container = command_find(harness->commands, argv[0]);
    const struct command *command = NULL;
    if (container == NULL) {
        reply_unknown_command(&writer, argv, argc);
    } else if (!command_arity_ok(container, argc)) {
        reply_wrong_arity(&writer, container);
    } else if ((command = command_resolve(container, argv, argc)) == NULL) {
        reply_unknown_subcommand(&writer, container, argv, argc);
    } else if (!command_arity_ok(command, argc)) {
        reply_wrong_arity(&writer, command);
    } else {
        run_handler(harness, command);
        complete_effects(harness);
    }
    if (writer.dropped > 0) {
        reply_drop(&writer, 0);
    }
    harness->call.reply = NULL;
    buf_append(&harness->reply, "", 1);
    ck_assert(!harness->reply.failed && !harness->effects.failed);
    return buf_head(&harness->reply);
}

const char *harness_run(struct harness *harness, const char *request)
{
    struct buf input = {0};
    buf_append_text(&input, request);
    buf_append_text(&input, "\r\n");
    struct request_parser parser;
    request_parser_init(&parser);
    struct argument_list list;
    argument_list_init(&list);
    struct parsed_request parsed;
    ck_assert_int_eq(request_parse(&parser, buf_head(&input), buf_size(&input), &list, &parsed),
                     REQUEST_COMPLETE);
    const char *reply = harness_run_arguments(harness, parsed.count, list.items + parsed.first);
    argument_list_deinit(&list);
    request_parser_deinit(&parser);
    buf_deinit(&input);
    return reply;
}

/* Parses concatenated RESP commands; calls `each` with every one of them. */
static void each_command(struct bytes effects,
                         void (*each)(struct harness *, size_t, const struct bytes *),
                         struct harness *harness)
{
    char *input = malloc(effects.size + 1);
    ck_assert_ptr_nonnull(input);
    memcpy(input, effects.size == 0 ? "" : effects.data, effects.size);
    struct request_parser parser;
    request_parser_init(&parser);
    for (size_t at = 0; at < effects.size;) {
        struct argument_list list;
        argument_list_init(&list);
        struct parsed_request parsed;
        ck_assert_int_eq(request_parse(&parser, input + at, effects.size - at, &list, &parsed),
                         REQUEST_COMPLETE);
        each(harness, parsed.count, list.items + parsed.first);
        at += parsed.consumed;
        argument_list_deinit(&list);
    }
    request_parser_deinit(&parser);
    free(input);
}

static void effect_to_text(struct harness *harness, size_t argc, const struct bytes *argv)
{
    buf_append_text(&harness->text, buf_size(&harness->text) == 0 ? "" : " | ");
    for (size_t i = 0; i < argc; i++) {
        buf_append_text(&harness->text, i == 0 ? "" : " ");
        buf_append(&harness->text, argv[i].data, argv[i].size);
    }
}

const char *harness_effects(struct harness *harness)
{
    buf_reset(&harness->text, SIZE_MAX);
    if (buf_size(&harness->effects) > 0) {
        each_command(buf_bytes(&harness->effects), effect_to_text, harness);
    }
    buf_append(&harness->text, "", 1);
    return buf_head(&harness->text);
}

static void apply_one(struct harness *harness, size_t argc, const struct bytes *argv)
{
    if (bytes_equal(argv[0], BYTES_LITERAL("SELECT"))) {
        harness->database = (unsigned)(argv[1].data[0] - '0'); /* for the next command */
        return;
    }
    const char *reply = harness_run_arguments(harness, argc, argv);
    ck_assert_msg(reply[0] != '-', "%.*s was refused by the replica: %s", (int)argv[0].size,
                  argv[0].data, reply);
    harness->database = 0;
}

void harness_apply(struct harness *harness, struct bytes effects)
{
    harness->applying = true;
    if (effects.size > 0) {
        each_command(effects, apply_one, harness);
    }
    harness->applying = false;
}

void harness_expect(struct harness *harness, const char *file, int line, const char *request,
                    const char *reply, const char *effects)
{
    const char *got = harness_run(harness, request);
    ck_assert_msg(strcmp(got, reply) == 0, "%s:%d: %s\n  replied  %s  expected %s", file, line,
                  request, got, reply);
    const char *told = harness_effects(harness);
    ck_assert_msg(strcmp(told, effects) == 0, "%s:%d: %s\n  told     %s\n  expected %s", file, line,
                  request, told, effects);
    ck_assert_msg((harness->call.changes > 0) == (effects[0] != '\0') || harness->call.keys == NULL,
                  "%s:%d: %s counts %" PRIu64 " changes", file, line, request,
                  harness->call.changes);
}

struct content {
    struct keyspace *keys;
    char **lines;
    size_t count;
};

static void content_visit(void *context, const struct object *object)
{
    struct content *content = context;
    struct buf line = {0};
    struct bytes key = object_key(object);
    buf_append(&line, key.data, key.size);
    buf_append_format(&line, " %" PRIu64 " ", keyspace_expire_at_ms(content->keys, object));
    struct buf dump = {0};
    /* These have several forms: SETBIT without a change turns an integer into text. */
    if (object_type(object) == OBJECT_STREAM ||
        (object_type(object) == OBJECT_STRING && object_integer(object, &(int64_t){0}))) {
        buf_append_format(&dump, "%" PRIu64, object_digest(object, 0));
    } else {
        object_dump(object, &dump);
    }
    const struct bytes bytes = buf_bytes(&dump);
    ck_assert_int_eq(buf_reserve(&line, 2 * bytes.size), 0);
    char *hex = buf_tail(&line);
    for (size_t i = 0; i < bytes.size; i++) {
        hex[2 * i] = "0123456789abcdef"[(uint8_t)bytes.data[i] >> 4];
        hex[2 * i + 1] = "0123456789abcdef"[bytes.data[i] & 0xf];
    }
    buf_commit(&line, 2 * bytes.size);
    buf_append(&line, "", 1);
    buf_deinit(&dump);
    content->lines = realloc(content->lines, (content->count + 1) * sizeof(char *));
    ck_assert_ptr_nonnull(content->lines);
    content->lines[content->count++] = line.data;
}

static int line_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

char *harness_content(struct harness *harness)
{
    struct buf text = {0};
    for (struct keyspace *keys = slot_keys(&harness->slots[0]); keys != NULL;
         keys = keyspace_next(keys)) {
        struct content content = {.keys = keys};
        keyspace_scan(keys, 0, SIZE_MAX, content_visit, &content);
        if (content.count > 0) {
            qsort(content.lines, content.count, sizeof(char *), line_compare);
        }
        for (size_t i = 0; i < content.count; i++) {
            buf_append_format(&text, "%u %s\n", keyspace_number(keys), content.lines[i]);
            free(content.lines[i]);
        }
        free(content.lines);
    }
    buf_append(&text, "", 1);
    return text.data;
}
