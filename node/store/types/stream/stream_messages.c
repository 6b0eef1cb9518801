#include "node/store/types/stream/stream_messages.h"

#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/journal_note.h"
#include "node/store/types/stream/stream_form.h"

/* A change of one stream's producers, from begin() to end(). */
struct change {
    struct keyspace *keys; /* NULL: the stream is in no keyspace */
    struct bytes key;
    uint64_t hash;
    struct stream *stream;
    bool is_noted; /* each step needs a note in the journal */
    bool had_messages;
    size_t memory; /* of the producers, before */
};

static struct note *add_note(const struct change *change, enum stream_undo_step step,
                             const struct sent_message *message)
{
    return journal_add_note(change->keys, OBJECT_STREAM, step, change->key, change->hash,
                            message == NULL ? NOTE_NOTHING : message->producer,
                            message == NULL ? NOTE_NOTHING : message->iid);
}

static struct change begin(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    struct change change = {.keys = keys, .key = key, .hash = hash};
    keyspace_will_change(keys, key, hash);
    change.is_noted = keyspace_is_journaled(keys) && journal_edit(keys, key, hash) != NULL;
    change.stream = object_stream(keyspace_find(keys, key, hash));
    const struct producers *producers = change.stream->producers;
    change.had_messages = producers != NULL && producers->message_count > 0;
    change.memory = producers_memory(producers);
    if (change.is_noted && producers != NULL) {
        struct note *note = add_note(&change, STREAM_UNDO_COUNTERS, NULL);
        note->number = producers->added;
        note->from = producers->duplicates;
    }
    return change;
}

static void end(const struct change *change)
{
    const struct producers *producers = change->stream->producers;
    keyspace_account(change->keys, (int64_t)producers_memory(producers) - (int64_t)change->memory);
    keyspace_note_field_expiry(change->keys, change->hash, change->had_messages,
                               producers_next_expiry_ms(producers));
}

/* ---- steps ---- */

static void note_present(const struct change *change, const struct sent_message *message)
{
    struct note *note = add_note(change, STREAM_UNDO_REMEMBER, message);
    note->number = message->id.ms;
    note->from = message->id.seq;
}

static void forget(const struct change *change, const struct sent_message *message)
{
    if (change->is_noted) {
        note_present(change, message);
    }
    producers_remove(change->stream->producers, message);
}

static int remember(const struct change *change, const struct sent_message *message)
{
    struct producers *producers = change->stream->producers;
    struct sent_message other = *message;
    const bool replaces = change->is_noted && producers_find(producers, &other);
    if (producers_put(producers, message) != TORC_OK) {
        return TORC_ENOMEM;
    }
    if (replaces) {
        note_present(change, &other);
    } else if (change->is_noted) {
        (void)add_note(change, STREAM_UNDO_FORGET, message);
    }
    if (producer_first(producers, message->producer, &other) > producers->limits.count_max) {
        forget(change, &other);
    }
    return TORC_OK;
}

/* Gives the stream other producers, which may be NULL. */
static void replace(const struct change *change, struct producers *producers)
{
    struct producers *old = change->stream->producers;
    if (change->is_noted) {
        add_note(change, STREAM_UNDO_PRODUCERS, NULL)->owned = old;
        journal_account(change->keys, (int64_t)producers_memory(old));
    } else {
        producers_destroy(old);
    }
    change->stream->producers = producers;
}

static int set_limits(const struct change *change, struct producer_limits limits)
{
    const struct producers *old = change->stream->producers;
    if (old != NULL && producer_limits_equal(old->limits, limits)) {
        return TORC_OK;
    }
    struct producers *producers = producers_create(limits);
    if (producers == NULL) {
        return TORC_ENOMEM;
    }
    if (old != NULL) {
        producers->added = old->added;
        producers->duplicates = old->duplicates;
    }
    replace(change, producers);
    return TORC_OK;
}

/* ---- changes ---- */

int keyspace_stream_set_limits(struct keyspace *keys, struct bytes key, uint64_t hash,
                               struct producer_limits limits)
{
    const struct change change = begin(keys, key, hash);
    const int result = set_limits(&change, limits);
    end(&change);
    return result;
}

int keyspace_stream_remember(struct keyspace *keys, struct bytes key, uint64_t hash,
                             const struct sent_message *message, struct producer_limits limits)
{
    const struct change change = begin(keys, key, hash);
    const bool is_first = change.stream->producers == NULL;
    int result = is_first ? set_limits(&change, limits) : TORC_OK;
    result = result == TORC_OK ? remember(&change, message) : result;
    if (result == TORC_OK) {
        change.stream->producers->added++;
    } else if (is_first) {
        replace(&change, NULL);
    }
    end(&change);
    return result;
}

void keyspace_stream_forget(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct stream_id last)
{
    const struct change change = begin(keys, key, hash);
    struct sent_message oldest;
    while (producers_seek(change.stream->producers, STREAM_ID_MIN, &oldest) &&
           stream_id_compare(oldest.id, last) <= 0) {
        forget(&change, &oldest);
    }
    end(&change);
}

void keyspace_stream_count_duplicate(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct change change = begin(keys, key, hash);
    change.stream->producers->duplicates++;
    end(&change);
}

void stream_messages_undo(struct keyspace *keys, struct note *note)
{
    const struct change change = begin(keys, note_key(note), note->hash);
    struct producers *producers = change.stream->producers;
    const struct sent_message message = {
        note_data(note), note_value(note), {note->number, note->from}};
    if (note->step == STREAM_UNDO_REMEMBER) {
        journal_check(producers_put(producers, &message));
    } else if (note->step == STREAM_UNDO_FORGET) {
        producers_remove(producers, &message);
    } else if (note->step == STREAM_UNDO_COUNTERS) {
        producers->added = note->number;
        producers->duplicates = note->from;
    } else { /* a swap, so that releasing the note frees the newer producers */
        journal_account(keys, (int64_t)producers_memory(producers) -
                                  (int64_t)producers_memory(note->owned));
        change.stream->producers = note->owned;
        note->owned = producers;
    }
    end(&change);
}

/* ---- dumps and pieces. Source of the format: docs/internals/protocol.md ---- */

uint64_t stream_messages_write(const struct producers *producers, uint64_t from_ms, size_t budget,
                               struct buf *out)
{
    write_u8(out, producers == NULL ? 0 : 1);
    if (producers == NULL) {
        return 0;
    }
    write_u32(out, producers->limits.duration_s);
    write_u32(out, producers->limits.count_max);
    write_u64(out, producers->added);
    write_u64(out, producers->duplicates);
    const size_t before = buf_size(out);
    struct sent_message message;
    bool more = budget > 0 && producers_seek(producers, (struct stream_id){from_ms, 0}, &message);
    while (more && (buf_size(out) - before < budget || message.id.ms == from_ms ||
                    message.id.ms > MESSAGES_FROM_MS_MAX)) {
        write_u8(out, 1);
        stream_id_write(out, message.id);
        dump_write_value(out, message.producer);
        dump_write_value(out, message.iid);
        from_ms = message.id.ms;
        more = producers_next(producers, &message);
    }
    write_u8(out, 0);
    return more ? message.id.ms : 0;
}

static int remember_read(const struct change *change, const struct sent_message *message)
{
    const bool has_names = message->producer.size > 0 && message->iid.size > 0;
    return has_names ? remember(change, message) : TORC_ECORRUPT;
}

static int read_messages(const struct change *change, struct reader *in)
{
    if (read_u8(in) == 0) {
        return TORC_OK;
    }
    struct producer_limits limits = {.duration_s = read_u32(in)};
    limits.count_max = read_u32(in);
    int result = producer_limits_are_valid(limits.duration_s, limits.count_max)
                     ? set_limits(change, limits)
                     : TORC_ECORRUPT;
    if (result == TORC_OK) {
        change->stream->producers->added = read_u64(in);
        change->stream->producers->duplicates = read_u64(in);
    }
    while (result == TORC_OK && read_u8(in) != 0) {
        struct sent_message message = {.id = stream_id_read(in)};
        message.producer = dump_read_value(in);
        message.iid = dump_read_value(in);
        result = in->failed ? TORC_ECORRUPT : remember_read(change, &message);
    }
    return result;
}

int stream_messages_add(struct stream *stream, const struct sent_message *message)
{
    return remember_read(&(struct change){.stream = stream}, message);
}

int stream_messages_read(struct stream *stream, struct reader *in)
{
    return read_messages(&(struct change){.stream = stream}, in);
}

int stream_messages_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash,
                              struct reader *piece)
{
    const struct change change = begin(keys, key, hash);
    const int result = read_messages(&change, piece);
    end(&change);
    return result;
}
