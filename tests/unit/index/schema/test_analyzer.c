#include "node/index/schema/analyzer.h"
#include "tests/unit/index/schema/fixture.h"

static const char *const texts[][2] = {
    {"", ""},
    {" ,.- ", ""},
    {"foo-bar.baz...bag", "foo|bar|baz|bag|"},
    {"a,b.c<d>e{f}g[h]i\"j'k:l;m!n@o#p$q%r^s&t*u(v)w-x+y=z~0/1?2|3`4\n5\t6\x7f"
     "7",
     "a|b|c|d|e|f|g|h|i|j|k|l|m|n|o|p|q|r|s|t|u|v|w|x|y|z|0|1|2|3|4|5|6|7|"},
    {"hello_World 3.14", "hello_world|3|14|"},
    {"hello\\-world hello-world", "hello-world|hello|world|"},
    {"\\-a\\ B\\\\ \\20 end\\", "-a b\\|20|end|"},
    {"\\", ""},
    {"Straße ÉCOLE ΟΔΌΣ οδός \\Ä", "straße|école|οδόσ|οδόσ|ä|"},
    {"“blue”—shoes\u00a0l’été… 5€\u200bx", "blue|shoes|l|été|5|x|"},
    {"中文，日本語。काल 서울 می\u200cروم", "中文|日本語|काल|서울|می\u200cروم|"},
    {"a\\—b Acme™x ❤\ufe0f😀😁ok", "a—b|acme|™|x|❤|😀😁|ok|"},
    {"A\xff\xc3 \xe2\x82Z \xed\xa0\x80 \xf0", "a\xff\xc3|\xe2\x82z|\xed\xa0\x80|\xf0|"},
};

START_TEST(a_text_is_split_and_folded)
{
    struct buf scratch = {0};
    struct buf words = {0};
    struct bytes rest = bytes_of(texts[_i][0]);
    for (struct bytes word; analyzer_next_word(&rest, &scratch, &word);) {
        buf_append_format(&words, "%.*s|", (int)word.size, word.data);
    }
    assert_text(buf_bytes(&words), texts[_i][1]);
    buf_deinit(&scratch);
    buf_deinit(&words);
}
END_TEST

START_TEST(folding_changes_only_the_case)
{
    struct buf folded = {0};
    analyzer_fold(bytes_of("Émile Maße ﬁ ガス 서울 ΣΟΦΟΣ, Å\\\xff"), &folded);
    assert_text(buf_bytes(&folded), "émile maße ﬁ ガス 서울 σοφοσ, å\\\xff");
    buf_deinit(&folded);
}
END_TEST

static const char *const stems[][3] = {
    {"english", "running", "run"},
    {"english", "studies", "studi"},
    {"english", "shoe", "shoe"},
    {"english", "", ""},
    {"english", "\xffrunning", "\xffrunning"},
    {"english", "running_running_running_running_running_running_running_running_s",
     "running_running_running_running_running_running_running_running_s"},
    {"GERMAN", "stücke", "stuck"},
    {"Russian", "книги", "книг"},
};

START_TEST(a_word_gets_the_stem_of_its_language)
{
    struct analyzer *analyzer = analyzer_create();
    struct bytes stem;
    ck_assert_int_eq(analyzer_stem(analyzer, language_find(bytes_of(stems[_i][0])),
                                   bytes_of(stems[_i][1]), &stem),
                     0);
    assert_text(stem, stems[_i][2]);
    analyzer_destroy(analyzer);
}
END_TEST

START_TEST(only_the_languages_of_redis_with_a_stemmer_are_known)
{
    ck_assert_ptr_eq(language_find(bytes_of("English")), language_default());
    ck_assert_ptr_null(language_find(bytes_of("chinese")));
    ck_assert_ptr_null(language_find(bytes_of("porter")));
    ck_assert_ptr_null(language_find(bytes_of("")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("analyzer");
    TCase *tests = tcase_create("analyzer");
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, a_text_is_split_and_folded, 0, COUNT(texts));
    tcase_add_test(tests, folding_changes_only_the_case);
    tcase_add_loop_test(tests, a_word_gets_the_stem_of_its_language, 0, COUNT(stems));
    tcase_add_test(tests, only_the_languages_of_redis_with_a_stemmer_are_known);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
