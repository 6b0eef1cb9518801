/* Translates the node's replies into those of the binary protocol. */
#include "node/memcached/binary_protocol.h"

#include <endian.h>

struct response {
    enum binary_status status;
    uint64_t token;
    struct bytes extras, key, value;
    size_t value_to_follow; /* bytes that the codec passes on behind the response */
};

static void append(struct buf *out, struct bytes bytes)
{
    if (bytes.size > 0) {
        buf_append(out, bytes.data, bytes.size);
    }
}

static void write_response(struct buf *out, const struct pending *pending,
                           const struct response *response)
{
    const size_t body_size = response->extras.size + response->key.size + response->value.size +
                             response->value_to_follow;
    const struct binary_header header = {.magic = BINARY_RESPONSE,
                                         .opcode = pending->head.opcode,
                                         .key_size = htobe16((uint16_t)response->key.size),
                                         .extras_size = (uint8_t)response->extras.size,
                                         .status = htobe16((uint16_t)response->status),
                                         .body_size = htobe32((uint32_t)body_size),
                                         .opaque = pending->head.opaque,
                                         .token = htobe64(response->token)};
    buf_append(out, &header, sizeof(header));
    append(out, response->extras);
    append(out, response->key);
    append(out, response->value);
}

static struct response failure(enum binary_status status, const char *text)
{
    return (struct response){.status = status, .value = bytes_of(text)};
}

static struct response from_error(const struct node_reply *reply)
{
    if (reply_has_code(reply, "NOAUTH ") || reply_has_code(reply, "WRONGPASS ")) {
        return failure(STATUS_AUTH_ERROR, BINARY_AUTH_ERROR);
    }
    const bool is_denied = reply_has_code(reply, "NOPERM ") || reply_has_code(reply, "DENIED ");
    return (struct response){.status = is_denied                       ? STATUS_AUTH_ERROR
                                       : reply_has_code(reply, "OOM ") ? STATUS_NO_MEMORY
                                       : reply_has_code(reply, "ERR ") ? STATUS_INTERNAL_ERROR
                                                                       : STATUS_TEMPORARY_FAILURE,
                             .value = reply->text};
}

/* For a command on an item that was not done. */
static struct response from_refusal(const struct pending *pending, const struct node_reply *reply)
{
    const uint8_t opcode = pending->head.opcode;
    if (reply->kind != REPLY_ITEM && pending->key.size > 0) {
        return (struct response){.status = STATUS_NOT_FOUND, .key = pending->key};
    }
    if (reply->kind != REPLY_ITEM) {
        return failure(STATUS_NOT_FOUND, "Not found");
    }
    if (reply->item.status == ITEM_NOT_NUMBER) {
        return failure(STATUS_NOT_NUMBER, "Non-numeric server-side value for incr or decr");
    }
    if (reply->item.status == ITEM_EXISTS || opcode == OPCODE_ADD || opcode == OPCODE_ADDQ) {
        return failure(STATUS_EXISTS, "Data exists for key.");
    }
    return opcode == OPCODE_REPLACE || opcode == OPCODE_REPLACEQ
               ? failure(STATUS_NOT_FOUND, "Not found")
               : failure(STATUS_NOT_STORED, "Not stored.");
}

static bool write_item(struct buf *out, const struct pending *pending,
                       const struct node_reply *reply)
{
    const enum operation operation = pending->head.operation;
    const bool is_get = operation == OPERATION_GET || operation == OPERATION_TOUCH;
    const bool is_done = reply_is_done(reply);
    if (pending_has(pending, TRAIT_QUIET) && is_get != is_done) {
        return false;
    }
    if (!is_done) {
        const struct response response = from_refusal(pending, reply);
        write_response(out, pending, &response);
        return false;
    }
    struct response response = {.token = operation == OPERATION_DELETE ? 0 : reply->item.token};
    const uint32_t flags = htobe32(reply->item.client_flags);
    uint64_t number = 0;
    if (is_get) {
        response.extras = (struct bytes){(const char *)&flags, sizeof(flags)};
        response.key = pending->key;
        response.value_to_follow = pending_has(pending, TRAIT_VALUE) ? reply->value_size : 0;
    } else if ((operation == OPERATION_INCR || operation == OPERATION_DECR) &&
               parse_uint64(reply->item.value, &number)) {
        number = htobe64(number);
        response.value = (struct bytes){(const char *)&number, sizeof(number)};
    }
    write_response(out, pending, &response);
    return pending_has(pending, TRAIT_VALUE);
}

static void write_stats(struct buf *out, const struct pending *pending,
                        const struct node_reply *reply)
{
    struct bytes elements;
    for (int64_t left = element_number(reply->text, &elements); left >= 2; left -= 2) {
        struct response response = {.key = reply_take_bulk(&elements)};
        response.value = reply_take_bulk(&elements);
        write_response(out, pending, &response);
    }
}

/* As the response to a get, with the flags 0. */
static void write_cluster(struct buf *out, const struct pending *pending,
                          const struct node_reply *reply)
{
    struct buf value = {0};
    reply_describe_cluster(reply, &value);
    const struct response response =
        value.failed
            ? failure(STATUS_NO_MEMORY, "Out of memory")
            : (struct response){.extras = BYTES_LITERAL("\0\0\0\0"), .value = buf_bytes(&value)};
    write_response(out, pending, &response);
    buf_deinit(&value);
}

bool binary_write_reply(struct translator *self, const struct pending *pending,
                        const struct node_reply *reply)
{
    struct buf *out = &self->codec.wire_out;
    struct response response = {.status = pending->head.status, .value = pending->detail};
    if (TORC_UNLIKELY(reply->kind == REPLY_ERROR) && !pending_has(pending, TRAIT_REFUSED)) {
        response = from_error(reply);
        write_response(out, pending, &response);
        return false;
    }
    switch ((enum operation)pending->head.operation) {
    case OPERATION_FIXED:
    case OPERATION_FLUSH:
    case OPERATION_RESET: break;
    case OPERATION_STATS: write_stats(out, pending, reply); break; /* an empty response ends them */
    case OPERATION_CLUSTER: write_cluster(out, pending, reply); return false;
    case OPERATION_LOGIN: response.value = BYTES_LITERAL("Authenticated"); break;
    default: return write_item(out, pending, reply);
    }
    if (!pending_has(pending, TRAIT_QUIET)) {
        write_response(out, pending, &response);
    }
    return false;
}
