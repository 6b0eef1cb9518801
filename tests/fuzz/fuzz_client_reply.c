/*
 * Replies: whatever a peer sends is read or refused, at any split of the bytes alike, and what is
 * read has the shape that its users rely on. Then what a handle makes of it: answers, the command
 * table with its key specifications, and one reply out of those of several nodes.
 */
#include "base/bytes.h"
#include "client/rules/command_table.h"
#include "client/rules/reply.h"
#include "client/rules/reply_action.h"
#include "client/rules/reply_builder.h"
#include "torc/torc.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct parsed {
    redisReply *reply; /* NULL: none yet, or refused */
    bool refused;
};

/* The first reply, from pieces of `step` bytes. */
static struct parsed parse(const uint8_t *data, size_t size, size_t step)
{
    struct parsed parsed = {.reply = NULL};
    struct reply_builder *builder = reply_builder_create();
    assert(builder != NULL);
    for (size_t at = 0; at < size && parsed.reply == NULL && !parsed.refused; at += step) {
        redisReply *reply = NULL;
        size_t piece = size - at < step ? size - at : step;
        int fed = redisReaderFeed(builder->reader, (const char *)data + at, piece);
        assert(fed == REDIS_OK);
        parsed.refused = reply_builder_next(builder, &reply) != TORC_OK;
        parsed.reply = reply;
    }
    reply_builder_destroy(builder);
    return parsed;
}

static void expect_same(const redisReply *a, const redisReply *b)
{
    assert(a->type == b->type);
    assert(a->integer == b->integer);
    assert(a->elements == b->elements);
    assert((a->str == NULL) == (b->str == NULL));
    assert(bytes_equal(reply_bytes(a), reply_bytes(b)));
    assert(a->str == NULL || a->str[a->len] == '\0');
    for (size_t i = 0; i < a->elements; i++) {
        expect_same(a->element[i], b->element[i]);
    }
}

/* No specification may find a key beyond the arguments, or take the command's name for one. */
static void find_keys(const struct key_spec *spec)
{
    const struct bytes argv[] = {bytes_of("command"),     bytes_of("2"), bytes_of("9"),
                                 bytes_of(spec->keyword), bytes_of("1"), bytes_of("key")};
    for (size_t argc = 1; argc <= sizeof(argv) / sizeof(argv[0]); argc++) {
        const struct key_range range = key_spec_find(spec, argv, argc);
        assert(range.first > 0);
        assert(range.end <= argc);
        assert(range.step > 0);
    }
}

static void use_table(const struct command_table *table)
{
    const struct bytes name = bytes_of(table->rows[0].name);
    assert(command_table_find(table, &name, 1) != NULL);
    for (size_t row = 0; row < table->count; row++) {
        for (size_t i = 0; i < table->rows[row].spec_count; i++) {
            find_keys(&table->rows[row].specs[i]);
        }
    }
}

/* Takes the elements of `list` as the replies of so many nodes. No node's error may get lost. */
static void merge_elements(redisReply *list, enum merge merge)
{
    redisReply *merged = NULL;
    bool has_error = false;
    while (list->elements > 0) {
        redisReply *part = list->element[--list->elements];
        has_error |= part->type == REDIS_REPLY_ERROR;
        const int result = merge_reply(merge, &merged, part);
        assert(result == TORC_OK);
        assert(has_error == (merged->type == REDIS_REPLY_ERROR));
    }
    torc_reply_free(merged);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct parsed whole = parse(data, size, size);
    struct parsed pieces = parse(data, size, 1 + data[size - 1] % 7u);
    /* A reader that has all bytes may refuse what comes behind the first reply no earlier. */
    assert((whole.reply == NULL) == (pieces.reply == NULL));
    assert(whole.refused == pieces.refused);
    if (whole.reply != NULL) {
        struct reply_action answer;
        struct command_table table;
        expect_same(whole.reply, pieces.reply);
        reply_action_read(&answer, whole.reply, "host");
        if (answer.kind == REPLY_MOVED) {
            assert(answer.slot < SLOT_COUNT);
            assert(answer.owner.host[0] != '\0');
            assert(answer.owner.port != 0);
        }
        if (command_table_read(&table, whole.reply) == TORC_OK) {
            use_table(&table);
            command_table_deinit(&table);
        }
        merge_elements(pieces.reply, (enum merge)(size % (MERGE_AND + 1)));
    }
    torc_reply_free(whole.reply);
    torc_reply_free(pieces.reply);
    return 0;
}
