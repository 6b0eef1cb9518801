/* Translates the node's replies into those of the text protocol and its meta commands. */
#include "node/memcached/text_protocol.h"

#include <inttypes.h>

#define LINE_END BYTES_LITERAL("\r\n")
#define NOT_A_NUMBER "CLIENT_ERROR cannot increment or decrement non-numeric value"

static void write_line(struct buf *out, struct bytes line)
{
    buf_append(out, line.data, line.size);
    buf_append(out, "\r\n", 2);
}

/* Ends a line that was written into the room of `out`. */
static inline void commit_line(struct buf *out, char *at)
{
    buf_commit(out, (size_t)(put_bytes(at, LINE_END) - buf_tail(out)));
}

/* Clients recognize some errors by memcached's wording. */
static void write_error(struct buf *out, const struct pending *pending,
                        const struct node_reply *reply)
{
    const enum operation operation = pending->head.operation;
    const size_t code_size = reply_has_code(reply, "ERR ") ? strlen("ERR ") : 0;
    if (reply_has_code(reply, "NOAUTH ")) {
        write_line(out, BYTES_LITERAL("CLIENT_ERROR unauthenticated"));
    } else if (reply_has_code(reply, "WRONGPASS ")) {
        write_line(out, BYTES_LITERAL("CLIENT_ERROR authentication failure"));
    } else if (reply_has_code(reply, "OOM ") &&
               (operation == OPERATION_STORE || operation == OPERATION_CAS)) {
        write_line(out, BYTES_LITERAL("SERVER_ERROR out of memory storing object"));
    } else {
        buf_append_text(out, reply_has_code(reply, "NOPERM ") ? "CLIENT_ERROR " : "SERVER_ERROR ");
        write_line(out, bytes_after(reply->text, code_size));
    }
}

/* ---- meta commands ---- */

static char *put_flag(char *at, char flag)
{
    at[0] = ' ';
    at[1] = flag;
    return at + 2;
}

static char *put_ttl(char *at, int64_t ttl_s)
{
    at = put_flag(at, 't');
    return at + format_int64(at, ttl_s);
}

static char *put_item_flag(char *at, char flag, const struct pending *pending,
                           const struct node_reply *reply)
{
    const struct item_reply *item = &reply->item;
    switch (flag) {
    case 'c': return put_number(put_flag(at, 'c'), item->token);
    case 'f': return put_number(put_flag(at, 'f'), item->client_flags);
    case 'l': return put_number(put_flag(at, 'l'), item->details.idle_s);
    /* Torc does not record whether an item has been read. */
    case 'h': return put_number(put_flag(at, 'h'), (item->state & ITEM_CREATED) == 0);
    case 's':
        return put_number(put_flag(at, 's'), pending_has(pending, TRAIT_VALUE)
                                                 ? reply->value_size
                                                 : item->details.size);
    case 't': return put_ttl(at, item->details.ttl_s);
    case RETURN_TTL_BEFORE: return put_ttl(at, item->details.ttl_before_s);
    default: return at;
    }
}

static char *put_flags(char *at, struct bytes flags, const struct pending *pending,
                       const struct node_reply *reply)
{
    const enum operation operation = pending->head.operation;
    for (size_t i = 0; i < flags.size; i++) {
        const char flag = flags.data[i];
        if (flag == RETURN_OPAQUE) {
            const struct bytes opaque = {flags.data + i + 2, (size_t)flags.data[i + 1]};
            at = put_bytes(put_flag(at, 'O'), opaque);
            i += 1 + opaque.size;
        } else if (flag == 'k' || flag == RETURN_BASE64_KEY) {
            at = put_bytes(put_flag(at, 'k'), pending->key);
            at = flag == 'k' ? at : put_flag(at, 'b');
        } else if (reply_is_done(reply)) {
            at = put_item_flag(at, flag, pending, reply);
        } else if (flag == 'c' && (operation == OPERATION_STORE || operation == OPERATION_CAS)) {
            at = put_number(put_flag(at, 'c'), 0);
        }
    }
    return at;
}

static char *put_state(char *at, unsigned state)
{
    at = (state & ITEM_WON_BY_OTHER) != 0 ? put_flag(at, 'Z') : at;
    at = (state & ITEM_STALE) != 0 ? put_flag(at, 'X') : at;
    return (state & ITEM_WON) != 0 ? put_flag(at, 'W') : at;
}

static const char *meta_code(const struct node_reply *reply, bool is_get)
{
    if (reply->kind == REPLY_MISS) {
        return is_get ? "EN" : "NF";
    }
    return reply->item.status == ITEM_DONE ? "HD" : reply->item.status == ITEM_EXISTS ? "EX" : "NS";
}

static bool write_meta(struct buf *out, const struct pending *pending,
                       const struct node_reply *reply)
{
    const enum operation operation = pending->head.operation;
    const bool is_get = operation == OPERATION_GET || operation == OPERATION_TOUCH;
    const bool is_done = reply_is_done(reply);
    if (reply->kind == REPLY_ITEM && reply->item.status == ITEM_NOT_NUMBER) {
        write_line(out, BYTES_LITERAL(NOT_A_NUMBER));
        return false;
    }
    const bool has_made_counter = is_done && (reply->item.state & ITEM_CREATED) != 0 &&
                                  (operation == OPERATION_INCR || operation == OPERATION_DECR);
    if (pending_has(pending, TRAIT_QUIET) && (is_get ? !is_done : is_done && !has_made_counter)) {
        return false;
    }
    bool has_value = is_done && pending_has(pending, TRAIT_VALUE);
    struct bytes flags = pending->detail;
    if (flags.size > 0 && flags.data[0] == RETURN_UNLESS) {
        has_value = has_value && memcmp(flags.data + 1, &reply->item.token, sizeof(uint64_t)) != 0;
        flags = bytes_after(flags, 1 + sizeof(uint64_t));
    }
    char *at = buf_tail(out);
    at = has_value ? put_number(put_bytes(at, BYTES_LITERAL("VA ")), reply->value_size)
                   : put_bytes(at, (struct bytes){meta_code(reply, is_get), 2});
    at = put_flags(at, flags, pending, reply);
    commit_line(out, is_get && is_done ? put_state(at, reply->item.state) : at);
    return has_value;
}

static void write_debug(struct buf *out, const struct pending *pending,
                        const struct node_reply *reply)
{
    const struct item_details *details = &reply->item.details;
    if (reply->kind != REPLY_ITEM) {
        write_line(out, BYTES_LITERAL("EN"));
        return;
    }
    buf_append_text(out, "ME ");
    buf_append(out, pending->key.data, pending->key.size);
    buf_append_format(out, " exp=%" PRId64 " la=%u cas=%" PRIu64 " fetch=yes cls=1 size=%u\r\n",
                      details->ttl_s, details->idle_s, reply->item.token, details->size);
}

/* ---- classic commands ---- */

static bool write_value(struct translator *self, const struct pending *pending,
                        const struct node_reply *reply)
{
    struct buf *out = &self->codec.wire_out;
    self->owes_end = !pending_has(pending, TRAIT_CONTINUED);
    if (reply->kind != REPLY_ITEM) {
        return false;
    }
    char *at = put_bytes(put_bytes(buf_tail(out), BYTES_LITERAL("VALUE ")), pending->key);
    *at++ = ' ';
    at = put_number(at, reply->item.client_flags);
    *at++ = ' ';
    at = put_number(at, reply->value_size);
    if (pending_has(pending, TRAIT_TOKEN)) {
        *at++ = ' ';
        at = put_number(at, reply->item.token);
    }
    commit_line(out, at);
    return true;
}

static void write_stats(struct buf *out, const struct node_reply *reply)
{
    struct bytes elements;
    for (int64_t left = element_number(reply->text, &elements); left >= 2; left -= 2) {
        const struct bytes name = reply_take_bulk(&elements);
        buf_append_format(out, "STAT %.*s ", (int)name.size, name.data);
        write_line(out, reply_take_bulk(&elements));
    }
    write_line(out, BYTES_LITERAL("END"));
}

static void write_cluster(struct buf *out, const struct node_reply *reply)
{
    struct buf value = {0};
    reply_describe_cluster(reply, &value);
    if (value.failed) {
        write_line(out, BYTES_LITERAL("SERVER_ERROR out of memory"));
    } else {
        buf_append_format(out, "CONFIG cluster 0 %zu\r\n", buf_size(&value));
        write_line(out, buf_bytes(&value));
        write_line(out, BYTES_LITERAL("END"));
    }
    buf_deinit(&value);
}

/* The reply of a command that is answered with one line. */
static struct bytes line_of(const struct pending *pending, const struct node_reply *reply)
{
    switch ((enum operation)pending->head.operation) {
    case OPERATION_FIXED: return pending->detail;
    case OPERATION_FLUSH: return BYTES_LITERAL("OK");
    case OPERATION_RESET: return BYTES_LITERAL("RESET");
    case OPERATION_LOGIN: return BYTES_LITERAL("STORED");
    default: break;
    }
    if (reply->kind != REPLY_ITEM) {
        return BYTES_LITERAL("NOT_FOUND");
    }
    switch (reply->item.status) {
    case ITEM_NOT_STORED: return BYTES_LITERAL("NOT_STORED");
    case ITEM_EXISTS: return BYTES_LITERAL("EXISTS");
    case ITEM_NOT_NUMBER: return BYTES_LITERAL(NOT_A_NUMBER);
    case ITEM_DONE: break;
    }
    switch ((enum operation)pending->head.operation) {
    case OPERATION_TOUCH: return BYTES_LITERAL("TOUCHED");
    case OPERATION_DELETE: return BYTES_LITERAL("DELETED");
    case OPERATION_INCR:
    case OPERATION_DECR: return reply->item.value;
    default: return BYTES_LITERAL("STORED");
    }
}

bool text_write_reply(struct translator *self, const struct pending *pending,
                      const struct node_reply *reply)
{
    struct buf *out = &self->codec.wire_out;
    const bool is_meta = pending_has(pending, TRAIT_META);
    if (TORC_UNLIKELY(self->get_has_failed)) {
        self->get_has_failed = pending_has(pending, TRAIT_CONTINUED);
    } else if (pending_has(pending, TRAIT_QUIET) && !is_meta) {
        /* As in memcached, noreply hides errors too: the client would take them for the reply to
         * its next command. */
    } else if (TORC_UNLIKELY(pending_has(pending, TRAIT_BAD_CHUNK))) {
        write_line(out, BYTES_LITERAL("CLIENT_ERROR bad data chunk"));
    } else if (TORC_UNLIKELY(reply->kind == REPLY_ERROR) && !pending_has(pending, TRAIT_REFUSED)) {
        write_error(out, pending, reply); /* it ends a get, in place of END */
        self->get_has_failed = pending_has(pending, TRAIT_CONTINUED);
    } else if (is_meta) {
        return write_meta(out, pending, reply);
    } else if (pending_has(pending, TRAIT_VALUE)) {
        return write_value(self, pending, reply);
    } else if (pending->head.operation == OPERATION_STATS) {
        write_stats(out, reply);
    } else if (pending->head.operation == OPERATION_CLUSTER) {
        write_cluster(out, reply);
    } else if (pending->head.operation == OPERATION_DEBUG) {
        write_debug(out, pending, reply);
    } else {
        write_line(out, line_of(pending, reply));
    }
    return false;
}
