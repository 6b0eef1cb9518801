/*
 * Loads libtorc, and forks or unloads it while it looks up a name of made_up_names.c. That library
 * tells by a dot on standard output that the lookup has begun. Exits with 0 if all went well.
 *
 *      client-lookup LIBRARY SEEDS fork|unload
 */
#include "torc/torc.h"

#include <assert.h>
#include <dirent.h>
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

static __typeof__(torc_connect) *connect_to;
static __typeof__(torc_close) *close_handle;
static struct torc_options options;
static int lookup_says, lookup_hears;

static void *connect_and_close(void *result)
{
    struct torc *torc;
    *(int *)result = connect_to(&options, &torc);
    close_handle(torc);
    return NULL;
}

static void await_lookup(void)
{
    char dot;
    const ssize_t size = read(lookup_says, &dot, 1);
    assert(size == 1);
}

/* For the parent and for its child. */
static void allow_lookups(void)
{
    const ssize_t size = write(lookup_hears, "........", 8);
    assert(size == 8);
}

static int fork_beside_lookup(void)
{
    pthread_t thread;
    int of_parent = 1;
    int of_child = 1;
    options.connect_timeout_ms = options.timeout_ms = 20000;
    pthread_create(&thread, NULL, connect_and_close, &of_parent);
    await_lookup();
    if (fork() == 0) {
        connect_and_close(&of_child);
        _exit(of_child != 0);
    }
    allow_lookups();
    (void)wait(&of_child);
    pthread_join(thread, NULL);
    return of_parent != 0 || of_child != 0;
}

static int count_threads(void)
{
    int count = 0;
    DIR *tasks = opendir("/proc/self/task");
    assert(tasks != NULL);
    for (const struct dirent *task; (task = readdir(tasks)) != NULL;) {
        count += task->d_name[0] != '.';
    }
    closedir(tasks);
    return count;
}

static int unload_beside_lookup(void *library)
{
    int result = 0;
    options.connect_timeout_ms = 20;
    connect_and_close(&result);
    await_lookup();
    dlclose(library);
    allow_lookups();
    while (count_threads() > 1) {
        (void)poll(NULL, 0, 1);
    }
    return result != TORC_ERESOLVE;
}

int main(int argc, char **argv)
{
    int from_lookup[2];
    int to_lookup[2];
    assert(argc == 4);
    void *library = dlopen(argv[1], RTLD_NOW);
    if (library == NULL || pipe(from_lookup) != 0 || pipe(to_lookup) != 0) {
        return 2;
    }
    dup2(from_lookup[1], STDOUT_FILENO);
    dup2(to_lookup[0], STDIN_FILENO);
    lookup_says = from_lookup[0];
    lookup_hears = to_lookup[1];
    connect_to = (__typeof__(connect_to))dlsym(library, "torc_connect");
    close_handle = (__typeof__(close_handle))dlsym(library, "torc_close");
    options.seeds = argv[2];
    return strcmp(argv[3], "fork") == 0 ? fork_beside_lookup() : unload_beside_lookup(library);
}
