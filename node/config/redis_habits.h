/*
 * Tells an operator who starts a node like a redis-server what Torc does differently: it loads no
 * files of Redis, has other defaults, and other options. Only writes messages, and never changes
 * what a command line or a config file means. One thread, at the start.
 */
#ifndef TORC_NODE_CONFIG_REDIS_HABITS_H
#define TORC_NODE_CONFIG_REDIS_HABITS_H

#include "node/config/config.h"

enum redis_path { REDIS_DIR, REDIS_RDB, REDIS_AOF_DIR, REDIS_AOF, REDIS_PATH_COUNT };

/* What the config files and the command line have said. Zeroed = nothing. */
struct redis_habits {
    char paths[REDIS_PATH_COUNT][CONFIG_PATH_SIZE_MAX + 1]; /* "" = Redis's default */
    bool is_redis_file; /* a file has a name that only Redis needs */
    bool appends;       /* appendonly yes */
    bool saves;         /* the last `save` has points */
    bool has_maxmemory, has_eviction, has_port, has_save;
};

/* Call this for each line of a config file, and with the name and value of each option. */
void redis_habits_note(struct redis_habits *habits, struct bytes name, struct bytes value);
/* Appends a line for each difference that matters. `config` is complete. */
void redis_habits_report(const struct redis_habits *habits, const struct config *config,
                         struct buf *out);
/* For an option --NAME that Torc lacks: appends what to use instead, or where to look. */
void redis_habits_advise(struct bytes name, struct buf *out);

#endif
