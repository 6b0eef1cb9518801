/*
 * Notices that a file, though sound, is probably not all that the operator means to import. Each
 * part of a backup can be imported alone, so nothing else would tell. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_BACKUP_H
#define TORC_CLIENT_IMPORT_BACKUP_H

#include "client/import/input.h"

struct load_facts;

/* True if the file has the name of a part of an appendonlydir of Redis 7 or later. */
bool backup_names_part(const char *path);
/* Appends a line for each reason to think that keys or writes are missing from this file. */
void backup_write_warnings(const struct input *input, const struct load_facts *facts,
                           struct buf *out);

#endif
