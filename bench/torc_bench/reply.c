#include "bench/torc_bench/reply.h"

#include "base/error.h"
#include "node/resp/number.h"

#include <string.h>

#define MEMCACHED_LINE_MAX 4096 /* far above a key of 250 bytes and its numbers */

static void set_error(struct reply *reply, struct bytes text)
{
    size_t kept = text.size < REPLY_ERROR_SIZE_MAX ? text.size : REPLY_ERROR_SIZE_MAX;
    reply->kind = REPLY_ERROR;
    memcpy(reply->error, text.data, kept);
    reply->error[kept] = '\0';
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

/* A reply is any number of "VALUE key flags size" with their data, and then one line. */
static int next_of_memcached(struct reply_reader *reader, const struct reply **out)
{
    const struct bytes text = buf_bytes(&reader->text);
    for (size_t at = 0; at < text.size;) {
        const char *line_end = memchr(text.data + at, '\n', text.size - at);
        if (line_end == NULL) {
            return text.size - at > MEMCACHED_LINE_MAX ? TORC_EPROTOCOL : TORC_OK;
        }
        if (text.data[at] < '0' || line_end[-1] != '\r') {
            return TORC_EPROTOCOL; /* perhaps RESP */
        }
        const struct bytes line = {text.data + at, (size_t)(line_end - 1 - (text.data + at))};
        const struct bytes first = word_at(line, 0);
        if (!bytes_equal(first, BYTES_LITERAL("VALUE"))) {
            if (memmem(first.data, first.size, "ERROR", strlen("ERROR")) != NULL) {
                set_error(&reader->reply, line);
            } else if (at == 0 && bytes_equal(first, BYTES_LITERAL("END"))) {
                reader->reply.kind = REPLY_NIL;
            }
            buf_consume(&reader->text, at + line.size + 2);
            *out = &reader->reply;
            return TORC_OK;
        }
        int64_t size = 0;
        if (!parse_int64(word_at(line, 3), &size) || size < 0 || size > INT32_MAX) {
            return TORC_EPROTOCOL;
        }
        at += line.size + 2 + (size_t)size + 2;
    }
    return TORC_OK;
}

/* ---- RESP ---- */

/* Each returns a pointer that is not NULL, which is all that the reader asks of an object. Only the
 * outermost item, the one without a parent, says something about the reply. */

static void *on_string(const redisReadTask *task, char *text, size_t size)
{
    struct reply *reply = task->privdata;
    if (task->parent != NULL) {
        return reply;
    }
    if (task->type == REDIS_REPLY_ERROR) {
        set_error(reply, (struct bytes){text, size});
        return reply;
    }
    reply->kind = REPLY_VALUE;
    reply->size = size;
    return reply;
}

/* hiredis 1.0 changed the count from int to size_t. */
#if HIREDIS_MAJOR >= 1
static void *on_array(const redisReadTask *task, size_t count)
#else
static void *on_array(const redisReadTask *task, int count)
#endif
{
    (void)count;
    return task->privdata;
}

static void *on_integer(const redisReadTask *task, long long value)
{
    (void)value;
    return task->privdata;
}

static void *on_nil(const redisReadTask *task)
{
    struct reply *reply = task->privdata;
    if (task->parent == NULL) {
        reply->kind = REPLY_NIL;
    }
    return reply;
}

static void on_free(void *object)
{
    (void)object;
}

static redisReader *create_reader(struct reply *reply)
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
        reader->privdata = reply;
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
    reader->reader = create_reader(&reader->reply);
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
    /* A reply may be begun in one call and ended in another; the fields are set only when the
     * outermost item is complete, or, for arrays, integers and the like, never. */
    reader->reply.kind = REPLY_VALUE;
    reader->reply.size = 0;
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
