#include "node/commands/stream/stream_options.h"

#include "base/text.h"
#include "node/resp/number.h"

/* ---- as text ---- */

bool stream_id_parse(struct bytes text, uint64_t seq, struct stream_id *out)
{
    const char *dash = text.size == 0 ? NULL : memchr(text.data, '-', text.size);
    size_t size = dash == NULL ? text.size : (size_t)(dash - text.data);
    out->seq = seq;
    /* As in Redis there may be zeros in front, which programs use to sort ids. */
    return text_parse_digits((struct bytes){text.data, size}, &out->ms) &&
           (dash == NULL ||
            text_parse_digits((struct bytes){dash + 1, text.size - size - 1}, &out->seq));
}

/* ---- arguments ---- */

static bool id_ok(struct call *call, bool ok)
{
    if (!ok) {
        reply_error(call->reply, "ERR Invalid stream ID specified as stream command argument");
    }
    return ok;
}

bool stream_id_argument(struct call *call, size_t index, struct stream_id *out)
{
    return id_ok(call, stream_id_parse(call->argv[index], 0, out));
}

/* One end of a range; `seq` is for an id without a sequence number. */
static bool parse_end(struct bytes text, uint64_t seq, struct stream_id *out, bool *excluded)
{
    *excluded = text.size > 1 && text.data[0] == '(';
    if (*excluded) {
        return stream_id_parse(bytes_after(text, 1), seq, out);
    }
    if (bytes_equal(text, BYTES_LITERAL("-")) || bytes_equal(text, BYTES_LITERAL("+"))) {
        *out = *text.data == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
        return true;
    }
    return stream_id_parse(text, seq, out);
}

bool stream_range_first(struct call *call, size_t index, struct stream_id *out)
{
    bool excluded;
    if (!id_ok(call, parse_end(call->argv[index], 0, out, &excluded))) {
        return false;
    }
    if (excluded && !stream_id_next(out)) {
        reply_error(call->reply, "ERR invalid start ID for the interval");
        return false;
    }
    return true;
}

bool stream_range_last(struct call *call, size_t index, struct stream_id *out)
{
    bool excluded;
    if (!id_ok(call, parse_end(call->argv[index], UINT64_MAX, out, &excluded))) {
        return false;
    }
    if (excluded && !stream_id_previous(out)) {
        reply_error(call->reply, "ERR invalid end ID for the interval");
        return false;
    }
    return true;
}

/* ---- replies ---- */

uint64_t stream_entry_steps(const struct stream *stream, uint64_t count)
{
    const uint64_t found = count < stream->count ? count : stream->count;
    const uint64_t bytes = found == 0 ? 0 : stream->size / stream->count * found + stream->largest;
    return found + (bytes < stream->size ? bytes : stream->size) / CALL_STEP_BYTES;
}

bool stream_measure_entry(struct call *call, struct stream_entry *entry, uint64_t *bytes)
{
    if (!meter_spend(call_meter(call), entry->count)) {
        return false;
    }
    while (entry->count > 0) {
        struct bytes field;
        struct bytes value;
        stream_entry_next(entry, &field, &value);
        *bytes += field.size + value.size;
    }
    return true;
}

void reply_stream_id(struct reply_writer *writer, struct stream_id id)
{
    char text[STREAM_ID_TEXT_SIZE];
    reply_bulk(writer, (struct bytes){text, stream_id_format(text, id)});
}

void reply_stream_entry(struct reply_writer *writer, struct stream_entry *entry)
{
    reply_array(writer, 2);
    reply_stream_entry_items(writer, entry);
}

void reply_stream_entry_items(struct reply_writer *writer, struct stream_entry *entry)
{
    reply_stream_id(writer, entry->id);
    reply_array(writer, 2 * (size_t)entry->count);
    while (entry->count > 0) {
        struct bytes field;
        struct bytes value;
        stream_entry_next(entry, &field, &value);
        reply_bulk(writer, field);
        reply_bulk(writer, value);
    }
}
