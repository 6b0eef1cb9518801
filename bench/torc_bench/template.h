/*
 * Commands with placeholders, prepared so that a request takes little more than a copy. Keys of the
 * key space have one length, so their digits are overwritten in place. If keys have their own
 * values, those are inserted. Filled once, then shared read-only by all threads.
 *
 *      SET __key__ __value__       *3 $3 SET $7 key:000 $        ...
 *                                                   ^    ^       ^
 *                                        holes: digits   size    value
 */
#ifndef TORC_BENCH_TEMPLATE_H
#define TORC_BENCH_TEMPLATE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "bench/torc_bench/dataset.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TEMPLATE_KEYS_MAX 1000 /* each worker has room for their indexes */
#define TEMPLATE_NO_KEY SIZE_MAX

struct template_word {
    size_t at; /* in the template's bytes */
    size_t size;
    size_t key; /* which of the drawn keys is the whole word, or TEMPLATE_NO_KEY */
};

/* The owner sets the first two fields, and zeroes the others. */
struct request_template {
    const struct dataset *dataset; /* borrowed until template_deinit */
    bool is_memcached;
    struct buf bytes;
    struct buf holes;
    struct buf words; /* a struct template_word for each word of all commands */
    size_t key_count; /* keys that are drawn for one request */
    bool inserts_values;
};

/* Appends a command. Blanks separate its words. In a word, __key__ stands for a key that is drawn
 * anew, __same__ for the key before it, and __value__ for the value of the last key before that
 * word. For memcached, a last word __value__ stands for the size and the data block.
 * 0, TORC_ENOMEM, TORC_ETOOBIG (more than TEMPLATE_KEYS_MAX keys), or TORC_EINVAL (no word, a quote
 * that does not end its word, or __same__ before the first __key__). */
int template_add(struct request_template *template, const char *command) TORC_MUST_USE;
void template_deinit(struct request_template *template);

/* Appends the request. `keys` has key_count indexes, and at least one. A lack of memory shows in
 * out->failed. */
void template_write(const struct request_template *template, const uint64_t *keys, struct buf *out);
/* The same for the text of one word, without the values that would be inserted. */
void template_write_word(const struct request_template *template, size_t index,
                         const uint64_t *keys, struct buf *out);

static inline size_t template_word_count(const struct request_template *template)
{
    return buf_size(&template->words) / sizeof(struct template_word);
}

static inline struct template_word template_word(const struct request_template *template,
                                                 size_t index)
{
    return ((const struct template_word *)buf_head(&template->words))[index];
}

#endif
