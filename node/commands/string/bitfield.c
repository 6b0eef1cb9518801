/*
 * BITFIELD and BITFIELD_RO. A request is parsed twice: first to check all of it, then to execute
 * it.
 */
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/string/bitmap.h"

/* The value of the field's type that has these low bits. */
static int64_t wrap(const struct bitfield *field, uint64_t bits)
{
    const uint64_t unused = 64 - (field->range.end - field->range.first);
    bits <<= unused;
    return field->is_signed ? (int64_t)bits >> unused : (int64_t)(bits >> unused);
}

/* Computes what SET or INCRBY stores. False if it overflows under OVERFLOW FAIL. */
static bool compute(const struct bitfield *field, int64_t before, int64_t *out)
{
    const uint64_t value_bits = field->range.end - field->range.first - field->is_signed;
    const int64_t max = (int64_t)((UINT64_C(1) << value_bits) - 1);
    const int64_t min = field->is_signed ? -max - 1 : 0;
    const int64_t base = field->verb == BITFIELD_INCRBY ? before : 0;
    if (!__builtin_add_overflow(base, field->operand, out) && *out >= min && *out <= max) {
        return true;
    }
    /* As in Redis, SET of an unsigned field reads a negative operand as a huge number. */
    const bool above = field->operand > 0 || (field->verb == BITFIELD_SET && !field->is_signed);
    *out = field->overflow == OVERFLOW_WRAP ? wrap(field, (uint64_t)*out) : above ? max : min;
    return field->overflow != OVERFLOW_FAIL;
}

/* Replies with one element. True if the string changed. */
static bool execute_field(struct call *call, struct bytes map, const struct bitfield *field)
{
    const int64_t before = wrap(field, bitmap_read(map, field->range));
    int64_t after = before;
    if (field->verb != BITFIELD_GET && !compute(field, before, &after)) {
        reply_null(call->reply);
        return false;
    }
    if (after != before) {
        bitmap_change(call, map, field->range, (uint64_t)after);
    }
    reply_integer(call->reply, field->verb == BITFIELD_INCRBY ? after : before);
    return after != before;
}

void bitfield_command(struct call *call)
{
    const struct bitfield_summary summary = bitfield_summarize(call->argv, call->argc);
    const bool writes = summary.written.end > 0;
    if (summary.error != NULL) {
        reply_error(call->reply, "%s", summary.error);
        return;
    }
    if (writes && (call->command->flags & COMMAND_WRITE) == 0) {
        reply_error(call->reply, "ERR BITFIELD_RO only supports the GET subcommand");
        return;
    }
    char scratch[OBJECT_SCRATCH_SIZE];
    struct bytes map;
    bool changed = false;
    if (writes ? !bitmap_extend(call, summary.written.end, &map, &changed)
               : !read_string(call, 1, scratch, &map)) {
        return;
    }
    struct bitfield_parser parser = {.at = call->argv + 2, .end = call->argv + call->argc};
    struct bitfield field;
    reply_array(call->reply, summary.count);
    while (bitfield_next(&parser, &field)) {
        changed = execute_field(call, map, &field) || changed;
    }
    if (changed) {
        call_effect_verbatim(call);
    }
}
