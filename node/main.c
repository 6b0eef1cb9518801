/* torc-node. */
#include "node/core/node.h"
#include "node/os/loader_pages.h"
#include "node/os/thread.h"
#include "node/process.h"
#include "node/rescue/check_data.h"
#include "node/rescue/export_data.h"
#include "node/watcher/watcher_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* jemalloc reads this when it starts. Unused pages go back to the system after one second (the
 * default is ten), so that the resident size is close to what is in use. A background thread
 * returns them, because madvise on a large area takes longer than a command may wait. Figures:
 * docs/internals/measurements.md. The heap opts out of transparent huge pages: each arena would
 * round its partly used pages up to 2 MiB. allocator_huge_table still asks for them.
 *
 * Each slab costs 128 bytes of bookkeeping. For sizes that are powers of two a slab is one page, so
 * that is 3 %. They get up to seven pages, which is the most that other sizes have. A block of a
 * page or more keeps its own pages, and so leaves no hole. */
extern const char *malloc_conf;
const char *malloc_conf = "background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0,thp:never,"
                          "slab_sizes:16-16:2|32-32:4|64-64:7|128-128:7|256-256:7|512-512:7|"
                          "1024-1024:7|2048-2048:7";

struct program {
    struct process_setup setup;
    int exit_code;
};

static struct node node;

static void on_interrupt(int number)
{
    (void)number;
    atomic_store(&node.stopping, true);
}

/* An export that is interrupted, or whose file grows too large, must still remove its file. */
static int export_data(char **arguments)
{
    (void)signal(SIGINT, on_interrupt);
    (void)signal(SIGTERM, on_interrupt);
    (void)signal(SIGXFSZ, SIG_IGN);
    return process_export_data(&node, arguments);
}

static bool begins_with(int argc, char **argv, const char *option)
{
    return argc > 1 && strncmp(argv[1], option, strlen(option)) == 0;
}

/* Makes writes to a pipe or terminal non-blocking. All processes that have inherited a descriptor
 * share that flag, and do not expect it, so the node opens the file again. It cannot open a socket,
 * or another user's pipe. Those stay as they are: see base/log_writer.h. */
static void stop_waiting_for_reader(int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || S_ISREG(status.st_mode)) {
        return;
    }
    char path[32];
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const int own = open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (own >= 0) {
        (void)dup2(own, fd);
        (void)close(own);
    }
}

static void *run(void *context)
{
    struct program *program = context;
    program->exit_code = process_run(&node, &program->setup);
    return NULL;
}

int main(int argc, char **argv)
{
    struct program program = {.setup = {.argc = argc, .argv = argv}};
    if (begins_with(argc, argv, CHECK_DATA_OPTION)) {
        return (int)check_data_main(argv + 1);
    }
    if (begins_with(argc, argv, EXPORT_DATA_OPTION)) {
        return export_data(argv + 1);
    }
    program.setup.watcher = watcher_start(argc, argv);
    if (program.setup.watcher == NULL) {
        fprintf(stderr, "torc-node: cannot start the process torc-watcher: %s\n", strerror(errno));
    }
    if (getpid() == 1) {
        return 1; /* without a watcher as its parent, the node would hang after a crash */
    }
    stop_waiting_for_reader(STDERR_FILENO);
    loader_pages_release();
    program.setup.log_history = log_history_create();
    const int error = thread_run_main(run, &program);
    log_history_destroy(program.setup.log_history);
    watcher_stop(program.setup.watcher);
    if (error != 0) {
        fprintf(stderr, "torc-node: cannot start a thread: %s\n", strerror(error));
        return 1;
    }
    return program.exit_code;
}
