#include "node/commands/json/json_call.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/commands/command_errors.h"
#include "node/commands/handlers.h"

#include <stdlib.h>

void json_call_init(struct json_call *json, struct call *call)
{
    json->call = call;
    json->savepoint = reply_savepoint(call);
    json->budget = (struct json_budget){JSON_PATH_STEPS_MAX, call_meter(call)};
    json->bytes_spent = 0;
    json->object = NULL;
    json->has_path = false;
    json->matches = json->inline_matches;
    json->match_count = 0;
    json->match_capacity = JSON_INLINE_MATCHES;
}

void json_call_deinit(struct json_call *json)
{
    if (json->has_path) {
        json_path_deinit(&json->path);
    }
    if (json->matches != json->inline_matches) {
        free(json->matches);
    }
}

/* ---- ending the command ---- */

static struct reply_writer *begin_error(struct json_call *json)
{
    reply_undo(json->call, json->savepoint);
    return json->call->reply;
}

bool json_call_refuse(struct json_call *json, const char *error)
{
    reply_error(begin_error(json), "%s", error);
    return false;
}

bool json_call_refuse_path(struct json_call *json, const char *more)
{
    const struct bytes text = json->path_text;
    const bool is_bare = json->path.is_legacy && !json_path_is_root(&json->path);
    const char *prefix = !is_bare ? "" : text.data[0] == '.' || text.data[0] == '[' ? "$" : "$.";
    reply_error(begin_error(json), "ERR Path '%s%.*s' does not exist%s", prefix,
                reply_shown_size(text), text.data, more);
    return false;
}

bool json_call_refuse_kind(struct json_call *json, enum json_kind expected, struct json_value found)
{
    reply_error(begin_error(json), "WRONGTYPE wrong type of path value - expected %s but found %s",
                json_kind_name(expected), json_kind_name(json_kind(found)));
    return false;
}

bool json_call_fail(struct json_call *json, int result)
{
    assert(result != TORC_OK);
    return json_call_refuse(json, result == TORC_ENOMEM ? NO_MEMORY_ERROR
                                  : result == TORC_ETOOBIG
                                      ? "ERR the JSON value would be larger than 512 MiB"
                                      : "ERR the edits do not fit the document");
}

/* ---- limits ---- */

/* No text of a document is so many times larger than the document, unless it is indented. */
#define TEXT_EXPANSION_MAX 8
#define TEXT_EXPANSION_USUAL 2
#define MORE_THAN_ANY_MEMORY (UINT64_C(1) << 42)

static bool run_out_of_steps(struct json_call *json)
{
    return json->call->meter.steps_left >= 0 &&
           json_call_refuse(json, "ERR the path takes too much work");
}

bool json_call_spend(struct json_call *json, uint64_t steps)
{
    return json_budget_spend(&json->budget, steps) || run_out_of_steps(json);
}

/* False for bytes that a path or a format has multiplied: they are working memory. */
static bool is_copy(const struct json_call *json, uint64_t size)
{
    if (!call_is_read(json->call) || json->object == NULL) {
        return json->match_count <= 1;
    }
    const uint64_t stored = json_size(json_root(json->object));
    return json->match_count <= 1 ? size <= TEXT_EXPANSION_MAX * stored
                                  : json->bytes_spent <= TEXT_EXPANSION_USUAL * stored;
}

bool json_call_spend_bytes(struct json_call *json, uint64_t size)
{
    struct call *call = json->call;
    json->bytes_spent += size;
    if (json->bytes_spent >= METER_BYTES_SMALL &&
        json->bytes_spent > keyspace_allocation_max(call->keys)) {
        /* While the call is sized, the error must come before keys are evicted for the rest. */
        return call->is_sizing
                   ? !call_defer_copy(call, MORE_THAN_ANY_MEMORY)
                   : json_call_refuse(json, "OOM the result is too large for 'maxmemory'");
    }
    return json_call_spend(json, size / JSON_STEP_BYTES) &&
           (is_copy(json, size) ? !call_defer_copy(call, size) : meter_reserve(&call->meter, size));
}

/* ---- arguments ---- */

bool json_call_has_at_most(struct json_call *json, size_t argc)
{
    if (json->call->argc > argc) {
        reply_wrong_arity(begin_error(json), json->call->command);
    }
    return json->call->argc <= argc;
}

bool json_call_find(struct json_call *json, size_t index)
{
    struct call *call = json->call;
    json->key = call->argv[index];
    json->hash = key_argument_hash(call, index, (size_t)call->command->first_key);
    assert(reply_savepoint(call) == json->savepoint);
    bool wrong;
    json->object = (call->command->flags & COMMAND_READONLY) != 0
                       ? find_typed_read(call, json->key, json->hash, OBJECT_JSON, &wrong)
                       : call_find_typed(call, json->key, json->hash, OBJECT_JSON, &wrong);
    return !wrong;
}

bool json_call_parse_path(struct json_call *json, size_t index)
{
    if (json->has_path) {
        json_path_deinit(&json->path);
        json->has_path = false;
    }
    json->path_text = index < json->call->argc ? json->call->argv[index] : BYTES_LITERAL(".");
    if (!json_call_spend(json, 1 + json->path_text.size / JSON_STEP_BYTES)) {
        return false;
    }
    struct json_error error;
    const int result = json_path_parse(json->path_text, &json->path, &error);
    if (result == TORC_EINVAL) {
        reply_error(begin_error(json), "ERR Error occurred on position %zu, %s", error.at + 1,
                    error.what);
        return false;
    }
    json->has_path = result == TORC_OK;
    return json->has_path || json_call_fail(json, result);
}

/* As in Redis, the end of the text has the column of the last byte. */
static void refuse_text(struct json_call *json, struct bytes text, struct json_error error)
{
    size_t line = 1;
    size_t line_start = 0;
    for (size_t i = 0; i < error.at; i++) {
        if (text.data[i] == '\n') {
            line++;
            line_start = i + 1;
        }
    }
    reply_error(begin_error(json), "ERR %s at line %zu column %zu", error.what, line,
                error.at - line_start + (error.at < text.size));
}

bool json_call_parse_value(struct json_call *json, struct bytes text, struct json_document *out)
{
    if (!json_call_spend(json, text.size / JSON_STEP_BYTES)) {
        return false;
    }
    struct json_error error;
    const int result = json_parse(text, out, &error);
    if (result == TORC_EINVAL) {
        refuse_text(json, text, error);
        return false;
    }
    return result == TORC_OK || json_call_fail(json, result);
}

/* ---- matches ---- */

struct collector {
    struct json_call *json;
    bool wants_more;
    bool has_ended; /* the command */
};

static bool grow_matches(struct json_call *json)
{
    const size_t size = json->match_capacity * sizeof(*json->matches);
    if (!meter_reserve(&json->call->meter, 2 * size)) {
        return false;
    }
    const bool is_inline = json->matches == json->inline_matches;
    struct json_value *grown = realloc(is_inline ? NULL : json->matches, 2 * size);
    if (grown == NULL) {
        return json_call_fail(json, TORC_ENOMEM);
    }
    json->matches = is_inline ? memcpy(grown, json->inline_matches, size) : grown;
    json->match_capacity *= 2;
    return true;
}

static bool collect(void *context, struct json_value match)
{
    struct collector *collector = context;
    struct json_call *json = collector->json;
    if (json->match_count == json->match_capacity && !grow_matches(json)) {
        collector->has_ended = true;
        return false;
    }
    json->matches[json->match_count++] = match;
    return collector->wants_more;
}

bool json_call_match(struct json_call *json, enum json_matching matching)
{
    struct collector collector = {.json = json, .wants_more = matching != JSON_MATCH_FIRST};
    const int result = (matching == JSON_MATCH_PARENTS ? json_path_find_parents : json_path_find)(
        &json->path, json_root(json->object), &json->budget, collect, &collector);
    if (collector.has_ended || result == TORC_OK) {
        return !collector.has_ended;
    }
    return result == TORC_ETOOBIG ? run_out_of_steps(json) : json_call_fail(json, result);
}

static int compare_offsets(const void *left, const void *right)
{
    const struct json_value *a = left;
    const struct json_value *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

void json_call_keep_outermost(struct json_call *json)
{
    if (json->match_count <= 1) {
        return;
    }
    qsort(json->matches, json->match_count, sizeof(*json->matches), compare_offsets);
    size_t kept = 1;
    for (size_t i = 1; i < json->match_count; i++) {
        if (json->matches[i].offset >= json_end_offset(json->matches[kept - 1])) {
            json->matches[kept++] = json->matches[i];
        }
    }
    json->match_count = kept;
}

/* ---- replies ---- */

const char *json_kind_name(enum json_kind kind)
{
    static const char *const names[] = {
        [JSON_NULL] = "null",    [JSON_BOOLEAN] = "boolean", [JSON_INTEGER] = "integer",
        [JSON_FLOAT] = "number", [JSON_STRING] = "string",   [JSON_ARRAY] = "array",
        [JSON_OBJECT] = "object"};
    return names[kind];
}

void json_call_reply_number(struct json_call *json, struct json_number number)
{
    if (number.form == JSON_NUMBER_SIGNED) {
        reply_integer(json->call->reply, number.integer);
    } else {
        reply_double(json->call->reply, json_number_real(number));
    }
}

/* A text that outgrows the writer's chunk is written twice, because its size must be known before
 * the reply takes memory. */
bool json_call_reply_text(struct json_call *json, json_text_source *source, const void *context,
                          uint64_t size)
{
    struct reply_writer *reply = json->call->reply;
    if (size > REQUEST_BULK_SIZE_MAX) {
        return json_call_fail(json, TORC_ETOOBIG);
    }
    /* A worker measures no more of the text than it may write. */
    const uint64_t steps_left = json->call->may_defer
                                    ? (uint64_t)json->call->meter.steps_left / METER_MEMBER_STEPS
                                    : json->budget.steps_left;
    if (size / JSON_STEP_BYTES > steps_left) {
        return !call_defer(json->call, UINT64_MAX) && run_out_of_steps(json);
    }
    const uint64_t affordable = (steps_left + 1) * JSON_STEP_BYTES;
    struct json_writer writer;
    json_writer_init(&writer, NULL, NULL);
    writer.size_max = affordable < REQUEST_BULK_SIZE_MAX ? affordable : REQUEST_BULK_SIZE_MAX;
    source(&writer, context);
    if (json_writer_size(&writer) > REQUEST_BULK_SIZE_MAX) {
        return json_call_fail(json, TORC_ETOOBIG);
    }
    if (!json_call_spend_bytes(json, json_writer_size(&writer))) {
        return false;
    }
    struct bytes text;
    if (json_writer_holds_all(&writer, &text)) {
        reply_bulk(reply, text);
        return true;
    }
    reply_bulk_begin(reply, json_writer_size(&writer));
    json_writer_init(&writer, json_sink_to_buf, reply->out);
    source(&writer, context);
    json_writer_flush(&writer);
    reply_bulk_end(reply);
    return true;
}

static void write_value(struct json_writer *writer, const void *value)
{
    json_write(writer, *(const struct json_value *)value);
}

bool json_call_reply_value(struct json_call *json, struct json_value value)
{
    return json_call_reply_text(json, write_value, &value, json_size(value));
}

/* ---- changes ---- */

/* The edits, their ordered copy, the effect, and the growth of the document. */
#define EDIT_COPIES 4

bool json_call_will_edit(struct json_call *json, size_t count, size_t size)
{
    const uint64_t all = (uint64_t)count * (JSON_EDIT_HEAD_SIZE + size);
    if (all > REQUEST_BULK_SIZE_MAX) {
        return json_call_fail(json, TORC_ETOOBIG);
    }
    /* Memory for the value and its effect is already reserved if there is only one edit. */
    const uint64_t memory = count > 1 ? EDIT_COPIES * all : all;
    return memory < METER_BYTES_SMALL ||
           (json_call_spend(json, all / JSON_STEP_BYTES) && !call_defer_copy(json->call, memory));
}

bool json_call_apply(struct json_call *json, struct json_edits *edits, struct bytes *applied)
{
    struct call *call = json->call;
    const struct json_value root = json_root(json->object);
    *applied = (struct bytes){0};
    int result = json_edits_finish(edits);
    if (result != TORC_OK) {
        return json_call_fail(json, result);
    }
    if (edits->is_too_deep) {
        return json_call_refuse(json, "ERR recursion limit exceeded");
    }
    const struct bytes encoded = buf_bytes(&edits->encoded);
    if (json_size(root) + edits->growth > JSON_SIZE_MAX || encoded.size > REQUEST_BULK_SIZE_MAX) {
        return json_call_fail(json, TORC_ETOOBIG);
    }
    if (call->may_defer && !json_call_spend(json, json_edit_steps(root, encoded))) {
        return false;
    }
    keyspace_touch(call->keys, json->object);
    json->object = NULL;
    applied->data = encoded.data;
    result = keyspace_json_edit(call->keys, json->key, json->hash, encoded, &applied->size);
    return result == TORC_OK || json_call_fail(json, result);
}

void json_effect_edits(struct call *call, struct bytes key, struct bytes applied)
{
    if (applied.size > 0) {
        call_effect(call, 3, (const struct bytes[]){BYTES_LITERAL("TORC.JSONEDIT"), key, applied});
    }
}

void json_call_commit(struct json_call *json, struct json_edits *edits)
{
    struct bytes applied;
    if (json_call_apply(json, edits, &applied) || applied.size > 0) {
        json_effect_edits(json->call, json->key, applied);
    }
}

/* TORC.JSONEDIT key edits */
void torc_jsonedit_command(struct call *call)
{
    struct json_call json;
    json_call_init(&json, call);
    const struct bytes edits = call->argv[2];
    if (!json_call_find(&json, 1) ||
        (json.object != NULL && call->may_defer &&
         call_defer(call, json_edit_steps(json_root(json.object), edits)))) {
        return;
    }
    struct bytes applied = {edits.data, 0};
    const int result = keyspace_json_edit(call->keys, json.key, json.hash, edits, &applied.size);
    json_effect_edits(call, json.key, applied);
    if (result == TORC_OK) {
        reply_ok(call->reply);
    } else {
        (void)json_call_fail(&json, result);
    }
}
