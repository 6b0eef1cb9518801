#include "node/control/thread/file_writer.h"

#include "base/error.h"
#include "base/whole_file.h"
#include "node/os/clock.h"

#include <check.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIMIT_MS 30000 /* only against a hang */

static char folder[64], path[80], in_the_way[96];
static int log_fd;
static struct log log_in_memory;
static struct file_writer *writer;
static atomic_uint ends;

static void count_end(void *context)
{
    atomic_fetch_add((atomic_uint *)context, 1);
}

static void setup(void)
{
    strcpy(folder, "/tmp/torc-writer-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/file", folder);
    snprintf(in_the_way, sizeof(in_the_way), "%s.new", path);
    log_fd = memfd_create("log", MFD_CLOEXEC);
    log_init(&log_in_memory, log_fd, LOG_DEBUG, "test");
    atomic_store(&ends, 0);
    writer = file_writer_create(&(struct file_writer_options){.folder = folder,
                                                              .name = "file",
                                                              .log = &log_in_memory,
                                                              .consequence = "nothing is kept",
                                                              .ended = count_end,
                                                              .context = &ends});
    ck_assert_ptr_nonnull(writer);
}

static void teardown(void)
{
    file_writer_destroy(writer);
    close(log_fd);
    (void)unlink(path);
    (void)rmdir(in_the_way);
    ck_assert_int_eq(rmdir(folder), 0);
}

/* True if the log has had this text since the last look. */
static bool logged(const char *text)
{
    char lines[4096] = {0};
    ck_assert_int_ge(pread(log_fd, lines, sizeof(lines) - 1, 0), 0);
    ck_assert_int_eq(ftruncate(log_fd, 0), 0);
    lseek(log_fd, 0, SEEK_SET);
    return strstr(lines, text) != NULL;
}

static int write_content(struct buf content)
{
    file_writer_begin(writer, &content);
    ck_assert(file_writer_await(writer, clock_monotonic_ms() + LIMIT_MS));
    ck_assert(file_writer_is_busy(writer));
    ck_assert(!file_writer_is_ready(writer));
    return file_writer_poll(writer);
}

static int write_text(const char *text)
{
    struct buf content = {0};
    buf_append_text(&content, text);
    return write_content(content);
}

static void expect_file(const char *text)
{
    struct buf content = {0};
    ck_assert_int_eq(whole_file_read(path, 100, &content), TORC_OK);
    ck_assert(bytes_equal(buf_bytes(&content), bytes_of(text)));
    buf_deinit(&content);
}

START_TEST(each_write_replaces_the_file_and_has_one_result)
{
    ck_assert_int_eq(file_writer_poll(writer), TORC_EAGAIN);
    ck_assert_int_eq(write_text("first"), TORC_OK);
    ck_assert_int_eq(file_writer_poll(writer), TORC_EAGAIN);
    ck_assert(file_writer_is_ready(writer));
    ck_assert_int_eq(write_text("second"), TORC_OK);
    expect_file("second");
    ck_assert_uint_eq(atomic_load(&ends), 2);
}
END_TEST

START_TEST(a_failed_write_leaves_the_old_file)
{
    ck_assert_int_eq(write_text("old"), TORC_OK);
    ck_assert_int_eq(write_content((struct buf){.failed = true}), TORC_EIO);
    ck_assert_int_eq(file_writer_error(writer), ENOMEM);
    ck_assert_int_eq(mkdir(in_the_way, 0700), 0);
    ck_assert_int_eq(write_text("new"), TORC_EIO);
    ck_assert_int_eq(file_writer_error(writer), EEXIST);
    expect_file("old");
}
END_TEST

/* A voter tries again twice a second for as long as the disk refuses. */
START_TEST(a_series_of_failures_is_logged_once_and_so_is_its_end)
{
    for (unsigned round = 0; round < 2; round++) {
        ck_assert_int_eq(mkdir(in_the_way, 0700), 0);
        ck_assert_int_eq(write_text("a"), TORC_EIO);
        ck_assert(logged("/file: File exists; nothing is kept"));
        ck_assert_int_eq(write_text("a"), TORC_EIO);
        ck_assert(!logged(folder));
        ck_assert_int_eq(rmdir(in_the_way), 0);
        ck_assert_int_eq(write_text("a"), TORC_OK);
        ck_assert(logged("can be written again"));
        ck_assert_int_eq(file_writer_error(writer), 0);
        ck_assert_int_eq(write_text("a"), TORC_OK);
        ck_assert(!logged(folder));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("file_writer");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, each_write_replaces_the_file_and_has_one_result);
    tcase_add_test(tests, a_failed_write_leaves_the_old_file);
    tcase_add_test(tests, a_series_of_failures_is_logged_once_and_so_is_its_end);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
