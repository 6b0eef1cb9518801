#include "node/flash/folder.h"

#include "base/error.h"
#include "node/flash/file.h"
#include "node/flash/space.h"
#include "node/os/data_file.h"
#include "node/os/folder_access.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int flash_folder_check_room(const struct config *config, const struct log *log, uint64_t room)
{
    const unsigned page_shift = space_page_shift(config->flash_size);
    const uint64_t size = config->flash_size >> page_shift << page_shift;
    if (room < size) {
        log_error(log, "--flash-size is %llu MiB, but the disk of %s has only %llu MiB free",
                  (unsigned long long)(size >> 20), config->flash_dir,
                  (unsigned long long)(room >> 20));
        return TORC_EIO;
    }
    return TORC_OK;
}

int flash_folder_check(const struct config *config, const struct log *log)
{
    if (config->flash_dir[0] == '\0') {
        return TORC_OK;
    }
    char nearest[PATH_MAX];
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/" FLASH_FILE_NAME, config->flash_dir);
    struct stat status;
    const bool has_file = stat(path, &status) == 0;
    if (!folder_is_writable(config->flash_dir, config->state_dir, nearest) ||
        (has_file && access(path, R_OK | W_OK) != 0)) {
        log_error(log, "cannot write %s (--flash-dir): %s", path, strerror(errno));
        return TORC_EIO;
    }
    uint64_t room = data_folder_room(nearest);
    if (has_file && room != UINT64_MAX) {
        room += (uint64_t)status.st_blocks * S_BLKSIZE;
    }
    return flash_folder_check_room(config, log, room);
}
