#include "client/import/load.h"

#include "client/import/backup.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_foreign.h"
#include "rdb/rdb_type.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int load_key(struct pass *pass, uint64_t database, struct rdb_record *key, uint16_t version)
{
    const struct tally_place place = {database, key->name};
    char reason[RDB_FOREIGN_SIZE];
    if (key->expire_at_ms != 0 && !pass->holds_expiry && key->expire_at_ms < job_unix_ms()) {
        pass->tally->rows[key->value_kind].expired++;
    } else if (key->foreign) {
        rdb_name_foreign_value(key->type, version, key->value, reason);
        tally_leave_out(pass->tally, key->value_kind, reason, place);
    } else if (!target_has_kind(pass->target, key->value_kind)) {
        tally_leave_out(pass->tally, key->value_kind,
                        "the type can be used once all nodes of the cluster run this release",
                        place);
    } else if (1 + key->value.size + RDB_END_SIZE > (size_t)REQUEST_BULK_SIZE_MAX) {
        tally_leave_out(pass->tally, key->value_kind, LOAD_TOO_LONG, place);
    } else if (pass->planning) {
        tally_add_planned(pass->tally, key);
        if (pass->hints != NULL) {
            group_hints_add(pass->hints, key);
        }
        return target_check_database(pass->target, database);
    } else {
        if (pass->holds_expiry &&
            held_expiry_rewrite_key(&pass->holder, key, &version) != TORC_OK) {
            return job_fail_memory(pass->job);
        }
        return target_restore(pass->target, database, key, version);
    }
    return TORC_OK;
}

int load_library(struct pass *pass, struct bytes text)
{
    pass->tally->rows[RDB_KIND_LIBRARY].taken += pass->planning;
    return pass->planning ? TORC_OK : target_load_library(pass->target, text);
}

static void note_property(struct load_facts *facts, const struct rdb_record *property)
{
    const bool valkey = bytes_equal_nocase(property->name, "valkey-ver");
    if (valkey || bytes_equal_nocase(property->name, "redis-ver")) {
        int size = 0;
        while ((size_t)size < property->value.size && size < LOAD_WRITER_SIZE / 2 &&
               isgraph((unsigned char)property->value.data[size])) {
            size++;
        }
        (void)snprintf(facts->writer, sizeof(facts->writer), "%s %.*s", valkey ? "Valkey" : "Redis",
                       size, property->value.data);
    } else if (bytes_equal_nocase(property->name, "repl-stream-db") &&
               !aof_parse_number(property->value, &facts->stream_database)) {
        facts->stream_database = 0;
    } else if (bytes_equal_nocase(property->name, "aof-base")) {
        facts->is_aof_base = bytes_equal_nocase(property->value, "1");
    } else if (bytes_equal_nocase(property->name, "slot-info")) {
        facts->is_shard = true; /* Valkey's form of RDB_OPCODE_SLOT_SIZES */
    }
}

static int load_record(struct pass *pass, const struct rdb_file *file, struct rdb_record *record)
{
    char reason[RDB_FOREIGN_SIZE];
    switch (record->kind) {
    case RDB_RECORD_KEY: return load_key(pass, file->database, record, file->version);
    case RDB_RECORD_LIBRARY: return load_library(pass, record->value);
    case RDB_RECORD_PROPERTY:
        if (bytes_equal_nocase(record->name, "keydb-subexpire-when")) {
            tally_add_reason(pass->tally,
                             "an expiry that EXPIREMEMBER of KeyDB has set; the member stays",
                             (struct tally_place){0});
        }
        return TORC_OK;
    case RDB_RECORD_MODULE_DATA:
        rdb_name_foreign_value(RDB_MODULE, file->version, record->value, reason);
        tally_leave_out(pass->tally, RDB_KIND_MODULE, reason, (struct tally_place){0});
        return TORC_OK;
    default: return TORC_OK;
    }
}

/* Says why the record at the beginning of the window cannot be read. */
static int fail_record(const struct input *input, const struct rdb_file *file,
                       const struct rdb_record *record, int error)
{
    char quoted[QUOTE_SIZE] = "";
    char foreign[RDB_FOREIGN_SIZE] = "";
    const char *what = torc_strerror(error);
    switch (error) {
    case TORC_ENOTFOUND: what = "the file ends too early: it is cut, or a length is wrong"; break;
    case TORC_ETOOBIG: what = "the value is longer than 512 MiB, or a length is wrong"; break;
    case TORC_ECORRUPT: what = "the file is damaged"; break;
    case TORC_EVERSION: what = "this is no header of an RDB file"; break;
    case TORC_EINVAL: what = "the checksum is wrong: the file is damaged"; break;
    case TORC_EUNSUPPORTED:
        rdb_name_foreign_value(record->type, file->version, (struct bytes){NULL, 0}, foreign);
        what = ", so it cannot read on; or the file is damaged";
        break;
    default: break;
    }
    const bool named = record->kind == RDB_RECORD_KEY && record->name.size > 0;
    return job_fail(input->job, error, "%s, byte %" PRIu64 "%s%s: %s%s", input->name, input->offset,
                    named ? ", key " : "", named ? job_quote(record->name, quoted) : "", foreign,
                    what);
}

static int next_record(struct input *input, struct rdb_file *file, struct rdb_record *record)
{
    int result;
    while ((result = rdb_file_next(file, buf_bytes(&input->window), record)) == TORC_EAGAIN) {
        input->job->done = input_position(input);
        result = input_want(input, record->size);
        if (result != TORC_OK) {
            /* The window may have moved, and the message names the key. */
            const int again = rdb_file_next(file, buf_bytes(&input->window), record);
            record->name.size = again == TORC_EAGAIN ? record->name.size : 0;
            break;
        }
    }
    return result == TORC_OK ? result : fail_record(input, file, record, result);
}

static int load_snapshot(struct pass *pass, struct input *input, enum share share,
                         struct load_facts *facts)
{
    struct rdb_file file = {.unchecked = !pass->planning};
    struct rdb_record record = {0};
    int result = TORC_OK;
    while (result == TORC_OK && record.kind != RDB_RECORD_END) {
        result = next_record(input, &file, &record);
        if (result != TORC_OK) {
            break;
        }
        facts->is_shard = facts->is_shard || record.type == RDB_OPCODE_SLOT_SIZES;
        if (record.kind == RDB_RECORD_PROPERTY) {
            note_property(facts, &record);
        }
        if (record.kind != RDB_RECORD_LIBRARY || share != SHARE_OTHER_SHARD) {
            result = load_record(pass, &file, &record);
        }
        input_consume(input, record.size);
    }
    facts->version = file.version;
    rdb_file_deinit(&file);
    return result == TORC_OK ? target_flush(pass->target) : result;
}

static int load_commands(struct pass *pass, struct input *input, bool is_of_redis_6)
{
    struct replay replay = {.pass = pass, .input = input, .is_of_redis_6 = is_of_redis_6};
    int result = replay_until(&replay, UINT64_MAX);
    if (result == TORC_OK && (input_want(input, 1) == TORC_OK || replay.in_transaction)) {
        result =
            job_fail(input->job, TORC_ECORRUPT,
                     "%s, byte %" PRIu64 ": the file ends within a %s; redis-check-aof --fix "
                     "cuts that off",
                     input->name, input->offset, replay.in_transaction ? "transaction" : "command");
    }
    replay_deinit(&replay);
    return result == TORC_OK ? target_drain(pass->target) : result;
}

int load_input(struct pass *pass, struct input *input, enum share share, struct load_facts *facts)
{
    job_begin(input->job, pass->planning ? "checking" : "copying", input->size);
    int result = input_rewind(input);
    for (size_t size = 1; size <= RDB_HEADER_SIZE && result == TORC_OK; size++) {
        result = input_want(input, size); /* the file may be shorter than a header */
    }
    if (result != TORC_OK && result != TORC_ENOTFOUND) {
        return result;
    }
    const struct bytes beginning = buf_bytes(&input->window);
    bool is_of_redis_6 = !input->listed && !backup_names_part(input->name);
    if (rdb_file_begins(beginning)) {
        result = load_snapshot(pass, input, share, facts);
        is_of_redis_6 = facts->version < RDB_VERSION_OF_REDIS_7_0;
    } else if (beginning.size > 0 && beginning.data[0] != '*' && beginning.data[0] != '#') {
        result = job_fail(input->job, TORC_ECORRUPT,
                          "%s is neither an RDB file nor an append-only file", input->name);
    } else if (beginning.size == 0 && !input->listed) {
        result = job_fail(input->job, TORC_ECORRUPT, "%s is empty", input->name);
    } else {
        result = TORC_OK;
    }
    result = result == TORC_OK ? load_commands(pass, input, is_of_redis_6) : result;
    buf_reset(&input->window, 0);
    return result;
}
