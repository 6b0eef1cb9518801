#include "node/store/algorithms/hll_registers.h"

#include <endian.h>
#include <math.h>
#ifdef TARGET_AVX2
#include <immintrin.h>
#endif

#define HASH_SEED 0xadc83b19u /* part of the format */
#define RANK_BITS (64 - HLL_INDEX_BITS)
#define VALUE_MASK (HLL_VALUES - 1)

static uint64_t load_little(const void *at, size_t size)
{
    uint64_t word = 0;
    memcpy(&word, at, size);
    return le64toh(word);
}

/* Austin Appleby's MurmurHash64A, which the format prescribes. */
static uint64_t murmur64(struct bytes text)
{
    const uint64_t factor = UINT64_C(0xc6a4a7935bd1e995);
    uint64_t hash = HASH_SEED ^ text.size * factor;
    for (; text.size >= 8; text.data += 8, text.size -= 8) {
        const uint64_t word = load_little(text.data, 8) * factor;
        hash = (hash ^ (word ^ word >> 47) * factor) * factor;
    }
    if (text.size > 0) {
        hash = (hash ^ load_little(text.data, text.size)) * factor;
    }
    hash = (hash ^ hash >> 47) * factor;
    return hash ^ hash >> 47;
}

struct hll_register hll_register_of(struct bytes element)
{
    const uint64_t hash = murmur64(element);
    const int zeros = __builtin_ctzll(hash >> HLL_INDEX_BITS | UINT64_C(1) << RANK_BITS);
    return (struct hll_register){(unsigned)(hash % HLL_REGISTERS), (unsigned)zeros + 1};
}

/* ---- packing: a group of four registers fills three bytes ---- */

static uint32_t load_group(const char *packed, unsigned index)
{
    const uint8_t *at = (const uint8_t *)packed + index / 4 * 3;
    return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16;
}

static void store_group(char *packed, unsigned index, uint32_t group)
{
    group = htole32(group);
    memcpy(packed + index / 4 * 3, &group, 3);
}

unsigned hll_packed_get(const char *packed, unsigned index)
{
    return load_group(packed, index) >> index % 4 * HLL_VALUE_BITS & VALUE_MASK;
}

void hll_packed_set(char *packed, struct hll_register entry)
{
    const unsigned shift = entry.index % 4 * HLL_VALUE_BITS;
    const uint32_t others = load_group(packed, entry.index) & ~(VALUE_MASK << shift);
    store_group(packed, entry.index, others | entry.value << shift);
}

/* Eight registers at a time. Each step closes the gaps between neighbours. */
static void pack_portable(const struct hll_registers *registers, char *packed, unsigned from)
{
    for (unsigned i = from; i < HLL_REGISTERS; i += 8) {
        uint64_t word = load_little(registers->values + i, 8);
        word = (word & UINT64_C(0x003f003f003f003f)) | (word >> 2 & UINT64_C(0x0fc00fc00fc00fc0));
        word = (word & UINT64_C(0x00000fff00000fff)) | (word >> 4 & UINT64_C(0x00fff00000fff000));
        word = htole64((word & UINT64_C(0xffffff)) | (word >> 8 & UINT64_C(0xffffff000000)));
        memcpy(packed + i / 4 * 3, &word, 6);
    }
}

#ifdef TARGET_AVX2
/* Returns how many registers it packed. It leaves the last ones: its stores would pass the end. */
TARGET_AVX2 static unsigned pack_avx2(const struct hll_registers *registers, char *packed)
{
    const __m256i order = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1));
    unsigned i = 0;
    for (; i + 32 < HLL_REGISTERS; i += 32, packed += 24) {
        const __m256i values = _mm256_loadu_si256((const void *)(registers->values + i));
        const __m256i pairs = _mm256_maddubs_epi16(values, _mm256_set1_epi16(64 << 8 | 1));
        const __m256i groups = _mm256_madd_epi16(pairs, _mm256_set1_epi32(4096 << 16 | 1));
        const __m256i bytes = _mm256_shuffle_epi8(groups, order);
        _mm_storeu_si128((void *)packed, _mm256_castsi256_si128(bytes));
        _mm_storeu_si128((void *)(packed + 12), _mm256_extracti128_si256(bytes, 1));
    }
    return i;
}
#endif

void hll_pack(enum vector_path path, const struct hll_registers *registers, char *packed)
{
    switch (path) {
#ifdef TARGET_AVX2
    case VECTOR_AVX512:
    case VECTOR_AVX2: pack_portable(registers, packed, pack_avx2(registers, packed)); break;
#endif
    default: pack_portable(registers, packed, 0); break;
    }
}

/* Moves the registers of a group in each half of a 64-bit lane to a byte each. */
#define LOW_VALUES 0x3f0000003f
#define SPREAD(groups)                                                                             \
    (((groups)&LOW_VALUES) | ((groups) << 2 & LOW_VALUES << 8) |                                   \
     ((groups) << 4 & LOW_VALUES << 16) | ((groups) << 6 & LOW_VALUES << 24))

static void merge_portable(struct hll_registers *registers, const char *packed, unsigned from)
{
    const uint64_t tops = UINT64_C(0x8080808080808080);
    for (unsigned i = from; i < HLL_REGISTERS; i += 8) {
        const uint64_t groups = load_group(packed, i) | (uint64_t)load_group(packed, i + 4) << 32;
        const uint64_t theirs = SPREAD(groups);
        const uint64_t ours = load_little(registers->values + i, 8);
        /* The top bit of a byte survives the subtraction where ours is at least theirs. */
        const uint64_t keep = ((((ours | tops) - theirs) & tops) >> 7) * 0xff;
        const uint64_t larger = htole64((ours & keep) | (theirs & ~keep));
        memcpy(registers->values + i, &larger, sizeof(larger));
    }
}

#ifdef TARGET_AVX2
/* Returns how many registers it merged. It leaves the last ones: its loads would pass the end. */
TARGET_AVX2 static unsigned merge_avx2(struct hll_registers *registers, const char *packed)
{
    const __m256i order = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(0, 1, 2, -1, 3, 4, 5, -1, 6, 7, 8, -1, 9, 10, 11, -1));
    unsigned i = 0;
    for (; i + 32 < HLL_REGISTERS; i += 32, packed += 24) {
        const __m256i groups = _mm256_shuffle_epi8(
            _mm256_loadu2_m128i((const void *)(packed + 12), (const void *)packed), order);
        void *ours = registers->values + i;
        _mm256_storeu_si256(ours, _mm256_max_epu8(_mm256_loadu_si256(ours), SPREAD(groups)));
    }
    return i;
}
#endif

void hll_merge_packed(enum vector_path path, struct hll_registers *registers, const char *packed)
{
    switch (path) {
#ifdef TARGET_AVX2
    case VECTOR_AVX512:
    case VECTOR_AVX2: merge_portable(registers, packed, merge_avx2(registers, packed)); break;
#endif
    default: merge_portable(registers, packed, 0); break;
    }
}

/* ---- the estimate ---- */

static void histogram_portable(const uint8_t *values, unsigned counts[HLL_VALUES])
{
    /* Neighbours are often equal. With one table each increment would wait for the one before. */
    unsigned tables[8][HLL_VALUES] = {{0}};
    for (unsigned i = 0; i < HLL_REGISTERS; i++) {
        tables[i % 8][values[i]]++;
    }
    for (unsigned i = 0; i < 8 * HLL_VALUES; i++) {
        counts[i % HLL_VALUES] += tables[i / HLL_VALUES][i % HLL_VALUES];
    }
}

#ifdef TARGET_AVX2
/* One pass over a block for each value, until all its registers are counted: large values are rare.
 */
TARGET_AVX2 static void histogram_avx2(const uint8_t *values, unsigned counts[HLL_VALUES])
{
    const unsigned block = 1024;
    for (const uint8_t *at = values; at < values + HLL_REGISTERS; at += block) {
        for (unsigned value = 0, left = block; left > 0; value++) {
            const __m256i wanted = _mm256_set1_epi8((char)value);
            __m256i sums = _mm256_setzero_si256();
#pragma GCC unroll 8
            for (unsigned i = 0; i < block; i += 32) {
                sums = _mm256_sub_epi8(
                    sums, _mm256_cmpeq_epi8(_mm256_loadu_si256((const void *)(at + i)), wanted));
            }
            sums = _mm256_sad_epu8(sums, _mm256_setzero_si256());
            const unsigned found = (unsigned)(sums[0] + sums[1] + sums[2] + sums[3]);
            counts[value] += found;
            left -= found;
        }
    }
}
#endif

/* The correction for the share x < 1 of registers that are 0. */
static double sigma(double x)
{
    double sum = x, before = -1, weight = 1;
    while (sum != before) {
        before = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    }
    return sum;
}

/* The correction for the share 1 - x of registers that are saturated. */
static double tau(double x)
{
    double sum = 1 - x, before = -1, weight = 1;
    while (sum != before) {
        before = sum;
        x = sqrt(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    }
    return sum / 3;
}

/* Source: Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017), the
 * improved raw estimator. */
int64_t hll_estimate(enum vector_path path, const struct hll_registers *registers)
{
    const double m = HLL_REGISTERS;
    unsigned counts[HLL_VALUES] = {0};
    switch (path) {
#ifdef TARGET_AVX2
    case VECTOR_AVX512:
    case VECTOR_AVX2: histogram_avx2(registers->values, counts); break;
#endif
    default: histogram_portable(registers->values, counts); break;
    }
    if (counts[0] == HLL_REGISTERS) {
        return 0;
    }
    double sum = m * tau(1 - counts[RANK_BITS + 1] / m);
    for (unsigned value = RANK_BITS; value > 0; value--) {
        sum = (sum + counts[value]) / 2;
    }
    sum += m * sigma(counts[0] / m);
    const double estimate = sum > 0 ? M_LOG2E / 2 * m * m / sum : HUGE_VAL;
    return estimate < 0x1p63 ? llround(estimate) : INT64_MAX;
}
