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

/* Each position in a block has a sum of its own, however many registers of `width` bytes the block
 * takes. The product is a statement of its own, or clang would fuse it with the addition. */
#define DEFINE_SUM(name, target, width, type, of_differences)                                      \
    target static double name(const void *a, const void *b, size_t size)                           \
    {                                                                                              \
        typedef type lanes __attribute__((vector_size(width)));                                    \
        lanes sums[KERNEL_COMPONENT_BLOCK / (width)] = {{0}};                                      \
        for (size_t at = 0; at < size; at += KERNEL_COMPONENT_BLOCK) {                             \
            UNROLLED                                                                               \
            for (size_t i = 0; i < KERNEL_COMPONENT_BLOCK / (width); i++) {                        \
                lanes x, y;                                                                        \
                memcpy(&x, (const char *)a + at + i * (width), width);                             \
                memcpy(&y, (const char *)b + at + i * (width), width);                             \
                const lanes product = (of_differences) ? (x - y) * (x - y) : x * y;                \
                sums[i] += product;                                                                \
            }                                                                                      \
        }                                                                                          \
        return fold_##type(sums);                                                                  \
    }

#define DEFINE_SUMS(path, target, width)                                                           \
    DEFINE_SUM(products32_##path, target, width, float, false)                                     \
    DEFINE_SUM(squares32_##path, target, width, float, true)                                       \
    DEFINE_SUM(products64_##path, target, width, double, false)                                    \
    DEFINE_SUM(squares64_##path, target, width, double, true)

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
    static const struct kernels all[VECTOR_AVX512 + 1][VECTOR_FLOAT64 + 1] = {
        [VECTOR_PORTABLE] = {{products32_portable, squares32_portable, code_products_portable},
                             {products64_portable, squares64_portable, code_products_portable}},
#ifdef TARGET_AVX2
        [VECTOR_AVX2] = {{products32_avx2, squares32_avx2, code_products_avx2},
                         {products64_avx2, squares64_avx2, code_products_avx2}},
        /* Codes arrive from memory no faster than AVX2 multiplies them. */
        [VECTOR_AVX512] = {{products32_avx512, squares32_avx512, code_products_avx2},
                           {products64_avx512, squares64_avx512, code_products_avx2}},
#endif
    };
    return all[path][type];
}
