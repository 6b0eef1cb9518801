#include "node/config/config.h"
#include "node/config/config_options.h"
#include "node/store/store.h"

#include <check.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ARGUMENTS_MAX 8

static char folder[] = "/tmp/torc-habits-XXXXXX";
static struct config config;
static char said[4096];

static void enter_folder(void)
{
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(chdir(folder), 0);
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static void remove_folder(void)
{
    ck_assert_int_eq(nftw(folder, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
    memcpy(folder + strlen(folder) - 6, "XXXXXX", sizeof("XXXXXX"));
}

static void write_file(const char *path, const char *content)
{
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_ge(fputs(content, file), 0);
    ck_assert_int_eq(fclose(file), 0);
}

/* Parses the words of a command line, and leaves the messages in `said`. */
static enum config_outcome start(const char *line)
{
    char copy[256];
    char *argv[ARGUMENTS_MAX] = {"torc-node"};
    char *rest = NULL;
    int argc = 1;
    struct buf out = {0};
    snprintf(copy, sizeof(copy), "%s", line);
    for (char *word = strtok_r(copy, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        argv[argc++] = word;
    }
    const enum config_outcome outcome = config_parse_text(&config, argc, argv, &out);
    snprintf(said, sizeof(said), "%.*s", (int)buf_size(&out),
             buf_size(&out) > 0 ? buf_head(&out) : "");
    buf_deinit(&out);
    return outcome;
}

static void expect_advice(const char *line, const char *advice)
{
    ck_assert_int_eq(start(line), CONFIG_EXIT_USAGE);
    ck_assert_msg(strstr(said, advice) != NULL, "%s: %s", line, said);
}

static bool file_gets(const char *content, const char *words)
{
    write_file("redis.conf", content);
    ck_assert_msg(start("--config redis.conf") == CONFIG_RUN, "%s", said);
    return strstr(said, words) != NULL;
}

START_TEST(test_a_command_line_of_redis_gets_advice)
{
    expect_advice("/etc/redis/redis.conf --port 1", "write --config /etc/redis/redis.conf;");
    expect_advice("--dir /data", "its own files in --state-dir, and 'torc-ring import'");
    expect_advice("--dbfilename a.rdb", "'torc-ring import'");
    expect_advice("--maxmemory 1gb", "Torc's name is --memory;");
    expect_advice("--appendonly yes", "Torc has --persist;");
    expect_advice("--replicaof a 1", "--join");
    expect_advice("--daemonize no", "does not need");
}
END_TEST

START_TEST(test_data_of_redis_is_named)
{
    ck_assert_int_eq(mkdir("data", 0700), 0);
    ck_assert(!file_gets("dir data\n", "torc-node"));
    write_file("data/dump.rdb", "REDIS");
    ck_assert(file_gets("dir data\nport 6379\n", "-s 127.0.0.1:6379 import data/dump.rdb\n"));
    ck_assert(file_gets("dir data\nbind ::1\n", "-s [::1]:7001 import"));
    ck_assert(file_gets("dir data\nstate-dir other\n", "import data/dump.rdb\n"));
    ck_assert(!file_gets("dir data\ndbfilename other.rdb\n", "import"));
    ck_assert_int_eq(start("--state-dir data"), CONFIG_RUN);
    ck_assert_ptr_nonnull(strstr(said, "import data/dump.rdb\n"));
    write_file("data/it's.rdb", "REDIS");
    ck_assert(file_gets("dir data\ndbfilename \"it's.rdb\"\n", "import 'data/it'\\''s.rdb'\n"));

    write_file("data/appendonly.aof", "*");
    ck_assert(file_gets("dir data\nappendonly yes\n", "import data/appendonly.aof\n"));
    ck_assert_int_eq(mkdir("data/appendonlydir", 0700), 0);
    ck_assert(file_gets("dir data\nappendonly yes\n", "import data/appendonlydir\n"));
    ck_assert(file_gets("dir data\nappendonly no\n", "import data/dump.rdb\n"));

    /* Without `dir`, Redis uses the current folder. */
    write_file("dump.rdb", "REDIS");
    ck_assert(file_gets("daemonize no\n", "import ./dump.rdb\n"));
    ck_assert(!file_gets("memory 1gb\n", "torc-node"));
}
END_TEST

START_TEST(test_other_defaults_are_named_and_stay)
{
    ck_assert(file_gets("maxmemory 1gb\n", "add 'maxmemory-policy noeviction'"));
    ck_assert_int_eq(config.eviction, EVICTION_S3FIFO);
    ck_assert_int_eq(start("--config redis.conf --eviction lru"), CONFIG_RUN);
    ck_assert_str_eq(said, "");
    ck_assert(!file_gets("maxmemory-policy allkeys-lru\nmaxmemory 1gb\n", "torc-node"));
    ck_assert(!file_gets("maxmemory 0\n", "torc-node"));

    ck_assert(file_gets("daemonize no\n", "listens at 7001, not at 6379"));
    ck_assert(!file_gets("daemonize no\nport 7001\n", "6379"));
    ck_assert(file_gets("daemonize no\n", "add 'persist snapshot'"));
    ck_assert(!file_gets("daemonize no\nsave \"\"\n", "snapshot"));
    ck_assert(!file_gets("daemonize no\npersist off\n", "snapshot"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("redis_habits");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, enter_folder, remove_folder);
    tcase_add_test(tests, test_a_command_line_of_redis_gets_advice);
    tcase_add_test(tests, test_data_of_redis_is_named);
    tcase_add_test(tests, test_other_defaults_are_named_and_stay);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
