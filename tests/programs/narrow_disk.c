/* Loaded into a node with LD_PRELOAD: limits the bandwidth of its data files. If its state
 * directory has a file `bandwidth`, the disk takes so many bytes a second. With 0 it is full. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000LL
/* Unused time is saved up for so long, so that a late wake-up costs no bandwidth. */
#define BURST_NS 5000000

/* -1 = there is no limit. */
static long long bandwidth_of(int fd)
{
    char link[32];
    char path[PATH_MAX] = "";
    char text[32] = "";
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    char *end = readlink(link, path, sizeof(path) / 2) > 0 ? strstr(path, "/data/0") : NULL;
    if (end == NULL) {
        return -1;
    }
    snprintf(end, sizeof(path) / 2, "/bandwidth");
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return -1;
    }
    const long long bandwidth = fgets(text, sizeof(text), file) ? strtoll(text, NULL, 10) : -1;
    fclose(file);
    return bandwidth;
}

static void take_time(long long time_ns)
{
    static long long busy_until_ns; /* only the writer writes data files */
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const long long earliest_ns = now.tv_sec * NS_PER_SECOND + now.tv_nsec - BURST_NS;
    busy_until_ns = (busy_until_ns > earliest_ns ? busy_until_ns : earliest_ns) + time_ns;
    const struct timespec until = {busy_until_ns / NS_PER_SECOND, busy_until_ns % NS_PER_SECOND};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    const long long bandwidth = bandwidth_of(fd);
    if (bandwidth == 0) {
        errno = ENOSPC;
        return -1;
    }
    if (bandwidth > 0) {
        take_time((long long)size * NS_PER_SECOND / bandwidth);
    }
    return syscall(SYS_pwrite64, fd, data, size, offset);
}
