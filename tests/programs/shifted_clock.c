/* Loaded into a node with LD_PRELOAD: its wall clock is ahead by TORC_TEST_CLOCK_MS, and by a
 * second for each byte that the file TORC_TEST_CLOCK_FILE has at the moment. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *out)
{
    int result = (int)syscall(SYS_clock_gettime, id, out);
    const char *ahead = getenv("TORC_TEST_CLOCK_MS");
    if (result == 0 && id == CLOCK_REALTIME && ahead != NULL) {
        out->tv_sec += atoi(ahead) / 1000;
    }
    const char *path = getenv("TORC_TEST_CLOCK_FILE");
    struct stat file;
    if (result == 0 && id == CLOCK_REALTIME && path != NULL && stat(path, &file) == 0) {
        out->tv_sec += file.st_size;
    }
    return result;
}
