/*
 * The input is what a memcached client sends, in the text, meta or binary protocol. Whatever it is,
 * the node gets only well-formed commands from a short list, and each reply is translated. The
 * client gets the same bytes whether its input arrives whole or byte by byte.
 */
#include "node/commands/item/item_format.h"
#include "node/memcached/counters.h"
#include "node/memcached/memcached_codec.h"
#include "node/resp/reply.h"
#include "node/resp/request_parser.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A node that makes its replies up from the keys. */
struct fake_node {
    struct transport_codec *codec;
    struct request_parser parser;
    struct argument_list arguments;
    struct buf in, out;
    bool anonymous, is_closed;
};

static void reply_with_item(struct reply_writer *writer, uint64_t choice, bool is_counter)
{
    static const char filler[200];
    const struct item_reply item = {.status = is_counter ? choice >> 8 & 3 : 0,
                                    .state = (choice >> 10 & 15) | ITEM_HAS_DETAILS,
                                    .client_flags = (uint32_t)choice,
                                    .token = choice,
                                    .details = {UINT32_MAX, UINT32_MAX, INT64_MIN, INT64_MIN}};
    char head[ITEM_REPLY_HEAD_SIZE_MAX];
    struct buf bulk = {0};
    buf_append(&bulk, head, item_reply_encode_head(&item, head));
    is_counter ? buf_append_text(&bulk, "18446744073709551615")
               : buf_append(&bulk, filler, (choice >> 16) % sizeof(filler));
    reply_bulk(writer, buf_bytes(&bulk));
    buf_deinit(&bulk);
}

static void execute_on_item(struct reply_writer *writer, const struct bytes *argv, size_t argc)
{
    const bool is_set = bytes_equal_nocase(argv[0], "item.set");
    const bool is_counter = bytes_equal_nocase(argv[0], "item.incr");
    assert(is_set || is_counter || bytes_equal_nocase(argv[0], "item.get") ||
           bytes_equal_nocase(argv[0], "item.getex") || bytes_equal_nocase(argv[0], "item.del"));
    assert(is_set ? argc == 4 : argc == 2 || argc == 3);
    assert(argv[1].size > 0 && argv[1].size <= MEMCACHED_KEY_SIZE_MAX);
    struct item_options options;
    const bool is_valid = argc == 2 || item_options_parse(argv[argc - 1], ~0u, &options);
    assert(is_valid || (is_set && bytes_equal_nocase(argv[3], "?")));
    const uint64_t choice = XXH3_64bits(argv[1].data, argv[1].size);
    if (!is_valid || choice % 8 == 0) {
        reply_error(writer, "%s no", choice % 16 == 0 ? "OOM" : "TRYAGAIN");
    } else if (choice % 8 < 3) {
        reply_null(writer);
    } else {
        reply_with_item(writer, choice, is_counter);
    }
}

static void execute(struct fake_node *node, const struct bytes *argv, size_t argc)
{
    struct reply_writer writer = {.out = &node->out, .protocol = 2};
    if (bytes_equal_nocase(argv[0], "item.stats")) {
        buf_append_text(&node->out, "*2\r\n$3\r\npid\r\n$1\r\n1\r\n");
    } else if (bytes_equal_nocase(argv[0], "item.cluster")) {
        buf_append_text(&node->out, "*2\r\n$6\r\na||1 7\r\n$6\r\nb||2 8\r\n");
    } else if (bytes_equal_nocase(argv[0], "auth")) {
        node->anonymous = false;
        reply_ok(&writer);
    } else if (bytes_equal_nocase(argv[0], "item.mget") ||
               bytes_equal_nocase(argv[0], "item.mgets")) {
        reply_array(&writer, argc - 1);
        for (size_t i = 1; i < argc; i++) {
            execute_on_item(&writer, (struct bytes[]){BYTES_LITERAL("item.get"), argv[i]}, 2);
        }
    } else if (bytes_equal_nocase(argv[0], "item.noop") || bytes_equal_nocase(argv[0], "quit") ||
               bytes_equal_nocase(argv[0], "item.flush") ||
               (bytes_equal_nocase(argv[0], "config") &&
                bytes_equal_nocase(argv[1], "resetstat"))) {
        reply_ok(&writer);
    } else {
        execute_on_item(&writer, argv, argc);
    }
}

static void execute_input(struct fake_node *node)
{
    struct parsed_request request;
    enum request_status status = REQUEST_COMPLETE;
    while (status == REQUEST_COMPLETE) {
        node->arguments.count = 0;
        status = request_parse(&node->parser, buf_head(&node->in), buf_size(&node->in),
                               &node->arguments, &request);
        if (status == REQUEST_COMPLETE) {
            execute(node, node->arguments.items, request.count);
            buf_consume(&node->in, request.consumed);
        }
    }
    node->is_closed = status != REQUEST_MORE;
    if (node->is_closed) {
        assert(bytes_equal(buf_bytes(&node->in), BYTES_LITERAL("*?\r\n")) ||
               request.error == request_error_http);
        buf_append_text(&node->out, "-ERR Protocol error\r\n");
    }
}

/* Offers the replies in growing pieces, as a socket may cut them anywhere. */
static void translate_replies(struct fake_node *node, size_t step, struct buf *result)
{
    for (size_t offered = step; buf_size(&node->out) > 0;) {
        const size_t size = offered < buf_size(&node->out) ? offered : buf_size(&node->out);
        const ssize_t used =
            node->codec->encode(node->codec, (struct bytes){buf_head(&node->out), size});
        assert(used > 0 || (used == 0 && size < buf_size(&node->out)));
        buf_consume(&node->out, (size_t)used);
        offered = used > 0 ? step : 2 * offered;
        buf_append(result, buf_head(&node->codec->wire_out), buf_size(&node->codec->wire_out));
        buf_reset(&node->codec->wire_out, 0);
    }
}

static struct buf converse(struct bytes input, size_t step, size_t room_size, bool anonymous)
{
    _Atomic uint64_t counters[MEMCACHED_COUNTER_COUNT] = {0};
    struct fake_node node = {.anonymous = anonymous};
    struct buf result = {0};
    char *room = malloc(room_size);
    node.codec = memcached_codec_create(&node.anonymous, counters, false);
    for (size_t at = 0; at < input.size; at += step) {
        buf_append(&node.codec->wire_in, input.data + at,
                   step < input.size - at ? step : input.size - at);
        for (ssize_t size = (ssize_t)room_size; size == (ssize_t)room_size;) {
            size = node.codec->decode(node.codec, room, room_size);
            assert(size == -EAGAIN || (size > 0 && !node.is_closed));
            if (size > 0) {
                buf_append(&node.in, room, (size_t)size);
                execute_input(&node);
            }
        }
        translate_replies(&node, step, &result);
    }
    node.codec->destroy(node.codec);
    request_parser_deinit(&node.parser);
    argument_list_deinit(&node.arguments);
    buf_deinit(&node.in);
    buf_deinit(&node.out);
    free(room);
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {(const char *)data, size};
    const bool anonymous = size > 0 && data[0] == 's' && size % 2 == 0;
    struct buf whole = converse(input, size + 1, 4096, anonymous);
    struct buf in_bytes = converse(input, 1, 1 + size % 23, anonymous);
    assert(bytes_equal(buf_bytes(&whole), buf_bytes(&in_bytes)));
    buf_deinit(&whole);
    buf_deinit(&in_bytes);
    return 0;
}
