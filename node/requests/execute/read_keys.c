#include "node/requests/execute/read_keys.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/commands/command.h"
#include "node/commands/key_log.h"

bool command_hides_reads(const struct command *command)
{
    return (command->flags & (COMMAND_BATCH | COMMAND_TOGETHER)) != 0;
}

void read_keys_reset(struct read_keys *reads, bool complete)
{
    buf_reset(&reads->list, SIZE_MAX);
    reads->complete = complete;
}

void read_keys_add_command(struct read_keys *reads, const struct command *command,
                           const struct bytes *argv, size_t argc)
{
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        write_bytes32(&reads->list, argv[i]);
    }
}

void read_keys_set(struct read_keys *reads, const struct key_log *log)
{
    struct key_log_entry entry;
    read_keys_reset(reads, !log->lacks_reads);
    for (size_t at = 0; reads->complete && key_log_next(log, &at, &entry);) {
        if (entry.use == KEY_USE_READ) {
            write_bytes32(&reads->list, entry.key);
        }
    }
}

bool read_keys_next(const struct read_keys *reads, size_t *at, struct bytes *key)
{
    struct reader reader;
    if (*at == buf_size(&reads->list)) {
        return false;
    }
    reader_init(&reader,
                (struct bytes){buf_head(&reads->list) + *at, buf_size(&reads->list) - *at});
    *key = read_bytes32(&reader, SIZE_MAX);
    *at += sizeof(uint32_t) + key->size;
    return true;
}

bool read_keys_encode(const struct read_keys *reads, struct buf *reply)
{
    const size_t size = buf_size(&reads->list);
    if (!read_keys_are_known(reads) ||
        buf_size(reply) + size + sizeof(uint32_t) > BUS_FRAME_SIZE_MAX) {
        return false;
    }
    buf_append(reply, buf_head(&reads->list), size);
    write_u32(reply, (uint32_t)size);
    return true;
}

int read_keys_decode(struct buf *reply, struct read_keys *out)
{
    struct reader reader;
    if (buf_size(reply) < sizeof(uint32_t)) {
        return TORC_ECORRUPT;
    }
    const size_t end = buf_size(reply) - sizeof(uint32_t);
    reader_init(&reader, (struct bytes){buf_head(reply) + end, sizeof(uint32_t)});
    const size_t size = read_u32(&reader);
    if (size > end) {
        return TORC_ECORRUPT;
    }
    const struct bytes list = {buf_head(reply) + end - size, size};
    reader_init(&reader, list);
    while (reader_left(&reader) > 0) {
        (void)read_bytes32(&reader, SIZE_MAX);
    }
    if (reader.failed) {
        return TORC_ECORRUPT;
    }
    read_keys_reset(out, true);
    buf_append(&out->list, list.data, list.size);
    reply->end = reply->start + end - size;
    return TORC_OK;
}
