#include "node/index/entries/statistics.h"

#include "base/codec.h"
#include "base/error.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>

/* The usual parameters (Robertson, Zaragoza: The Probabilistic Relevance Framework, 2009). */
#define BM25_K1 1.2
#define BM25_B 0.75

void word_statistics_deinit(struct word_statistics *statistics)
{
    free(statistics->matching);
    *statistics = (struct word_statistics){0};
}

void word_statistics_encode(const struct word_statistics *statistics, struct buf *out)
{
    write_u64(out, statistics->documents);
    write_u64(out, statistics->length);
    write_u32(out, (uint32_t)statistics->word_count);
    for (size_t i = 0; i < statistics->word_count; i++) {
        write_u64(out, statistics->matching[i]);
    }
}

int word_statistics_add(struct word_statistics *sum, struct bytes encoded)
{
    struct reader reader;
    reader_init(&reader, encoded);
    const uint64_t documents = read_u64(&reader);
    const uint64_t length = read_u64(&reader);
    const size_t count = read_u32(&reader);
    if (reader.failed || reader_left(&reader) != count * sizeof(uint64_t) ||
        (sum->matching != NULL && sum->word_count != count)) {
        return TORC_ECORRUPT;
    }
    if (sum->matching == NULL) {
        sum->matching = calloc(count + 1, sizeof(*sum->matching));
        if (sum->matching == NULL) {
            return TORC_ENOMEM;
        }
        sum->word_count = count;
    }
    sum->documents += documents;
    sum->length += length;
    for (size_t i = 0; i < count; i++) {
        sum->matching[i] += read_u64(&reader);
    }
    return 0;
}

double word_rarity(const struct word_statistics *statistics, size_t word)
{
    assert(word < statistics->word_count);
    const double matching = (double)statistics->matching[word];
    return log(1 + (fmax((double)statistics->documents - matching, 0) + 0.5) / (matching + 0.5));
}

double word_saturation(const struct word_statistics *statistics, double frequency, uint32_t length)
{
    /* A document that was written after the counting may be the only one with words. */
    const double relative = statistics->length == 0 ? 1
                                                    : length * (double)statistics->documents /
                                                          (double)statistics->length;
    return frequency * (BM25_K1 + 1) / (frequency + BM25_K1 * (1 - BM25_B + BM25_B * relative));
}
