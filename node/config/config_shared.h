/*
 * Applies the options that hold for the whole cluster (config_option.shared). A node uses the value
 * that it was started with until the cluster has a setting of that name. Control thread.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_SHARED_H
#define TORC_NODE_CONFIG_CONFIG_SHARED_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/config/config.h"

#include <stdbool.h>
#include <stddef.h>

#define CONFIG_SHARED_MAX 32

/* One shared option. The values are texts that CONFIG SET accepts. */
struct config_shared_option {
    const char *name;
    struct buf start; /* the value with which the node was started */
    struct buf own;   /* the value that applies while the cluster has no setting */
    bool overruled;   /* the node was started with a value that the cluster has replaced */
};

struct config_shared {
    size_t count;
    struct config_shared_option options[CONFIG_SHARED_MAX];
};

/* Records the present values as the node's own. Call it before the threads start. */
void config_shared_init(struct config_shared *shared, const struct config *config);
void config_shared_deinit(struct config_shared *shared);
/* Records the present values as the node's own again, after a CONFIG SET that applied to this node
 * only. */
void config_shared_keep(struct config_shared *shared, const struct config *config);
/* Applies the cluster's value, or the node's own if value.data is NULL. Returns true the first time
 * that the cluster's value overrides a different, non-default start value. */
bool config_shared_apply(struct config_shared_option *option, struct config *config,
                         struct bytes value);

#endif
