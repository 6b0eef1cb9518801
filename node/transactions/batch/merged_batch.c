#include "node/transactions/batch/merged_batch.h"

#include "node/commands/command.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/resp/reply.h"
#include "node/transactions/batch/batch.h"

#include <assert.h>

const char *merged_name(unsigned flags)
{
    return (flags & COMMAND_WRITE) != 0 ? "torc.merged.write" : "torc.merged.read";
}

static void append_arguments(struct buf *out, const struct bytes *argv, size_t argc)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    for (size_t i = 0; i < argc; i++) {
        reply_bulk(&writer, argv[i]);
    }
}

static void append_number(struct buf *out, uint64_t number)
{
    char text[NUMBER_INT64_SIZE];
    append_arguments(out, &(struct bytes){text, format_uint64(text, number)}, 1);
}

static void move_buffer(struct buf *out, struct buf *from)
{
    buf_append(out, buf_head(from), buf_size(from));
    out->failed = out->failed || from->failed;
    buf_deinit(from);
}

void merged_writer_add(struct merged_writer *writer, unsigned flags, const struct bytes *argv,
                       size_t argc)
{
    struct batch_reader reader;
    batch_reader_init(&reader, argv, argc);
    assert(!reader.failed);
    assert(reader.watches == 0);
    const size_t key_count = batch_key_count(&reader);
    append_arguments(&writer->keys, argv + BATCH_KEYS_AT, key_count);
    append_arguments(&writer->commands, argv + reader.at, argc - reader.at);
    writer->key_count += key_count;
    writer->command_argc += argc - reader.at;
    writer->flags |= flags;
}

void merged_writer_add_command(struct merged_writer *writer, const struct command *command,
                               const struct bytes *argv, size_t argc)
{
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        append_arguments(&writer->keys, &argv[i], 1);
        writer->key_count++;
    }
    append_number(&writer->commands, argc);
    append_arguments(&writer->commands, argv, argc);
    writer->command_argc += 1 + argc;
    writer->flags |= command->flags;
}

void merged_writer_finish(struct merged_writer *writer, struct bytes home_key,
                          struct merged_terms terms, struct buf *out)
{
    struct reply_writer text = {.out = out, .protocol = 2};
    reply_array(&text,
                MERGED_BATCH_AT + BATCH_HEAD_ARGC + writer->key_count + writer->command_argc);
    reply_bulk_text(&text, merged_name(writer->flags));
    reply_bulk(&text, home_key);
    append_number(out, terms.member_count);
    append_number(out, terms.patience_ms);
    reply_bulk_text(&text, batch_name(writer->flags, true));
    append_number(out, writer->key_count);
    move_buffer(out, &writer->keys);
    append_number(out, 0);
    move_buffer(out, &writer->commands);
}

bool merged_terms_read(const struct bytes *argv, struct merged_terms *out)
{
    return parse_uint64(argv[2], &out->member_count) && out->member_count > 0 &&
           parse_uint64(argv[3], &out->patience_ms) && out->patience_ms <= UINT32_MAX;
}

void merged_reply_cut(struct bytes *replies, size_t command_count, struct buf *out)
{
    size_t size = 0;
    for (size_t i = 0; i < command_count; i++) {
        size += element_size(bytes_after(*replies, size));
    }
    reply_array(&(struct reply_writer){.out = out, .protocol = 2}, command_count);
    buf_append(out, replies->data, size);
    *replies = bytes_after(*replies, size);
}
