#include "node/memcached/memcached_codec.h"

#include "base/codec.h"
#include "base/min_max.h"
#include "node/memcached/binary_protocol.h"
#include "node/memcached/text_protocol.h"

#include <errno.h>
#include <stdlib.h>

/* Output that is translated but unsent escapes the limits on a client's output, so keep it small.
 */
#define OUTPUT_SIZE_MAX ((size_t)64 * 1024)
#define PENDING_KEPT_BYTES 4096
#define NUMBER_DIGITS_MAX 20

static void note_backlog(struct translator *self)
{
    struct transport_codec *codec = &self->codec;
    codec->backlog = buf_size(&self->pending) + buf_size(&codec->wire_in);
}

/* ---- requests ---- */

/* Returns how many bytes of the input it has used. 0: it needs more input. */
static inline size_t read_input(struct translator *self, struct bytes input)
{
    size_t used = 0;
    switch (self->expecting) {
    case EXPECTING_REQUEST:
        return self->dialect == DIALECT_TEXT ? text_read_request(self, input)
                                             : binary_read_request(self, input);
    case EXPECTING_KEY: return text_read_keys(self, input);
    case EXPECTING_LINE_END: {
        const char *end = memchr(input.data, '\n', input.size);
        self->expecting = end == NULL ? EXPECTING_LINE_END : EXPECTING_REQUEST;
        return end == NULL ? input.size : (size_t)(end - input.data) + 1;
    }
    case EXPECTING_VALUE:
        used = min_u64(min_u64(input.size, self->input_left), self->room_size);
        translator_pass(self, (struct bytes){input.data, used});
        self->input_left -= used;
        self->expecting = self->input_left > 0 ? EXPECTING_VALUE : EXPECTING_VALUE_END;
        return used;
    case EXPECTING_VALUE_END:
        if (input.size < 2) {
            return 0;
        }
        translator_end_store(self, memcmp(input.data, "\r\n", 2) == 0);
        return 2;
    case EXPECTING_SKIPPED:
        used = min_u64(input.size, self->input_left);
        translator_skip(self, self->input_left - used);
        return used;
    case EXPECTING_NOTHING: break;
    }
    return input.size;
}

static void take_overflow(struct translator *self)
{
    const size_t size = min_u64(buf_size(&self->overflow), self->room_size);
    translator_pass(self, (struct bytes){buf_head(&self->overflow), size});
    buf_consume(&self->overflow, size);
    if (buf_size(&self->overflow) == 0) {
        buf_deinit(&self->overflow);
    }
}

static ssize_t decode(struct transport_codec *codec, char *plain, size_t size)
{
    struct translator *self = (struct translator *)codec;
    struct bytes input = buf_bytes(&codec->wire_in);
    self->room = plain;
    self->room_size = size;
    if (TORC_UNLIKELY(buf_size(&self->overflow) > 0) && !self->overflow.failed) {
        take_overflow(self);
    }
    if (TORC_UNLIKELY(self->dialect == DIALECT_UNKNOWN) && input.size > 0) {
        self->dialect = (uint8_t)input.data[0] == BINARY_REQUEST ? DIALECT_BINARY : DIALECT_TEXT;
    }
    for (size_t used = 1; used > 0 && input.size > 0 && self->room_size > 0;) {
        used = read_input(self, input);
        input = bytes_after(input, used);
        if (self->expecting == EXPECTING_VALUE_END && self->dialect == DIALECT_BINARY) {
            translator_end_store(self, true); /* a binary value has no line end */
        }
    }
    const size_t consumed = buf_size(&codec->wire_in) - input.size;
    translator_count(self, MEMCACHED_BYTES_READ, consumed);
    buf_consume(&codec->wire_in, consumed);
    note_backlog(self);
    if (TORC_UNLIKELY(self->pending.failed || self->overflow.failed)) {
        return -ENOMEM;
    }
    return self->room_size < size ? (ssize_t)(size - self->room_size) : -EAGAIN;
}

/* ---- replies ---- */

/* Reads a bulk string up to its value, which stays in the input. Returns as read_reply does. */
static inline ssize_t read_item(struct bytes input, struct node_reply *reply)
{
    const char *end = input.data + input.size;
    const char *at = input.data + 1;
    size_t size = 0;
    for (; at < end && *at != '\r'; at++) {
        size = size * 10 + (size_t)(*at - '0');
    }
    /* The protocols need the whole value at once only if it is a counter's. */
    const size_t needed = min_u64(size, ITEM_REPLY_HEAD_SIZE_MAX + NUMBER_DIGITS_MAX);
    if ((size_t)(end - at) < 2 + needed) {
        return 0;
    }
    if (!item_reply_decode((struct bytes){at + 2, needed}, &reply->item)) {
        return -EPROTO;
    }
    const size_t head_size = needed - reply->item.value.size;
    reply->kind = REPLY_ITEM;
    reply->value_size = size - head_size;
    return at + 2 + head_size - input.data;
}

/* Returns how many bytes it has used; 0 if the reply is cut short; or -EPROTO. */
static inline ssize_t read_reply(struct bytes input, struct node_reply *reply)
{
    const struct bytes null = BYTES_LITERAL("$-1\r\n");
    if (input.data[0] == '$') {
        if (input.size < null.size) {
            return 0;
        }
        reply->kind = REPLY_MISS;
        return input.data[1] == '-' ? (ssize_t)null.size : read_item(input, reply);
    }
    const size_t size = element_size(input);
    reply->kind = input.data[0] == '-' ? REPLY_ERROR : REPLY_OTHER;
    reply->text = reply->kind == REPLY_ERROR && size > 0 ? (struct bytes){input.data + 1, size - 3}
                                                         : (struct bytes){input.data, size};
    return (ssize_t)size;
}

static void count_store(struct translator *self, const struct node_reply *reply)
{
    translator_count(self, MEMCACHED_CMD_SET, 1);
    if (reply_is_done(reply)) {
        translator_count(self, MEMCACHED_TOTAL_ITEMS, 1);
    } else if (reply_has_code(reply, "OOM ")) {
        translator_count(self, MEMCACHED_STORE_NO_MEMORY, 1);
    }
}

static inline void count_lookup(struct translator *self, const struct node_reply *reply,
                                enum memcached_counter hits, enum memcached_counter misses)
{
    if (reply_is_done(reply)) {
        translator_count(self, hits, 1);
    } else if (reply->kind == REPLY_MISS) {
        translator_count(self, misses, 1);
    }
}

static inline void note_reply(struct translator *self, enum operation operation,
                              const struct node_reply *reply)
{
    switch (operation) {
    case OPERATION_GET: count_lookup(self, reply, MEMCACHED_GET_HITS, MEMCACHED_GET_MISSES); break;
    case OPERATION_TOUCH:
        count_lookup(self, reply, MEMCACHED_TOUCH_HITS, MEMCACHED_TOUCH_MISSES);
        break;
    case OPERATION_DELETE:
        count_lookup(self, reply, MEMCACHED_DELETE_HITS, MEMCACHED_DELETE_MISSES);
        break;
    case OPERATION_INCR:
        count_lookup(self, reply, MEMCACHED_INCR_HITS, MEMCACHED_INCR_MISSES);
        break;
    case OPERATION_DECR:
        count_lookup(self, reply, MEMCACHED_DECR_HITS, MEMCACHED_DECR_MISSES);
        break;
    case OPERATION_STORE: count_store(self, reply); break;
    case OPERATION_CAS:
        count_store(self, reply);
        count_lookup(self, reply, MEMCACHED_CAS_HITS, MEMCACHED_CAS_MISSES);
        translator_count(self, MEMCACHED_CAS_BADVAL,
                         reply->kind == REPLY_ITEM && reply->item.status == ITEM_EXISTS);
        break;
    case OPERATION_FLUSH: translator_count(self, MEMCACHED_CMD_FLUSH, 1); break;
    case OPERATION_LOGIN:
        translator_count(self, MEMCACHED_AUTH_CMDS, 1);
        translator_count(self, MEMCACHED_AUTH_ERRORS, reply->kind == REPLY_ERROR);
        self->is_logging_in = false;
        break;
    default: break;
    }
}

/* True if the next reply is the head of the array that answers a command for several keys. */
static inline bool begins_values(const struct translator *self, struct bytes input)
{
    return input.data[0] == '*' && buf_size(&self->pending) > 0 &&
           (pending_first_traits(&self->pending) & TRAIT_JOINED) != 0;
}

/* Each element of the array is then translated as a reply of its own. Returns as read_reply does.
 */
static ssize_t read_array_head(struct translator *self, struct bytes input)
{
    const char *line_end = memchr(input.data, '\n', input.size);
    if (line_end == NULL) {
        return 0;
    }
    struct bytes elements;
    self->elements_left = (size_t)element_number(input, &elements);
    return line_end + 1 - input.data;
}

/* The entry for the next reply. An error in place of an array answers all keys of its command. */
static inline struct pending take_pending(struct translator *self)
{
    struct pending pending = pending_take(&self->pending);
    if (self->elements_left > 0) {
        self->elements_left--;
        return pending;
    }
    while (TORC_UNLIKELY(pending_has(&pending, TRAIT_JOINED))) {
        pending = pending_take(&self->pending);
    }
    return pending;
}

/* Clients read the replies to a series of quiet gets only up to the first one that is no value.
 * They would take the values behind an error for the replies to their next requests. */
static bool must_hide_error(const struct pending *pending)
{
    const enum operation operation = pending->head.operation;
    return pending_has(pending, TRAIT_QUIET) &&
           (operation == OPERATION_GET || operation == OPERATION_TOUCH);
}

/* Translates the next reply up to its value. Returns as read_reply does. */
static inline ssize_t begin_reply(struct translator *self, struct bytes input)
{
    struct buf *out = &self->codec.wire_out;
    if (begins_values(self, input)) {
        return read_array_head(self, input);
    }
    struct node_reply reply;
    const ssize_t used = read_reply(input, &reply);
    if (used <= 0) {
        return used;
    }
    if (buf_room(out) < REPLY_HEAD_SIZE_MAX && buf_reserve(out, REPLY_HEAD_SIZE_MAX) != TORC_OK) {
        return -ENOMEM;
    }
    /* Before it closes a connection, the node may send an error that answers no command. */
    struct pending pending = {0};
    if (TORC_LIKELY(buf_size(&self->pending) > 0)) {
        pending = take_pending(self);
    } else if (reply.kind != REPLY_ERROR) {
        return -EPROTO;
    }
    note_reply(self, pending.head.operation, &reply);
    if (TORC_UNLIKELY(reply.kind == REPLY_ERROR) && must_hide_error(&pending)) {
        reply.kind = REPLY_MISS;
    }
    const bool is_text = self->dialect != DIALECT_BINARY;
    const bool has_value = is_text ? text_write_reply(self, &pending, &reply)
                                   : binary_write_reply(self, &pending, &reply);
    if (reply.kind == REPLY_ITEM) {
        /* In the text protocol a value ends as in RESP, with a line end. */
        self->to_pass = has_value ? reply.value_size + (is_text ? 2 : 0) : 0;
        self->to_drop = reply.value_size + 2 - self->to_pass;
        self->last_value_size = has_value ? reply.value_size : self->last_value_size;
    }
    return used;
}

/* Passes on what has come of the present reply's value. Returns how many bytes it has used. */
static inline size_t continue_reply(struct translator *self, struct bytes input)
{
    struct buf *out = &self->codec.wire_out;
    const size_t passed = min_u64(min_u64(self->to_pass, input.size), OUTPUT_SIZE_MAX);
    if (passed > 0) {
        buf_append(out, input.data, passed);
        self->to_pass -= passed;
    }
    if (self->to_pass > 0) {
        return passed;
    }
    const size_t dropped = min_u64(self->to_drop, input.size - passed);
    self->to_drop -= dropped;
    if (self->owes_end) {
        self->owes_end = false;
        write_fixed(out, "END\r\n", 5);
    }
    return passed + dropped;
}

static ssize_t encode(struct transport_codec *codec, struct bytes plain)
{
    struct translator *self = (struct translator *)codec;
    const size_t size_before = buf_size(&codec->wire_out);
    size_t done = 0;
    while (done < plain.size && buf_size(&codec->wire_out) < OUTPUT_SIZE_MAX) {
        if (self->to_pass == 0 && self->to_drop == 0) {
            const ssize_t used = begin_reply(self, bytes_after(plain, done));
            if (TORC_UNLIKELY(used < 0)) {
                return used;
            }
            if (used == 0) {
                break;
            }
            done += (size_t)used;
        }
        done += continue_reply(self, bytes_after(plain, done));
    }
    if (buf_size(&self->pending) == 0 && !self->pending.failed) {
        buf_reset(&self->pending, PENDING_KEPT_BYTES);
    }
    translator_count(self, MEMCACHED_BYTES_WRITTEN, buf_size(&codec->wire_out) - size_before);
    note_backlog(self);
    return (ssize_t)done;
}

/* ---- creating and destroying ---- */

static void destroy(struct transport_codec *codec)
{
    struct translator *self = (struct translator *)codec;
    buf_deinit(&codec->wire_in);
    buf_deinit(&codec->wire_out);
    buf_deinit(&self->pending);
    buf_deinit(&self->overflow);
    free(self);
}

struct transport_codec *memcached_codec_create(const bool *anonymous, _Atomic uint64_t *counters,
                                               bool is_tls)
{
    struct translator *self = malloc(sizeof(*self));
    if (self == NULL) {
        return NULL;
    }
    *self = (struct translator){.codec = {.decode = decode, .encode = encode, .destroy = destroy},
                                .anonymous = anonymous,
                                .counters = counters,
                                .is_tls = is_tls,
                                .last_value_size = COMMAND_REPLY_BYTES / 16};
    translator_count(self, MEMCACHED_TOTAL_CONNECTIONS, 1);
    return &self->codec;
}

void memcached_codec_set_counters(struct transport_codec *codec, _Atomic uint64_t *counters)
{
    ((struct translator *)codec)->counters = counters;
}

bool memcached_codec_has_quiet_write(const struct transport_codec *codec)
{
    struct buf rest = ((const struct translator *)codec)->pending;
    while (buf_size(&rest) > 0) {
        const struct pending pending = pending_take(&rest);
        if (pending_has(&pending, TRAIT_QUIET) && pending.head.operation != OPERATION_GET) {
            return true;
        }
    }
    return false;
}
