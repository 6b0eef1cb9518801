#include "node/control/views/settings_file.h"

#include "base/error.h"
#include "base/whole_file.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder[64];
static struct log log_nowhere;
static struct settings_file file;
static struct settings *settings;
static const struct node_id cluster_id = {{7, 8, 9}};

static void setup(void)
{
    struct settings *empty = settings_create();
    struct setting_edit edit = {.name = bytes_of("config:eviction"), .value = bytes_of("lru")};
    strcpy(folder, "/tmp/torc-settings-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    log_init(&log_nowhere, -1, LOG_ERROR, "test");
    ck_assert_int_eq(settings_change(empty, (struct settings_number){3, 1}, 1, &edit, 1, &settings),
                     TORC_OK);
    settings_release(empty);
}

static void teardown(void)
{
    char command[100];
    settings_release(settings);
    snprintf(command, sizeof(command), "rm -r %s", folder);
    ck_assert_int_eq(system(command), 0);
}

static int open_file(struct node_id *id, struct settings **read)
{
    return settings_file_open(&file, folder, &log_nowhere, id, read);
}

static void write_file(void)
{
    struct buf bytes = settings_file_encode(&cluster_id, settings);
    ck_assert_int_eq(whole_file_replace(file.path, buf_bytes(&bytes)), TORC_OK);
    buf_deinit(&bytes);
}

START_TEST(what_was_written_is_read)
{
    struct settings *read = NULL;
    struct node_id id;
    ck_assert_int_eq(open_file(&id, &read), TORC_OK);
    ck_assert_ptr_null(read);
    write_file();
    ck_assert_int_eq(open_file(&id, &read), TORC_OK);
    ck_assert(node_id_equal(&id, &cluster_id));
    ck_assert(bytes_equal(read->encoded, settings->encoded));
    settings_release(read);
}
END_TEST

START_TEST(a_damaged_file_is_refused)
{
    struct settings *read = NULL;
    struct node_id id;
    char bytes[512];
    ck_assert_int_eq(open_file(&id, &read), TORC_OK);
    write_file();
    FILE *stream = fopen(file.path, "r+b");
    size_t size = fread(bytes, 1, sizeof(bytes), stream);
    for (size_t i = 0; i < size; i++) {
        bytes[i] ^= 1;
        rewind(stream);
        ck_assert_uint_eq(fwrite(bytes, 1, size, stream), size);
        ck_assert_int_eq(fflush(stream), 0);
        ck_assert_int_eq(open_file(&id, &read), TORC_ECORRUPT);
        ck_assert_ptr_null(read);
        bytes[i] ^= 1;
    }
    fclose(stream);
    ck_assert_int_eq(truncate(file.path, (off_t)size - 1), 0);
    ck_assert_int_eq(open_file(&id, &read), TORC_ECORRUPT);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("settings_file");
    TCase *tcase = tcase_create("settings_file");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, what_was_written_is_read);
    tcase_add_test(tcase, a_damaged_file_is_refused);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
