/*
 * Parses the input as the arguments of FT.CREATE and of FT.ALTER, and as an encoded definition.
 * Checks what the rest of the index relies on.
 */
#include "base/error.h"
#include "node/index/schema/schema.h"
#include "node/index/schema/schema_reply.h"
#include "node/resp/split.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct schema *schema)
{
    assert(schema->name.size > 0);
    assert(schema->prefix_count > 0);
    assert(schema->field_count > 0);
    uint32_t text_count = 0;
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct schema_field *field = &schema->fields[i];
        assert(field->number == i);
        assert(schema_find_field(schema, field->name) == field);
        assert(field->type != FIELD_TEXT || field->text_number == text_count);
        assert(field->type != FIELD_VECTOR || field->vector.dimensions > 0);
        text_count += field->type == FIELD_TEXT ? 1 : 0;
    }
    assert(text_count == schema->text_field_count);
    for (size_t i = 0; i < schema->stop_word_count; i++) {
        assert(schema_is_stop_word(schema, schema->stop_words[i]));
    }
    struct buf reply = {0};
    for (int protocol = 2; protocol <= 3; protocol++) {
        schema_reply(schema, &(struct reply_writer){.out = &reply, .protocol = protocol});
    }
    buf_deinit(&reply);
}

static void decode(struct bytes encoded)
{
    struct schema *schema = NULL;
    const int status = schema_decode(encoded, &schema);
    assert(status == 0 || status == TORC_ECORRUPT || status == TORC_EVERSION);
    if (status == 0) {
        assert(bytes_equal(schema->encoded, encoded));
        check(schema);
        schema_release(schema);
    }
}

/* A newline ends the arguments of FT.CREATE. Those of FT.ALTER may follow. */
static void define(char *line, size_t size, struct bytes *argv, const struct schema *before)
{
    const char *end = memchr(line, '\n', size);
    const size_t line_size = end == NULL ? size : (size_t)(end - line);
    size_t argc = 0;
    if (split_arguments(line, line_size, argv, &argc) != 0 || argc == 0) {
        return;
    }
    struct schema *schema = NULL;
    struct schema_error error = {""};
    const int status = before == NULL ? schema_parse(argv, argc, 0, &schema, &error)
                                      : schema_alter(before, argv, argc, &schema, &error);
    if (status != 0) {
        assert(status == TORC_EINVAL);
        assert(strstr(error.text, ", at argument ") != NULL);
        return;
    }
    memset(line, 0, line_size); /* the schema must have its own copy */
    check(schema);
    assert(before == NULL || schema->field_count > before->field_count);
    if (end != NULL && before == NULL) {
        define(line + line_size + 1, size - line_size - 1, argv, schema);
    }
    schema_release(schema);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode((struct bytes){(const char *)data, size});
    char *line = malloc(size + 1);
    struct bytes *argv = calloc(split_count_max(size), sizeof(*argv));
    if (line != NULL && argv != NULL && size > 0) {
        define(memcpy(line, data, size), size, argv, NULL);
    }
    free(argv);
    free(line);
    return 0;
}
