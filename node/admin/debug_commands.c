/* The subcommands of DEBUG that change no data. Tools and tests use them. */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/os/signals.h"
#include "node/resp/escape.h"
#include "node/store/rdb/rdb_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define TEXT_SIZE_MAX 200  /* of a client's text in the log or in an error */
#define DUMP_FRAME_SIZE 11 /* type, version and checksum around the value in a dump of Redis */
#define LRU_CLOCK_MASK 0xffffff

static struct bytes cut(struct bytes text)
{
    return (struct bytes){text.data, text.size < TEXT_SIZE_MAX ? text.size : TEXT_SIZE_MAX};
}

void debug_error_command(struct call *call)
{
    const struct bytes text = cut(call->argv[2]);
    reply_error(call->reply, "%.*s", (int)text.size, text.data);
}

void debug_log_command(struct call *call)
{
    struct buf text = {0};
    escape_append(&text, cut(call->argv[2]));
    if (text.failed) {
        call_reply_no_memory(call);
    } else {
        log_quote(&worker_node(call->worker)->log, LOG_WARNING, "DEBUG LOG", buf_bytes(&text).data,
                  buf_size(&text));
        reply_ok(call->reply);
    }
    buf_deinit(&text);
}

void debug_set_active_expire_command(struct call *call)
{
    int64_t enabled = 0;
    if (call_argument_int64(call, 2, &enabled)) {
        atomic_store(&worker_node(call->worker)->keeps_expired, enabled == 0);
        reply_ok(call->reply);
    }
}

static void describe_counted(struct node *node, struct buf *out)
{
    const struct budget budget = ledger_budget(node);
    spin_lock(&node->ledger.lock);
    const int64_t peak = node->ledger.peak;
    spin_unlock(&node->ledger.lock);
    buf_append_format(out, "overhead:%" PRId64 "\r\ncounted:%" PRId64 "\r\npeak:%" PRId64 "\r\n",
                      budget.overhead, budget_taken(&budget), peak);
}

/* DEBUG OVERHEAD [bytes]: see ledger_pin. */
void debug_overhead_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    int64_t bytes = 0;
    if (call->argc == 2) {
        struct buf lines = {0};
        describe_counted(node, &lines);
        call_reply_text(call, &lines);
    } else if (call->argc > 3) {
        call_reply_syntax_error(call);
    } else if (!call_argument_int64(call, 2, &bytes)) {
        return;
    } else if (bytes < -1 || bytes > (int64_t)ledger_watermark(node, WATERMARK_LIMIT)) {
        reply_error(call->reply, "ERR the overhead must be from 0 to the node's --memory, or -1");
    } else {
        ledger_pin(node, bytes);
        reply_ok(call->reply);
    }
}

static void describe_workers(struct node *node, struct buf *out)
{
    unsigned clients[WORKERS_MAX] = {0};
    pthread_mutex_lock(&node->sessions.lock);
    for (const struct session *at = node->sessions.first; at != NULL; at = at->next) {
        clients[at->worker_index]++;
    }
    pthread_mutex_unlock(&node->sessions.lock);
    const struct width used = balancer_width(node);
    for (unsigned i = 0; i < node->worker_count; i++) {
        const struct worker_stats *stats = &node->workers[i]->stats;
        buf_append_format(out,
                          "worker=%u in-use=%d sender=%d load-percent=%.1f clients=%u "
                          "clients-moved=%" PRIu64 " streams-moved=%" PRIu64 " wakes=%" PRIu64 "\n",
                          i, i < used.workers, i < used.senders,
                          100.0 * atomic_load(&node->balancer.loads[i]) / BALANCE_CORE, clients[i],
                          stat_read(&stats->clients_moved), stat_read(&stats->streams_moved),
                          stat_read(&stats->wakes));
    }
}

/* DEBUG WORKERS [count [senders]]. With 0, or without `senders`, the node chooses by its load. */
void debug_workers_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    int64_t count = 0, senders = 0;
    if (call->argc == 2) {
        struct buf lines = {0};
        describe_workers(node, &lines);
        call_reply_text(call, &lines);
    } else if (call->argc > 4) {
        call_reply_syntax_error(call);
    } else if (!call_argument_int64(call, 2, &count) ||
               (call->argc == 4 && !call_argument_int64(call, 3, &senders))) {
        return;
    } else if (senders < 0 || senders > count || count > node->worker_count) {
        reply_error(call->reply, "ERR the count must be from 0 to the node's --threads, and the "
                                 "senders from 0 to the count");
    } else {
        atomic_store(&node->balancer.fixed_workers, (unsigned)count);
        atomic_store(&node->balancer.fixed_senders, (unsigned)senders);
        reply_ok(call->reply);
    }
}

void debug_segfault_command(struct call *call)
{
    (void)call;
    signals_crash(CRASH_SEGFAULT);
}

/* DEBUG CRASH key [ABORT | OVERFLOW | HANG] [HELPER]: is routed like a write, and crashes the node
 * that would execute the write. */
void debug_crash_command(struct call *call)
{
    enum crash_kind kind = CRASH_SEGFAULT;
    bool hangs = false;
    bool on_helper = false;
    for (size_t i = 3; i < call->argc; i++) {
        if (call_argument_is(call, i, "abort")) {
            kind = CRASH_ABORT;
        } else if (call_argument_is(call, i, "overflow")) {
            kind = CRASH_STACK_OVERFLOW;
        } else if (call_argument_is(call, i, "hang")) {
            hangs = true;
        } else if (call_argument_is(call, i, "helper")) {
            on_helper = true;
        } else {
            call_reply_syntax_error(call);
            return;
        }
    }
    if (on_helper && call_defer(call, UINT64_MAX)) {
        return;
    }
    if (hangs) {
        for (;;) {
            nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
        }
    }
    signals_crash(kind);
}

/* The address of the value is not given away. The idle time is -1 if the policy keeps none. */
static void reply_object(struct call *call, const struct object *object, size_t serialized_size)
{
    char line[TEXT_SIZE_MAX];
    uint64_t idle_ms = 0;
    const bool known = keyspace_idle_ms(call->keys, object, &idle_ms);
    snprintf(line, sizeof(line),
             "Value at:0x0 refcount:1 encoding:%s serializedlength:%zu lru:%lld "
             "lru_seconds_idle:%lld%s",
             object_encoding_name(object), serialized_size,
             known ? (long long)((call->now_ms - idle_ms) / 1000 & LRU_CLOCK_MASK) : -1,
             known ? (long long)(idle_ms / 1000) : -1,
             object_has_stub(object) ? " on_flash:1" : "");
    reply_simple(call->reply, line);
}

void debug_object_command(struct call *call)
{
    struct object *object = find_without_event(call, call->argv[2], call->hash);
    struct buf rdb = {0};
    if (object == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (call_defer_bytes(call, object_text_memory(object))) {
        return;
    }
    rdb_write_dump(object, &rdb);
    if (rdb.failed) {
        call_reply_no_memory(call);
    } else {
        reply_object(call, object, buf_size(&rdb) - DUMP_FRAME_SIZE);
    }
    buf_deinit(&rdb);
}

/* The numbers 0 to 2; in a map, each with whether it is 1. */
static void reply_sample_members(struct reply_writer *reply,
                                 void (*begin)(struct reply_writer *reply, size_t count))
{
    begin(reply, 3);
    for (int i = 0; i < 3; i++) {
        reply_integer(reply, i);
        if (begin == reply_map) {
            reply_boolean(reply, i == 1);
        }
    }
}

#define SAMPLE_BIG_NUMBER "1234567999999999999999999999999999999"

static void reply_sample_attribute(struct reply_writer *reply)
{
    if (reply->protocol == 3) {
        buf_append_text(reply->out, "|1\r\n");
        reply_bulk_text(reply, "key-popularity");
        reply_array(reply, 2);
        reply_bulk_text(reply, "key:123");
        reply_integer(reply, 90);
    }
    reply_bulk_text(reply, "Some real reply following the attribute");
}

/* A sample of each type of reply, with the values that tests of client libraries expect. */
void debug_protocol_command(struct call *call)
{
    struct reply_writer *reply = call->reply;
    if (call_argument_is(call, 2, "string")) {
        reply_bulk_text(reply, "Hello World");
    } else if (call_argument_is(call, 2, "integer")) {
        reply_integer(reply, 12345);
    } else if (call_argument_is(call, 2, "double")) {
        reply_double(reply, 3.141);
    } else if (call_argument_is(call, 2, "bignum") && reply->protocol == 3) {
        buf_append_text(reply->out, "(" SAMPLE_BIG_NUMBER "\r\n");
    } else if (call_argument_is(call, 2, "bignum")) {
        reply_bulk_text(reply, SAMPLE_BIG_NUMBER);
    } else if (call_argument_is(call, 2, "attrib")) {
        reply_sample_attribute(reply);
    } else if (call_argument_is(call, 2, "null")) {
        reply_null(reply);
    } else if (call_argument_is(call, 2, "array")) {
        reply_sample_members(reply, reply_array);
    } else if (call_argument_is(call, 2, "set")) {
        reply_sample_members(reply, reply_set);
    } else if (call_argument_is(call, 2, "map")) {
        reply_sample_members(reply, reply_map);
    } else if (call_argument_is(call, 2, "verbatim")) {
        reply_verbatim(reply, "txt", BYTES_LITERAL("This is a verbatim\nstring"));
    } else if (call_argument_is(call, 2, "true") || call_argument_is(call, 2, "false")) {
        reply_boolean(reply, call_argument_is(call, 2, "true"));
    } else {
        reply_error(
            reply,
            "ERR the type must be string, integer, double, bignum, null, array, set, map, attrib, "
            "verbatim, true or false");
    }
}

void debug_flash_all_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    int64_t enabled = 0;
    if (node->flash == NULL) {
        reply_error(call->reply, "ERR this node has no --flash-dir");
    } else if (call_argument_int64(call, 2, &enabled)) {
        flash_force(node, enabled != 0);
        reply_ok(call->reply);
    }
}
