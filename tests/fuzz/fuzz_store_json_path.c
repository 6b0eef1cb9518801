/*
 * Parses the input as a path, and evaluates it on one document. Checks what commands rely on: the
 * position of an error, the budget, singular paths, parents, and that a legacy path means the same
 * as its JSONPath.
 */
#include "node/store/types/json/json_path.h"

#include "base/error.h"

#include <assert.h>

#define BUDGET 100000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char json[] =
    "{\"a\":{\"a\":[1,2.5,-3,[],{}],\"b\":\"abc\",\"\":null},\"é\":\"É\\n\\u0000\",\"p\":\"(?i)^A."
    "\","
    "\"b\":[{\"a\":1,\"b\":true},{\"a\":\"aaaaaaaaaaaaaaaaaaaaaaaa!\",\"b\":[[[0]]]},"
    "{\"b\":true,\"a\":1.0},18446744073709551615]}";

struct outcome {
    int status;
    uint64_t steps;
    uint64_t count, hash; /* of the matches */
    struct bytes name;    /* see note_member */
};

static bool note(void *context, struct json_value match)
{
    struct outcome *outcome = context;
    outcome->count++;
    outcome->hash = outcome->hash * 1000003 + match.offset;
    return true;
}

static bool note_member(void *context, struct json_value parent)
{
    const struct outcome *outcome = context;
    struct json_value member;
    return json_kind(parent) != JSON_OBJECT || !json_member(parent, outcome->name, &member) ||
           note(context, member);
}

static struct outcome evaluate(const struct json_path *path, struct json_value root,
                               uint64_t budget)
{
    struct outcome outcome = {0};
    struct json_budget left = {.steps_left = budget};
    outcome.status = json_path_find(path, root, &left, note, &outcome);
    assert(outcome.status == 0 || outcome.status == TORC_ETOOBIG);
    outcome.steps = budget - left.steps_left;
    return outcome;
}

static void check_as_jsonpath(struct bytes legacy, struct json_value root, uint64_t hash)
{
    struct buf text = {0};
    buf_append_text(&text, legacy.data[0] == '.' ? "$" : "$.");
    buf_append(&text, legacy.data, legacy.size);
    struct json_path path;
    struct json_error error;
    const int status = json_path_parse(buf_bytes(&text), &path, &error);
    assert(status == 0 || buf_size(&text) > JSON_PATH_SIZE_MAX);
    if (status == 0) {
        assert(evaluate(&path, root, BUDGET).hash == hash);
        json_path_deinit(&path);
    }
    buf_deinit(&text);
}

static void check(const struct json_path *path, struct bytes text, struct json_value root)
{
    const struct outcome outcome = evaluate(path, root, BUDGET);
    assert(outcome.count * JSON_PATH_MATCH_STEPS <= outcome.steps);
    assert(outcome.count <= 1 || !path->is_singular);
    if (outcome.status != 0) {
        return;
    }
    const struct outcome again = evaluate(path, root, outcome.steps);
    assert(again.status == 0);
    assert(again.hash == outcome.hash);
    assert(evaluate(path, root, outcome.steps - 1).status == TORC_ETOOBIG);

    struct outcome members = {0};
    struct json_budget left = {.steps_left = JSON_PATH_STEPS_MAX};
    if (json_path_last_name(path, &members.name)) {
        members.status = json_path_find_parents(path, root, &left, note_member, &members);
        assert(members.status == 0);
        assert(members.hash == outcome.hash);
    }
    if (path->is_legacy && !json_path_is_root(path)) {
        check_as_jsonpath(text, root, outcome.hash);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {(const char *)data, size};
    struct json_path path;
    struct json_error error = {0};
    if (json_path_parse(text, &path, &error) != 0) {
        assert(error.what != NULL);
        assert(error.at <= size);
        return 0;
    }
    struct json_document document;
    const int status = json_parse(BYTES_LITERAL(json), &document, &error);
    assert(status == 0);
    check(&path, text, json_document_root(&document));
    json_document_deinit(&document);
    json_path_deinit(&path);
    return 0;
}
