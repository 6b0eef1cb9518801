#include "base/prng.h"
#include "node/resp/number.h"

#include <check.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static const char *const never_integers[] = {"",
                                             "-",
                                             "+1",
                                             "-0",
                                             "00",
                                             "01",
                                             "-01",
                                             " ",
                                             "1 ",
                                             " 1",
                                             "1.0",
                                             "1e3",
                                             "0x1",
                                             "a",
                                             "1a",
                                             "--1",
                                             "18446744073709551616",
                                             "99999999999999999999",
                                             "100000000000000000000"};

START_TEST(int64_texts)
{
    static const struct {
        const char *text;
        int64_t value;
    } good[] = {{"0", 0},
                {"-1", -1},
                {"7", 7},
                {"10", 10},
                {"1234567890123456789", 1234567890123456789},
                {"9223372036854775807", INT64_MAX},
                {"-9223372036854775807", -INT64_MAX},
                {"-9223372036854775808", INT64_MIN}};
    for (size_t i = 0; i < COUNT_OF(good); i++) {
        int64_t value = 42;
        ck_assert_msg(parse_int64(bytes_of(good[i].text), &value), "%s", good[i].text);
        ck_assert_int_eq(value, good[i].value);
        char text[NUMBER_INT64_SIZE];
        size_t size = format_int64(text, value);
        ck_assert(bytes_equal((struct bytes){text, size}, bytes_of(good[i].text)));
    }
    static const char *const bad[] = {"9223372036854775808", "-9223372036854775809",
                                      "9999999999999999999", "18446744073709551615"};
    int64_t value = 42;
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        ck_assert_msg(!parse_int64(bytes_of(bad[i]), &value), "%s", bad[i]);
    }
    for (size_t i = 0; i < COUNT_OF(never_integers); i++) {
        ck_assert_msg(!parse_int64(bytes_of(never_integers[i]), &value), "%s", never_integers[i]);
    }
    ck_assert(!parse_int64(BYTES_LITERAL("1\0"), &value));
    ck_assert(!parse_int64((struct bytes){NULL, 0}, &value));
    ck_assert_int_eq(value, 42);
}
END_TEST

START_TEST(uint64_texts)
{
    uint64_t value = 42;
    for (size_t i = 0; i < COUNT_OF(never_integers); i++) {
        ck_assert_msg(!parse_uint64(bytes_of(never_integers[i]), &value), "%s", never_integers[i]);
    }
    ck_assert(!parse_uint64(bytes_of("-1"), &value));
    ck_assert_uint_eq(value, 42);
    ck_assert(parse_uint64(bytes_of("18446744073709551615"), &value));
    ck_assert(value == UINT64_MAX);
    ck_assert(parse_uint64(bytes_of("18446744073709551609"), &value));
    ck_assert(value == UINT64_MAX - 6);
    ck_assert(parse_uint64(bytes_of("0"), &value));
    ck_assert_uint_eq(value, 0);
    char text[NUMBER_INT64_SIZE];
    size_t size = format_uint64(text, UINT64_MAX);
    ck_assert(bytes_equal((struct bytes){text, size}, bytes_of("18446744073709551615")));
}
END_TEST

/* Against printf, with values of every number of digits. */
START_TEST(integers_there_and_back)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        int64_t value = (int64_t)prng_next(&prng) >> prng_below(&prng, 64);
        char expected[32];
        snprintf(expected, sizeof(expected), "%" PRId64, value);
        char text[NUMBER_INT64_SIZE];
        size_t size = format_int64(text, value);
        ck_assert(bytes_equal((struct bytes){text, size}, bytes_of(expected)));
        int64_t back = 0;
        ck_assert(parse_int64((struct bytes){text, size}, &back));
        ck_assert_int_eq(back, value);
    }
}
END_TEST

START_TEST(double_texts)
{
    static const struct {
        const char *text;
        double value;
    } good[] = {{"0", 0},
                {"-0", 0},
                {"1.5", 1.5},
                {"-1e3", -1000},
                {"+1", 1},
                {".5", 0.5},
                {"5.", 5},
                {"0x10", 16},
                {"1e308", 1e308},
                {"4.9e-324", 4.9e-324},
                {"inf", INFINITY},
                {"-inf", -INFINITY},
                {"Infinity", INFINITY},
                {"+INF", INFINITY}};
    for (size_t i = 0; i < COUNT_OF(good); i++) {
        double value = 42;
        long double long_value = 42;
        ck_assert_msg(parse_double(bytes_of(good[i].text), &value), "%s", good[i].text);
        ck_assert(value == good[i].value);
        ck_assert_msg(parse_long_double(bytes_of(good[i].text), &long_value), "%s", good[i].text);
        ck_assert((double)long_value == good[i].value);
    }
    static const char *const bad[] = {"",         " 1",       "\t1",  "1 ",  "1\n", "nan",
                                      "-nan",     "NaN(1)",   "abc",  "1e",  "1,5", "1e99999",
                                      "-1e99999", "1e-99999", "inf1", "--1", "0x",  "."};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        double value = 42;
        long double long_value = 42;
        ck_assert_msg(!parse_double(bytes_of(bad[i]), &value), "%s", bad[i]);
        ck_assert_msg(!parse_long_double(bytes_of(bad[i]), &long_value), "%s", bad[i]);
        ck_assert(value == 42);
        ck_assert(long_value == 42);
    }
}
END_TEST

START_TEST(double_range_and_size)
{
    double value = 42;
    long double long_value = 42;
    ck_assert(!parse_double(bytes_of("1e400"), &value));
    ck_assert(!parse_double(bytes_of("1e-400"), &value));
    ck_assert(parse_long_double(bytes_of("1e400"), &long_value));
    ck_assert(long_value == 1e400L);
    ck_assert(!parse_double(BYTES_LITERAL("1\0"), &value));
    ck_assert(!parse_double(BYTES_LITERAL("\0"), &value));

    char text[NUMBER_LONG_DOUBLE_SIZE];
    memset(text, '0', sizeof(text));
    text[1] = '.';
    ck_assert(parse_double((struct bytes){text, sizeof(text) - 1}, &value));
    ck_assert(value == 0);
    ck_assert(!parse_double((struct bytes){text, sizeof(text)}, &value));
    ck_assert(!parse_long_double((struct bytes){text, sizeof(text)}, &long_value));
}
END_TEST

static void expect_double(double value, const char *expected)
{
    char text[NUMBER_DOUBLE_SIZE];
    size_t size = format_double(text, value);
    ck_assert_msg(bytes_equal((struct bytes){text, size}, bytes_of(expected)), "%.*s, not %s",
                  (int)size, text, expected);
}

/* The expected texts are what Redis 7.2 writes. */
START_TEST(doubles_as_redis_writes_them)
{
    expect_double(0, "0");
    expect_double(-0.0, "-0");
    expect_double(3.0, "3");
    expect_double(-17, "-17");
    expect_double(0.1, "0.1");
    expect_double(0.1 + 0.2, "0.30000000000000004");
    expect_double(3.14, "3.14");
    expect_double(-2.5, "-2.5");
    expect_double(1.0 / 3, "0.3333333333333333");
    expect_double(1000000000000000.5, "1000000000000000.5");
    expect_double(INFINITY, "inf");
    expect_double(-INFINITY, "-inf");
    expect_double(NAN, "nan");
    expect_double(-NAN, "nan");

    /* whole numbers: as integers up to 2^62, then with at most 7 zeros behind the digits */
    expect_double(1e17, "100000000000000000");
    expect_double(9007199254740993.0, "9007199254740992"); /* 2^53 + 1 is no double */
    expect_double(0x1p62, "4611686018427387904");
    expect_double(0x1p63, "9223372036854776000");
    expect_double(100000000000000000000.0, "1e+20");
    expect_double(-1e20, "-1e+20");
    expect_double(1e21, "1e+21");
    expect_double(123456789012345680000.0, "123456789012345680000");
    expect_double(9.9999999999999992e22, "99999999999999990000000");

    /* small ones */
    expect_double(0.00001, "0.00001");
    expect_double(1e-6, "0.000001");
    expect_double(1e-7, "1e-7");
    expect_double(-1e-7, "-1e-7");
    expect_double(1.5e-6, "1.5e-6");
    expect_double(0.00012, "0.00012");
    expect_double(0.0001234, "1.234e-4");
    expect_double(5e-324, "5e-324");
    expect_double(DBL_MIN, "2.2250738585072014e-308");
    expect_double(DBL_MAX, "1.7976931348623157e+308");

    /* more than 6 digits behind the point */
    expect_double(1234.5678901, "1234.5678901");
    expect_double(12345.678901, "12345.678901");
    expect_double(12345.6789012, "1.23456789012e+4");
    expect_double(1700000000.1234567, "1.7000000001234567e+9");

    /* a digit more than is needed */
    expect_double(88.565184267756507, "88.56518426775651"); /* 88.5651842677565 reads back too */
    expect_double(157.40818195719731, "157.40818195719731");
}
END_TEST

static int count_digits(const char *text, size_t size)
{
    int digits = 0;
    for (size_t at = 0; at < size && text[at] != 'e'; at++) {
        digits += text[at] >= '0' && text[at] <= '9' && (digits > 0 || text[at] != '0');
    }
    return digits;
}

START_TEST(doubles_there_and_back)
{
    struct prng prng;
    int longer = 0;
    prng_init(&prng, 2);
    for (int i = 0; i < 20000; i++) {
        uint64_t bits = prng_next(&prng);
        double value = 0;
        memcpy(&value, &bits, sizeof(value));
        if (i % 2 == 0) {
            value = (double)((int64_t)bits >> 40) / 1000;
        }
        if (!isfinite(value)) {
            continue;
        }
        char text[NUMBER_DOUBLE_SIZE];
        size_t size = format_double(text, value);
        double back = 0;
        ck_assert(parse_double((struct bytes){text, size}, &back));
        ck_assert(back == value);
        int digits = count_digits(text, size);
        if (digits > 1 && memchr(text, '.', size) != NULL) {
            char shorter[32];
            snprintf(shorter, sizeof(shorter), "%.*e", digits - 2, value);
            longer += strtod(shorter, NULL) == value;
        }
    }
    ck_assert_int_lt(longer, 40);
}
END_TEST

static void expect_human(long double value, const char *expected)
{
    char text[NUMBER_LONG_DOUBLE_SIZE];
    size_t size = format_long_double_human(text, value);
    ck_assert_msg(bytes_equal((struct bytes){text, size}, bytes_of(expected)), "%.*s, not %s",
                  (int)size, text, expected);
}

START_TEST(long_doubles_for_people)
{
    expect_human(0, "0");
    expect_human(-0.0L, "0");
    expect_human(100, "100");
    expect_human(3.0e3L, "3000");
    expect_human(10.5L, "10.5");
    expect_human(0.1L, "0.1");
    expect_human(-0.00000000000000001L, "-0.00000000000000001");
    expect_human(-0.000000000000000001L, "0");
    expect_human(1e20L, "100000000000000000000");
    expect_human(INFINITY, "inf");
    expect_human(-INFINITY, "-inf");
    expect_human(NAN, "nan");
    char text[NUMBER_LONG_DOUBLE_SIZE];
    ck_assert_uint_eq(format_long_double_human(text, LDBL_MAX), LDBL_MAX_10_EXP + 1);
    ck_assert_uint_eq(format_long_double_human(text, -LDBL_MAX), LDBL_MAX_10_EXP + 2);
}
END_TEST

#define DRAWS 30000

/* Up to 21 digits, with a point anywhere. Many end in 5 or in nines, where rounding is hard. */
static void draw_numeral(struct prng *prng, char text[32])
{
    const size_t count = 1 + prng_below(prng, 21);
    const size_t point = prng_below(prng, count + 2);
    const size_t zeros = prng_below(prng, 2) * prng_below(prng, 8);
    const bool has_nines = prng_below(prng, 8) == 0;
    char *at = text;
    *at = '-';
    at += prng_below(prng, 2);
    for (size_t i = 0; i < count; i++) {
        *at = '.';
        at += i == point;
        *at++ = (char)(i < zeros ? '0' : has_nines ? '9' : '0' + prng_below(prng, 10));
    }
    *at = '5';
    at[prng_below(prng, 2)] = '\0';
    at[1] = '\0';
}

static void expect_as_strtod(const char *text)
{
    const char *end;
    char *expected_end;
    const double value = read_double(text, &end);
    const double expected = strtod(text, &expected_end);
    ck_assert_msg(value == expected && !signbit(value) == !signbit(expected) && end == expected_end,
                  "%s", text);
}

START_TEST(numbers_are_read_as_the_c_library_reads_them)
{
    static const char *const odd[] = {
        "",    "-",    ".",    "-.", "1.", "-.5", "-0",  "1.2.3",           "1e",
        "1E3", "0x1f", "0X.8", " 1", "+1", "1,2", "inf", "9007199254740993"};
    for (size_t i = 0; i < COUNT_OF(odd); i++) {
        expect_as_strtod(odd[i]);
    }
    struct prng prng;
    prng_init(&prng, 3);
    for (int i = 0; i < DRAWS; i++) {
        char text[32];
        double value;
        long double long_value;
        draw_numeral(&prng, text);
        expect_as_strtod(text);
        ck_assert(parse_double(bytes_of(text), &value) && value == strtod(text, NULL));
        ck_assert(parse_long_double(bytes_of(text), &long_value) &&
                  long_value == strtold(text, NULL));
    }
}
END_TEST

static void expect_as_printf(long double value)
{
    char expected[64];
    for (int precision = 1; precision <= 14; precision++) {
        char text[NUMBER_DOUBLE_SIZE];
        const struct bytes written = {text, format_significant(text, (double)value, precision)};
        snprintf(expected, sizeof(expected), "%.*g", precision, (double)value);
        ck_assert_msg(bytes_equal(written, bytes_of(expected)), "%.*s, not %s", (int)written.size,
                      text, expected);
    }
    int size = snprintf(expected, sizeof(expected), "%.17Lf", value);
    while (expected[size - 1] == '0') {
        size--;
    }
    expected[size - (expected[size - 1] == '.')] = '\0';
    expect_human(value, strcmp(expected, "-0") == 0 ? "0" : expected);
}

START_TEST(numbers_are_written_as_the_c_library_writes_them)
{
    struct prng prng;
    prng_init(&prng, 4);
    for (int i = 0; i < DRAWS / 3; i++) {
        char text[32];
        draw_numeral(&prng, text);
        expect_as_printf(strtold(text, NULL));
        /* Binary fractions are exact ties. */
        expect_as_printf(ldexpl(prng_below(&prng, 1 << 20), -(int)prng_below(&prng, 24)));
    }
    for (int exponent = -6; exponent <= 20; exponent++) {
        const double power = pow(10, exponent);
        expect_as_printf(nextafter(power, 0));
        expect_as_printf(power);
        expect_as_printf(nextafter(power, INFINITY));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("number");
    TCase *tcase = tcase_create("number");
    tcase_add_test(tcase, int64_texts);
    tcase_add_test(tcase, uint64_texts);
    tcase_add_test(tcase, integers_there_and_back);
    tcase_add_test(tcase, double_texts);
    tcase_add_test(tcase, double_range_and_size);
    tcase_add_test(tcase, doubles_as_redis_writes_them);
    tcase_add_test(tcase, doubles_there_and_back);
    tcase_add_test(tcase, long_doubles_for_people);
    tcase_add_test(tcase, numbers_are_read_as_the_c_library_reads_them);
    tcase_add_test(tcase, numbers_are_written_as_the_c_library_writes_them);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
