#include "node/commands/shared/scan_options.h"

#include "base/limits.h"
#include "node/resp/number.h"

static bool parse_slot(struct call *call, size_t index, struct scan_options *out)
{
    uint64_t slot;
    if (out->has_slot) {
        reply_error(call->reply, "ERR SLOT option can only be specified once");
        return false;
    }
    if (!parse_uint64(call->argv[index], &slot) || slot >= SLOT_COUNT) {
        reply_error(call->reply, "ERR Invalid or out of range slot");
        return false;
    }
    out->has_slot = true;
    out->slot = (uint16_t)slot;
    return true;
}

/* For an argument that is no option with a value. */
static bool parse_names_only(struct call *call, size_t index)
{
    const bool of_hash = call_argument_is(call, index, "novalues");
    if (!of_hash && !call_argument_is(call, index, "noscores")) {
        call_reply_syntax_error(call);
        return false;
    }
    if (!call_argument_is(call, 0, of_hash ? "hscan" : "zscan")) {
        reply_error(call->reply, "ERR %s option can only be used in %s",
                    of_hash ? "NOVALUES" : "NOSCORES", of_hash ? "HSCAN" : "ZSCAN");
        return false;
    }
    return true;
}

bool scan_options_parse(struct call *call, size_t index, struct scan_options *out)
{
    *out = (struct scan_options){.count = SCAN_COUNT_DEFAULT};
    for (; index < call->argc; index++) {
        bool more = index + 1 < call->argc;
        if (more && call_argument_is(call, index, "count")) {
            int64_t count;
            if (!call_argument_int64(call, ++index, &count)) {
                return false;
            }
            if (count < 1) {
                call_reply_syntax_error(call);
                return false;
            }
            out->count = (size_t)count;
        } else if (more && call_argument_is(call, index, "match")) {
            out->pattern = call->argv[++index];
            out->has_pattern = !bytes_equal(out->pattern, BYTES_LITERAL("*"));
        } else if (more && call_argument_is(call, index, "type")) {
            out->type = call->argv[++index];
            out->has_type = true;
        } else if (more && call_argument_is(call, index, "slot") &&
                   call_argument_is(call, 0, "clusterscan")) {
            if (!parse_slot(call, ++index, out)) {
                return false;
            }
        } else if (parse_names_only(call, index)) {
            out->names_only = true;
        } else {
            return false;
        }
    }
    return true;
}

bool scan_cursor_parse(struct call *call, size_t index, uint64_t *out)
{
    if (parse_uint64(call->argv[index], out)) {
        return true;
    }
    reply_error(call->reply, "ERR invalid cursor");
    return false;
}
