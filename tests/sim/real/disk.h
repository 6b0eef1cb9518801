/*
 * The disk of each host, in place of node/os/data_file.c. Every call takes time. What is written
 * lies in the page cache, which outlives the process, until it is synced. At a power cut any of the
 * other sectors may have reached the disk, and any of the changes to a folder.
 *
 * The state directory is simpler: see state_files.h.
 */
#ifndef TORC_TESTS_SIM_REAL_DISK_H
#define TORC_TESTS_SIM_REAL_DISK_H

#include "tests/sim/real/host.h"

void disks_init(void);
/* The host's process must have ended. */
void disk_lose_power(const struct host *host);

enum disk_fault { DISK_STALLS, DISK_IS_FULL, DISK_FAILS_WRITES, DISK_FAILS_SYNCS, DISK_FAULTS };

/* It lasts for so long from now. */
void disk_misbehave(const struct host *host, enum disk_fault fault, uint64_t time);
/* Also counts as misbehaving. */
void disk_set_capacity(const struct host *host, uint64_t bytes);
/* Each sync takes so much longer from now on. A delay also counts as misbehaving. */
void disk_delay_syncs(const struct host *host, uint64_t delay);
uint64_t disk_sync_delay(const struct host *host);
/* The disk writes so many bytes a second from now on; 0 = no limit. That is no fault. */
void disk_set_bandwidth(const struct host *host, uint64_t bytes);
/* The host's writer is frozen or has no memory for so long, which looks like a disk that fails. */
void disk_note_failing_writer(const struct host *host, uint64_t time);
void disks_await_stalls(void);
bool disks_have_misbehaved(void);
/* Such a disk writes about 4 MB a second, so a load without pauses leaves it seconds behind. */
bool any_disk_syncs_slowly(void);

/* Flips a bit in the part of a file that is marked as synced. Later damage looks like a torn end.
 * False: there is none. */
bool disk_damage(const struct host *host);
/* Identifies the host's data file; NULL if it has several, as during a checkpoint, or none. */
const void *disk_only_file(const struct host *host);
/* Flips a bit where the text first stands in each file. False: no file has it. */
bool disk_damage_text(const struct host *host, const char *text);
/* Flips the last bit back, as an operator who has a copy of the file. */
void disk_repair(const struct host *host);
/* True if a bit was flipped, and is not repaired. The node may have replaced that file. */
bool disk_is_damaged(const struct host *host);
/* Removes one data file or all of them, for good, while the node may be running. */
void disk_remove_files(const struct host *host, bool all);
/* Copies the data files as they are now, while the node may be running. */
void disk_make_backup(const struct host *host);
/* Replaces all data files by that copy. The host must have lost power. */
void disk_restore_backup(const struct host *host);

#endif
