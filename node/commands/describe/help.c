#include "node/commands/describe/help.h"

#include <assert.h>
#include <string.h>

#define LINE_SIZE_MAX 128

static void reply_upper(struct reply_writer *reply, const char *text, const char *rest)
{
    char line[LINE_SIZE_MAX];
    size_t size = 0;
    for (; text[size] != '\0' && text[size] != '|' && size < sizeof(line) - 1; size++) {
        bool lower = text[size] >= 'a' && text[size] <= 'z';
        line[size] = lower ? (char)(text[size] - 'a' + 'A') : text[size];
    }
    for (; *rest != '\0' && size < sizeof(line) - 1; rest++) {
        line[size++] = *rest;
    }
    line[size] = '\0';
    reply_simple(reply, line);
}

static void reply_indented(struct reply_writer *reply, const char *text)
{
    char line[LINE_SIZE_MAX + 4] = "    ";
    strncat(line, text, sizeof(line) - strlen(line) - 1);
    reply_simple(reply, line);
}

void command_reply_help(struct call *call, const struct command_table *commands)
{
    const char *name = call->command->name;
    struct bytes container_name = {name, strcspn(name, "|")};
    const struct command *container = command_find(commands, container_name);
    assert(container != NULL && container->subcommands != NULL);
    reply_array(call->reply, 1 + 2 * command_subcommand_count(container));
    reply_upper(call->reply, name, " <subcommand> [<argument> ...]. Subcommands are:");
    for (size_t i = 0; container->subcommands[i].name != NULL; i++) {
        const struct command *one = &container->subcommands[i];
        reply_upper(call->reply, one->name + container_name.size + 1, "");
        reply_indented(call->reply, one->summary);
    }
}
