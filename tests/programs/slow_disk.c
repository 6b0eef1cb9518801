/* Loaded into a server with LD_PRELOAD. Each sync takes longer while the file
 * TORC_TEST_SLOW_FILE.PID or TORC_TEST_SLOW_FILE.all exists: by as many milliseconds as the file
 * says, or by 300 if it is empty. With TORC_TEST_NO_FOLDER_SYNC, the sync of a folder fails with
 * EINVAL, as in the shared folders of VirtualBox. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define USUAL_DELAY_MS 300
#define STEP_MS 50 /* a long delay ends when its file is removed */

/* 0 if there is no such file. */
static long delay_ms_of(const char *suffix)
{
    const char *prefix = getenv("TORC_TEST_SLOW_FILE");
    char path[PATH_MAX];
    char text[16] = "";
    snprintf(path, sizeof(path), "%s.%s", prefix == NULL ? "" : prefix, suffix);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    const bool is_empty = read(fd, text, sizeof(text) - 1) <= 0;
    close(fd);
    return is_empty ? USUAL_DELAY_MS : strtol(text, NULL, 10);
}

static void delay(void)
{
    char pid[16];
    snprintf(pid, sizeof(pid), "%d", (int)getpid());
    for (long waited_ms = 0; waited_ms < delay_ms_of(pid) + delay_ms_of("all");
         waited_ms += STEP_MS) {
        usleep(STEP_MS * 1000);
    }
}

int fdatasync(int fildes)
{
    delay();
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    struct stat status;
    if (getenv("TORC_TEST_NO_FOLDER_SYNC") != NULL && fstat(fd, &status) == 0 &&
        S_ISDIR(status.st_mode)) {
        errno = EINVAL;
        return -1;
    }
    delay();
    return (int)syscall(SYS_fsync, fd);
}
