#include "node/config/config_options.h"

#include <stdio.h>
#include <string.h>

#define HELP_WIDTH 80
#define HELP_COLUMN 26 /* where the explanations begin */

/* Appends `text` word by word, in lines of at most HELP_WIDTH columns that begin at HELP_COLUMN.
 * The caller has already filled the first line up to there. */
static void wrap(struct buf *out, const char *text)
{
    size_t column = HELP_COLUMN;
    for (bool first = true; *text != '\0'; first = false) {
        size_t word = strcspn(text, " ");
        if (!first && column + 1 + word > HELP_WIDTH) {
            buf_append_format(out, "\n%*s", HELP_COLUMN, "");
            column = HELP_COLUMN;
        } else if (!first) {
            buf_append_text(out, " ");
            column++;
        }
        buf_append(out, text, word);
        column += word;
        text += word + strspn(text + word, " ");
    }
    buf_append_text(out, "\n");
}

static void describe(struct buf *out, const char *name, const char *argument, const char *help)
{
    char left[64];
    int size =
        snprintf(left, sizeof(left), "  --%s%s%s", name, argument[0] == '\0' ? "" : " ", argument);
    if (size > HELP_COLUMN - 2) {
        buf_append_format(out, "%s\n%*s", left, HELP_COLUMN, "");
    } else {
        buf_append_format(out, "%-*s", HELP_COLUMN, left);
    }
    wrap(out, help);
}

static void describe_option(struct buf *out, const struct config_option *option)
{
    char help[512];
    snprintf(help, sizeof(help), "%s%s", option->help,
             option->shared ? "; CONFIG SET changes it at every node" : "");
    describe(out, option->name, option->argument, help);
}

void config_help(struct buf *out)
{
    static const char *const titles[CONFIG_GROUP_COUNT] = {
        [CONFIG_GROUP_ADDRESS] = "Addresses",
        [CONFIG_GROUP_CLUSTER] = "Cluster",
        [CONFIG_GROUP_ENCRYPTION] = "Cluster secret and TLS",
        [CONFIG_GROUP_PERSISTENCE] = "Persistence",
        [CONFIG_GROUP_RESOURCE] = "Resources",
        [CONFIG_GROUP_USERS] = "Users",
        [CONFIG_GROUP_OPERATION] = "Operation",
    };
    buf_append_text(out,
                    "Usage: torc-node [OPTION]...\n"
                    "Runs a node of a Torc cache cluster. Options are written --name VALUE or\n"
                    "--name=VALUE.\n");
    for (int group = 0; group < CONFIG_GROUP_COUNT; group++) {
        buf_append_format(out, "\n%s:\n", titles[group]);
        const struct config_option *option = NULL;
        for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
            if ((int)option->group == group) {
                describe_option(out, option);
            }
        }
    }
    describe(out, "config", "FILE",
             "read options from FILE first: one \"name value\" a line, # starts a comment");
    describe(out, "check-config", "",
             "check the options, files and certificates as a start does, and exit; it changes "
             "nothing, so the node may be running");
    describe(out, "check-data", "DIR",
             "as the first option: verify the state and data files in DIR, say what they hold, and "
             "exit");
    describe(out, "export-data", "FILE DIR...",
             "as the first option: write the keys in the data files of stopped nodes to an RDB "
             "file, and exit");
    describe(out, "help", "", "print this and exit");
    describe(out, "version", "", "print the version and exit");
    buf_append_text(out, "\nExamples:\n"
                         "  torc-node --port 7001\n"
                         "  torc-node --port 7002 --join 127.0.0.1:7001 --memory 512mb\n"
                         "\nMore in torc-node(1) and docs/operations.md.\n");
}
