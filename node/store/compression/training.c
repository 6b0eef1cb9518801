#include "node/store/compression/training.h"

#include <stdlib.h>
#include <zdict.h>

/* The samples are used in three parts: the content, the statistics of the entropy coder, and the
 * measurement. Each part has at least two samples. */
#define SAMPLES_SIZE ((size_t)3 * DICTIONARY_SIZE)
#define SAMPLE_SIZE_MAX (DICTIONARY_SIZE / 2)
#define TABLES_SIZE_MAX 1024 /* what Zstandard puts before the content */

bool samples_add(struct samples *samples, struct bytes value)
{
    const size_t size = value.size < SAMPLE_SIZE_MAX ? value.size : SAMPLE_SIZE_MAX;
    buf_append(&samples->bytes, value.data, size);
    buf_append(&samples->sizes, &size, sizeof(size));
    return buf_size(&samples->bytes) >= SAMPLES_SIZE || samples->bytes.failed;
}

void samples_deinit(struct samples *samples)
{
    buf_deinit(&samples->bytes);
    buf_deinit(&samples->sizes);
}

/* Consecutive samples. */
struct part {
    const char *data;
    const size_t *sizes;
    size_t count, size;
};

/* Splits samples of at most `size` bytes off the front. */
static struct part take_part(struct part *rest, size_t size)
{
    struct part part = {rest->data, rest->sizes, 0, 0};
    while (part.count < rest->count && part.size + part.sizes[part.count] <= size) {
        part.size += part.sizes[part.count++];
    }
    *rest = (struct part){rest->data + part.size, rest->sizes + part.count,
                          rest->count - part.count, rest->size - part.size};
    return part;
}

static struct dictionary *build(struct part content, struct part statistics)
{
    const size_t capacity = DICTIONARY_SIZE + TABLES_SIZE_MAX;
    char *built = malloc(capacity);
    if (built == NULL) {
        return NULL;
    }
    const size_t size = ZDICT_finalizeDictionary(
        built, capacity, content.data, content.size, statistics.data, statistics.sizes,
        (unsigned)statistics.count, (ZDICT_params_t){.compressionLevel = 1});
    struct dictionary *dictionary =
        ZDICT_isError(size) ? NULL : dictionary_create((struct bytes){built, size});
    free(built);
    return dictionary;
}

static unsigned measure(const struct dictionary *dictionary, struct encoder *encoder,
                        struct part part)
{
    if (dictionary == NULL || part.size == 0) {
        return 1000;
    }
    size_t stored = 0;
    const char *data = part.data;
    for (size_t i = 0; i < part.count; data += part.sizes[i++]) {
        const struct bytes plain = {data, part.sizes[i]};
        const size_t size = dictionary_compress(dictionary, encoder, plain).size;
        stored += compression_pays(plain.size, size) ? size : plain.size;
    }
    return (unsigned)(stored * 1000 / part.size);
}

struct trained dictionary_train(const struct samples *samples, const struct dictionary *former)
{
    struct encoder *encoder =
        samples->bytes.failed || samples->sizes.failed ? NULL : encoder_create();
    if (encoder == NULL) {
        return (struct trained){NULL, 1000, 0}; /* so that the former dictionary stays */
    }
    struct part rest = {buf_head(&samples->bytes), (const size_t *)buf_head(&samples->sizes),
                        buf_size(&samples->sizes) / sizeof(size_t), buf_size(&samples->bytes)};
    const struct part content = take_part(&rest, DICTIONARY_SIZE);
    const struct part statistics = take_part(&rest, DICTIONARY_SIZE);
    struct trained trained = {.dictionary = build(content, statistics)};
    trained.permille = measure(trained.dictionary, encoder, rest);
    trained.former_permille = measure(former, encoder, rest);
    encoder_destroy(encoder);
    return trained;
}
