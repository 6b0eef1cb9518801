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

#define CONFIG_SHARED_MAX 24

/* One of them. The values are texts that CONFIG SET accepts. */
struct config_shared_option {
    const char *name;
    struct buf start; /* as the node was started */
    struct buf own;   /* without a setting of the cluster */
    bool overruled;   /* the node was started with a value that the cluster has replaced */
};

struct config_shared {
    size_t count;
    struct config_shared_option options[CONFIG_SHARED_MAX];
};

/* Before the threads start: notes what is in force as the node's own. */
void config_shared_init(struct config_shared *shared, const struct config *config);
void config_shared_deinit(struct config_shared *shared);
/* Notes again what is in force as the node's own: CONFIG SET has changed it here alone. */
void config_shared_keep(struct config_shared *shared, const struct config *config);
/* Puts the cluster's value in force, or without one (data NULL) the node's own. True, once, if the
 * node was started with another value, which no longer counts. */
bool config_shared_apply(struct config_shared_option *option, struct config *config,
                         struct bytes value);

#endif
