/*
 * The GET and the SET of a key, as bytes. Where requests differ only in the digits of the key, they
 * are copies of a template. Others are put together piece by piece. Filled once, then shared
 * read-only by all threads.
 */
#ifndef TORC_BENCH_REQUEST_H
#define TORC_BENCH_REQUEST_H

#include "base/attributes.h"
#include "base/buf.h"
#include "bench/torc_bench/dataset.h"
#include "bench/torc_bench/template.h"

#include <stdbool.h>
#include <stdint.h>

struct request_format {
    const struct dataset *dataset;
    bool is_memcached;
    struct request_template get; /* without a key if no template fits */
    struct request_template set; /* the same */
};

/* `dataset` is borrowed until deinit. 0 or TORC_ENOMEM. */
int request_format_init(struct request_format *format, const struct dataset *dataset,
                        bool is_memcached) TORC_MUST_USE;
void request_format_deinit(struct request_format *format);

/* Append one request; memory trouble shows in buf->failed. */
void request_append_get(const struct request_format *format, struct buf *buf, uint64_t index);
void request_append_set(const struct request_format *format, struct buf *buf, uint64_t index);
/* A SET that also returns the value that it covers; for memcached, a get and a set. `stamp`
 * replaces the first bytes of the value. It sets no time to live. */
void request_append_swap(const struct request_format *format, struct buf *buf, uint64_t index,
                         struct bytes stamp);
/* Appends a bulk string of RESP. */
void request_append_bulk(struct buf *buf, struct bytes text);

#endif
