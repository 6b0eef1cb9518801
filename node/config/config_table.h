/* The parts of the table of options. Only for config_table*.c; others use config_options.h. */
#ifndef TORC_NODE_CONFIG_CONFIG_TABLE_H
#define TORC_NODE_CONFIG_CONFIG_TABLE_H

#include "node/config/config_options.h"

#include <stddef.h>

struct config_table {
    const struct config_option *options;
    size_t count;
};

#define CONFIG_TABLE(array)                                                                        \
    {                                                                                              \
        array, sizeof(array) / sizeof((array)[0])                                                  \
    }
#define AT(member) .offset = offsetof(struct config, member)

extern const struct config_choice config_yes_choices[];
extern const struct config_table config_table_cluster, config_table_disk, config_table_node;

#endif
