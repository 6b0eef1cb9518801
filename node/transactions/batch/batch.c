#include "node/transactions/batch/batch.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/commands/command.h"

const char *batch_name(unsigned flags, bool has_keys)
{
    return !has_keys                        ? "torc.batch.local"
           : (flags & COMMAND_DENYOOM) != 0 ? "torc.batch.grow"
           : (flags & COMMAND_WRITE) != 0   ? "torc.batch.write"
                                            : "torc.batch.read";
}

void key_state_write(struct buf *out, const struct key_state *state)
{
    write_u64(out, state->node);
    write_u64(out, state->at);
    write_u64(out, state->effect_epoch);
    write_u64(out, state->sequence);
    write_u16(out, state->database);
    write_u8(out, state->present);
    write_u64(out, state->field_expiry_ms);
    if (state->slot != SLOT_COUNT) {
        write_u16(out, state->slot);
        write_u32(out, state->switches);
    }
}

/* False if the encoding is malformed. */
static bool read_state(struct bytes encoded, struct key_state *out)
{
    struct reader reader;
    reader_init(&reader, encoded);
    out->node = read_u64(&reader);
    out->at = read_u64(&reader);
    out->effect_epoch = read_u64(&reader);
    out->sequence = read_u64(&reader);
    out->database = read_u16(&reader);
    out->present = read_u8(&reader) != 0;
    out->field_expiry_ms = read_u64(&reader);
    const bool has_groups = reader_left(&reader) > 0;
    out->slot = has_groups ? read_u16(&reader) : SLOT_COUNT;
    out->switches = has_groups ? read_u32(&reader) : 0;
    return reader_finish(&reader) == TORC_OK && out->database < DATABASES_MAX;
}

/* Reads a count of items of `each` arguments, and checks that so many arguments follow. */
static size_t read_count(struct batch_reader *reader, size_t each)
{
    size_t left = reader->argc - reader->at;
    size_t count = 0;
    if (left == 0 || reader->argv[reader->at].size > 9) {
        reader->failed = true;
        return 0;
    }
    struct bytes text = reader->argv[reader->at++];
    for (size_t i = 0; i < text.size; i++) {
        reader->failed = reader->failed || text.data[i] < '0' || text.data[i] > '9';
        count = 10 * count + (size_t)(text.data[i] - '0');
    }
    reader->failed = reader->failed || text.size == 0 || count * each > left - 1;
    return reader->failed ? 0 : count;
}

void batch_reader_init(struct batch_reader *reader, const struct bytes *argv, size_t argc)
{
    *reader = (struct batch_reader){.argv = argv, .argc = argc, .at = 1};
    size_t keys = read_count(reader, 1);
    reader->at += keys;
    reader->watches = read_count(reader, 2);
}

size_t batch_key_count(const struct batch_reader *reader)
{
    return reader->failed ? 0 : reader->at - BATCH_HEAD_ARGC;
}

bool batch_next_watch(struct batch_reader *reader, struct bytes *key, struct key_state *state)
{
    if (reader->watches == 0 || reader->failed) {
        return false;
    }
    reader->watches--;
    *key = reader->argv[reader->at];
    reader->failed = !read_state(reader->argv[reader->at + 1], state);
    reader->at += 2;
    return !reader->failed;
}

bool batch_next(struct batch_reader *reader, const struct bytes **argv, size_t *argc)
{
    if (reader->at == reader->argc || reader->failed) {
        return false;
    }
    *argc = read_count(reader, 1);
    *argv = reader->argv + reader->at;
    reader->at += *argc;
    reader->failed = reader->failed || *argc == 0;
    return !reader->failed;
}
