#include "node/index/vectors/kernels.h"

#include <stdbool.h>
#include <string.h>

#ifdef TARGET_AVX2
#include <immintrin.h>
#endif

#define TARGET_PORTABLE
#define UNROLLED _Pragma("GCC unroll 16")

/* Adds up the numbers of a block, in an order that does not depend on the registers' width. */
#define DEFINE_FOLD(type)                                                                          \
    __attribute__((always_inline)) static inline type fold_##type(const void *block)               \
    {                                                                                              \
        typedef type lanes __attribute__((vector_size(16)));                                       \
        lanes part[8];                                                                             \
        _Static_assert(sizeof part == KERNEL_COMPONENT_BLOCK, "the parts are a block");            \
        memcpy(part, block, sizeof part);                                                          \
        const lanes sums = ((part[0] + part[4]) + (part[2] + part[6])) +                           \
                           ((part[1] + part[5]) + (part[3] + part[7]));                            \
        type sum = sums[0];                                                                        \
        UNROLLED                                                                                   \
        for (size_t i = 1; i < sizeof sums / sizeof sum; i++) {                                    \
            sum += sums[i];                                                                        \
        }                                                                                          \
        return sum;                                                                                \
    }

DEFINE_FOLD(float)
DEFINE_FOLD(double)

/* Each of these sets `out` to the lanes that are stored at `at`. */
#define LOAD_PLAIN(out, at, factor) memcpy(&(out), at, sizeof(out))

#define WIDEN(out, at)                                                                             \
    typedef uint16_t halves __attribute__((vector_size(sizeof(out) / 2)));                         \
    typedef int32_t words __attribute__((vector_size(sizeof(out))));                               \
    typedef uint32_t unsigned_words __attribute__((vector_size(sizeof(out))));                     \
    halves stored;                                                                                 \
    memcpy(&stored, at, sizeof stored);                                                            \
    const words bits = __builtin_convertvector(stored, words)

#define LOAD_BFLOAT16(out, at, factor)                                                             \
    do {                                                                                           \
        WIDEN(out, at);                                                                            \
        (out) = (lanes)((unsigned_words)bits << 16) * (factor);                                    \
    } while (0)

/* Only finite numbers come here. A subnormal number gets the leading 1 of the smallest normal
 * number, which is then subtracted. So no float is subnormal, which would be slow. */
#define LOAD_FLOAT16(out, at, factor)                                                              \
    do {                                                                                           \
        WIDEN(out, at);                                                                            \
        const words smallest = ((bits & 0x7c00) == 0) & (113 << 23);                               \
        const words rebiased = (((bits & 0x7fff) << 13) + (112 << 23)) | smallest;                 \
        const unsigned_words magnitude = (unsigned_words)((lanes)rebiased - (lanes)smallest);      \
        (out) = (lanes)(magnitude | (unsigned_words)(bits & 0x8000) << 16) * (factor);             \
    } while (0)

/* Each position in a block of sums has a sum of its own, however many registers of `width` bytes
 * the block takes. Each product is a statement of its own, or clang would fuse it with a sum. */
#define DEFINE_SUM(name, target, width, type, stored_type, load, of_differences)                   \
    target static double name(struct operand a, struct operand b, size_t size)                     \
    {                                                                                              \
        typedef type lanes __attribute__((vector_size(width)));                                    \
        const size_t step = (width) / sizeof(type) * sizeof(stored_type);                          \
        lanes sums[KERNEL_COMPONENT_BLOCK / (width)] = {{0}};                                      \
        for (size_t at = 0; at < size; at += KERNEL_COMPONENT_BLOCK / (width)*step) {              \
            UNROLLED                                                                               \
            for (size_t i = 0; i < KERNEL_COMPONENT_BLOCK / (width); i++) {                        \
                lanes x, y;                                                                        \
                load(x, (const char *)a.components + at + i * step, a.factor);                     \
                load(y, (const char *)b.components + at + i * step, b.factor);                     \
                const lanes product = (of_differences) ? (x - y) * (x - y) : x * y;                \
                sums[i] += product;                                                                \
            }                                                                                      \
        }                                                                                          \
        return fold_##type(sums);                                                                  \
    }

#define DEFINE_BOTH(name, ...)                                                                     \
    DEFINE_SUM(products_##name, __VA_ARGS__, false)                                                \
    DEFINE_SUM(squares_##name, __VA_ARGS__, true)

#define DEFINE_SUMS(path, target, width)                                                           \
    DEFINE_BOTH(float32_##path, target, width, float, float, LOAD_PLAIN)                           \
    DEFINE_BOTH(float64_##path, target, width, double, double, LOAD_PLAIN)                         \
    DEFINE_BOTH(float16_##path, target, width, float, uint16_t, LOAD_FLOAT16)                      \
    DEFINE_BOTH(bfloat16_##path, target, width, float, uint16_t, LOAD_BFLOAT16)

#define KERNELS_OF(path, code_products)                                                            \
    {                                                                                              \
        [VECTOR_FLOAT32] = {products_float32_##path, squares_float32_##path, code_products},       \
        [VECTOR_FLOAT64] = {products_float64_##path, squares_float64_##path, code_products},       \
        [VECTOR_FLOAT16] = {products_float16_##path, squares_float16_##path, code_products},       \
        [VECTOR_BFLOAT16] = {products_bfloat16_##path, squares_bfloat16_##path, code_products},    \
    }

DEFINE_SUMS(portable, TARGET_PORTABLE, 16)

/* Compilers vectorize the inner loop, since its length is fixed. */
static int32_t code_products_portable(const int8_t *a, const int8_t *b, size_t count)
{
    int32_t sum = 0;
    for (size_t at = 0; at < count; at += KERNEL_CODE_BLOCK) {
        for (size_t i = 0; i < KERNEL_CODE_BLOCK; i++) {
            sum += a[at + i] * b[at + i];
        }
    }
    return sum;
}

#ifdef TARGET_AVX2
DEFINE_SUMS(avx2, TARGET_AVX2, 32)
DEFINE_SUMS(avx512, TARGET_AVX512, 64)

TARGET_AVX2 static int32_t code_products_avx2(const int8_t *a, const int8_t *b, size_t count)
{
    __m256i sums = _mm256_setzero_si256();
    for (size_t at = 0; at < count; at += KERNEL_CODE_BLOCK) {
        const __m256i x = _mm256_loadu_si256((const void *)(a + at));
        const __m256i y = _mm256_loadu_si256((const void *)(b + at));
        /* The instruction wants an unsigned factor, so the sign moves to the other factor. Two
         * products of codes fit into its 16 bits. */
        const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), _mm256_sign_epi8(y, x));
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
    }
    __m128i sum = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
    sum = _mm_hadd_epi32(sum, sum);
    return _mm_cvtsi128_si32(_mm_hadd_epi32(sum, sum));
}
#endif

struct kernels kernels_for(enum vector_path path, enum vector_type type)
{
    static const struct kernels all[VECTOR_AVX512 + 1][VECTOR_BFLOAT16 + 1] = {
        [VECTOR_PORTABLE] = KERNELS_OF(portable, code_products_portable),
#ifdef TARGET_AVX2
        [VECTOR_AVX2] = KERNELS_OF(avx2, code_products_avx2),
        /* Codes arrive from memory no faster than AVX2 multiplies them. */
        [VECTOR_AVX512] = KERNELS_OF(avx512, code_products_avx2),
#endif
    };
    return all[path][type];
}
