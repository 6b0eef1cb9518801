#include "node/core/call_tally.h"

#include "node/core/sessions/shown_command.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <string.h>

#define TIMED_PERIOD 128 /* calls of a command, in the long run */
/* Beyond this size no line is added. It is well below the size of the monitors' feed. */
#define LINES_BYTES_MAX (1024u * 1024)
#define SCRIPT_CLIENT "lua" /* in place of an address, as in Redis */

struct tallied_command {
    const struct command *command;
    struct command_sums sums;
};

struct tallied_error {
    char name[ERROR_NAME_SIZE];
    int64_t count; /* negative if the error to remove is in another tally */
};

static struct tallied_command *commands_of(const struct call_tally *tally, size_t *count)
{
    *count = buf_size(&tally->commands) / sizeof(struct tallied_command);
    return (struct tallied_command *)(void *)buf_head(&tally->commands);
}

static struct tallied_error *errors_of(const struct call_tally *tally, size_t *count)
{
    *count = buf_size(&tally->errors) / sizeof(struct tallied_error);
    return (struct tallied_error *)(void *)buf_head(&tally->errors);
}

void call_tally_deinit(struct call_tally *tally)
{
    buf_deinit(&tally->commands);
    buf_deinit(&tally->errors);
    buf_deinit(&tally->lines);
}

void call_tally_reset(struct call_tally *tally)
{
    buf_reset(&tally->commands, SIZE_MAX);
    buf_reset(&tally->errors, SIZE_MAX);
    buf_reset(&tally->lines, 0);
    tally->last_error[0] = '\0';
    tally->lacks_lines = false;
}

/* ---- calls ---- */

/* NULL if the command was not called yet. */
static struct command_sums *find_sums(const struct call_tally *tally, const struct command *command)
{
    size_t count;
    struct tallied_command *commands = commands_of(tally, &count);
    for (size_t i = 0; i < count; i++) {
        if (commands[i].command->number == command->number) {
            return &commands[i].sums;
        }
    }
    return NULL;
}

static void add_sums(struct call_tally *tally, const struct command *command,
                     struct command_sums added)
{
    struct command_sums *sums = find_sums(tally, command);
    if (sums == NULL) {
        const struct tallied_command first = {command, added};
        buf_append(&tally->commands, &first, sizeof(first));
        return;
    }
    sums->calls += added.calls;
    sums->failed += added.failed;
    sums->refused += added.refused;
    sums->timed += added.timed;
    sums->time_ns += added.time_ns;
}

bool call_tally_is_due(const struct call_tally *tally, const struct command *command)
{
    const struct command_sums *sums = find_sums(tally, command);
    return sums == NULL || (sums->calls & (sums->calls - 1)) == 0 ||
           sums->calls % TIMED_PERIOD == 0;
}

void call_tally_called(struct call_tally *tally, const struct command *command, uint64_t time_ns)
{
    add_sums(tally, command,
             (struct command_sums){.calls = 1, .timed = time_ns > 0, .time_ns = time_ns});
    tally->last_error[0] = '\0';
}

/* ---- errors ---- */

static void add_error(struct call_tally *tally, const struct tallied_error *added)
{
    size_t count;
    struct tallied_error *errors = errors_of(tally, &count);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(errors[i].name, added->name) == 0) {
            errors[i].count += added->count;
            return;
        }
    }
    if (count < ERROR_NAMES_MAX) {
        buf_append(&tally->errors, added, sizeof(*added));
    }
}

/* Its name is empty if the reply is no error. */
static struct tallied_error error_of(struct bytes reply, int64_t count)
{
    struct tallied_error error = {.count = count};
    if (reply.size > 0 && *reply.data == '-') {
        const struct bytes name = command_stats_error_name(reply);
        memcpy(error.name, name.data, name.size);
    }
    return error;
}

void call_tally_note_reply(struct call_tally *tally, struct bytes reply)
{
    const struct tallied_error error = error_of(reply, 0);
    memcpy(tally->last_error, error.name, sizeof(error.name));
}

static void note_error(struct call_tally *tally, struct bytes reply)
{
    const struct tallied_error error = error_of(reply, 1);
    add_error(tally, &error);
    call_tally_note_reply(tally, reply);
}

void call_tally_failed(struct call_tally *tally, const struct command *command, struct bytes reply)
{
    add_sums(tally, command, (struct command_sums){.failed = 1});
    note_error(tally, reply);
}

void call_tally_refused(struct call_tally *tally, const struct command *command, struct bytes reply)
{
    if (command != NULL) {
        add_sums(tally, command, (struct command_sums){.refused = 1});
    }
    note_error(tally, reply);
}

void call_tally_end_script(struct call_tally *tally, struct bytes reply)
{
    if (tally->last_error[0] != '\0') {
        const struct tallied_error error = error_of(reply, -1);
        if (strcmp(error.name, tally->last_error) == 0) {
            add_error(tally, &error);
        }
        tally->last_error[0] = '\0';
    }
}

/* ---- lines for MONITOR ---- */

static bool takes_lines(struct call_tally *tally)
{
    tally->lacks_lines = tally->lacks_lines || buf_size(&tally->lines) >= LINES_BYTES_MAX;
    return !tally->lacks_lines;
}

void call_tally_show(struct call_tally *tally, unsigned database, const struct command *command,
                     const struct bytes *argv, size_t argc)
{
    if (takes_lines(tally)) {
        const struct line_head head = {clock_wall_us(), database, SCRIPT_CLIENT};
        shown_command_write_line(&head, command, argv, argc, &tally->lines);
    }
}

static void commit_lines(struct call_tally *tally, struct node *node)
{
    if (tally->lacks_lines || tally->lines.failed) {
        if (tally->lines.failed) {
            buf_reset(&tally->lines, 0); /* it may end within a line */
        }
        shown_command_write_loss(&(struct line_head){clock_wall_us(), 0, SCRIPT_CLIENT},
                                 &tally->lines);
    }
    if (buf_size(&tally->lines) > 0) {
        node->feed_monitors(node, &tally->lines);
    }
}

/* ---- moving and committing ---- */

void call_tally_move(struct call_tally *tally, struct call_tally *from)
{
    size_t count;
    const struct tallied_command *commands = commands_of(from, &count);
    for (size_t i = 0; i < count; i++) {
        add_sums(tally, commands[i].command, commands[i].sums);
    }
    const struct tallied_error *errors = errors_of(from, &count);
    for (size_t i = 0; i < count; i++) {
        add_error(tally, &errors[i]);
    }
    if (!from->lines.failed && buf_size(&from->lines) > 0 && takes_lines(tally)) {
        buf_append(&tally->lines, buf_head(&from->lines), buf_size(&from->lines));
    }
    tally->lacks_lines = tally->lacks_lines || from->lacks_lines || from->lines.failed;
    call_tally_reset(from);
}

void call_tally_commit(struct call_tally *tally, struct worker *thread)
{
    struct node *node = thread->node;
    const bool keep =
        atomic_load_explicit(&node->config.latency_tracking, memory_order_relaxed) != 0;
    size_t count;
    const struct tallied_command *commands = commands_of(tally, &count);
    for (size_t i = 0; i < count; i++) {
        command_stats_add(&thread->command_stats, commands[i].command, &commands[i].sums, keep);
    }
    const struct tallied_error *errors = errors_of(tally, &count);
    for (size_t i = 0; i < count; i++) {
        if (errors[i].count > 0) {
            worker_count_lasting_errors(thread, bytes_of(errors[i].name),
                                        (uint64_t)errors[i].count);
        }
    }
    commit_lines(tally, node);
    call_tally_reset(tally);
}
