#include "bench/torc_bench/dataset.h"

#include "base/error.h"
#include "base/prng.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* Places at which a value may start. One in so many pairs of keys starts at the same. */
#define VALUE_STARTS (1u << 20)

static unsigned digits_of(uint64_t value)
{
    unsigned digits = 1;
    while (value >= 10) {
        value /= 10;
        digits++;
    }
    return digits;
}

/* NULL without memory. */
static char *create_letters(size_t size, uint64_t seed)
{
    static const char alphabet[] =
        "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_";
    static_assert(sizeof(alphabet) == 64 + 1, "six random bits choose a letter");
    struct prng prng;
    prng_init(&prng, seed);
    char *letters = malloc(size + 1); /* the size may be 0 */
    for (size_t i = 0; letters != NULL && i < size; i++) {
        letters[i] = alphabet[prng_next(&prng) >> 58];
    }
    return letters;
}

/* NULL unless there is a trace with sizes. */
static const uint32_t *traced_sizes(const struct dataset *dataset)
{
    return dataset->options.trace != NULL ? trace_value_sizes(dataset->options.trace) : NULL;
}

/* Sets the mean size, and returns the largest. */
static uint64_t measure_sizes(struct dataset *dataset)
{
    const uint32_t *sizes = traced_sizes(dataset);
    if (sizes == NULL) {
        dataset->mean_size = sizes_mean(&dataset->options.sizes);
        return dataset->options.sizes.max;
    }
    const size_t count = dataset->options.trace->count;
    uint64_t total = 0;
    uint64_t max = 0;
    assert(count > 0);
    for (size_t i = 0; i < count; i++) {
        total += sizes[i];
        max = sizes[i] > max ? sizes[i] : max;
    }
    dataset->mean_size = total / count;
    return max;
}

int dataset_init(struct dataset *dataset, const struct dataset_options *options)
{
    assert(options->prefix.size <= DATASET_PREFIX_SIZE_MAX);
    assert(options->key_count > 0);
    *dataset = (struct dataset){.options = *options, .digits = digits_of(options->key_count - 1)};
    dataset->has_own_values = options->verifies || options->sizes.min < options->sizes.max ||
                              traced_sizes(dataset) != NULL;
    if (options->values != NULL) {
        dataset->mean_size = options->values->average_size;
        return TORC_OK;
    }
    const uint64_t size_max = measure_sizes(dataset);
    if (dataset->has_own_values) {
        /* Runs with different seeds can verify each other's values. */
        dataset->letters = create_letters(VALUE_STARTS + size_max, 0);
    } else {
        dataset->letters = create_letters(size_max, options->seed);
    }
    return dataset->letters != NULL ? TORC_OK : TORC_ENOMEM;
}

void dataset_deinit(struct dataset *dataset)
{
    free(dataset->letters);
    dataset->letters = NULL;
}

struct bytes dataset_key(const struct dataset *dataset, uint64_t index,
                         char out[DATASET_KEY_SIZE_MAX])
{
    const struct bytes prefix = dataset->options.prefix;
    memcpy(out, prefix.data, prefix.size);
    if (dataset->options.trace == NULL) {
        dataset_put_digits(dataset, index, out + prefix.size);
        return (struct bytes){out, prefix.size + dataset->digits};
    }
    const struct bytes key = trace_key(dataset->options.trace, index);
    memcpy(out + prefix.size, key.data, key.size);
    return (struct bytes){out, prefix.size + key.size};
}

static uint64_t hash_of_key(const struct dataset *dataset, uint64_t index)
{
    char text[DATASET_KEY_SIZE_MAX];
    const struct bytes key = dataset_key(dataset, index, text);
    return XXH3_64bits(key.data, key.size);
}

static struct bytes value_from_file(const struct dataset_options *options, uint64_t index)
{
    if (options->trace == NULL) {
        return values_at(options->values, index);
    }
    const struct bytes key = trace_key(options->trace, index);
    return values_at(options->values, XXH3_64bits(key.data, key.size));
}

struct bytes dataset_value(const struct dataset *dataset, uint64_t index)
{
    if (dataset->options.values != NULL) {
        return value_from_file(&dataset->options, index);
    }
    if (!dataset->has_own_values) {
        return (struct bytes){dataset->letters, dataset->options.sizes.max};
    }
    const uint64_t hash = hash_of_key(dataset, index);
    const uint32_t *sizes = traced_sizes(dataset);
    const size_t size = sizes != NULL ? sizes[index] : sizes_draw(&dataset->options.sizes, hash);
    return (struct bytes){dataset->letters + hash % VALUE_STARTS, size};
}

struct bytes dataset_value_after(const struct dataset *dataset, uint64_t index, size_t size)
{
    const struct bytes value = dataset_value(dataset, index);
    const size_t skipped = size < value.size ? size : value.size;
    return bytes_after(value, skipped);
}

uint64_t dataset_ttl_s(const struct dataset *dataset, uint64_t index)
{
    const struct ttl_range ttl = dataset->options.ttl;
    if (ttl.min_s == ttl.max_s) {
        return ttl.max_s;
    }
    return ttl.min_s + hash_of_key(dataset, index) % (ttl.max_s - ttl.min_s + 1);
}
