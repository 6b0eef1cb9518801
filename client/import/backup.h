/*
 * Notices that a file, though sound, is probably not all that the operator means to import. Each
 * part of a backup can be imported alone, so nothing else would tell. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_BACKUP_H
#define TORC_CLIENT_IMPORT_BACKUP_H

#include "client/import/input.h"

struct load_facts;

/* For messages about a file that Torc has written. */
#define BACKUP_LACKS_USERS "users, passwords and settings are not in the file"
#define BACKUP_LACKS_DEFINITIONS                                                                   \
    "key groups, indexes and aliases are not in the file, because a release before 0.4 wrote it"
#define BACKUP_ONLY_BY_FILE                                                                        \
    "key groups, indexes, aliases and memcached's flags are not copied from a running Torc; to "   \
    "get them, export a file there and import it"

/* True if the file has the name of a part of an appendonlydir of Redis 7 or later. */
bool backup_names_part(const char *path);
/* Appends a line for each reason to think that keys or writes are missing from this file. */
void backup_write_warnings(const struct input *input, const struct load_facts *facts,
                           struct buf *out);

#endif
