#include "node/index/query/arguments.h"

#include "base/error.h"
#include "node/resp/escape.h"
#include "node/resp/number.h"

#include <inttypes.h>
#include <stdio.h>

#define QUOTED_SIZE_MAX 48

void arguments_quote(struct buf *error, struct bytes text)
{
    const bool is_cut = text.size > QUOTED_SIZE_MAX;
    escape_append(error, (struct bytes){text.data, is_cut ? QUOTED_SIZE_MAX : text.size});
    if (is_cut) {
        buf_append_text(error, "...");
    }
}

int arguments_fail(struct buf *error, const char *problem, size_t position, struct bytes word)
{
    buf_append_format(error, "ERR %s, at argument %zu: `", problem, position);
    arguments_quote(error, word);
    buf_append_text(error, "`");
    return TORC_EINVAL;
}

int arguments_refuse(const struct arguments *arguments, const char *problem)
{
    return arguments_fail(arguments->error, problem, arguments->option,
                          arguments->argv[arguments->option]);
}

bool arguments_accept(struct arguments *arguments, const char *lower)
{
    if (arguments->next == arguments->argc ||
        !bytes_equal_nocase(arguments->argv[arguments->next], lower)) {
        return false;
    }
    arguments->next++;
    return true;
}

int arguments_take(struct arguments *arguments, size_t count, const struct bytes **words)
{
    if (count > arguments->argc - arguments->next) {
        arguments_refuse(arguments, "The option needs more arguments");
        return TORC_EINVAL;
    }
    *words = arguments->argv + arguments->next;
    arguments->next += count;
    return 0;
}

int arguments_take_number(struct arguments *arguments, int64_t min, int64_t max, int64_t *number)
{
    const struct bytes *word;
    if (arguments_take(arguments, 1, &word) != 0) {
        return TORC_EINVAL;
    }
    if (parse_int64(*word, number) && *number >= min && *number <= max) {
        return 0;
    }
    const struct bytes option = arguments->argv[arguments->option];
    char problem[128];
    snprintf(problem, sizeof problem, "%.*s needs a whole number from %" PRId64 " to %" PRId64,
             (int)option.size, option.data, min, max);
    arguments_fail(arguments->error, problem, arguments->next - 1, *word);
    return TORC_EINVAL;
}

int arguments_take_list(struct arguments *arguments, uint32_t count_max, const struct bytes **words,
                        uint32_t *count)
{
    if (*words != NULL) {
        return arguments_refuse(arguments, "The option is given twice");
    }
    int64_t number;
    if (arguments_take_number(arguments, 0, count_max, &number) != 0 ||
        arguments_take(arguments, (size_t)number, words) != 0) {
        return TORC_EINVAL;
    }
    *count = (uint32_t)number;
    return 0;
}
