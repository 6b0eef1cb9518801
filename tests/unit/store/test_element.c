#include "node/store/types/element.h"

#include "tests/unit/store/support.h"

#include <inttypes.h>

#define TEXT_SIZE_MAX 300

/* Writes the text, and reads it in every way. Returns the bytes that it takes. */
static size_t round_trip(struct bytes text)
{
    const struct element element = element_of(text);
    const struct element wanted = element_of(text);
    const size_t size = element_size(&element);
    char *block = malloc(size); /* no larger, so that a sanitizer sees a byte too many */
    ck_assert_ptr_nonnull(block);
    const char *end = element_write(block, &element);
    struct number_scratch scratch;
    struct bytes back;
    require(end == block + size);
    require(element_read(block, &scratch, &back) == end);
    require(bytes_equal(back, text));
    require(element_skip(block) == end);
    require(element_skip_back(end) == block);
    require(element_matches(block, &wanted));
    require(elements_text_size(block, end) == packed_entry_size(text.size));
    require(size + elements_saved_max(1, size) >= packed_entry_size(text.size));
    free(block);
    return size;
}

START_TEST(a_number_takes_as_few_bytes_as_it_can)
{
    for (size_t bytes = 1; bytes <= 8; bytes++) {
        const int64_t most = INT64_MAX >> (64 - 8 * bytes);
        const int64_t numbers[] = {most, -most - 1, most / 256 + 10, -most / 256 - 2};
        for (size_t i = 0; i < 4; i++) {
            char text[32];
            snprintf(text, sizeof(text), "%" PRId64, numbers[i]);
            ck_assert_uint_eq(round_trip(bytes_of(text)), bytes + 2);
        }
    }
}
END_TEST

START_TEST(what_only_looks_like_a_number_stays_text)
{
    static const char *const texts[] = {"007",
                                        "-0",
                                        "+1",
                                        "00",
                                        "1.0",
                                        " 10",
                                        "10 ",
                                        "9223372036854775808",
                                        "-9223372036854775809"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        ck_assert_uint_eq(round_trip(bytes_of(texts[i])), strlen(texts[i]) + 2);
    }
}
END_TEST

START_TEST(no_size_of_a_text_is_taken_for_a_number)
{
    char text[TEXT_SIZE_MAX];
    memset(text, '7', sizeof(text));
    for (size_t size = INTEGER_TEXT_SIZE_MAX; size < sizeof(text); size++) {
        ck_assert_uint_eq(round_trip((struct bytes){text, size}), size + (size <= 245 ? 2 : 10));
        /* A wanted text of 247 bytes has the size that is the tag of this number. */
        const struct element number = element_of(bytes_of("7777"));
        const struct element wanted = element_of((struct bytes){text, size});
        char block[4];
        element_write(block, &number);
        ck_assert(!element_matches(block, &wanted));
    }
}
END_TEST

START_TEST(equal_elements_are_removed)
{
    static const char *const texts[] = {"1000", "01000",    "1000", "1001",
                                        "1000", "\xe8\x03", "1000"};
    static const char *const left[] = {"01000 1001 \xe8\x03 1000 ", "1000 01000 1001 \xe8\x03 "};
    char block[100];
    struct packed run = {.data = block, .capacity = sizeof(block)};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        const struct element element = element_of(bytes_of(texts[i]));
        elements_insert(&run, run.end, &element);
    }
    const struct element wanted = element_of(bytes_of("1000"));
    ck_assert_uint_eq(elements_remove_equal(&run, &wanted, _i == 1, 3), 3);
    struct buf words = {0};
    for (uint32_t i = 0; i < run.count; i++) {
        struct number_scratch scratch;
        struct bytes text;
        element_read(run.data + elements_seek(&run, i), &scratch, &text);
        buf_append_format(&words, "%.*s ", (int)text.size, text.data);
    }
    ck_assert(bytes_equal(buf_bytes(&words), bytes_of(left[_i])));
    buf_deinit(&words);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("element");
    TCase *tests = tcase_create("element");
    tcase_add_test(tests, a_number_takes_as_few_bytes_as_it_can);
    tcase_add_test(tests, what_only_looks_like_a_number_stays_text);
    tcase_add_test(tests, no_size_of_a_text_is_taken_for_a_number);
    tcase_add_loop_test(tests, equal_elements_are_removed, 0, 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
