#include "bench/torc_bench/request.h"

#include "base/error.h"
#include "node/resp/number.h"

/* Most clients of memcached store flags and an expiry. */
#define MEMCACHED_FLAGS "16"
#define MEMCACHED_TTL "100000"
#define MEMCACHED_SET "set __key__ " MEMCACHED_FLAGS " " MEMCACHED_TTL " __value__"

int request_format_init(struct request_format *format, const struct dataset *dataset,
                        bool is_memcached)
{
    const struct request_template empty = {.dataset = dataset, .is_memcached = is_memcached};
    *format = (struct request_format){
        .dataset = dataset, .is_memcached = is_memcached, .get = empty, .set = empty};
    if (dataset->options.trace != NULL) {
        return TORC_OK;
    }
    int result = template_add(&format->get, is_memcached ? "get __key__" : "GET __key__");
    if (result == TORC_OK && dataset->options.values == NULL && dataset->options.ttl.max_s == 0) {
        result = template_add(&format->set, is_memcached ? MEMCACHED_SET : "SET __key__ __value__");
    }
    if (result != TORC_OK) {
        request_format_deinit(format);
    }
    return result;
}

void request_format_deinit(struct request_format *format)
{
    template_deinit(&format->get);
    template_deinit(&format->set);
}

static void append_ended(struct buf *buf, struct bytes text, const char *end)
{
    buf_append(buf, text.data, text.size);
    buf_append_text(buf, end);
}

/* Both protocols send a line with the size, and a line with the bytes. */
static void append_sized(struct buf *buf, struct bytes text)
{
    char size[NUMBER_INT64_SIZE];
    append_ended(buf, (struct bytes){size, format_uint64(size, text.size)}, "\r\n");
    append_ended(buf, text, "\r\n");
}

void request_append_bulk(struct buf *buf, struct bytes text)
{
    buf_append_text(buf, "$");
    append_sized(buf, text);
}

/* These two are not inlined, so that the copy of a template does not pay for their stack frames. */
__attribute__((noinline)) static void assemble_get(const struct request_format *format,
                                                   struct buf *buf, uint64_t index)
{
    char key_text[DATASET_KEY_SIZE_MAX];
    const struct bytes key = dataset_key(format->dataset, index, key_text);
    if (format->is_memcached) {
        buf_append_text(buf, "get ");
        append_ended(buf, key, "\r\n");
    } else {
        buf_append_text(buf, "*2\r\n$3\r\nGET\r\n");
        request_append_bulk(buf, key);
    }
}

__attribute__((noinline)) static void assemble_set(const struct request_format *format,
                                                   struct buf *buf, uint64_t index)
{
    char key_text[DATASET_KEY_SIZE_MAX];
    char ttl_text[NUMBER_INT64_SIZE];
    const struct bytes key = dataset_key(format->dataset, index, key_text);
    const struct bytes value = dataset_value(format->dataset, index);
    const uint64_t ttl_s = dataset_ttl_s(format->dataset, index);
    const struct bytes ttl = {ttl_text, format_uint64(ttl_text, ttl_s)};
    if (format->is_memcached) {
        buf_append_text(buf, "set ");
        append_ended(buf, key, " " MEMCACHED_FLAGS " ");
        append_ended(buf, ttl_s > 0 ? ttl : BYTES_LITERAL(MEMCACHED_TTL), " ");
        append_sized(buf, value);
        return;
    }
    buf_append_text(buf, ttl_s > 0 ? "*5\r\n$3\r\nSET\r\n" : "*3\r\n$3\r\nSET\r\n");
    request_append_bulk(buf, key);
    request_append_bulk(buf, value);
    if (ttl_s > 0) {
        request_append_bulk(buf, BYTES_LITERAL("EX"));
        request_append_bulk(buf, ttl);
    }
}

void request_append_get(const struct request_format *format, struct buf *buf, uint64_t index)
{
    if (format->get.key_count > 0) {
        template_write(&format->get, &index, buf);
    } else {
        assemble_get(format, buf, index);
    }
}

void request_append_set(const struct request_format *format, struct buf *buf, uint64_t index)
{
    if (format->set.key_count > 0) {
        template_write(&format->set, &index, buf);
    } else {
        assemble_set(format, buf, index);
    }
}

void request_append_swap(const struct request_format *format, struct buf *buf, uint64_t index,
                         struct bytes stamp)
{
    char key_text[DATASET_KEY_SIZE_MAX];
    char size[NUMBER_INT64_SIZE];
    const struct bytes key = dataset_key(format->dataset, index, key_text);
    const struct bytes rest = dataset_value_after(format->dataset, index, stamp.size);
    if (format->is_memcached) {
        request_append_get(format, buf, index);
        buf_append_text(buf, "set ");
        append_ended(buf, key, " " MEMCACHED_FLAGS " " MEMCACHED_TTL " ");
    } else {
        buf_append_text(buf, "*4\r\n$3\r\nSET\r\n");
        request_append_bulk(buf, key);
        buf_append_text(buf, "$");
    }
    append_ended(buf, (struct bytes){size, format_uint64(size, stamp.size + rest.size)}, "\r\n");
    buf_append(buf, stamp.data, stamp.size);
    append_ended(buf, rest, format->is_memcached ? "\r\n" : "\r\n$3\r\nGET\r\n");
}
