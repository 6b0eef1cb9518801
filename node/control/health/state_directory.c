#include "node/control/health/state_directory.h"

#include "base/error.h"
#include "node/control/thread/control_thread.h"
#include "node/control/thread/file_writer.h"
#include "node/core/node.h"
#include "ring/diagnosis/info.h"
#include "ring/quorum/quorum.h"

#include <errno.h>
#include <string.h>

#define PROBE_NAME "probe"
#define PROBE_LINE "Torc writes this file to check the disk. It may be deleted.\n"
#define PROBE_SIZE 8192 /* some file systems keep a smaller file without a block of its own */
#define PERIOD_MS 20000
#define DOUBT_PERIOD_MS 3000 /* after a start, and after a probe that was slow or has failed */

int state_directory_init(struct state_directory *directory, struct control_thread *thread)
{
    directory->thread = thread;
    /* The end of a probe wakes nobody: that would end the rest of an idle node. */
    directory->probe = file_writer_create(
        &(struct file_writer_options){.folder = thread->node->config.state_dir,
                                      .name = PROBE_NAME,
                                      .log = &thread->node->log,
                                      .consequence = "this node could not vote in a failover"});
    return directory->probe != NULL ? TORC_OK : TORC_ENOMEM;
}

void state_directory_deinit(struct state_directory *directory)
{
    file_writer_destroy(directory->probe);
    directory->probe = NULL;
}

static void begin_probe(struct state_directory *directory)
{
    struct buf content = {0};
    while (buf_size(&content) < PROBE_SIZE && !content.failed) {
        buf_append_text(&content, PROBE_LINE);
    }
    file_writer_begin(directory->probe, &content);
}

static void note_time(struct state_directory *directory, uint64_t took_ms)
{
    const struct node *node = directory->thread->node;
    directory->took_ms[directory->probe_count++ % STATE_DIRECTORY_PROBES] = took_ms;
    uint64_t least_ms = took_ms;
    for (size_t i = 0; i < STATE_DIRECTORY_PROBES; i++) {
        least_ms = directory->took_ms[i] < least_ms ? directory->took_ms[i] : least_ms;
    }
    const bool was_slow = atomic_exchange(&directory->write_ms, least_ms) >= STATE_WRITE_SLOW_MS;
    const bool is_slow = least_ms >= STATE_WRITE_SLOW_MS;
    if (is_slow && !was_slow) {
        log_warning(&node->log,
                    "a write to %s (--state-dir) takes %llu ms, and a failover may wait for two",
                    node->config.state_dir, (unsigned long long)least_ms);
    } else if (was_slow && !is_slow) {
        log_info(&node->log, "writes to %s (--state-dir) are quick again", node->config.state_dir);
    }
}

static void follow_probe(struct state_directory *directory, uint64_t now_ms)
{
    const int result = file_writer_poll(directory->probe);
    const uint64_t took_ms = file_writer_took_ms(directory->probe);
    if (result == TORC_OK) {
        note_time(directory, took_ms);
    }
    if (result != TORC_EAGAIN || directory->probe_at_ms == 0) {
        const bool is_well = result == TORC_OK && took_ms < STATE_WRITE_SLOW_MS &&
                             directory->probe_count >= STATE_DIRECTORY_PROBES;
        directory->probe_at_ms = now_ms + (is_well ? PERIOD_MS : DOUBT_PERIOD_MS);
    }
    if (now_ms >= directory->probe_at_ms && !file_writer_is_busy(directory->probe)) {
        begin_probe(directory);
    }
}

static int first_error(const struct state_directory *directory)
{
    const struct file_writer *const writers[] = {
        directory->thread->state_writer, directory->thread->settings_writer, directory->probe};
    int error = 0;
    for (size_t i = 0; i < sizeof(writers) / sizeof(writers[0]) && error == 0; i++) {
        error = file_writer_error(writers[i]);
    }
    return error;
}

void state_directory_tick(struct state_directory *directory, uint64_t now_ms)
{
    const struct node *node = directory->thread->node;
    follow_probe(directory, now_ms);
    const int error = first_error(directory);
    /* The writers log all other errors, when their writes end. */
    if (atomic_exchange(&directory->error, error) != ETIMEDOUT && error == ETIMEDOUT) {
        log_error(&node->log,
                  "a write to %s (--state-dir) hangs; this node does not vote until it ends",
                  node->config.state_dir);
    }
    atomic_store(&directory->view_delay_ms, quorum_view_delay_ms(directory->thread->quorum));
}

void state_directory_write_info(const struct state_directory *directory, struct buf *out)
{
    const int error = atomic_load(&directory->error);
    buf_append_format(out, "state_dir_failing:%d\r\n", error != 0);
    if (error != 0) {
        buf_append_format(out, "state_dir_error:%s\r\n",
                          error == ETIMEDOUT ? "No answer" : strerror(error));
    }
    buf_append_format(out, "state_dir_write_ms:%llu\r\n",
                      (unsigned long long)atomic_load(&directory->write_ms));
    buf_append_format(out, "view_delay_ms:%llu\r\n",
                      (unsigned long long)atomic_load(&directory->view_delay_ms));
}
