#include "bench/torc_bench/reply.h"

#include "base/error.h"
#include "node/resp/number.h"

#include <string.h>

#define MEMCACHED_LINE_MAX 4096 /* far above a key of 250 bytes and its numbers */

static void set_error(struct reply *reply, struct bytes text)
{
    if (reply->kind == REPLY_ERROR) {
        return;
    }
    size_t kept = text.size < REPLY_ERROR_SIZE_MAX ? text.size : REPLY_ERROR_SIZE_MAX;
    reply->kind = REPLY_ERROR;
    memcpy(reply->error, text.data, kept);
    reply->error[kept] = '\0';
}

static void begin_reply(struct reply *reply, enum reply_kind kind, size_t size)
{
    reply->kind = kind;
    reply->size = size;
}

static void show_item(struct reply_reader *reader, const struct reply_item *item)
{
    const char *failure = reader->inspect(reader->owner, item);
    if (failure != NULL) {
        set_error(&reader->reply, bytes_of(failure));
    }
}

/* ---- memcached ---- */

static struct bytes word_at(struct bytes line, unsigned index)
{
    const char *end = line.data + line.size;
    for (const char *start = line.data;; index--) {
        const char *blank = memchr(start, ' ', (size_t)(end - start));
        if (index == 0 || blank == NULL) {
            return (struct bytes){start, index > 0 ? 0 : (size_t)((blank ? blank : end) - start)};
        }
        start = blank + 1;
    }
}

/* `item` is the value before this last line, if there was one. */
static void end_of_memcached(struct reply_reader *reader, struct bytes line, struct reply_item item)
{
    const struct bytes first = word_at(line, 0);
    const bool is_end = bytes_equal(first, BYTES_LITERAL("END"));
    if (is_end && item.kind != ITEM_STRING) {
        item.kind = ITEM_NIL;
    }
    begin_reply(&reader->reply, item.kind == ITEM_NIL ? REPLY_NIL : REPLY_VALUE, item.text.size);
    if (!is_end && memmem(first.data, first.size, "ERROR", strlen("ERROR")) != NULL) {
        set_error(&reader->reply, line);
    } else if (reader->inspect != NULL) {
        item.text = item.kind == ITEM_OTHER ? line : item.text;
        show_item(reader, &item);
    }
}

/* A reply is any number of "VALUE key flags size" with their data, and then one line. */
static int next_of_memcached(struct reply_reader *reader, const struct reply **out)
{
    const struct bytes text = buf_bytes(&reader->text);
    struct reply_item item = {.kind = ITEM_OTHER};
    for (size_t at = 0; at < text.size;) {
        const char *line_end = memchr(text.data + at, '\n', text.size - at);
        if (line_end == NULL) {
            return text.size - at > MEMCACHED_LINE_MAX ? TORC_EPROTOCOL : TORC_OK;
        }
        if (text.data[at] < '0' || line_end[-1] != '\r') {
            return TORC_EPROTOCOL; /* perhaps RESP */
        }
        const struct bytes line = {text.data + at, (size_t)(line_end - 1 - (text.data + at))};
        if (!bytes_equal(word_at(line, 0), BYTES_LITERAL("VALUE"))) {
            end_of_memcached(reader, line, item);
            buf_consume(&reader->text, at + line.size + 2);
            *out = &reader->reply;
            return TORC_OK;
        }
        int64_t size = 0;
        if (!parse_int64(word_at(line, 3), &size) || size < 0 || size > INT32_MAX) {
            return TORC_EPROTOCOL;
        }
        item.kind = ITEM_STRING;
        item.text = (struct bytes){line_end + 1, (size_t)size};
        at += line.size + 2 + (size_t)size + 2;
    }
    return TORC_OK;
}

/* ---- RESP ---- */

/* Not inlined, so that a reader that inspects nothing does not pay for the item's stack frame. */
__attribute__((noinline)) static void *locate_and_show(const redisReadTask *task,
                                                       enum item_kind kind, struct bytes text)
{
    struct reply_reader *reader = task->privdata;
    struct reply_item item = {.kind = kind, .text = text};
    for (const redisReadTask *outer = task->parent; outer != NULL; outer = outer->parent) {
        item.depth++;
    }
    if (item.depth <= REPLY_ITEM_DEPTH_MAX) {
        for (size_t level = item.depth; level-- > 0; task = task->parent) {
            item.path[level] = (size_t)task->idx;
        }
        show_item(reader, &item);
    }
    return reader;
}

/* hiredis reports an array before its elements, so the item without a parent begins a reply.
 * Returns a pointer that is not NULL, which is all that hiredis asks of an object. */
static void *take_item(const redisReadTask *task, enum item_kind kind, struct bytes text)
{
    struct reply_reader *reader = task->privdata;
    if (task->parent == NULL) {
        begin_reply(&reader->reply, kind == ITEM_NIL ? REPLY_NIL : REPLY_VALUE, text.size);
    }
    return reader->inspect != NULL ? locate_and_show(task, kind, text) : reader;
}

static void *on_string(const redisReadTask *task, char *text, size_t size)
{
    struct reply_reader *reader = task->privdata;
    if (task->type != REDIS_REPLY_ERROR) {
        return take_item(task, task->type == REDIS_REPLY_STRING ? ITEM_STRING : ITEM_OTHER,
                         (struct bytes){text, size});
    }
    if (task->parent == NULL) {
        begin_reply(&reader->reply, REPLY_VALUE, 0);
    }
    set_error(&reader->reply, (struct bytes){text, size});
    return reader;
}

/* hiredis 1.0 changed the count from int to size_t. */
#if HIREDIS_MAJOR >= 1
static void *on_array(const redisReadTask *task, size_t count)
#else
static void *on_array(const redisReadTask *task, int count)
#endif
{
    (void)count;
    return take_item(task, ITEM_OTHER, (struct bytes){0});
}

static void *on_integer(const redisReadTask *task, long long value)
{
    (void)value;
    return take_item(task, ITEM_OTHER, (struct bytes){0});
}

static void *on_nil(const redisReadTask *task)
{
    return take_item(task, ITEM_NIL, (struct bytes){0});
}

static void on_free(void *object)
{
    (void)object;
}

static redisReader *create_reader(struct reply_reader *owner)
{
    static const redisReplyObjectFunctions functions = {
        .createString = on_string,
        .createArray = on_array,
        .createInteger = on_integer,
        .createNil = on_nil,
        .freeObject = on_free,
    };
    /* hiredis takes the table as not const but only reads it. */
    redisReader *reader = redisReaderCreateWithFunctions((redisReplyObjectFunctions *)&functions);
    if (reader != NULL) {
        reader->privdata = owner;
        reader->maxbuf = 0; /* keep the buffer: large values would have it freed at every read */
    }
    return reader;
}

/* ---- the reader ---- */

int reply_reader_init(struct reply_reader *reader)
{
    memset(reader, 0, sizeof(*reader));
    return reply_reader_reset(reader);
}

void reply_reader_deinit(struct reply_reader *reader)
{
    buf_deinit(&reader->text);
    if (reader->reader != NULL) {
        redisReaderFree(reader->reader);
        reader->reader = NULL;
    }
}

int reply_reader_reset(struct reply_reader *reader)
{
    reply_reader_deinit(reader);
    reader->reader = create_reader(reader);
    return reader->reader != NULL ? TORC_OK : TORC_ENOMEM;
}

int reply_reader_feed(struct reply_reader *reader, struct bytes bytes)
{
    if (reader->is_memcached) {
        buf_append(&reader->text, bytes.data, bytes.size);
        return reader->text.failed ? TORC_ENOMEM : TORC_OK;
    }
    return redisReaderFeed(reader->reader, bytes.data, bytes.size) == REDIS_OK ? TORC_OK
                                                                               : TORC_ENOMEM;
}

int reply_reader_next(struct reply_reader *reader, const struct reply **out)
{
    void *object = NULL;
    *out = NULL;
    if (reader->is_memcached) {
        return next_of_memcached(reader, out);
    }
    if (redisReaderGetReply(reader->reader, &object) != REDIS_OK) {
        return TORC_EPROTOCOL;
    }
    if (object != NULL) {
        *out = &reader->reply;
    }
    return TORC_OK;
}
