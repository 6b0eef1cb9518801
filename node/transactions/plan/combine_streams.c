#include "node/transactions/plan/combine_streams.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/commands/stream/stream_options.h"
#include "node/resp/element.h"

#include <stdlib.h>

/* XREADGROUP must change nothing unless all its streams, groups and ids are valid. So each stream
 * is first probed with the id $. That fails with this error only after all other checks have
 * passed, and creates no consumer. */
#define PROBE_PASSED "-ERR The $ ID is meaningless"

/* An invalid id is sent unchanged, so that the stream's slot produces the error. */
static struct bytes probe_for(struct bytes id)
{
    struct stream_id parsed;
    const bool is_valid = bytes_equal(id, BYTES_LITERAL(">")) || stream_id_parse(id, 0, &parsed);
    return is_valid ? BYTES_LITERAL("$") : id;
}

static bool has_passed_probe(struct bytes id, struct bytes reply)
{
    const struct bytes passed = BYTES_LITERAL(PROBE_PASSED);
    return !bytes_equal(id, BYTES_LITERAL("$")) && reply.size > passed.size &&
           memcmp(reply.data, passed.data, passed.size) == 0;
}

/* Adds a command for each stream. */
static int read_each(const struct streams_request *request, struct plan *plan, bool probes)
{
    const size_t first = (size_t)request->command->first_key;
    const size_t end = command_keys_end(request->command, request->argv, request->argc);
    struct bytes *argv = malloc((first + 2) * sizeof(*argv));
    int result = argv == NULL ? TORC_ENOMEM : TORC_OK;
    for (size_t i = first; i < end && result == TORC_OK; i++) {
        const struct bytes id = request->argv[i + end - first];
        memcpy(argv, request->argv, first * sizeof(*argv));
        argv[first] = request->argv[i];
        argv[first + 1] = probes ? probe_for(id) : id;
        result = plan_add(plan, request->command, argv, first + 2);
    }
    free(argv);
    return result;
}

/* Concatenates the replies, each of which has one stream or none. False: *out is the first
 * error. */
static bool join(const struct streams_request *request, struct plan *plan, struct buf *joined,
                 size_t *count, struct bytes *out)
{
    const size_t first = (size_t)request->command->first_key;
    const size_t end = command_keys_end(request->command, request->argv, request->argc);
    bool good = true;
    *count = 0;
    for (size_t i = first; i < end; i++) {
        const struct bytes reply = plan_take(plan, plan_slot(plan, request->argv[i]));
        struct bytes body;
        if (has_passed_probe(request->argv[i + end - first], reply)) {
            continue;
        }
        if (*reply.data == '-') {
            *out = good ? reply : *out;
            good = false;
        } else if (*reply.data != '_' && element_number(reply, &body) > 0) {
            buf_append(joined, body.data, body.size);
            ++*count;
        }
    }
    return good;
}

enum plan_state combine_streams_next(const struct streams_request *request, unsigned round,
                                     struct plan *plan, struct buf *reply)
{
    const bool of_group = (request->command->flags & COMMAND_WRITE) != 0;
    struct reply_writer writer = {.out = reply, .protocol = request->protocol};
    struct buf joined = {0};
    struct bytes error = {NULL, 0};
    size_t count = 0;
    if (round == 1) {
        return plan_steps_or_failure(read_each(request, plan, of_group), reply);
    }
    if (!join(request, plan, &joined, &count, &error)) {
        buf_append(reply, error.data, error.size);
    } else if (of_group && round == 2) {
        buf_deinit(&joined);
        plan_clear_steps(plan);
        return plan_steps_or_failure(read_each(request, plan, false), reply);
    } else if (count == 0) {
        reply_null_array(&writer);
    } else {
        request->protocol == 2 ? reply_array(&writer, count) : reply_map(&writer, count);
        buf_append(reply, buf_head(&joined), buf_size(&joined));
    }
    const bool failed = joined.failed;
    buf_deinit(&joined);
    return failed ? plan_steps_or_failure(TORC_ENOMEM, reply) : PLAN_DONE;
}
