#include "client/rules/reply_action.h"

#include "base/error.h"
#include "client/rules/reply.h"

/* "<slot> <host>:<port>" */
static bool read_moved(struct reply_action *out, struct bytes text, const char *host)
{
    const char *blank = text.size == 0 ? NULL : memchr(text.data, ' ', text.size);
    if (blank == NULL || blank == text.data) {
        return false;
    }
    unsigned slot = 0;
    for (const char *c = text.data; c < blank; c++) {
        if (*c < '0' || *c > '9' || slot >= SLOT_COUNT) {
            return false;
        }
        slot = slot * 10 + (unsigned)(*c - '0');
    }
    struct bytes address = {blank + 1, text.size - (size_t)(blank - text.data) - 1};
    out->slot = (uint16_t)slot;
    return slot < SLOT_COUNT && endpoint_parse(&out->owner, address, host) == TORC_OK;
}

void reply_action_read(struct reply_action *out, const redisReply *reply, const char *host)
{
    static const struct bytes moved = BYTES_LITERAL("MOVED ");
    static const struct bytes ask = BYTES_LITERAL("ASK ");
    out->kind = REPLY_RETURN;
    if (reply->type != REDIS_REPLY_ERROR) {
        return;
    }
    struct bytes text = reply_bytes(reply);
    if (bytes_begin_with(text, moved)) {
        struct bytes rest = bytes_after(text, moved.size);
        if (read_moved(out, rest, host)) {
            out->kind = REPLY_MOVED;
        }
    } else if (bytes_begin_with(text, ask)) {
        struct bytes rest = bytes_after(text, ask.size);
        if (read_moved(out, rest, host)) {
            out->kind = REPLY_ASK;
        }
    } else if (bytes_begin_with(text, BYTES_LITERAL("TRYAGAIN")) ||
               bytes_begin_with(text, BYTES_LITERAL("CLUSTERDOWN")) ||
               bytes_begin_with(text, BYTES_LITERAL("LOADING "))) {
        out->kind = REPLY_RETRY;
    } else if (bytes_begin_with(text, BYTES_LITERAL("CROSSSLOT Keys "))) {
        out->kind = REPLY_CROSS_SLOT;
    } else if (bytes_begin_with(text, BYTES_LITERAL("UNCERTAIN the write "))) {
        /* The node has looked for the write's name: a retry would get the same answer. */
    } else if (bytes_begin_with(text, BYTES_LITERAL("UNCERTAIN"))) {
        out->kind = REPLY_MAYBE_EXECUTED;
    } else if (bytes_begin_with(text, BYTES_LITERAL("ONCEFULL ")) ||
               bytes_begin_with(text, BYTES_LITERAL("ERR TORC.ONCE: '")) ||
               bytes_begin_with(text, BYTES_LITERAL("ERR unknown command 'TORC.ONCE'"))) {
        out->kind = REPLY_ID_REFUSED;
    }
}
