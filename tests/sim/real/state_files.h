/*
 * The state directory of each host, under the real base/whole_file.c. What is written outlives the
 * process. It outlives a power cut only for certain if the file and the folder were synced. The
 * syncs take as long as disk_delay_syncs says.
 */
#ifndef TORC_TESTS_SIM_REAL_STATE_FILES_H
#define TORC_TESTS_SIM_REAL_STATE_FILES_H

#include "tests/sim/real/host.h"

struct buf;

/* The host's process must have ended. */
void state_files_lose_power(const struct host *host);
/* No sync there ends for so long from now. A later call replaces that time. */
void state_files_hang(const struct host *host, uint64_t time);
/* The bytes of a file, for a fault to change; NULL = there is none. The host must have lost power.
 */
struct buf *state_files_content(const struct host *host, const char *name);
/* For the replacement of write. False: the descriptor is of no such file. */
bool state_files_write(int fd, const void *data, size_t size);

#endif
