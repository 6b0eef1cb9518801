/* Loaded into a node with LD_PRELOAD: transfers with O_DIRECT must be aligned to
 * TORC_TEST_SECTOR_SIZE. As in ext4 and XFS, a read of unwritten space is not checked. */
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_misaligned(int fd, uintptr_t address, size_t size, off_t offset)
{
    const char *sector_size = getenv("TORC_TEST_SECTOR_SIZE");
    return sector_size != NULL && (fcntl(fd, F_GETFL) & O_DIRECT) != 0 &&
           (address | size | (size_t)offset) % strtoul(sector_size, NULL, 10) != 0;
}

ssize_t pread(int fd, void *data, size_t size, off_t offset)
{
    if (is_misaligned(fd, (uintptr_t)data, size, offset) &&
        lseek(fd, offset, SEEK_DATA) == offset) {
        errno = EINVAL;
        return -1;
    }
    return syscall(SYS_pread64, fd, data, size, offset);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    if (is_misaligned(fd, (uintptr_t)data, size, offset)) {
        errno = EINVAL;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, data, size, offset);
}
