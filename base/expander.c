#include "base/expander.h"

#include "base/error.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct compression compressions[] = {
    {"\x1f\x8b", "gzip", "gzip"},       {"\x28\xb5\x2f\xfd", "zstd", "zstd"},
    {"\3757zXZ", "xz", "xz-utils"},     {"BZh", "bzip2", "bzip2"},
    {"\x04\x22\x4d\x18", "lz4", "lz4"},
};

const struct compression *compression_of(struct bytes beginning)
{
    for (size_t i = 0; i < sizeof(compressions) / sizeof(compressions[0]); i++) {
        const struct bytes magic = bytes_of(compressions[i].magic);
        if (bytes_begin_with(beginning, magic)) {
            return &compressions[i];
        }
    }
    return NULL;
}

/* Starts `program -dc` with this input and output. 0, or an errno value. */
static int start_program(pid_t *pid, const char *program, int input, int output)
{
    posix_spawn_file_actions_t actions;
    int result = posix_spawn_file_actions_init(&actions);
    if (result != 0) {
        return result;
    }
    result = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (result == 0) {
        result = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    }
    if (result == 0) {
        char *arguments[] = {(char *)(uintptr_t)program, "-dc", NULL};
        result = posix_spawnp(pid, program, &actions, NULL, arguments, environ);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    return result;
}

int expander_start(struct expander *out, const struct compression *compression, int input)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return TORC_EIO;
    }
    const int failure = start_program(&out->pid, compression->program, input, ends[1]);
    (void)close(ends[1]);
    if (failure != 0) {
        (void)close(ends[0]);
        errno = failure;
        return TORC_EIO;
    }
    out->output = ends[0];
    return TORC_OK;
}

bool expander_stop(struct expander *expander)
{
    int status = 0;
    (void)close(expander->output);
    while (waitpid(expander->pid, &status, 0) < 0 && errno == EINTR) {
    }
    return status == 0;
}
