/* All 65 536 values of FLOAT16 and of BFLOAT16, against their definitions. */
#include "node/index/vectors/kernels.h"
#include "node/index/vectors/stored_vector.h"

#include <check.h>
#include <math.h>
#include <stdlib.h>

/* Check's own macros record each success, which is slow. */
#define REQUIRE(condition, bits)                                                                   \
    if (!(condition)) {                                                                            \
        ck_abort_msg("%s, for %#x", #condition, (unsigned)(bits));                                 \
    }
#define SIGN 0x8000u

static unsigned infinity_of(enum vector_type type)
{
    return type == VECTOR_FLOAT16 ? 0x7c00 : 0x7f80;
}

/* IEEE 754, section 3.4. The bits of infinity give the next power of two. */
static double defined_value(enum vector_type type, unsigned bits)
{
    const int width = type == VECTOR_FLOAT16 ? 10 : 7, bias = type == VECTOR_FLOAT16 ? 15 : 127;
    const int exponent = (int)(bits & ~SIGN) >> width;
    const double fraction = ldexp(bits % (1u << width), -width);
    const double magnitude =
        exponent == 0 ? ldexp(fraction, 1 - bias) : ldexp(1 + fraction, exponent - bias);
    return (bits & SIGN) != 0 ? -magnitude : magnitude;
}

static unsigned rounded(enum vector_type type, double value)
{
    uint16_t bits;
    vector_set_component(type, &bits, 0, value);
    return bits;
}

START_TEST(each_value_is_read_and_each_gap_is_rounded_to_the_nearest)
{
    const enum vector_type type = (enum vector_type)_i;
    for (unsigned bits = 0; bits <= UINT16_MAX; bits++) {
        const double value = vector_component(type, &(uint16_t){(uint16_t)bits}, 0);
        if ((bits & ~SIGN) >= infinity_of(type)) {
            REQUIRE(!isfinite(value), bits);
            continue;
        }
        const double next = defined_value(type, bits + 1), middle = (value + next) / 2;
        REQUIRE(value == defined_value(type, bits), bits);
        REQUIRE(rounded(type, value) == bits, bits);
        REQUIRE(rounded(type, nextafter(middle, value)) == bits, bits);
        REQUIRE(rounded(type, middle) == bits + bits % 2, bits);
        REQUIRE(rounded(type, nextafter(middle, next)) == bits + 1, bits);
    }
    ck_assert_uint_eq(rounded(type, -1e300), SIGN | infinity_of(type));
    ck_assert_uint_eq(rounded(type, 5e-324), 0);
}
END_TEST

START_TEST(each_kernel_reads_each_value_at_some_position)
{
    const enum vector_type type = (enum vector_type)_i;
    enum { COUNT = KERNEL_COMPONENT_BLOCK / sizeof(uint16_t) };
    uint16_t ones[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        vector_set_component(type, ones, i, 1);
    }
    for (enum vector_path path = VECTOR_PORTABLE; path <= vector_best(); path++) {
        const struct kernels kernels = kernels_for(path, type);
        for (unsigned bits = 0; bits <= UINT16_MAX; bits++) {
            uint16_t block[COUNT] = {0};
            block[bits % 67 % COUNT] = (uint16_t)bits;
            const double sum = kernels.products((struct operand){block, 1},
                                                (struct operand){ones, 1}, sizeof ones);
            REQUIRE((bits & ~SIGN) >= infinity_of(type) || sum == defined_value(type, bits), bits);
        }
    }
}
END_TEST

/* The sketch takes one more byte for each component, whatever the type is. */
START_TEST(the_components_take_two_bytes_each)
{
    struct vector_space space;
    vector_space_init(&space, &(struct vector_options){.type = (unsigned)_i, .dimensions = 1536});
    ck_assert_uint_eq(space.components_size, 3072);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("short_floats");
    TCase *tests = tcase_create("all");
    const int first = VECTOR_FLOAT16, end = VECTOR_BFLOAT16 + 1;
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, each_value_is_read_and_each_gap_is_rounded_to_the_nearest, first,
                        end);
    tcase_add_loop_test(tests, each_kernel_reads_each_value_at_some_position, first, end);
    tcase_add_loop_test(tests, the_components_take_two_bytes_each, first, end);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
