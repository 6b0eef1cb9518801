#include "node/config/config_table.h"

const struct config_choice config_yes_choices[] = {{"yes", 1}, {"no", 0}, {NULL, 0}};

static const struct config_table *const tables[] = {&config_table_cluster, &config_table_disk,
                                                    &config_table_node};

const struct config_option *config_option_at(size_t index)
{
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        if (index < tables[i]->count) {
            return &tables[i]->options[index];
        }
        index -= tables[i]->count;
    }
    return NULL;
}

const struct config_option *config_option_find(struct bytes name)
{
    const struct config_option *option = NULL;
    for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
        if (bytes_equal_nocase(name, option->name)) {
            return option;
        }
    }
    return NULL;
}
