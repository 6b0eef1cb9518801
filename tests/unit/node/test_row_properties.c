/* What a row of the command table gets if it leaves properties out, and the secrets of the rows. */
#include "node/command_table/command_table.h"
#include "node/commands/categories.h"
#include "node/commands/key_access.h"
#include "node/core/sessions/shown_command.h"

#include <check.h>
#include <string.h>

static void handle(struct call *call)
{
    (void)call;
}

static const struct command subcommands[] = {
    {.name = "box|look", .handler = handle},
    {.name = "box|stop", .handler = handle, .flags = COMMAND_ADMIN},
    {0},
};

static const struct command rows[] = {
    {.name = "bare", .handler = handle, .first_key = 1, .group = GROUP_GENERIC},
    {.name = "purge", .handler = handle, .flags = COMMAND_WRITE, .group = GROUP_HASH},
    {.name = "redefine", .handler = handle, .flags = COMMAND_SPREADS, .group = GROUP_SEARCH},
    {.name = "survey", .handler = handle, .flags = COMMAND_READONLY, .group = GROUP_CLUSTER},
    {.name = "shout", .handler = handle, .group = GROUP_PUBSUB},
    {.name = "box", .subcommands = subcommands, .sentinel = SENTINEL_SERVES},
    {0},
};

static struct command_table *bare_table;

static void setup(void)
{
    bare_table = command_table_create((const struct command *const[]){rows, NULL});
}

static void teardown(void)
{
    command_table_destroy(bare_table);
}

static const struct command *find(const char *name)
{
    return command_find_public(bare_table, bytes_of(name));
}

START_TEST(a_command_needs_all_rights_to_its_keys_unless_its_row_says_less)
{
    const struct command *bare = find("bare");
    ck_assert_uint_eq(bare->access, KEY_READ_WRITE | KEY_ACCESS | KEY_UPDATE);
    ck_assert_uint_eq(bare->access_rest, bare->access);
    ck_assert_uint_eq(bare->databases, USES_SELECTED);
    ck_assert_str_eq(bare->event, "bare");
}
END_TEST

START_TEST(a_command_on_keys_that_it_does_not_name_is_dangerous)
{
    const struct command *command = find((const char *[]){"purge", "redefine", "survey"}[_i]);
    ck_assert_uint_ne(command->categories & ACL_DANGEROUS, 0);
    ck_assert_uint_eq(command->databases, USES_SELECTED);
    ck_assert_uint_eq(command->rank, RANK_FENCE);
    ck_assert_uint_eq(command_scope(command), SCOPE_NONE);
}
END_TEST

START_TEST(channels_are_checked_and_the_sentinel_port_is_closed)
{
    ck_assert_uint_eq(find("shout")->arguments, USES_CHANNELS);
    ck_assert_uint_eq(find("shout")->sentinel, SENTINEL_LACKS);
    ck_assert_uint_eq(find("box|look")->sentinel, SENTINEL_SERVES);
    ck_assert_uint_eq(find("box|stop")->sentinel, SENTINEL_REFUSES);
}
END_TEST

#define WORDS_MAX 16

static const struct {
    const char *sent, *shown;
} examples[] = {
    {"AUTH ann pw", "AUTH (redacted) (redacted)"},
    {"HELLO 3 aUth ann pw SETNAME x", "HELLO 3 aUth (redacted) (redacted) SETNAME x"},
    {"ACL SETUSER ann >pw", "ACL SETUSER (redacted) (redacted)"},
    {"ACL DRYRUN ann AUTH pw", "ACL DRYRUN ann AUTH (redacted)"},
    {"CONFIG SET hz 1 RequirePass pw", "CONFIG SET hz 1 RequirePass (redacted)"},
    {"MIGRATE AUTH2 ann pw COPY", "MIGRATE AUTH2 (redacted) (redacted) COPY"},
    {"SET auth value", "SET auth value"},
    {"torc.eval text 1 1 key a caller", "EVAL text 1 key a"},
    {"torc.evalsha 0123456789012345678901234567890123456789-text 1 1 key a caller",
     "EVALSHA 0123456789012345678901234567890123456789 1 key a"},
    {"torc.fcall.read f 0 1 key a caller", "FCALL f 0 a"},
};

START_TEST(commands_are_shown_as_sent_but_for_passwords)
{
    struct bytes argv[WORDS_MAX] = {{0}};
    size_t argc = 0;
    for (const char *at = examples[_i].sent; *at != '\0'; at += strspn(at, " ")) {
        argv[argc] = (struct bytes){at, strcspn(at, " ")};
        at += argv[argc++].size;
    }
    struct command_table *table = command_table_create(command_families);
    const struct command *command = command_resolve(command_find(table, argv[0]), argv, argc);
    struct shown_command shown;
    struct buf out = {0};
    char plain[128] = "";
    ck_assert(shown_command_init(&shown, command, argv, argc));
    shown_command_write_quoted(&shown, &out);
    for (size_t i = 1, size = 0; i < buf_size(&out); i++) {
        if (buf_head(&out)[i] != '"') {
            plain[size++] = buf_head(&out)[i];
        }
    }
    ck_assert_str_eq(plain, examples[_i].shown);
    buf_deinit(&out);
    command_table_destroy(table);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/row_properties");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_command_needs_all_rights_to_its_keys_unless_its_row_says_less);
    tcase_add_loop_test(tests, a_command_on_keys_that_it_does_not_name_is_dangerous, 0, 3);
    tcase_add_test(tests, channels_are_checked_and_the_sentinel_port_is_closed);
    tcase_add_loop_test(tests, commands_are_shown_as_sent_but_for_passwords, 0,
                        sizeof(examples) / sizeof(examples[0]));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
