#include "node/config/config.h"
#include "node/config/config_options.h"
#include "node/config/redis_habits.h"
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

static void expect_data(const char *content, const char *path)
{
    (void)file_gets(content, "");
    ck_assert_str_eq(config.redis_words.data_path, path);
}

START_TEST(test_data_of_redis_is_found)
{
    ck_assert_int_eq(mkdir("data", 0700), 0);
    expect_data("dir data\n", "");
    write_file("data/dump.rdb", "REDIS");
    expect_data("dir data\n", "data/dump.rdb");
    expect_data("dir data\nstate-dir other\n", "data/dump.rdb");
    expect_data("dir data\ndbfilename other.rdb\n", "");
    expect_data("state-dir data\n", "data/dump.rdb");

    write_file("data/appendonly.aof", "*");
    expect_data("dir data\nappendonly yes\n", "data/appendonly.aof");
    ck_assert_int_eq(mkdir("data/appendonlydir", 0700), 0);
    expect_data("dir data\nappendonly yes\n", "data/appendonlydir");
    expect_data("dir data\nappendonly no\n", "data/dump.rdb");

    /* Without `dir`, Redis uses the current folder. */
    write_file("dump.rdb", "REDIS");
    expect_data("daemonize no\n", "./dump.rdb");
    expect_data("memory 1gb\n", "");
}
END_TEST

START_TEST(test_the_import_command_can_be_copied)
{
    struct buf command = {0};
    ck_assert_int_eq(start("--bind ::1 --port 6379"), CONFIG_RUN);
    redis_habits_write_import(&config, "it's.rdb", &command);
    buf_append(&command, "", 1);
    ck_assert_str_eq(buf_head(&command), "torc-ring -s [::1]:6379 import 'it'\\''s.rdb'");
    buf_deinit(&command);
}
END_TEST

START_TEST(test_a_file_of_redis_without_a_policy_evicts_nothing)
{
    static const struct {
        const char *content;
        int policy;
    } cases[] = {{"maxmemory 1gb\n", EVICTION_NONE},
                 {"maxmemory 0\n", EVICTION_NONE},
                 {"daemonize no\nmemory 1gb\n", EVICTION_NONE},
                 {"maxmemory-policy volatile-lru\nmaxmemory 1gb\n", EVICTION_VOLATILE_LRU},
                 {"daemonize no\neviction s3fifo\n", EVICTION_S3FIFO},
                 {"memory 1gb\n", EVICTION_S3FIFO}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const bool says_so = file_gets(cases[i].content, "a full node refuses writes");
        ck_assert_msg(config.eviction == cases[i].policy, "%s", cases[i].content);
        ck_assert(says_so == (cases[i].policy == EVICTION_NONE));
    }
    write_file("redis.conf", "maxmemory 1gb\n");
    ck_assert_int_eq(start("--config redis.conf --eviction s3fifo"), CONFIG_RUN);
    ck_assert_int_eq(config.eviction, EVICTION_S3FIFO);
}
END_TEST

START_TEST(test_save_chooses_the_mode_of_a_founder)
{
    static const struct {
        const char *content;
        enum persist_mode mode;
        unsigned seconds; /* 0 = the file asks for no snapshots */
    } cases[] = {{"save 3600 1\n", PERSIST_SNAPSHOT, 3600},
                 {"save 3600 1 60 10000\n", PERSIST_SNAPSHOT, 300},
                 {"save 900 1\nsave 3600 1\n", PERSIST_SNAPSHOT, 900},
                 {"save 900 1\nsave \"\"\nsave 3600 1\n", PERSIST_SNAPSHOT, 3600},
                 {"save 3600 1\nsnapshot-every 7\n", PERSIST_SNAPSHOT, 7},
                 {"daemonize no\n", PERSIST_SNAPSHOT, 300},
                 {"save 3600 1\nappendonly yes\n", PERSIST_EVERYSEC, 3600},
                 {"daemonize no\nsave 1 1\nsave \"\"\n", PERSIST_OFF, 0},
                 {"daemonize no\npersist off\n", PERSIST_OFF, 0},
                 {"save 1 1\npersist off\n", PERSIST_OFF, 0},
                 {"save 1 1\nflash-dir f\nflash-size 4mb\n", PERSIST_OFF, 0},
                 {"save often\n", PERSIST_OFF, 0},
                 {"memory 1gb\n", PERSIST_OFF, 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        (void)file_gets(cases[i].content, "");
        ck_assert_msg(persist_founding_mode(&config) == cases[i].mode &&
                          config.redis_words.snapshot_every_s == cases[i].seconds,
                      "%s", cases[i].content);
    }
    ck_assert(file_gets("save 1 1\npersist off\n", "warning: 'save' has no effect"));
    ck_assert(file_gets("daemonize no\nflash-dir f\nflash-size 4mb\n", "nothing is saved"));
}
END_TEST

START_TEST(test_other_differences_are_named)
{
    ck_assert(file_gets("daemonize no\n", "listens at 7001, not at 6379"));
    ck_assert(!file_gets("daemonize no\nport 7001\n", "6379"));
    ck_assert(!file_gets("log-format legacy\n", "torc-node"));
    ck_assert(file_gets("log-format logfmt\n", "Torc uses text instead"));
    write_file("redis.conf", "port 0\nunixsocket redis.sock\n");
    expect_advice("--config redis.conf", "needs a TCP port beside its Unix socket");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("redis_habits");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, enter_folder, remove_folder);
    tcase_add_test(tests, test_a_command_line_of_redis_gets_advice);
    tcase_add_test(tests, test_data_of_redis_is_found);
    tcase_add_test(tests, test_the_import_command_can_be_copied);
    tcase_add_test(tests, test_a_file_of_redis_without_a_policy_evicts_nothing);
    tcase_add_test(tests, test_save_chooses_the_mode_of_a_founder);
    tcase_add_test(tests, test_other_differences_are_named);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
