/* The options of persistence. */
#include "node/config/config_table.h"

#include "ring/view/persistence.h"

static const struct config_choice persist_choices[] = {
    {"off", PERSIST_OFF},
    {"snapshot", PERSIST_SNAPSHOT},
    {"everysec", PERSIST_EVERYSEC},
    {"always", PERSIST_ALWAYS},
    {NULL, 0},
};

/* Each value is the mode that `appendonly yes` gives. */
static const struct config_choice sync_choices[] = {
    {"always", PERSIST_ALWAYS},
    {"everysec", PERSIST_EVERYSEC},
    {NULL, 0},
};

static const struct config_option options[] = {
    {.name = "persist",
     .argument = "MODE",
     .group = CONFIG_GROUP_PERSISTENCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(persist),
     .choices = persist_choices,
     .initial = "off",
     .help = "what the cluster keeps if all nodes lose power: off, nothing; snapshot, the last "
             "snapshot; everysec, all but the last 2 seconds; always, every acknowledged write "
             "(default off)"},
    {.name = "appendfsync",
     .argument = "MODE",
     .group = CONFIG_GROUP_PERSISTENCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(appendfsync),
     .choices = sync_choices,
     .changeable = true,
     .shared = true,
     .level = 10,
     .initial = "everysec",
     .help = "the mode that Redis's 'appendonly yes' gives: always or everysec; no counts as "
             "everysec (default everysec)"},
    {.name = "data-dir",
     .argument = "DIR",
     .group = CONFIG_GROUP_PERSISTENCE,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(data_dir),
     .min = 1,
     .max = CONFIG_PATH_SIZE_MAX,
     .help = "directory for the node's data files (default: data in the state directory)"},
    {.name = "snapshot-every",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_PERSISTENCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(snapshot_every_s),
     .max = 31536000,
     .changeable = true,
     .shared = true,
     .initial = "300",
     .help = "time between snapshots with --persist snapshot; 0 leaves those of SAVE and of a stop "
             "(default 300)"},
    /* It has no `level`, because 0.9.0 accepts CONFIG SET of it. Older nodes store the setting, and
     * need not follow it: see FEATURE_UNSAVED_REFUSAL. */
    {.name = "stop-writes-on-bgsave-error",
     .argument = "YES",
     .group = CONFIG_GROUP_PERSISTENCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(stops_writes_on_save_error),
     .choices = config_yes_choices,
     .changeable = true,
     .shared = true,
     .initial = "yes",
     .help = "yes: with --persist snapshot, the cluster takes only deletions while failed disks "
             "keep it from saving; no: it takes all writes (default yes)"},
};

const struct config_table config_table_disk = CONFIG_TABLE(options);
