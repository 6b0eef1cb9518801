#include "node/commands/held_messages.h"

#include <stdlib.h>

#define TRAILER_SIZE (sizeof(uint64_t) + 1)

void message_write(struct buf *messages, const struct message *message)
{
    write_u8(messages, (uint8_t)message->kind);
    write_bytes32(messages, message->channel);
    write_bytes32(messages, message->payload);
}

bool message_next(struct reader *messages, struct message *out)
{
    if (reader_left(messages) == 0) {
        return false;
    }
    out->kind = (enum listen_kind)read_u8(messages);
    out->source = MESSAGE_PUBLISHED;
    out->channel = read_bytes32(messages, UINT32_MAX);
    out->payload = read_bytes32(messages, UINT32_MAX);
    return !messages->failed && (out->kind == LISTEN_CHANNEL || out->kind == LISTEN_SHARD);
}

void messages_move(struct buf *messages, size_t size, struct buf *to)
{
    if (buf_size(messages) > size) {
        buf_append(to, buf_head(messages) + size, buf_size(messages) - size);
        messages_cut(messages, size);
    }
    if (messages->failed || to->failed) {
        abort();
    }
}

void messages_attach(struct buf *reply, struct bytes messages)
{
    buf_append(reply, messages.data, messages.size);
    write_u64(reply, messages.size);
    write_u8(reply, MESSAGES_END);
    if (reply->failed) {
        abort(); /* as in messages_move */
    }
}

void messages_detach(struct buf *reply, struct buf *to)
{
    if (buf_size(reply) < TRAILER_SIZE) {
        return;
    }
    const size_t end = buf_size(reply) - TRAILER_SIZE;
    struct reader trailer;
    reader_init(&trailer, (struct bytes){buf_head(reply) + end, TRAILER_SIZE});
    const uint64_t size = read_u64(&trailer);
    if (size <= end) {
        messages_cut(reply, end);
        messages_move(reply, end - size, to);
    }
}
