/* Writes keys, libraries and commands to the target's lanes. */
#include "client/import/target_state.h"

#include "client/engine/clock.h"
#include "client/import/demand.h"
#include "rdb/rdb_crc.h"

#define SEND_SIZE ((size_t)32 * 1024)   /* bytes that are queued before they are sent */
#define COPIED_SIZE ((size_t)64 * 1024) /* longer arguments are sent without a copy */
#define PENDING_MAX 4096                /* requests of one lane without a reply */

static void put_head(struct buf *out, char kind, uint64_t number)
{
    size_t digits = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10) {
        digits++;
    }
    if (buf_room(out) < digits + 3 && buf_reserve(out, digits + 3) != TORC_OK) {
        return;
    }
    char *at = buf_tail(out);
    buf_commit(out, digits + 3);
    at[0] = kind;
    at[digits + 1] = '\r';
    at[digits + 2] = '\n';
    for (; digits > 0; number /= 10) {
        at[digits--] = (char)('0' + number % 10);
    }
}

/* After a failure the request stays incomplete: it has no note, and the node never executes it. */
static int put_bytes(struct target *target, struct lane *lane, struct bytes bytes)
{
    struct link *link = &lane->link;
    int result = TORC_OK;
    if (bytes.size < COPIED_SIZE && buf_size(&link->out) < 4 * COPIED_SIZE) {
        buf_append(&link->out, bytes.data, bytes.size);
        return TORC_OK;
    }
    link->borrowed = bytes;
    while (result == TORC_OK && link->borrowed.size > 0) {
        result = target_poll_lanes(target);
    }
    link->borrowed.size = 0;
    return result;
}

static int put_arguments(struct target *target, struct lane *lane, const struct bytes *argv,
                         size_t argc)
{
    for (size_t i = 0; i < argc; i++) {
        put_head(&lane->link.out, '$', argv[i].size);
        const int result = put_bytes(target, lane, argv[i]);
        if (result != TORC_OK) {
            return result;
        }
        write_fixed(&lane->link.out, "\r\n", 2);
    }
    return TORC_OK;
}

static void add_note(struct lane *lane, struct note *note, struct bytes name)
{
    note->name_size = (uint8_t)(name.size < sizeof(note->name) ? name.size : sizeof(note->name));
    if (name.size > 0) {
        memcpy(note->name, name.data, note->name_size);
    }
    write_fixed(&lane->notes, note, sizeof(*note));
}

static int begin_request(struct target *target, struct lane *lane, uint64_t database, size_t argc)
{
    if (target->refused) {
        return TORC_EREPLY;
    }
    if (lane_pending(lane) == 0) {
        lane->link.heard_ms = clock_now_ms(); /* the silence so far does not count */
    }
    if (database != lane->database) {
        /* If SELECT failed in the pipeline, the keys after it would go to the wrong database. */
        const int result = target_check_database(target, database);
        char text[DECIMAL_SIZE];
        if (result != TORC_OK) {
            return result;
        }
        link_put_words(&lane->link, "SELECT ?", link_decimal(database, text));
        add_note(lane, &(struct note){.kind = NOTE_OWN, .origin = "the source"},
                 BYTES_LITERAL("SELECT"));
        lane->database = database;
    }
    put_head(&lane->link.out, '*', argc);
    return TORC_OK;
}

static int end_request(struct target *target, struct lane *lane, struct note *note,
                       struct bytes name)
{
    add_note(lane, note, name);
    if (lane->notes.failed) {
        return job_fail_memory(target->options.job);
    }
    if (buf_size(&lane->link.out) < SEND_SIZE && !lane->link.out.failed) {
        return TORC_OK;
    }
    int result = target_serve_lane(target, lane);
    while (result == TORC_OK &&
           (lane_pending(lane) > PENDING_MAX || buf_size(&lane->link.out) >= SEND_SIZE)) {
        result = target_poll_lanes(target);
    }
    return result;
}

/* A DUMP payload is the type byte, the value as the file has it, the version and a checksum. The
 * file's checksum has been verified, so the payload's checksum is 0, which saves both sides a pass
 * over the value. */
static int put_dump(struct target *target, struct lane *lane, const struct dumped_key *key)
{
    struct buf *out = &lane->link.out;
    if (key->version == TARGET_WHOLE_PAYLOAD) {
        return put_arguments(target, lane, &key->value, 1);
    }
    put_head(out, '$', 1 + key->value.size + RDB_END_SIZE);
    write_u8(out, key->type);
    const int result = put_bytes(target, lane, key->value);
    if (result == TORC_OK) {
        write_u16(out, key->version);
        write_u64(out, 0);
        write_fixed(out, "\r\n", 2);
    }
    return result;
}

int target_put_key(void *context, const struct dumped_key *key)
{
    struct target *target = context;
    struct lane *lane = &target->lanes[target_primary_of(target, key->slot)];
    char time[DECIMAL_SIZE], use[DECIMAL_SIZE];
    const struct bytes head[] = {BYTES_LITERAL("RESTORE"), key->name,
                                 link_decimal(key->expire_at_ms, time)};
    struct bytes options[4];
    size_t count = 0;
    if (key->expire_at_ms != 0) {
        options[count++] = BYTES_LITERAL("ABSTTL");
    }
    if (target->options.replace) {
        options[count++] = BYTES_LITERAL("REPLACE");
    }
    if (key->idle_s >= 0) {
        options[count++] = BYTES_LITERAL("IDLETIME");
        options[count++] = link_decimal((uint64_t)key->idle_s, use);
    } else if (key->frequency >= 0) {
        options[count++] = BYTES_LITERAL("FREQ");
        options[count++] = link_decimal((uint64_t)key->frequency, use);
    }
    struct note note = {.kind = NOTE_KEY, .value_kind = key->kind, .database = key->database};
    note.is_evictable = !target_keeps_key(target, key->database, key->name, key->expire_at_ms);
    int result = target_await_room(target, key->memory_bytes);
    target_use_room(target, key->memory_bytes);
    result = result == TORC_OK ? begin_request(target, lane, key->database, 4 + count) : result;
    result = result == TORC_OK ? put_arguments(target, lane, head, 3) : result;
    result = result == TORC_OK ? put_dump(target, lane, key) : result;
    result = result == TORC_OK ? put_arguments(target, lane, options, count) : result;
    return result == TORC_OK ? end_request(target, lane, &note, key->name) : result;
}

int target_restore(struct target *target, uint64_t database, const struct rdb_record *key,
                   uint16_t version)
{
    const uint64_t memory_bytes = demand_of_key(key);
    const struct dumped_key dumped = {
        .name = key->name,
        .value = key->value,
        .expire_at_ms = key->expire_at_ms,
        .idle_s = key->idle_s,
        .memory_bytes = memory_bytes < UINT32_MAX ? (uint32_t)memory_bytes : UINT32_MAX,
        .frequency = (int16_t)key->frequency,
        .slot = key_groups_slot(topology_groups(target->topology), key->name),
        .database = (uint16_t)database,
        .version = version,
        .type = key->type,
        .kind = (uint8_t)key->value_kind};
    const int result = target_check_database(target, database);
    return result == TORC_OK ? slot_batches_add(&target->batches, &dumped) : result;
}

int target_flush(struct target *target)
{
    const int result = slot_batches_flush(&target->batches);
    return result == TORC_OK ? target_drain(target) : result;
}

int target_put_command(struct target *target, struct lane *lane, const struct bytes *argv,
                       size_t argc, struct note *note)
{
    int result = begin_request(target, lane, note->database, argc);
    result = result == TORC_OK ? put_arguments(target, lane, argv, argc) : result;
    return result == TORC_OK ? end_request(target, lane, note, argv[0]) : result;
}

int target_load_library(struct target *target, struct bytes text)
{
    struct note note = {.kind = NOTE_LIBRARY, .value_kind = RDB_KIND_LIBRARY};
    struct bytes argv[4] = {BYTES_LITERAL("FUNCTION"), BYTES_LITERAL("LOAD")};
    size_t argc = 2;
    if (target->options.replace) {
        argv[argc++] = BYTES_LITERAL("REPLACE");
    }
    argv[argc++] = text;
    return target_put_command(target, &target->lanes[target->first], argv, argc, &note);
}

int target_keep_alive(struct target *target)
{
    const uint64_t now_ms = clock_now_ms();
    const struct bytes ping = BYTES_LITERAL("PING");
    int result = TORC_OK;
    for (size_t i = 0; i < target->lane_count && result == TORC_OK; i++) {
        struct lane *lane = &target->lanes[i];
        if (lane_is_open(lane) && lane->link.heard_ms + KEEP_ALIVE_MS < now_ms) {
            struct note note = {
                .kind = NOTE_OWN, .database = lane->database, .origin = "the source"};
            result = target_put_command(target, lane, &ping, 1, &note);
        }
    }
    return result;
}
