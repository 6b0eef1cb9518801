#include "node/transactions/batch/hidden_values.h"

#include "node/commands/command.h"
#include "node/commands/invocation.h"
#include "node/requests/machine/waiters.h"
#include "node/resp/number.h"
#include "node/store/store.h"
#include "node/transactions/batch/batch.h"

#include <string.h>

/* Reads the next command that writes. False after the last one. */
static bool next_write(const struct command_table *table, struct batch_reader *reader,
                       struct invocation *out)
{
    while (batch_next(reader, &out->argv, &out->argc)) {
        const struct command *command = command_find(table, *out->argv);
        out->command = command == NULL ? NULL : command_resolve(command, out->argv, out->argc);
        if (out->command != NULL && (out->command->flags & COMMAND_WRITE) != 0 &&
            command_arity_ok(out->command, out->argc)) {
            return true;
        }
    }
    return false;
}

static bool is_at_least(struct bytes text, uint64_t least)
{
    uint64_t number = 0;
    return parse_uint64(text, &number) && number >= least;
}

/* True for an XADD whose first option is its id, or a MAXLEN that leaves `added_max` entries. */
static bool xadd_keeps_entries(const struct bytes *argv, size_t added_max)
{
    if (!bytes_equal_nocase(argv[2], "maxlen")) {
        return argv[2].size > 0 &&
               (*argv[2].data == '*' || (*argv[2].data >= '0' && *argv[2].data <= '9'));
    }
    const bool has_sign =
        bytes_equal(argv[3], BYTES_LITERAL("~")) || bytes_equal(argv[3], BYTES_LITERAL("="));
    return is_at_least(argv[has_sign ? 4 : 3], added_max);
}

/* True if the write surely leaves the last `added_max` values of its key to the waiters. */
static bool keeps_values(const struct invocation *write, size_t added_max)
{
    static const char *const harmless[] = {"lpush", "lpushx", "rpush",  "rpushx",
                                           "xack",  "zadd",   "zincrby"};
    const char *name = write->command->name;
    for (size_t i = 0; i < sizeof(harmless) / sizeof(*harmless); i++) {
        if (strcmp(name, harmless[i]) == 0) {
            return true;
        }
    }
    if (strcmp(name, "expire") == 0) {
        return is_at_least(write->argv[2], 1);
    }
    return strcmp(name, "xadd") == 0 && xadd_keeps_entries(write->argv, added_max);
}

/* True if a command of the batch that comes before `later` writes the key. */
static bool is_written_before(const struct command_table *table, struct batch_reader reader,
                              const struct invocation *later, struct bytes key)
{
    struct invocation write;
    while (next_write(table, &reader, &write) && write.argv != later->argv) {
        const size_t end = command_keys_end(write.command, write.argv, write.argc);
        for (size_t i = (size_t)write.command->first_key; i < end;
             i = command_key_next(write.command, i)) {
            if (bytes_equal(write.argv[i], key)) {
                return true;
            }
        }
    }
    return false;
}

bool batch_may_hide_values(const struct command_table *table, const struct waiters *waiters,
                           uint16_t database, const struct bytes *argv, size_t argc)
{
    if (waiters == NULL) {
        return false;
    }
    struct batch_reader start;
    batch_reader_init(&start, argv, argc);
    struct batch_reader reader = start;
    struct invocation write;
    for (size_t count = 1; next_write(table, &reader, &write); count++) {
        const size_t end = keeps_values(&write, count)
                               ? 0
                               : command_keys_end(write.command, write.argv, write.argc);
        for (size_t i = (size_t)write.command->first_key; i < end;
             i = command_key_next(write.command, i)) {
            const struct bytes key = write.argv[i];
            if (waiters_first(waiters, database, key, key_hash(key)) != NULL &&
                is_written_before(table, start, &write, key)) {
                return true;
            }
        }
    }
    return false;
}
