#include "node/commands/timeout.h"

#include "node/commands/command.h"
#include "node/commands/stream_read_options.h"
#include "node/resp/number.h"

#include <math.h>

static const char *timeout_read(struct bytes text, uint64_t now_ms, uint64_t *timeout_ms)
{
    long double seconds;
    *timeout_ms = 0;
    if (!parse_long_double(text, &seconds)) {
        return "timeout is not a float or out of range";
    }
    long double ms = ceill(seconds * 1000.0L);
    if (ms < 0) {
        return "timeout is negative";
    }
    if (ms > (long double)INT64_MAX - (long double)now_ms) {
        return "timeout is out of range";
    }
    *timeout_ms = (uint64_t)ms;
    return NULL;
}

/* Whole milliseconds. */
static const char *read_ms(struct bytes text, uint64_t now_ms, uint64_t *timeout_ms)
{
    int64_t ms;
    *timeout_ms = 0;
    if (!parse_int64(text, &ms)) {
        return "timeout is not an integer or out of range";
    }
    if (ms < 0) {
        return "timeout is negative";
    }
    if ((uint64_t)ms > (uint64_t)INT64_MAX - now_ms) {
        return "timeout is out of range";
    }
    *timeout_ms = (uint64_t)ms;
    return NULL;
}

const char *timeout_of(const struct command *command, const struct bytes *argv, size_t argc,
                       uint64_t now_ms, uint64_t *timeout_ms)
{
    if ((command->flags & COMMAND_KEY_STREAMS) != 0) {
        return read_ms(argv[stream_read_places(argv, argc).timeout], now_ms, timeout_ms);
    }
    const size_t index = (command->flags & COMMAND_KEY_COUNT) != 0 ? 1 : argc - 1;
    return timeout_read(argv[index], now_ms, timeout_ms);
}

static bool none_or_reply(struct call *call, const char *wrong)
{
    if (wrong != NULL) {
        reply_error(call->reply, "ERR %s", wrong);
    }
    return wrong == NULL;
}

bool timeout_ok(struct call *call)
{
    uint64_t timeout_ms;
    return none_or_reply(
        call, timeout_of(call->command, call->argv, call->argc, call->now_ms, &timeout_ms));
}

bool timeout_ms_ok(struct call *call, size_t index)
{
    uint64_t timeout_ms;
    return none_or_reply(call, read_ms(call->argv[index], call->now_ms, &timeout_ms));
}
