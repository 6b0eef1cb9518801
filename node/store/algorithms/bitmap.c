#include "node/store/algorithms/bitmap.h"

#include "base/min_max.h"

#ifdef TARGET_AVX2
#include <immintrin.h>
#endif

#define BLOCK_SIZE 4096 /* intermediate results of this size stay in the first-level cache */

static uint64_t load_word(const char *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    return word;
}

/* How many of the range's bits lie in its first byte. */
static unsigned bits_in_first_byte(struct bit_range range)
{
    const uint64_t left = 8 - range.first % 8;
    return (unsigned)(range.end - range.first < left ? range.end - range.first : left);
}

uint64_t bitmap_read(struct bytes map, struct bit_range range)
{
    uint64_t value = 0;
    while (range.first < range.end) {
        const unsigned count = bits_in_first_byte(range);
        const unsigned byte = range.first / 8 < map.size ? (uint8_t)map.data[range.first / 8] : 0;
        value = value << count | (byte >> (8 - range.first % 8 - count) & ((1u << count) - 1));
        range.first += count;
    }
    return value;
}

void bitmap_write(char *map, struct bit_range range, uint64_t value)
{
    while (range.first < range.end) {
        const unsigned count = bits_in_first_byte(range);
        const uint64_t shift = 8 - range.first % 8 - count;
        const uint64_t mask = ((UINT64_C(1) << count) - 1) << shift;
        char *byte = map + range.first / 8;
        range.first += count;
        *byte =
            (char)(((uint8_t)*byte & ~mask) | (value >> (range.end - range.first) << shift & mask));
    }
}

/* ---- counting ---- */

static inline __attribute__((always_inline)) uint64_t count_portable(const char *at, size_t size)
{
    uint64_t count = 0;
    for (; size >= 8; at += 8, size -= 8) {
        count += (uint64_t)__builtin_popcountll(load_word(at));
    }
    for (; size > 0; at++, size--) {
        count += (uint64_t)__builtin_popcount((uint8_t)*at);
    }
    return count;
}

#ifdef TARGET_AVX2
/* Source of the functions for AVX2: Mula, Kurz, Lemire, "Faster Population Counts Using AVX2
 * Instructions". This one counts the ones of each word, by looking up each half of a byte. */
TARGET_AVX2 static inline __m256i count_words(__m256i bytes)
{
    const __m256i table =
        _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4));
    const __m256i half = _mm256_set1_epi8(0x0f);
    const __m256i low = _mm256_shuffle_epi8(table, bytes & half);
    const __m256i high = _mm256_shuffle_epi8(table, _mm256_srli_epi16(bytes, 4) & half);
    return _mm256_sad_epu8(_mm256_add_epi8(low, high), _mm256_setzero_si256());
}

/* Adds `a` and `b` to *sum, each bit by itself. Returns the carries. */
TARGET_AVX2 static inline __m256i add_bits(__m256i *sum, __m256i a, __m256i b)
{
    const __m256i one = a ^ b;
    const __m256i carries = (a & b) | (*sum & one);
    *sum ^= one;
    return carries;
}

/* Adds four vectors to the two lowest binary digits. Returns the carries, which count four each. */
TARGET_AVX2 static inline __m256i add_four(__m256i *ones, __m256i *twos, const char *at)
{
    const __m256i_u *from = (const void *)at;
    const __m256i first = add_bits(ones, from[0], from[1]);
    const __m256i second = add_bits(ones, from[2], from[3]);
    return add_bits(twos, first, second);
}

/* Harley and Seal's method: only the carries of eight vectors have to be counted. */
TARGET_AVX2 static uint64_t count_avx2(const char *at, size_t size)
{
    const size_t round = 8 * sizeof(__m256i);
    /* A load that straddles two cache lines counts twice. */
    const size_t head = min_u64(-(uintptr_t)at % sizeof(__m256i), size);
    const uint64_t of_head = count_portable(at, head);
    __m256i ones = {0}, twos = {0}, fours = {0}, eights = {0};
    for (at += head, size -= head; size >= round; at += round, size -= round) {
        const __m256i first = add_four(&ones, &twos, at);
        const __m256i second = add_four(&ones, &twos, at + round / 2);
        eights += count_words(add_bits(&fours, first, second));
    }
    const __m256i total =
        (eights << 3) + (count_words(fours) << 2) + (count_words(twos) << 1) + count_words(ones);
    return of_head + (uint64_t)(total[0] + total[1] + total[2] + total[3]) +
           count_portable(at, size);
}
#endif

static uint64_t count_bytes(enum vector_path path, const char *at, size_t size)
{
    switch (path) {
#ifdef TARGET_AVX2
    case VECTOR_AVX512:
    case VECTOR_AVX2: return count_avx2(at, size);
#endif
    default: return count_portable(at, size);
    }
}

/* Counts the ones before a position, within its byte. */
static uint64_t count_leading(struct bytes map, uint64_t position)
{
    return (uint64_t)__builtin_popcountll(
        bitmap_read(map, (struct bit_range){position / 8 * 8, position}));
}

uint64_t bitmap_count(enum vector_path path, struct bytes map, struct bit_range range)
{
    return count_bytes(path, map.data + range.first / 8, range.end / 8 - range.first / 8) +
           count_leading(map, range.end) - count_leading(map, range.first);
}

/* How many of `size` bytes lie in words at the start that equal `word`. */
static size_t skip_equal(const char *at, size_t size, uint64_t word)
{
    const size_t stride = 512;
    size_t done = 0;
    while (done + 8 <= size && load_word(at + done) == word) {
        done += 8;
        /* After a stride of such words, libc's vector code compares the next ones with those. */
        while (done % stride == 0 && done + stride <= size && memcmp(at + done, at, stride) == 0) {
            done += stride;
        }
    }
    return done;
}

uint64_t bitmap_find(struct bytes map, struct bit_range range, bool bit)
{
    const uint64_t other = bit ? 0 : UINT64_MAX;
    while (range.first < range.end) {
        const unsigned found =
            (uint8_t)((uint8_t)map.data[range.first / 8] ^ other) & 0xffu >> range.first % 8;
        range.first -= range.first % 8;
        if (found != 0) {
            range.first += (uint64_t)__builtin_clz(found << 24);
            break;
        }
        range.first += 8;
        range.first +=
            range.first < range.end
                ? 8 * skip_equal(map.data + range.first / 8, (range.end - range.first) / 8, other)
                : 0;
    }
    return range.first < range.end ? range.first : range.end;
}

/* ---- combining ---- */

/* Every BITOP operation is composed of these five. */
#define APPLY(operation, a, b)                                                                     \
    ((operation) == BIT_AND    ? (a) & (b)                                                         \
     : (operation) == BIT_OR   ? (a) | (b)                                                         \
     : (operation) == BIT_DIFF ? (a) & ~(b)                                                        \
     : (operation) == BIT_XOR  ? (a) ^ (b)                                                         \
                               : (a) ^ ~0)

/* The compiler maps this type to the baseline of the architecture: SSE2, NEON, or two words. */
typedef int64_t word_pair __attribute__((vector_size(16)));

static void apply_portable(enum bit_operation operation, const char *a, const char *b, char *out,
                           size_t size)
{
    size_t i = 0;
    for (; i + sizeof(word_pair) <= size; i += sizeof(word_pair)) {
        word_pair x, y;
        memcpy(&x, a + i, sizeof(x));
        memcpy(&y, b + i, sizeof(y));
        x = APPLY(operation, x, y);
        memcpy(out + i, &x, sizeof(x));
    }
    for (; i < size; i++) {
        out[i] = (char)APPLY(operation, a[i], b[i]);
    }
}

#ifdef TARGET_AVX2
TARGET_AVX2 static inline __attribute__((always_inline)) void
apply_vectors(enum bit_operation operation, const char *a, const char *b, char *out, size_t size)
{
    size_t i = 0;
#pragma GCC unroll 4
    for (; i + sizeof(__m256i) <= size; i += sizeof(__m256i)) {
        const __m256i x = _mm256_loadu_si256((const void *)(a + i));
        const __m256i y = _mm256_loadu_si256((const void *)(b + i));
        _mm256_storeu_si256((void *)(out + i), APPLY(operation, x, y));
    }
    _mm256_zeroupper(); /* SSE code is slow while the upper halves are in use */
    apply_portable(operation, a + i, b + i, out + i, size - i);
}

/* Each operation gets a loop of its own, without branches. */
TARGET_AVX2 static void apply_avx2(enum bit_operation operation, const char *a, const char *b,
                                   char *out, size_t size)
{
    switch (operation) {
    case BIT_AND: apply_vectors(BIT_AND, a, b, out, size); break;
    case BIT_OR: apply_vectors(BIT_OR, a, b, out, size); break;
    case BIT_XOR: apply_vectors(BIT_XOR, a, b, out, size); break;
    case BIT_DIFF: apply_vectors(BIT_DIFF, a, b, out, size); break;
    default: apply_vectors(BIT_NOT, a, b, out, size); break;
    }
}
#endif

static void apply(enum vector_path path, enum bit_operation operation, const char *a, const char *b,
                  char *out, size_t size)
{
    switch (path) {
#ifdef TARGET_AVX2
    case VECTOR_AVX512:
    case VECTOR_AVX2: apply_avx2(operation, a, b, out, size); break;
#endif
    default: apply_portable(operation, a, b, out, size); break;
    }
}

/* One range of bytes, taken from every source. Only the last step on a block writes to the result,
 * because the result may also be a source. */
struct block {
    enum vector_path path;
    const struct bytes *sources;
    size_t count;
    size_t from, size;
    char partial[BLOCK_SIZE], padded[BLOCK_SIZE];
};

/* Returns the bytes of one source; in `padded` if the source ends earlier. */
static const char *bytes_in(const struct block *block, size_t index, char *padded)
{
    const struct bytes source = block->sources[index];
    if (block->from + block->size <= source.size) {
        return source.data + block->from;
    }
    memset(padded, 0, block->size);
    if (block->from < source.size) {
        memcpy(padded, source.data + block->from, source.size - block->from);
    }
    return padded;
}

/* Combines the sources from `first` on. Returns `out`, or the bytes of the only source. */
static const char *fold(struct block *block, enum bit_operation operation, size_t first, char *out)
{
    const char *left = bytes_in(block, first, block->partial);
    for (size_t i = first + 1; i < block->count; i++) {
        char *result = i + 1 == block->count ? out : block->partial;
        apply(block->path, operation, left, bytes_in(block, i, block->padded), result, block->size);
        left = result;
    }
    return left;
}

static void compare_first(struct block *block, enum bit_operation operation, char *out)
{
    const char *others = fold(block, BIT_OR, 1, block->partial);
    const char *first = bytes_in(block, 0, block->padded);
    if (operation == BIT_DIFF1) {
        apply(block->path, BIT_DIFF, others, first, out, block->size);
    } else {
        apply(block->path, operation == BIT_ANDOR ? BIT_AND : BIT_DIFF, first, others, out,
              block->size);
    }
}

static void keep_single(struct block *block, char *out)
{
    char again[BLOCK_SIZE], repeated[BLOCK_SIZE];
    const char *seen = bytes_in(block, 0, block->partial);
    memset(repeated, 0, block->size);
    for (size_t i = 1; i < block->count; i++) {
        const char *next = bytes_in(block, i, block->padded);
        apply(block->path, BIT_AND, seen, next, again, block->size);
        apply(block->path, BIT_OR, repeated, again, repeated, block->size);
        apply(block->path, BIT_OR, seen, next, block->partial, block->size);
        seen = block->partial;
    }
    apply(block->path, BIT_DIFF, seen, repeated, out, block->size);
}

static void combine_block(struct block *block, enum bit_operation operation, char *out)
{
    if (block->count == 1) {
        const char *only = bytes_in(block, 0, block->padded);
        apply(block->path, operation == BIT_NOT ? BIT_NOT : BIT_OR, only, only, out, block->size);
    } else if (bit_operation_compares_first(operation)) {
        compare_first(block, operation, out);
    } else if (operation == BIT_ONE) {
        keep_single(block, out);
    } else {
        (void)fold(block, operation, 0, out);
    }
}

void bitmap_combine(enum vector_path path, enum bit_operation operation,
                    const struct bytes *sources, size_t count, char *out, size_t size)
{
    struct block block; /* not zeroed: clearing its buffers takes time */
    block.path = path;
    block.sources = sources;
    block.count = count;
    for (block.from = 0; block.from < size; block.from += block.size) {
        /* Blocks end at aligned addresses of `out`, so that stores do not straddle cache lines. */
        const size_t room = BLOCK_SIZE - (uintptr_t)(out + block.from) % BLOCK_SIZE;
        block.size = room < size - block.from ? room : size - block.from;
        combine_block(&block, operation, out + block.from);
    }
}
