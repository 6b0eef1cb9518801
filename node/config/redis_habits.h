/*
 * For an operator who starts a node like a redis-server. A file of Redis gets Redis's defaults for
 * eviction and snapshots. Messages tell what Torc does differently: it loads no files of Redis, and
 * has other options. One thread, at the start.
 */
#ifndef TORC_NODE_CONFIG_REDIS_HABITS_H
#define TORC_NODE_CONFIG_REDIS_HABITS_H

#include "node/config/config.h"
#include "node/config/persist_names.h"

enum redis_path { REDIS_DIR, REDIS_RDB, REDIS_AOF_DIR, REDIS_AOF, REDIS_PATH_COUNT };

/* What the config files and the command line have said. Zeroed = nothing. */
struct redis_habits {
    char paths[REDIS_PATH_COUNT][CONFIG_PATH_SIZE_MAX + 1]; /* "" = Redis's default */
    bool is_redis_file; /* a file has a name that only Redis needs */
    bool appends;       /* appendonly yes */
    bool has_maxmemory, has_eviction, has_port, has_snapshot_every;
};

/* Call this for each line of a config file, and with the name and value of each option. */
void redis_habits_note(struct redis_habits *habits, struct bytes name, struct bytes value);
/* Fills config->redis_words, sets the eviction policy if Redis's default counts, and appends a line
 * for each result that matters. `words` are those of the files' lines that have no `persist` above
 * them. The rest of `config` is complete. */
void redis_habits_apply(const struct redis_habits *habits, const struct persist_words *words,
                        struct config *config, struct buf *out);
/* Appends the command that imports the file into this node. `path` is not yet quoted. */
void redis_habits_write_import(const struct config *config, const char *path, struct buf *out);
/* For an option --NAME that Torc lacks: appends what to use instead, or where to look. */
void redis_habits_advise(struct bytes name, struct buf *out);

#endif
