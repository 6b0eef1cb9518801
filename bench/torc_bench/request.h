/*
 * Requests as bytes. Keys of the key space are all of one length (prefix and zero-padded decimal
 * index), so requests are copies of a template with the digits patched in. Trace keys
 * have any length and are put together piece by piece. Filled once, then shared read-only by all
 * threads.
 */
#ifndef TORC_BENCH_REQUEST_H
#define TORC_BENCH_REQUEST_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "bench/torc_bench/values.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define REQUEST_PREFIX_SIZE_MAX 200 /* of a key; longer ones measure the network */
#define REQUEST_KEY_SIZE_MAX (REQUEST_PREFIX_SIZE_MAX + 20)

#define REQUEST_COMMANDS_MAX 64 /* of one operation */
#define REQUEST_KEYS_MAX 1000   /* placeholders for keys in one operation */

struct request_template {
    struct buf bytes; /* the whole request, with the digits of key 0 */
    struct buf holes; /* where digits stand, and of which key */
    size_t key_count; /* keys that are drawn for it */
};

struct request_format {
    char prefix[REQUEST_PREFIX_SIZE_MAX + 1];
    size_t prefix_size;
    unsigned digits; /* of every index of the key space */
    bool is_memcached;
    size_t value_size;
    struct buf value_tail;       /* "$64\r\n<value>\r\n": what follows the key in a SET */
    const struct values *values; /* that a SET takes instead; NULL = none */
    struct request_template get;
    struct request_template set;
    struct request_template commands; /* empty without any */
};

struct request_options {
    const char *prefix;  /* at most REQUEST_PREFIX_SIZE_MAX bytes */
    uint64_t key_count;  /* the largest index is one less */
    size_t value_size;   /* bytes of every value */
    uint64_t value_seed; /* the value is random letters and digits */
    /* Borrowed; NULL = none. A SET takes the value that its key chooses, __value__ the first. */
    const struct values *values;
    /* Commands that are sent together. Blanks separate their words. In a word, __key__ stands for a
     * key that is drawn anew, __same__ for the one before it, and __value__ for the value. */
    const char *const *commands;
    size_t command_count;
    /* Commands are lines of memcached's text protocol. A last word __value__ stands for the size
     * and the data block. */
    bool is_memcached;
};

/* 0, TORC_ENOMEM, TORC_ETOOBIG (the prefix, or more than REQUEST_KEYS_MAX keys), or TORC_EINVAL (a
 * command without words, a quote that does not end its word, or __same__ before the first __key__).
 */
int request_format_init(struct request_format *format,
                        const struct request_options *options) TORC_MUST_USE;
void request_format_deinit(struct request_format *format);

/* Key text of an index; returns its size. Not zero-terminated. */
size_t request_key(const struct request_format *format, uint64_t index,
                   char out[REQUEST_KEY_SIZE_MAX]);

/* Append one request; memory trouble shows in buf->failed. */
void request_append_get(const struct request_format *format, struct buf *buf, uint64_t index);
void request_append_set(const struct request_format *format, struct buf *buf, uint64_t index);
/* `indexes` has format->commands.key_count entries. */
void request_append_commands(const struct request_format *format, struct buf *buf,
                             const uint64_t *indexes);
/* GET and SET for any key; the prefix goes before it. */
void request_append_get_key(const struct request_format *format, struct buf *buf, struct bytes key);
void request_append_set_key(const struct request_format *format, struct buf *buf, struct bytes key);

#endif
