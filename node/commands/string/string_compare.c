/* DIGEST, and deleting a string only if it has some value or digest. The effect is DEL. */
#include "node/commands/string/string_compare.h"

#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/string_options.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#define DIGEST_SIZE 16

/* XXH3 with 64 bits, in hexadecimal, as in Redis: clients may compute it themselves. False after
 * call_defer. */
static bool write_digest(struct call *call, const struct object *string, char out[DIGEST_SIZE + 1])
{
    char scratch[OBJECT_SCRATCH_SIZE];
    const struct bytes text = object_string(string, scratch);
    if (call_defer_bytes(call, text.size)) {
        return false;
    }
    (void)snprintf(out, DIGEST_SIZE + 1, "%016" PRIx64,
                   (uint64_t)XXH3_64bits(text.data, text.size));
    return true;
}

bool string_compare(struct call *call, const struct object *string, unsigned flags,
                    struct bytes operand, bool *holds)
{
    bool equal = false;
    if (string != NULL && (flags & (STRING_IF_EQUAL | STRING_IF_UNEQUAL)) != 0) {
        char scratch[OBJECT_SCRATCH_SIZE];
        equal = bytes_equal(object_string(string, scratch), operand);
    } else if (string != NULL) {
        char digest[DIGEST_SIZE + 1];
        if (operand.size != DIGEST_SIZE) {
            return refuse_call(call, "must be exactly 16 hexadecimal characters");
        }
        if (!write_digest(call, string, digest)) {
            return false;
        }
        equal = bytes_equal_nocase(operand, digest);
    }
    *holds = equal == ((flags & (STRING_IF_EQUAL | STRING_IF_DIGEST_EQUAL)) != 0);
    return true;
}

void digest_command(struct call *call)
{
    char digest[DIGEST_SIZE + 1];
    bool wrong;
    const struct object *string = find_string_read(call, call->argv[1], call->hash, &wrong);
    if (string == NULL && !wrong) {
        reply_null(call->reply);
    } else if (string != NULL && write_digest(call, string, digest)) {
        reply_bulk(call->reply, (struct bytes){digest, DIGEST_SIZE});
    }
}

static void delete_if(struct call *call, bool holds)
{
    if (holds) {
        const bool deleted = keyspace_delete(call->keys, call->argv[1], call->hash);
        assert(deleted);
        call_effect_delete(call, call->argv[1]);
    }
    reply_integer(call->reply, holds ? 1 : 0);
}

void delifeq_command(struct call *call)
{
    bool wrong, holds;
    const struct object *string = call_find_string(call, call->argv[1], call->hash, &wrong);
    if (!wrong && string_compare(call, string, STRING_IF_EQUAL, call->argv[2], &holds)) {
        delete_if(call, holds);
    }
}

void delex_command(struct call *call)
{
    if (call->argc != 2 && call->argc != 4) {
        reply_wrong_arity(call->reply, call->command);
        return;
    }
    const struct object *object = call->argc == 2 ? call_find(call, call->argv[1], call->hash)
                                                  : find_unnoticed(call, call->argv[1], call->hash);
    if (object == NULL || call->argc == 2) {
        delete_if(call, object != NULL);
        return;
    }
    const unsigned comparison = string_option_of(call->argv[2]) & STRING_COMPARISON;
    bool holds;
    if (object_type(object) != OBJECT_STRING) {
        reply_error(call->reply, "ERR Key should be of string type if conditions are specified");
    } else if (comparison == 0) {
        reply_error(call->reply, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    } else if (string_compare(call, object, comparison, call->argv[3], &holds)) {
        delete_if(call, holds);
    }
}
