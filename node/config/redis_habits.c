#include "node/config/redis_habits.h"

#include "base/text.h"
#include "node/config/bind_addresses.h"
#include "node/config/config_options.h"
#include "node/config/redis_names.h"
#include "node/store/store.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define NOTICE "torc-node: "
#define WARNING "torc-node: warning: "
#define PATH_SIZE sizeof(((struct redis_words *)NULL)->data_path)

static const struct {
    const char *name, *initial;
} path_options[REDIS_PATH_COUNT] = {
    [REDIS_DIR] = {"dir", "."},
    [REDIS_RDB] = {"dbfilename", "dump.rdb"},
    [REDIS_AOF_DIR] = {"appenddirname", "appendonlydir"},
    [REDIS_AOF] = {"appendfilename", "appendonly.aof"}, /* before Redis 7 */
};

static bool is(struct bytes name, const char *wanted)
{
    return bytes_equal_nocase(name, wanted);
}

void redis_habits_note(struct redis_habits *habits, struct bytes name, struct bytes value)
{
    for (size_t i = 0; i < REDIS_PATH_COUNT; i++) {
        if (is(name, path_options[i].name)) {
            snprintf(habits->paths[i], sizeof(habits->paths[i]), "%.*s", (int)value.size,
                     value.size > 0 ? value.data : "");
        }
    }
    const bool is_persistence = persist_name_find(name) != PERSIST_NAMES;
    const struct config_choice *choices = NULL;
    habits->is_redis_file |= !is_persistence && redis_name_find(name) != REDIS_NAME_UNKNOWN &&
                             config_option_of_redis(name, &choices) == NULL;
    habits->appends = is(name, "appendonly") ? is(value, "yes") : habits->appends;
    habits->has_maxmemory |= is(name, "maxmemory");
    habits->has_eviction |= is(name, "maxmemory-policy") || is(name, "eviction");
    habits->has_port |= is(name, "port");
    habits->has_snapshot_every |= is(name, "snapshot-every");
}

/* ---- files of Redis ---- */

static const char *path_of(const struct redis_habits *habits, enum redis_path which)
{
    return habits->paths[which][0] != '\0' ? habits->paths[which] : path_options[which].initial;
}

/* Finds the file or folder that Redis would load, or else any other that it has left. */
static bool find_data(const struct redis_habits *habits, const char *folder, char out[PATH_SIZE])
{
    static const enum redis_path rdb_first[] = {REDIS_RDB, REDIS_AOF_DIR, REDIS_AOF};
    static const enum redis_path aof_first[] = {REDIS_AOF_DIR, REDIS_AOF, REDIS_RDB};
    const enum redis_path *order = habits->appends ? aof_first : rdb_first;
    for (size_t i = 0; i < sizeof(rdb_first) / sizeof(rdb_first[0]); i++) {
        struct stat status;
        snprintf(out, PATH_SIZE, "%s/%s", folder, path_of(habits, order[i]));
        if (stat(out, &status) == 0 && (S_ISDIR(status.st_mode) || status.st_size > 0)) {
            return true;
        }
    }
    return false;
}

static void look_for_data(const struct redis_habits *habits, struct config *config)
{
    const bool means_folder =
        habits->is_redis_file || habits->has_maxmemory || habits->paths[REDIS_DIR][0] != '\0';
    char *path = config->redis_words.data_path;
    if (!(means_folder && find_data(habits, path_of(habits, REDIS_DIR), path)) &&
        !find_data(habits, config->state_dir, path) && !find_data(habits, config->data_dir, path)) {
        path[0] = '\0';
    }
}

void redis_habits_write_import(const struct config *config, const char *path, struct buf *out)
{
    struct bytes list = bytes_of(config->bind);
    struct bind_word first;
    const bool binds_all = !bind_next_word(&list, &first) || strcmp(first.host, "0.0.0.0") == 0 ||
                           strcmp(first.host, "::") == 0;
    const char *host = binds_all ? "127.0.0.1" : first.host;
    buf_append_format(out, "torc-ring -s %s%s import ", config->port == 0 ? "rediss://" : "",
                      naming_host_port(host, config_main_port(config)).text);
    text_append_shell_word(out, path);
}

/* ---- defaults ---- */

/* The policy is this node's own value, and not the cluster's setting. That would overrule a policy
 * which is added to the file later. */
static void choose_eviction(const struct redis_habits *habits, struct config *config,
                            struct buf *out)
{
    struct redis_words *asked = &config->redis_words;
    asked->evicts_nothing =
        (habits->is_redis_file || habits->has_maxmemory) && !habits->has_eviction;
    if (asked->evicts_nothing) {
        config->eviction = EVICTION_NONE;
        buf_append_text(out, NOTICE "without 'maxmemory-policy', a full node refuses writes, as "
                                    "Redis does. For a cache, add 'eviction s3fifo'\n");
    }
}

/* Without a line `save`, Redis saves by its default points. */
static void choose_snapshots(const struct redis_habits *habits, const struct persist_words *words,
                             struct config *config, struct buf *out)
{
    const uint32_t shortest_s = words->values[NAME_SAVE];
    if (words->given[NAME_SAVE] ? shortest_s == 0 : !habits->is_redis_file) {
        return;
    }
    if (config->persist_given) {
        if (words->given[NAME_SAVE]) {
            buf_append_format(out, WARNING "'save' has no effect: 'persist %s' overrides it\n",
                              persist_mode_name((enum persist_mode)config->persist_asked));
        }
        return;
    }
    if (config->flash_dir[0] != '\0') {
        buf_append_text(out, WARNING "Redis would write snapshots, but nothing is saved: this node "
                                     "has --flash-dir\n");
        return;
    }
    struct redis_words *asked = &config->redis_words;
    asked->saves = true;
    asked->snapshot_every_s = config->snapshot_every_s;
    /* Torc ignores the counts of changes, so "save 60 10000" must not mean each minute. */
    if (!habits->has_snapshot_every && shortest_s > asked->snapshot_every_s) {
        asked->snapshot_every_s = shortest_s;
    }
    if (config->persist_asked == PERSIST_OFF) {
        buf_append_text(out, NOTICE "Redis would write snapshots, so a cluster that this node "
                                    "founds has persist snapshot\n");
    }
}

void redis_habits_apply(const struct redis_habits *habits, const struct persist_words *words,
                        struct config *config, struct buf *out)
{
    look_for_data(habits, config);
    choose_eviction(habits, config, out);
    choose_snapshots(habits, words, config, out);
    if (habits->is_redis_file && !habits->has_port) {
        buf_append_format(out, WARNING "without a line 'port', Torc listens at %u, not at 6379\n",
                          config->port);
    }
}

/* ---- options ---- */

void redis_habits_advise(struct bytes name, struct buf *out)
{
    const struct config_choice *choices = NULL;
    const struct config_option *option = config_option_of_redis(name, &choices);
    if (is(name, "dir") || is(name, "dbfilename") || is(name, "appenddirname") ||
        is(name, "appendfilename")) {
        buf_append_text(out, "Torc keeps its own files in --state-dir, and 'torc-ring import' "
                             "copies those of Redis; ");
    } else if (option != NULL) {
        buf_append_format(out, "Torc's name is --%s; ", option->name);
    } else if (persist_name_find(name) != PERSIST_NAMES) {
        buf_append_text(out, "Torc has --persist; ");
    } else if (is(name, "replicaof") || is(name, "slaveof")) {
        buf_append_text(out, "--join joins other nodes, and 'torc-ring import' copies a Redis; ");
    } else if (redis_name_find(name) == REDIS_NAME_IDLE) {
        buf_append_text(out, "Torc does not need this option of Redis; ");
    }
    buf_append_text(out, "see torc-node --help\n");
}
