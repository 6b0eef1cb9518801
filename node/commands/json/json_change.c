/*
 * Commands that change JSON numbers, booleans, strings and arrays in place. Each changes all
 * matches of its kind, and changes a value once even if the path matches it twice. With a JSONPath
 * the reply has an element for each match. With a legacy path it answers for the last match that
 * was changed.
 */
#include "base/error.h"
#include "node/commands/handlers.h"
#include "node/commands/json/json_call.h"
#include "node/store/types/json/json_arithmetic.h"

struct change {
    struct json_call json;
    struct json_edits edits;
    /* The arguments. */
    struct json_document parsed;
    struct json_text value;
    int64_t index, stop;
    enum json_operation operation;
    struct buf joined; /* holds value.text if there are several values */
};

struct changer {
    enum json_kind kind; /* of the values that are changed; JSON_FLOAT stands for integers too */
    const char *misfit;  /* ends the error for a legacy path that matches no such value */
    /* Adds the edit of one value, and replies for that value if `replies`. */
    bool (*change)(struct change *change, struct json_value value, bool replies);
};

static void change_init(struct change *change, struct call *call)
{
    json_call_init(&change->json, call);
    change->edits = (struct json_edits){0};
    change->parsed = (struct json_document){0};
    change->value = (struct json_text){0};
    change->joined = (struct buf){0};
}

static void change_deinit(struct change *change)
{
    buf_deinit(&change->joined);
    json_document_deinit(&change->parsed);
    json_edits_deinit(&change->edits);
    json_call_deinit(&change->json);
}

static bool parse_value(struct change *change, size_t index)
{
    const struct bytes text = change->json.call->argv[index];
    json_document_deinit(&change->parsed);
    if (!json_call_parse_value(&change->json, text, &change->parsed)) {
        return false;
    }
    change->value = json_text_of(text, &change->parsed);
    return true;
}

static bool fits(const struct changer *changer, struct json_value value)
{
    return changer->kind == JSON_FLOAT ? json_is_number(value) : json_kind(value) == changer->kind;
}

/* Finds the matches of the path at that argument. */
static bool find_matches(struct change *change, size_t path_index)
{
    struct json_call *json = &change->json;
    return json_call_parse_path(json, path_index) && json_call_find(json, 1) &&
           (json->object != NULL || json_call_refuse(json, JSON_NO_KEY_ERROR)) &&
           json_call_match(json, JSON_MATCH_ALL) &&
           json_call_will_edit(json, json->match_count, change->value.text.size);
}

/* Sets *last to the index of the last match that fits. Refuses a legacy path without such a match.
 */
static bool find_last_fit(struct json_call *json, const struct changer *changer, size_t *last)
{
    for (*last = json->match_count; *last > 0;) {
        if (fits(changer, json->matches[--*last])) {
            return true;
        }
    }
    return !json->path.is_legacy || json_call_refuse_path(json, changer->misfit);
}

/* Adds the edits, and replies unless `is_silent`. */
static bool edit_matches(struct change *change, const struct changer *changer, bool is_silent)
{
    struct json_call *json = &change->json;
    const bool replies_for_each = !is_silent && !json->path.is_legacy;
    size_t last;
    if (!find_last_fit(json, changer, &last)) {
        return false;
    }
    if (replies_for_each) {
        reply_array(json->call->reply, json->match_count);
    }
    for (size_t i = 0; i < json->match_count; i++) {
        const struct json_value value = json->matches[i];
        if (fits(changer, value)) {
            /* An edit that replaces a member repeats its name. */
            if (!json_call_spend(json, json_seek_steps(value)) ||
                !json_call_spend_bytes(json, json_name(value).size) ||
                !changer->change(change, value, replies_for_each || (!is_silent && i == last))) {
                return false;
            }
        } else if (replies_for_each) {
            reply_null(json->call->reply);
        }
    }
    return true;
}

static void change_matches(struct change *change, size_t path_index, const struct changer *changer)
{
    if (find_matches(change, path_index) && edit_matches(change, changer, false)) {
        json_call_commit(&change->json, &change->edits);
    }
}

static bool reply_count(struct change *change, bool replies, size_t count)
{
    if (replies) {
        reply_integer(change->json.call->reply, (int64_t)count);
    }
    return true;
}

/* ---- numbers ---- */

static bool calculate(const struct change *change, struct json_value value, struct json_number *out)
{
    return json_calculate(change->operation, json_number(value),
                          json_number(json_document_root(&change->parsed)), out);
}

static bool change_number(struct change *change, struct json_value value, bool replies)
{
    struct json_number result;
    if (!calculate(change, value, &result)) {
        return json_call_refuse(&change->json, "ERR result is not a number");
    }
    json_edits_replace_number(&change->edits, value, result);
    if (replies) {
        json_call_reply_number(&change->json, result);
    }
    return true;
}

static const struct changer number_changer = {JSON_FLOAT, " or does not contains a number",
                                              change_number};

static void write_result(struct json_writer *writer, const struct change *change,
                         struct json_value value)
{
    struct json_number result;
    if (json_is_number(value) && calculate(change, value, &result)) {
        json_write_number(writer, result);
    } else {
        json_write_raw(writer, BYTES_LITERAL("null"));
    }
}

static void write_results(struct json_writer *writer, const void *context)
{
    const struct change *change = context;
    const struct json_call *json = &change->json;
    if (json->path.is_legacy) {
        size_t last = json->match_count - 1;
        while (!json_is_number(json->matches[last])) {
            last--;
        }
        write_result(writer, change, json->matches[last]);
        return;
    }
    json_write_open(writer, JSON_ARRAY);
    for (size_t i = 0; i < json->match_count; i++) {
        json_write_child(writer, i == 0, (struct bytes){0});
        write_result(writer, change, json->matches[i]);
    }
    json_write_close(writer, JSON_ARRAY, json->match_count == 0);
}

/* RESP2 gets the results as one JSON text. RESP3 gets an array of numbers, even for a legacy path.
 */
static void change_numbers(struct change *change)
{
    struct json_call *json = &change->json;
    const bool wants_text = json->call->reply->protocol == 2;
    if (!json_is_number(json_document_root(&change->parsed))) {
        (void)json_call_refuse_kind(json, JSON_FLOAT, json_document_root(&change->parsed));
    } else if (find_matches(change, 2)) {
        json->path.is_legacy = json->path.is_legacy && wants_text;
        if (edit_matches(change, &number_changer, wants_text) &&
            (!wants_text || json_call_reply_text(json, write_results, change, json->match_count))) {
            json_call_commit(json, &change->edits);
        }
    }
}

static void number_command(struct call *call, enum json_operation operation)
{
    struct change change;
    change_init(&change, call);
    change.operation = operation;
    if (parse_value(&change, 3)) {
        change_numbers(&change);
    }
    change_deinit(&change);
}

void json_numincrby_command(struct call *call)
{
    number_command(call, JSON_ADD);
}

void json_nummultby_command(struct call *call)
{
    number_command(call, JSON_MULTIPLY);
}

void json_numpowby_command(struct call *call)
{
    number_command(call, JSON_POWER);
}

/* ---- booleans and strings ---- */

static bool toggle(struct change *change, struct json_value value, bool replies)
{
    const bool result = !json_boolean(value);
    const struct bytes text = bytes_of(result ? "true" : "false");
    json_edits_replace(&change->edits, value, (struct json_text){text, json_size(value), 0});
    if (replies && change->json.path.is_legacy) {
        reply_bulk(change->json.call->reply, text);
        return true;
    }
    return reply_count(change, replies, result);
}

/* JSON.TOGGLE key [path] */
void json_toggle_command(struct call *call)
{
    static const struct changer changer = {JSON_BOOLEAN, " or not a bool", toggle};
    struct change change;
    change_init(&change, call);
    if (json_call_has_at_most(&change.json, 3)) {
        change_matches(&change, 2, &changer);
    }
    change_deinit(&change);
}

static bool append_string(struct change *change, struct json_value string, bool replies)
{
    const size_t more = json_string_bytes(json_document_root(&change->parsed)).size;
    json_edits_append_string(&change->edits, string, change->value);
    return reply_count(change, replies, json_string_bytes(string).size + more);
}

/* JSON.STRAPPEND key [path] value */
void json_strappend_command(struct call *call)
{
    static const struct changer changer = {JSON_STRING, " or not a string", append_string};
    struct change change;
    change_init(&change, call);
    if (json_call_has_at_most(&change.json, 4) && parse_value(&change, call->argc - 1)) {
        const struct json_value suffix = json_document_root(&change.parsed);
        if (json_kind(suffix) == JSON_STRING) {
            change_matches(&change, call->argc == 4 ? 2 : call->argc, &changer);
        } else {
            (void)json_call_refuse_kind(&change.json, JSON_STRING, suffix);
        }
    }
    change_deinit(&change);
}

/* ---- arrays ---- */

#define NOT_AN_ARRAY " or not an array"
#define ARRAY_END INT64_MAX

/* Makes change->value the arguments from `first` on, with commas between them. */
static bool parse_elements(struct change *change, size_t first)
{
    const struct call *call = change->json.call;
    if (first + 1 == call->argc) {
        return parse_value(change, first);
    }
    struct json_text all = {0};
    for (size_t i = first; i < call->argc; i++) {
        if (!json_call_spend(&change->json, 1) || !parse_value(change, i)) {
            return false;
        }
        buf_append(&change->joined, ",", i > first);
        buf_append(&change->joined, call->argv[i].data, call->argv[i].size);
        if (change->joined.failed || buf_size(&change->joined) > JSON_SIZE_MAX) {
            return json_call_fail(&change->json,
                                  change->joined.failed ? TORC_ENOMEM : TORC_ETOOBIG);
        }
        all.size += change->value.size;
        all.height = change->value.height > all.height ? change->value.height : all.height;
    }
    all.text = buf_bytes(&change->joined);
    change->value = all;
    return true;
}

/* The values are the last `count` arguments. */
static bool insert(struct change *change, struct json_value array, size_t count, int64_t index,
                   bool replies)
{
    json_edits_insert(&change->edits, array, (size_t)index, change->value);
    return reply_count(change, replies, json_count(array) + count);
}

static bool append_elements(struct change *change, struct json_value array, bool replies)
{
    return insert(change, array, change->json.call->argc - 3, ARRAY_END, replies);
}

/* JSON.ARRAPPEND key path value ... */
void json_arrappend_command(struct call *call)
{
    static const struct changer changer = {JSON_ARRAY, NOT_AN_ARRAY, append_elements};
    struct change change;
    change_init(&change, call);
    if (parse_elements(&change, 3)) {
        change_matches(&change, 2, &changer);
    }
    change_deinit(&change);
}

static int64_t from_start(int64_t index, int64_t count)
{
    return index < 0 ? index + count : index;
}

static int64_t clamp(int64_t index, int64_t max)
{
    return index < 0 ? 0 : index < max ? index : max;
}

static bool insert_elements(struct change *change, struct json_value array, bool replies)
{
    const int64_t count = (int64_t)json_count(array);
    const int64_t index = from_start(change->index, count);
    return index < 0 || index > count
               ? json_call_refuse(&change->json, "ERR index out of bounds")
               : insert(change, array, change->json.call->argc - 4, index, replies);
}

/* JSON.ARRINSERT key path index value ... */
void json_arrinsert_command(struct call *call)
{
    static const struct changer changer = {JSON_ARRAY, NOT_AN_ARRAY, insert_elements};
    struct change change;
    change_init(&change, call);
    if (call_argument_int64(call, 3, &change.index) && parse_elements(&change, 4)) {
        change_matches(&change, 2, &changer);
    }
    change_deinit(&change);
}

static bool pop(struct change *change, struct json_value array, bool replies)
{
    const int64_t count = (int64_t)json_count(array);
    struct json_value element;
    if (count > 0 &&
        json_child(array, (size_t)clamp(from_start(change->index, count), count - 1), &element)) {
        json_edits_delete(&change->edits, element);
        return !replies || json_call_reply_value(&change->json, element);
    }
    if (replies) {
        reply_null(change->json.call->reply);
    }
    return true;
}

/* JSON.ARRPOP key [path [index]] */
void json_arrpop_command(struct call *call)
{
    static const struct changer changer = {JSON_ARRAY, NOT_AN_ARRAY, pop};
    struct change change;
    change_init(&change, call);
    change.index = -1;
    if (json_call_has_at_most(&change.json, 4) &&
        (call->argc < 4 || call_argument_int64(call, 3, &change.index))) {
        change_matches(&change, 2, &changer);
    }
    change_deinit(&change);
}

static bool trim(struct change *change, struct json_value array, bool replies)
{
    const int64_t count = (int64_t)json_count(array);
    const int64_t first = clamp(from_start(change->index, count), count);
    const int64_t end = count == 0 ? 0 : clamp(from_start(change->stop, count), count - 1) + 1;
    const int64_t kept = end > first ? end - first : 0;
    json_edits_remove(&change->edits, array, 0, (size_t)first);
    json_edits_remove(&change->edits, array, (size_t)(first + kept), (size_t)count);
    return reply_count(change, replies, (size_t)kept);
}

/* JSON.ARRTRIM key path start stop */
void json_arrtrim_command(struct call *call)
{
    static const struct changer changer = {JSON_ARRAY, NOT_AN_ARRAY, trim};
    struct change change;
    change_init(&change, call);
    if (call_argument_int64(call, 3, &change.index) && call_argument_int64(call, 4, &change.stop)) {
        change_matches(&change, 2, &changer);
    }
    change_deinit(&change);
}
