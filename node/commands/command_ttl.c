#include "node/commands/command_ttl.h"

#include "node/commands/command.h"
#include "node/resp/number.h"

uint64_t command_ttl_ms(const struct command *command, const struct bytes *argv, size_t argc)
{
    if (command_group_has(command->group, IGNORES_TIME) || command_has(command, TRAIT_TIMELESS)) {
        return TTL_NONE;
    }
    return command->ttl_ms == NULL ? TTL_UNKNOWN : command->ttl_ms(argv, argc);
}

uint64_t ttl_parse(struct bytes text, int64_t unit_ms)
{
    int64_t time;
    if (!parse_int64(text, &time) || time <= 0 || time > INT64_MAX / unit_ms) {
        return TTL_UNKNOWN;
    }
    return (uint64_t)(time * unit_ms);
}

uint64_t ttl_in_seconds(const struct bytes *argv, size_t argc)
{
    (void)argc;
    return ttl_parse(argv[2], 1000);
}

uint64_t ttl_in_milliseconds(const struct bytes *argv, size_t argc)
{
    (void)argc;
    return ttl_parse(argv[2], 1);
}
