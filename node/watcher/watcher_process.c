#include "node/watcher/watcher_process.h"

#include "node/os/allocator.h"
#include "node/os/thread.h"
#include "node/watcher/watcher_send.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME "torc-watcher" /* so that `pkill -9 torc-node` spares the watcher */
#define FIRST_PROCESS 1
#define INHERITED_FDS_MAX 1024 /* the node has opened no file of its own yet */

/* ---- in the watcher, which has all signals blocked ---- */

/* `ps`, `pidof` and `pkill -f` read the memory of the arguments, which lie side by side. */
static void take_own_name(int argc, char **argv)
{
    thread_set_name(NAME);
    if (argc > 0) {
        const size_t size = (size_t)(strchr(argv[argc - 1], '\0') - argv[0]) + 1;
        memset(argv[0], 0, size);
        (void)snprintf(argv[0], size, "%s", NAME);
    }
}

/* Whoever reads the node's output must see the output end with the node. closefrom would abort on
 * an old kernel without /proc. */
static void close_descriptors(void)
{
    if (close_range(0, ~0U, 0) != 0) {
        for (int fd = 0; fd < INHERITED_FDS_MAX; fd++) {
            (void)close(fd);
        }
    }
}

/* Linux sends the signal whenever the thread ends that is this process's parent, and then chooses
 * another thread of the node as the parent. So only getppid proves that all threads have ended. */
static _Noreturn void watch_parent(const struct watcher *watcher, pid_t node)
{
    sigset_t death;
    sigemptyset(&death);
    sigaddset(&death, SIGCHLD);
    /* In another PID namespace than the node's, getppid would never have named the node. */
    if (prctl(PR_SET_PDEATHSIG, SIGCHLD) != 0 || getppid() != node) {
        _exit(1);
    }
    while (getppid() == node) {
        (void)sigwaitinfo(&death, NULL);
    }
    watcher_send_farewell(watcher_get_orders(watcher));
    _exit(0);
}

/* Nobody would continue a node that job control has stopped. */
static bool is_passed_on(int number)
{
    return number > 0 && number != SIGCHLD && number != SIGTSTP && number != SIGTTIN &&
           number != SIGTTOU;
}

/* waitpid reports a process only when all of its threads have ended. */
static _Noreturn void watch_child(const struct watcher *watcher, pid_t node)
{
    sigset_t all;
    sigfillset(&all);
    int status = 0;
    /* Process 1 also inherits orphans, such as those of health checks, and must reap them. */
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) != node;) {
        const int number = ended > 0 ? 0 : sigwaitinfo(&all, NULL);
        if (is_passed_on(number)) {
            (void)kill(node, number);
        }
    }
    watcher_send_farewell(watcher_get_orders(watcher));
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

/* ---- in the node ---- */

/* Returns the watcher's pid, only in the node; -1 if the fork fails. */
static pid_t fork_watcher(const struct watcher *watcher, int argc, char **argv)
{
    const pid_t self = getpid();
    const pid_t child = fork();
    if (child < 0 || (child > 0 && self != FIRST_PROCESS)) {
        return child;
    }
    if (child == 0 && self == FIRST_PROCESS) {
        /* Otherwise Ctrl-C would reach the node twice, and the second signal means: stop at
         * once. */
        (void)setpgid(0, 0);
        allocator_resume_background();
        return self;
    }
    take_own_name(argc, argv);
    close_descriptors();
    if (child == 0) {
        watch_parent(watcher, self);
    }
    watch_child(watcher, child);
}

struct watcher *watcher_start(int argc, char **argv)
{
    struct watcher *watcher =
        mmap(NULL, sizeof(*watcher), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (watcher == MAP_FAILED) {
        return NULL;
    }
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    signal(SIGCHLD, SIG_DFL); /* a process that ignores SIGCHLD cannot wait for its children */
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    const pid_t pid = fork_watcher(watcher, argc, argv);
    const int error = errno;
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    if (pid < 0) {
        (void)munmap(watcher, sizeof(*watcher));
        errno = error;
        return NULL;
    }
    atomic_store(&watcher->pid, pid);
    return watcher;
}

/* The watcher's pid if the watcher is a child of the node, and is not reaped yet. Otherwise 0. */
static pid_t child_pid(const struct watcher *watcher)
{
    const pid_t pid = atomic_load(&watcher->pid);
    return pid == FIRST_PROCESS ? 0 : pid;
}

bool watcher_has_died(struct watcher *watcher)
{
    const pid_t pid = child_pid(watcher);
    if (pid == 0 || waitpid(pid, NULL, WNOHANG) != pid) {
        return false;
    }
    atomic_store(&watcher->pid, 0);
    return true;
}

void watcher_stop(struct watcher *watcher)
{
    const pid_t pid = watcher == NULL ? 0 : child_pid(watcher);
    if (pid != 0 && watcher_get_orders(watcher)->voter_count == 0 && kill(pid, SIGKILL) == 0) {
        (void)waitpid(pid, NULL, 0);
    }
}
