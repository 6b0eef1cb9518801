/* Predicts whether a folder can be used, without creating anything, and names its file system. Any
 * thread that may wait for the disk. */
#ifndef TORC_NODE_OS_FOLDER_ACCESS_H
#define TORC_NODE_OS_FOLDER_ACCESS_H

#include <limits.h>
#include <stdbool.h>

/* True if this user may create files in the folder, or may create the folder. `made` is a folder
 * that will be created first, with its parents; any other parent must exist. `nearest` gets the
 * folder, or its nearest parent that exists. False: errno has the reason. */
bool folder_is_writable(const char *folder, const char *made, char nearest[PATH_MAX]);

#define FILE_SYSTEM_TEXT_SIZE 256

/* For messages: the file system of the folder that contains `path`, as "ext4 at /var", or "of an
 * unknown type". Returns `out`. */
const char *folder_file_system(const char *path, char out[FILE_SYSTEM_TEXT_SIZE]);

#endif
