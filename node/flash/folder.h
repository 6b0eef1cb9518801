/* Checks of the folder of --flash-dir. They only read. Any thread that may wait for the disk. */
#ifndef TORC_NODE_FLASH_FOLDER_H
#define TORC_NODE_FLASH_FOLDER_H

#include "base/log.h"
#include "node/config/config.h"

/* Checks that the node may write its file there, and that the disk is large enough. The space of a
 * present file counts as free. 0, also without flash; TORC_EIO, logged. */
int flash_folder_check(const struct config *config, const struct log *log) TORC_MUST_USE;
/* 0 if the file fits into `room` bytes; TORC_EIO, logged. */
int flash_folder_check_room(const struct config *config, const struct log *log,
                            uint64_t room) TORC_MUST_USE;

#endif
