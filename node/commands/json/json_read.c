/*
 * Commands that read JSON documents. With a JSONPath most of them reply with an array that has an
 * element for each match. With a legacy path they answer for the first match alone.
 */
#include "base/error.h"
#include "node/commands/handlers.h"
#include "node/commands/json/json_call.h"

#include <stdlib.h>

/* ---- JSON.GET and JSON.MGET ---- */

/* A path, and where its matches are in json_call.matches. */
struct query {
    struct bytes path;
    size_t first, end;
};

struct get {
    struct json_call *json;
    struct json_layout layout;
    bool has_layout;
    bool is_legacy;   /* all paths are, so the text has one value for each path and no arrays */
    bool names_paths; /* the text is an object with a member for each path */
    struct query *queries;
    size_t query_count;
};

static void write_query(struct json_writer *writer, const struct get *get,
                        const struct query *query)
{
    if (get->is_legacy) {
        json_write(writer, get->json->matches[query->first]);
        return;
    }
    json_write_open(writer, JSON_ARRAY);
    for (size_t i = query->first; i < query->end && json_writer_size(writer) <= writer->size_max;
         i++) {
        json_write_child(writer, i == query->first, (struct bytes){0});
        json_write(writer, get->json->matches[i]);
    }
    json_write_close(writer, JSON_ARRAY, query->first == query->end);
}

static void write_queries(struct json_writer *writer, const void *context)
{
    const struct get *get = context;
    writer->layout = get->has_layout ? &get->layout : NULL;
    if (!get->names_paths) {
        write_query(writer, get, get->queries);
        return;
    }
    json_write_open(writer, JSON_OBJECT);
    for (size_t i = 0; i < get->query_count && json_writer_size(writer) <= writer->size_max; i++) {
        json_write_child(writer, i == 0, get->queries[i].path);
        write_query(writer, get, &get->queries[i]);
    }
    json_write_close(writer, JSON_OBJECT, false);
}

static bool reply_queries(const struct get *get)
{
    uint64_t size = 0;
    for (size_t i = 0; i < get->json->match_count; i++) {
        size += json_size(get->json->matches[i]);
    }
    return json_call_reply_text(get->json, write_queries, get, size);
}

/* Evaluates the parsed path, and adds it to the queries. */
static bool add_query(struct get *get)
{
    struct json_call *json = get->json;
    const size_t first = json->match_count;
    if (!json_call_match(json, get->is_legacy ? JSON_MATCH_FIRST : JSON_MATCH_ALL)) {
        return false;
    }
    get->queries[get->query_count++] = (struct query){json->path_text, first, json->match_count};
    return true;
}

/* Reads the options from argument `index` on. Returns the index of the next path, or argc. */
static size_t skip_options(struct get *get, size_t index)
{
    const struct call *call = get->json->call;
    while (index < call->argc) {
        struct bytes *option = option_is(call, index, "indent", 1)    ? &get->layout.indent
                               : option_is(call, index, "newline", 1) ? &get->layout.newline
                               : option_is(call, index, "space", 1)   ? &get->layout.space
                                                                      : NULL;
        if (option != NULL) {
            *option = call->argv[++index];
            get->has_layout = true;
        } else if (!option_is(call, index, "noescape", 0)) { /* old clients still send the word */
            break;
        }
        index++;
    }
    return index;
}

static bool has_query(const struct get *get, struct bytes path)
{
    size_t i = 0;
    while (i < get->query_count && !bytes_equal(get->queries[i].path, path)) {
        i++;
    }
    return i < get->query_count;
}

/* The last path is already parsed. */
static bool add_queries(struct get *get)
{
    struct json_call *json = get->json;
    const struct call *call = json->call;
    size_t index = get->names_paths ? skip_options(get, 2) : call->argc;
    do {
        if (get->names_paths &&
            (!json_call_spend(json, get->query_count) || !json_call_parse_path(json, index))) {
            return false;
        }
        if (has_query(get, json->path_text)) {
            continue;
        }
        if (!add_query(get)) {
            return false;
        }
        if (get->is_legacy && json->match_count < get->query_count) {
            return json_call_refuse_path(json, "");
        }
    } while ((index = skip_options(get, index + 1)) < call->argc);
    return true;
}

static void get_paths(struct json_call *json)
{
    struct call *call = json->call;
    struct get get = {.json = json, .is_legacy = true};
    size_t path_count = 0;
    size_t index = skip_options(&get, 2);
    do {
        if (!json_call_parse_path(json, index)) {
            return;
        }
        get.is_legacy = get.is_legacy && json->path.is_legacy;
        path_count++;
    } while ((index = skip_options(&get, index + 1)) < call->argc);
    if (!json_call_find(json, 1)) {
        return;
    }
    if (json->object == NULL) {
        reply_null(call->reply);
        return;
    }
    struct query only;
    get.names_paths = path_count > 1;
    get.queries = get.names_paths ? malloc(path_count * sizeof(*get.queries)) : &only;
    if (get.queries == NULL) {
        call_reply_no_memory(call);
    } else if (add_queries(&get)) {
        (void)reply_queries(&get);
    }
    free(get.names_paths ? get.queries : NULL);
}

void json_get_command(struct call *call)
{
    struct json_call json;
    json_call_init(&json, call);
    get_paths(&json);
    json_call_deinit(&json);
}

static bool reply_for_key(struct json_call *json, size_t index)
{
    struct call *call = json->call;
    struct query query;
    struct get get = {.json = json, .is_legacy = json->path.is_legacy, .queries = &query};
    json->match_count = 0;
    json->object = call_find_read(call, call->argv[index], key_argument_hash(call, index, 1));
    const bool is_document = json->object != NULL && object_type(json->object) == OBJECT_JSON;
    if (is_document && !add_query(&get)) {
        return false;
    }
    if (!is_document || (get.is_legacy && json->match_count == 0)) {
        reply_null(call->reply);
        return true;
    }
    return reply_queries(&get);
}

/* True if a read that the meter has stopped must go on to announce its reply. One that is too large
 * for a JSON command need not: json_call_spend_bytes has announced that it never fits. */
static bool goes_on_sizing(const struct json_call *json)
{
    return json->call->is_sizing && json->bytes_spent <= keyspace_allocation_max(json->call->keys);
}

/* Keys in several slots: see transactions/plan/combine_json.h. */
void json_mget_command(struct call *call)
{
    struct json_call json;
    json_call_init(&json, call);
    const size_t end = call->argc - 1;
    if (json_call_spend(&json, end) && json_call_parse_path(&json, end)) {
        reply_array(call->reply, end - 1);
        for (size_t i = 1; i < end && (reply_for_key(&json, i) || goes_on_sizing(&json)); i++) {
        }
    }
    json_call_deinit(&json);
}

/* ---- commands that answer for each match ---- */

/* What a command replies if its key is absent. */
enum absence {
    ABSENT_LEGACY_NULL, /* null for a legacy path, otherwise an error */
    ABSENT_NULL,
    ABSENT_ERROR,
    ABSENT_ZERO, /* 0 for a legacy path, otherwise an empty array */
};

struct question {
    bool (*answer)(struct json_call *json, struct json_value value, const void *context);
    enum json_kind kind; /* of the values that have an answer; JSON_NULL: all have */
    enum absence absence;
    bool may_not_match; /* a legacy path without a match gets null, not an error */
    bool is_wrapped;    /* RESP3 has the reply inside one more array */
};

static void reply_absent(struct json_call *json, enum absence absence)
{
    struct reply_writer *reply = json->call->reply;
    if (absence == ABSENT_ZERO) {
        json->path.is_legacy ? reply_integer(reply, 0) : reply_array(reply, 0);
    } else if (absence == ABSENT_NULL || (absence == ABSENT_LEGACY_NULL && json->path.is_legacy)) {
        reply_null(reply);
    } else {
        (void)json_call_refuse(json, JSON_NO_KEY_ERROR);
    }
}

static bool answer_matches(struct json_call *json, const struct question *question,
                           const void *context)
{
    struct reply_writer *reply = json->call->reply;
    const bool is_legacy = json->path.is_legacy;
    if (!json_call_match(json, is_legacy ? JSON_MATCH_FIRST : JSON_MATCH_ALL)) {
        return false;
    }
    if (!is_legacy) {
        reply_array(reply, json->match_count);
    } else if (json->match_count == 0) {
        if (!question->may_not_match) {
            return json_call_refuse_path(json, "");
        }
        reply_null(reply);
    }
    for (size_t i = 0; i < json->match_count; i++) {
        const struct json_value value = json->matches[i];
        if (question->kind == JSON_NULL || question->kind == json_kind(value)) {
            if (!question->answer(json, value, context)) {
                return false;
            }
        } else if (is_legacy) {
            return json_call_refuse_kind(json, question->kind, value);
        } else {
            reply_null(reply);
        }
    }
    return true;
}

/* The path follows the key. */
static void ask_with(struct json_call *json, const struct question *question, const void *context)
{
    const size_t key = (size_t)json->call->command->first_key;
    if (!json_call_parse_path(json, key + 1) || !json_call_find(json, key)) {
        return;
    }
    if (question->is_wrapped && json->call->reply->protocol == 3) {
        reply_array(json->call->reply, 1);
    }
    if (json->object == NULL) {
        reply_absent(json, question->absence);
    } else {
        (void)answer_matches(json, question, context);
    }
}

/* For a command with the arguments `key [path]`. */
static void ask(struct call *call, struct question question)
{
    struct json_call json;
    json_call_init(&json, call);
    if (json_call_has_at_most(&json, (size_t)call->command->first_key + 2)) {
        ask_with(&json, &question, NULL);
    }
    json_call_deinit(&json);
}

static bool answer_type(struct json_call *json, struct json_value value, const void *context)
{
    (void)context;
    reply_bulk_text(json->call->reply, json_kind_name(json_kind(value)));
    return true;
}

void json_type_command(struct call *call)
{
    ask(call, (struct question){answer_type, JSON_NULL, ABSENT_NULL, .may_not_match = true,
                                .is_wrapped = true});
}

static bool answer_length(struct json_call *json, struct json_value value, const void *context)
{
    (void)context;
    const size_t length =
        json_is_container(value) ? json_count(value) : json_string_bytes(value).size;
    reply_integer(json->call->reply, (int64_t)length);
    return json_call_spend(json, json_seek_steps(value));
}

void json_strlen_command(struct call *call)
{
    ask(call, (struct question){.answer = answer_length, .kind = JSON_STRING});
}

void json_arrlen_command(struct call *call)
{
    ask(call, (struct question){.answer = answer_length, .kind = JSON_ARRAY});
}

void json_objlen_command(struct call *call)
{
    ask(call,
        (struct question){.answer = answer_length, .kind = JSON_OBJECT, .may_not_match = true});
}

#define BULK_OVERHEAD 8 /* about what RESP adds to a short string */

static bool reply_string(struct json_call *json, struct bytes string)
{
    if (!json_call_spend(json, 1) || !json_call_spend_bytes(json, string.size + BULK_OVERHEAD)) {
        return goes_on_sizing(json);
    }
    reply_bulk(json->call->reply, string);
    return true;
}

static bool answer_names(struct json_call *json, struct json_value object, const void *context)
{
    (void)context;
    struct json_cursor cursor;
    struct json_value member;
    reply_array(json->call->reply, json_count(object));
    for (json_cursor_init(&cursor, object, 0); json_next(&cursor, &member);) {
        if (!reply_string(json, json_name(member))) {
            return false;
        }
    }
    return true;
}

void json_objkeys_command(struct call *call)
{
    ask(call,
        (struct question){.answer = answer_names, .kind = JSON_OBJECT, .may_not_match = true});
}

static bool answer_in_resp(struct json_call *json, struct json_value value, const void *context);

static bool reply_children_in_resp(struct json_call *json, struct json_value container)
{
    const bool is_object = json_kind(container) == JSON_OBJECT;
    struct json_cursor cursor;
    struct json_value child;
    reply_array(json->call->reply, 1 + json_count(container) * (is_object ? 2 : 1));
    reply_simple(json->call->reply, is_object ? "{" : "[");
    for (json_cursor_init(&cursor, container, 0); json_next(&cursor, &child);) {
        if ((is_object && !reply_string(json, json_name(child))) ||
            !answer_in_resp(json, child, NULL)) {
            return false;
        }
    }
    return true;
}

static bool answer_in_resp(struct json_call *json, struct json_value value, const void *context)
{
    (void)context;
    struct reply_writer *reply = json->call->reply;
    if (!json_call_spend(json, 1) ||
        (!json_call_spend_bytes(json, BULK_OVERHEAD) && !goes_on_sizing(json))) {
        return false;
    }
    switch (json_kind(value)) {
    case JSON_NULL: reply_null(reply); break;
    case JSON_BOOLEAN: reply_simple(reply, json_boolean(value) ? "true" : "false"); break;
    case JSON_INTEGER:
    case JSON_FLOAT: json_call_reply_number(json, json_number(value)); break;
    case JSON_STRING: return reply_string(json, json_string_bytes(value));
    case JSON_ARRAY:
    case JSON_OBJECT: return reply_children_in_resp(json, value);
    }
    return true;
}

void json_resp_command(struct call *call)
{
    ask(call, (struct question){.answer = answer_in_resp, .absence = ABSENT_NULL});
}

static bool answer_memory(struct json_call *json, struct json_value value, const void *context)
{
    (void)context;
    reply_integer(json->call->reply, (int64_t)json_memory(value));
    return true;
}

void json_debug_memory_command(struct call *call)
{
    ask(call, (struct question){.answer = answer_memory, .absence = ABSENT_ZERO});
}

void json_debug_help_command(struct call *call)
{
    static const char *const lines[] = {
        "MEMORY <key> [path] - reports the bytes that values take in memory",
        "HELP                - this message"};
    reply_lines(call, lines, sizeof(lines) / sizeof(*lines));
}

/* ---- JSON.ARRINDEX ---- */

struct search {
    struct json_document wanted;
    int64_t start, stop;
};

static bool answer_index(struct json_call *json, struct json_value array, const void *context)
{
    const struct search *search = context;
    const struct json_value wanted = json_document_root(&search->wanted);
    const int64_t count = (int64_t)json_count(array);
    const int64_t stop = search->stop > 0 ? search->stop : count + search->stop;
    int64_t index = search->start < 0       ? count + search->start
                    : search->start < count ? search->start
                                            : count - 1;
    index = index < 0 ? 0 : index;
    if (!json_call_spend(json, json_seek_steps(array))) {
        return false;
    }
    struct json_cursor cursor;
    struct json_value element;
    json_cursor_init(&cursor, array, (size_t)index);
    for (; index < stop && json_next(&cursor, &element); index++) {
        const uint32_t size =
            json_size(element) < json_size(wanted) ? json_size(element) : json_size(wanted);
        if (!json_call_spend(json, 1 + size / JSON_STEP_BYTES)) {
            return false;
        }
        if (json_values_identical(element, wanted)) {
            reply_integer(json->call->reply, index);
            return true;
        }
    }
    reply_integer(json->call->reply, -1);
    return true;
}

/* JSON.ARRINDEX key path value [start [stop]] */
void json_arrindex_command(struct call *call)
{
    static const struct question question = {
        .answer = answer_index, .kind = JSON_ARRAY, .absence = ABSENT_ERROR};
    struct json_call json;
    struct search search = {0};
    json_call_init(&json, call);
    if (json_call_has_at_most(&json, 6) &&
        (call->argc <= 4 || call_argument_int64(call, 4, &search.start)) &&
        (call->argc <= 5 || call_argument_int64(call, 5, &search.stop)) &&
        json_call_parse_value(&json, call->argv[3], &search.wanted)) {
        ask_with(&json, &question, &search);
    }
    json_document_deinit(&search.wanted);
    json_call_deinit(&json);
}
