#include "node/commands/key_access.h"

#include "node/commands/command.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

bool needs_no_values(const struct bytes *argv, size_t argc)
{
    (void)argv;
    (void)argc;
    return false;
}

/* A comparison with the old value reveals it as well. */
bool set_needs_values(const struct bytes *argv, size_t argc)
{
    static const char *const options[] = {"get", "ifeq", "ifne", "ifdeq", "ifdne", NULL};
    for (size_t i = 3; i < argc; i++) {
        const int first = argv[i].size == 0 ? 0 : argv[i].data[0] | 0x20;
        for (const char *const *option = options; (first == 'g' || first == 'i') && *option != NULL;
             option++) {
            if (bytes_equal_nocase(argv[i], *option)) {
                return true;
            }
        }
    }
    return false;
}

static bool bitfield_only_reads(const struct bytes *argv, size_t argc)
{
    size_t at = 2;
    while (at < argc &&
           (bytes_equal_nocase(argv[at], "get") || bytes_equal_nocase(argv[at], "overflow"))) {
        at += bytes_equal_nocase(argv[at], "get") ? 3 : 2;
    }
    return at == argc;
}

unsigned key_access_narrow(unsigned access, const struct command *command, const struct bytes *argv,
                           size_t argc)
{
    if ((access & KEY_VARIABLE) == 0) {
        return access;
    }
    if (strcmp(command->name, "set") == 0 && !set_needs_values(argv, argc)) {
        return KEY_OVERWRITE | KEY_UPDATE;
    }
    if (strcmp(command->name, "delex") == 0 && argc == 2) {
        return KEY_REMOVE | KEY_DELETE;
    }
    if (strcmp(command->name, "bitfield") == 0 && bitfield_only_reads(argv, argc)) {
        return KEY_READ_ONLY | KEY_ACCESS;
    }
    return access & ~(unsigned)KEY_VARIABLE;
}

bool key_access_may_write(const struct command *command, size_t index)
{
    const bool is_first = index == (size_t)command->first_key || command->access_rest == 0;
    return ((is_first ? command->access : command->access_rest) & KEY_READ_ONLY) == 0;
}
