#include "node/memcached/translator.h"

#include "node/memcached/binary_protocol.h"
#include "node/resp/request_text.h"

#include <assert.h>
#include <stddef.h>

#define FRAMING_MAX 128 /* of an ITEM command: its name, and the sizes of its arguments */
#define COMMAND_SIZE_MAX (FRAMING_MAX + MEMCACHED_KEY_SIZE_MAX + ITEM_OPTIONS_SIZE_MAX)
#define LINE_END BYTES_LITERAL("\r\n")

void translator_pass(struct translator *self, struct bytes bytes)
{
    const size_t fitting = bytes.size < self->room_size ? bytes.size : self->room_size;
    self->room = mempcpy(self->room, bytes.data, fitting);
    self->room_size -= fitting;
    if (TORC_UNLIKELY(fitting < bytes.size)) {
        buf_append(&self->overflow, bytes.data + fitting, bytes.size - fitting);
    }
}

void translator_skip(struct translator *self, size_t size)
{
    self->input_left = size;
    self->expecting = size > 0 ? EXPECTING_SKIPPED : EXPECTING_REQUEST;
}

/* ---- commands on items ---- */

static inline char *put_size(char *at, size_t size)
{
    *at++ = '$';
    return put_bytes(put_number(at, size), LINE_END);
}

static inline char *put_argument(char *at, struct bytes argument)
{
    return put_bytes(put_bytes(put_size(at, argument.size), argument), LINE_END);
}

static inline char *put_name(char *at, enum item_command command, unsigned argc)
{
    *at++ = '*';
    *at++ = (char)('0' + argc);
    switch (command) {
    case ITEM_COMMAND_GET: return put_bytes(at, BYTES_LITERAL("\r\n$8\r\nitem.get\r\n"));
    case ITEM_COMMAND_GETEX: return put_bytes(at, BYTES_LITERAL("\r\n$10\r\nitem.getex\r\n"));
    case ITEM_COMMAND_DEL: return put_bytes(at, BYTES_LITERAL("\r\n$8\r\nitem.del\r\n"));
    case ITEM_COMMAND_INCR: return put_bytes(at, BYTES_LITERAL("\r\n$9\r\nitem.incr\r\n"));
    case ITEM_COMMAND_SET: break;
    }
    return put_bytes(at, BYTES_LITERAL("\r\n$8\r\nitem.set\r\n"));
}

/* Where to write a command: mostly right into the room, which saves a copy. */
static inline char *begin_writing(const struct translator *self, char spare[COMMAND_SIZE_MAX])
{
    return TORC_LIKELY(self->room_size >= COMMAND_SIZE_MAX) ? self->room : spare;
}

static inline void end_writing(struct translator *self, const char *start, const char *end)
{
    const size_t size = (size_t)(end - start);
    if (TORC_LIKELY(start == self->room)) {
        self->room += size;
        self->room_size -= size;
    } else {
        translator_pass(self, (struct bytes){start, size});
    }
}

void translator_send_item(struct translator *self, const struct pending *pending,
                          enum item_command command, struct bytes key)
{
    assert(key.size <= MEMCACHED_KEY_SIZE_MAX);
    char spare[COMMAND_SIZE_MAX];
    char *start = begin_writing(self, spare);
    char *at = put_argument(put_name(start, command, self->options_size > 0 ? 3 : 2), key);
    if (self->options_size > 0) {
        at = put_argument(at, (struct bytes){self->options, self->options_size});
    }
    end_writing(self, start, at);
    pending_push(&self->pending, pending);
}

void translator_send_keys(struct translator *self, const struct bytes *keys, size_t count,
                          bool ends_get)
{
    struct pending last = {.head = self->get, .key = keys[count - 1]};
    last.head.traits |= ends_get ? 0 : TRAIT_CONTINUED;
    const bool touches = self->get.operation == OPERATION_TOUCH;
    if (count == 1) {
        translator_send_item(self, &last, touches ? ITEM_COMMAND_GETEX : ITEM_COMMAND_GET, keys[0]);
        return;
    }
    assert(!touches);
    char spare[COMMAND_SIZE_MAX];
    char *start = begin_writing(self, spare);
    *start = '*';
    end_writing(self, start,
                put_bytes(put_number(start + 1, count + 1),
                          pending_has(&last, TRAIT_TOKEN)
                              ? BYTES_LITERAL("\r\n$10\r\nitem.mgets\r\n")
                              : BYTES_LITERAL("\r\n$9\r\nitem.mget\r\n")));
    struct pending joined = last;
    joined.head.traits |= TRAIT_CONTINUED | TRAIT_JOINED;
    for (size_t i = 0; i < count; i++) {
        assert(keys[i].size <= MEMCACHED_KEY_SIZE_MAX);
        start = begin_writing(self, spare);
        end_writing(self, start, put_argument(start, keys[i]));
        joined.key = keys[i];
        pending_push(&self->pending, i + 1 < count ? &joined : &last);
    }
}

/* As in memcached, a set that is refused deletes the old value, which the client meant to
 * replace. */
static void refuse_large(struct translator *self, struct pending_head head, struct bytes key,
                         const struct item_options *options)
{
    const char *text =
        self->dialect == DIALECT_BINARY ? "Too large." : "SERVER_ERROR object too large for cache";
    head.operation = OPERATION_FIXED;
    head.status = STATUS_TOO_LARGE;
    head.traits &=
        self->dialect == DIALECT_TEXT && (head.traits & TRAIT_META) == 0 ? TRAIT_QUIET : 0;
    translator_count(self, MEMCACHED_STORE_TOO_LARGE, 1);
    if ((options->given & (ITEM_MODE | ITEM_COMPARE)) == 0) {
        self->options_size = 0;
        translator_send_item(self, &(struct pending){.head = head, .detail = bytes_of(text)},
                             ITEM_COMMAND_DEL, key);
    } else {
        translator_answer(self, head, text);
    }
}

void translator_begin_store(struct translator *self, const struct pending *pending,
                            struct bytes key, const struct item_options *options, size_t size)
{
    assert(key.size <= MEMCACHED_KEY_SIZE_MAX);
    if (TORC_UNLIKELY(size > MEMCACHED_VALUE_SIZE_MAX)) {
        refuse_large(self, pending->head, key, options);
        translator_skip(self, size + (self->dialect == DIALECT_TEXT ? LINE_END.size : 0));
        return;
    }
    char spare[COMMAND_SIZE_MAX];
    char *start = begin_writing(self, spare);
    end_writing(self, start,
                put_size(put_argument(put_name(start, ITEM_COMMAND_SET, 4), key), size));
    pending_push(&self->pending, pending);
    translator_set_options(self, options);
    self->store_entry_size = pending_size(pending);
    self->input_left = size;
    self->expecting = size > 0 ? EXPECTING_VALUE : EXPECTING_VALUE_END;
}

void translator_end_store(struct translator *self, bool is_valid)
{
    struct bytes options = {self->options, self->options_size};
    if (TORC_UNLIKELY(!is_valid)) {
        options = BYTES_LITERAL("?"); /* the node has the value already, but refuses this option */
        /* The queue is empty if the node has refused the command before its end. */
        if (buf_size(&self->pending) >= self->store_entry_size) {
            char *entry = buf_tail(&self->pending) - self->store_entry_size;
            entry[offsetof(struct stored_pending, head.traits)] |= TRAIT_BAD_CHUNK;
        }
    }
    char spare[COMMAND_SIZE_MAX];
    char *start = begin_writing(self, spare);
    end_writing(self, start, put_argument(put_bytes(start, LINE_END), options));
    self->expecting = EXPECTING_REQUEST;
}

/* ---- other commands ---- */

void translator_send(struct translator *self, const struct pending *pending, size_t argc,
                     const struct bytes *argv)
{
    struct buf text = {0};
    request_append(&text, argc, argv);
    if (text.failed) {
        self->overflow.failed = true;
    } else {
        translator_pass(self, buf_bytes(&text));
        pending_push(&self->pending, pending);
    }
    buf_deinit(&text);
}

void translator_send_flush(struct translator *self, struct pending_head head, int64_t time)
{
    char digits[NUMBER_INT64_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("item.flush"), {digits, format_int64(digits, time)}};
    head.operation = OPERATION_FLUSH;
    translator_send(self, &(struct pending){.head = head}, 2, argv);
}

void translator_send_login(struct translator *self, struct pending_head head, struct bytes user,
                           struct bytes password)
{
    const struct bytes argv[] = {BYTES_LITERAL("auth"), user, password};
    head.operation = OPERATION_LOGIN;
    self->is_logging_in = true;
    translator_send(self, &(struct pending){.head = head}, 3, argv);
}

bool translator_send_stats(struct translator *self, struct pending_head head, struct bytes group)
{
    static const char *const groups[] = {"", "settings", "items", "slabs", "sizes", "conns"};
    if (bytes_equal(group, BYTES_LITERAL("reset"))) {
        const struct bytes argv[] = {BYTES_LITERAL("config"), BYTES_LITERAL("resetstat")};
        head.operation = OPERATION_RESET;
        translator_send(self, &(struct pending){.head = head}, 2, argv);
        return true;
    }
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        if (bytes_equal(group, bytes_of(groups[i]))) {
            const struct bytes argv[] = {BYTES_LITERAL("item.stats"), bytes_of(groups[i])};
            head.operation = OPERATION_STATS;
            translator_send(self, &(struct pending){.head = head}, 2, argv);
            return true;
        }
    }
    return false;
}

bool translator_send_config(struct translator *self, struct pending_head head, struct bytes key)
{
    const struct bytes argv[] = {BYTES_LITERAL("item.cluster"), BYTES_LITERAL("tls")};
    const bool is_known = bytes_equal(key, BYTES_LITERAL("cluster"));
    head.operation = OPERATION_CLUSTER;
    if (is_known) {
        translator_send(self, &(struct pending){.head = head}, self->is_tls ? 2 : 1, argv);
    }
    return is_known;
}

static void send_fixed(struct translator *self, struct pending_head head, const char *text,
                       struct bytes command)
{
    head.operation = OPERATION_FIXED;
    translator_pass(self, command);
    pending_push(&self->pending, &(struct pending){.head = head, .detail = bytes_of(text)});
}

void translator_answer(struct translator *self, struct pending_head head, const char *text)
{
    send_fixed(self, head, text, BYTES_LITERAL("*1\r\n$9\r\nitem.noop\r\n"));
}

void translator_quit(struct translator *self, struct pending_head head, const char *text)
{
    send_fixed(self, head, text, BYTES_LITERAL("*1\r\n$4\r\nquit\r\n"));
    self->expecting = EXPECTING_NOTHING;
}

/* `input` is as invalid for the node as the client's input was for the codec. So the node ends the
 * connection in its usual way, after the earlier replies. */
static void refuse_as(struct translator *self, struct pending_head head, const char *text,
                      struct bytes input)
{
    head.traits |= TRAIT_REFUSED;
    send_fixed(self, head, text, input);
    self->expecting = EXPECTING_NOTHING;
}

void translator_refuse(struct translator *self, struct pending_head head, const char *text)
{
    refuse_as(self, head, text, BYTES_LITERAL("*?\r\n"));
}

void translator_refuse_http(struct translator *self)
{
    refuse_as(self, (struct pending_head){.traits = TRAIT_QUIET}, "",
              BYTES_LITERAL("GET / HTTP/1.1\r\n"));
}
