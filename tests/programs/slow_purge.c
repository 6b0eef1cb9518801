/* Loaded into a node with LD_PRELOAD: a worker that gives pages back to the kernel first stands
 * still, as if a busy machine had preempted it. The allocator lets no other thread purge those
 * pages meanwhile. */
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define STALL_SECONDS 1

int madvise(void *address, size_t size, int advice)
{
    char name[16] = "";
    static _Thread_local time_t stalled_at; /* a purge makes many calls, and stalls in one */
    if (advice == MADV_DONTNEED && time(NULL) != stalled_at && prctl(PR_GET_NAME, name) == 0 &&
        strcmp(name, "torc-worker") == 0) {
        sleep(STALL_SECONDS);
        stalled_at = time(NULL);
    }
    return (int)syscall(SYS_madvise, address, size, advice);
}
