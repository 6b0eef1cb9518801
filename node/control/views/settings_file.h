/*
 * The cluster-wide settings in the state directory, so that a restart of the whole cluster keeps
 * them. A damaged file is an error that names it. Control thread; before it runs, the main thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_SETTINGS_FILE_H
#define TORC_NODE_CONTROL_VIEWS_SETTINGS_FILE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/log.h"
#include "ring/node_id.h"
#include "ring/settings/settings.h"

#define SETTINGS_FILE_NAME "settings.state"
#define SETTINGS_PATH_SIZE 1200
#define SETTINGS_LOST_REMEDY                                                                       \
    "Remove it: the node keeps its keys, and takes the settings from the other nodes. A lone "     \
    "node loses its functions, and the users, passwords and options that commands have set"

struct settings_file {
    char path[SETTINGS_PATH_SIZE];
};

/* Reads the settings, and the id of the cluster to which they belong. *settings has one reference,
 * or is NULL if there is no file yet. TORC_EIO, TORC_ENOMEM, TORC_ECORRUPT, TORC_EVERSION: logged,
 * with the path. */
int settings_file_open(struct settings_file *file, const char *folder, const struct log *log,
                       struct node_id *cluster_id, struct settings **settings) TORC_MUST_USE;
/* Only reads the file. The errors are those of checked_file_read, and are not logged. */
int settings_file_read(const char *folder, struct node_id *cluster_id,
                       struct settings **settings) TORC_MUST_USE;
/* The bytes of the file, which the caller owns. Out of memory shows in `failed`. */
struct buf settings_file_encode(const struct node_id *cluster_id, const struct settings *settings);

#endif
