/* What the tests of schemas and documents share: a store, and definitions written as one line. */
#ifndef TORC_TESTS_UNIT_INDEX_SCHEMA_FIXTURE_H
#define TORC_TESTS_UNIT_INDEX_SCHEMA_FIXTURE_H

#include "base/error.h"
#include "node/index/schema/schema.h"
#include "node/resp/split.h"
#include "node/store/compression/dictionary.h"
#include "node/store/compression/expansions.h"
#include "node/store/keys/compress.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/json/json.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#define KEY BYTES_LITERAL("key")
#define COUNT(array) ((int)(sizeof(array) / sizeof((array)[0])))

/* A command as redis-cli would split it. */
struct command_line {
    char *text;
    struct bytes *argv;
    size_t argc;
};

static inline struct command_line command_line_create(const char *command, const char *arguments)
{
    struct command_line line = {0};
    const int size = asprintf(&line.text, "%s %s", command, arguments);
    require(size > 0);
    line.argv = calloc(split_count_max((size_t)size), sizeof(struct bytes));
    require(split_arguments(line.text, (size_t)size, line.argv, &line.argc) == 0);
    return line;
}

static inline void command_line_destroy(struct command_line line)
{
    free(line.text);
    free(line.argv);
}

/* `arguments` follow the name of the index. */
static inline struct schema *schema_of(const char *arguments)
{
    const struct command_line line = command_line_create("FT.CREATE i", arguments);
    struct schema *schema = NULL;
    struct schema_error error = {""};
    const int status = schema_parse(line.argv, line.argc, 0, &schema, &error);
    ck_assert_msg(status == 0, "%.200s: %s", arguments, error.text);
    command_line_destroy(line);
    return schema;
}

static inline void assert_text(struct bytes text, const char *expected)
{
    ck_assert_msg(bytes_equal(text, bytes_of(expected)), "'%.*s' instead of '%s'", (int)text.size,
                  text.size > 0 ? text.data : "", expected);
}

/* Terminates the text, without making it longer. */
static inline const char *text_of(struct buf *text)
{
    require(buf_reserve(text, 1) == 0);
    *buf_tail(text) = '\0';
    return buf_head(text);
}

/* Appends the numbers below `count`, each between two texts. */
static inline void append_numbered(struct buf *text, const char *before, const char *after,
                                   size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_append_format(text, "%s%zu%s", before, i, after);
    }
}

static inline void append_repeated(struct buf *text, const char *piece, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_append_text(text, piece);
    }
}

static inline struct object *put_field(struct keyspace *keys, const char *name, struct bytes value,
                                       uint64_t expire_at_ms)
{
    const struct hash_field field = {bytes_of(name), value, expire_at_ms};
    bool added = false;
    struct object *object = NULL;
    require(keyspace_hash_put(keys, KEY, key_hash(KEY), &field, &added, &object) == 0);
    return object;
}

/* Stores JSON text under KEY, or else a hash from the arguments of HSET. */
static inline struct object *put_key(struct keyspace *keys, enum object_type type, const char *text)
{
    (void)keyspace_delete(keys, KEY, key_hash(KEY));
    struct object *object = NULL;
    if (type == OBJECT_JSON) {
        struct json_document json;
        struct json_error error;
        require(json_parse(bytes_of(text), &json, &error) == 0);
        require(keyspace_json_put(keys, KEY, key_hash(KEY), &json, 0, &object) == 0);
        json_document_deinit(&json);
        return object;
    }
    const struct command_line line = command_line_create("HSET", text);
    for (size_t i = 1; i + 1 < line.argc; i += 2) {
        bool added = false;
        require(keyspace_hash_set(keys, KEY, key_hash(KEY), line.argv[i], line.argv[i + 1], &added,
                                  &object) == 0);
    }
    command_line_destroy(line);
    return object;
}

/* Compresses the hash under KEY. Destroy the dictionary once the key is gone. */
static inline struct dictionary *compress_key(struct keyspace *keys)
{
    const struct object *object = keyspace_find(keys, KEY, key_hash(KEY));
    struct dictionary *dictionary = dictionary_create(object_compressible(object));
    struct encoder *encoder = encoder_create();
    keyspace_compress(keys, object,
                      dictionary_compress(dictionary, encoder, object_compressible(object)));
    encoder_destroy(encoder);
    require(object_is_compressed(keyspace_find(keys, KEY, key_hash(KEY))));
    return dictionary;
}

#endif
