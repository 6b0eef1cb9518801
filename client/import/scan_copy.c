#include "client/import/scan_copy.h"

#include "base/limits.h"
#include "client/import/key_scan.h"
#include "client/import/load.h"
#include "client/rules/reply.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_functions.h"

#include <stdio.h>

#define WRITE_SIZE ((size_t)256 * 1024)

enum item_kind { ITEM_KEY, ITEM_TOO_LONG, ITEM_LIBRARY, ITEM_LIBRARIES_REFUSED };

/* The file is a series of these, each followed by its name and its value. It cannot be an RDB file,
 * in which a value of an unknown type hides all that follows. */
struct item {
    uint64_t kind; /* enum item_kind; 64 bits, so that the struct has no padding */
    uint64_t value_kind, database, expire_at_ms, name_size, value_size;
};

/* ---- from the source to the file ---- */

struct fetching {
    struct source *source;
    struct link *link;
    struct input *input;
    struct buf unwritten;
};

static int write_out(struct fetching *fetching)
{
    struct input *input = fetching->input;
    const struct bytes bytes = buf_bytes(&fetching->unwritten);
    const int result = fetching->unwritten.failed ? job_fail_memory(input->job)
                                                  : input_append(input->fd, input->job, bytes);
    input->size += bytes.size;
    buf_reset(&fetching->unwritten, 2 * WRITE_SIZE);
    return result;
}

static int store(struct fetching *fetching, struct item item, struct bytes name, struct bytes value)
{
    item.name_size = name.size;
    item.value_size = value.size;
    buf_append(&fetching->unwritten, &item, sizeof(item));
    buf_append(&fetching->unwritten, name.data, name.size);
    buf_append(&fetching->unwritten, value.data, value.size);
    return buf_size(&fetching->unwritten) >= WRITE_SIZE ? write_out(fetching) : TORC_OK;
}

static int store_key(struct fetching *fetching, struct item item, struct bytes name,
                     const redisReply *reply)
{
    const struct bytes dump = reply_bytes(reply);
    struct rdb_record key = {0};
    if (reply->type != REDIS_REPLY_STRING || !rdb_record_of_dump(dump, &key)) {
        return link_fail_reply(fetching->link, "DUMP", reply);
    }
    const bool fits = dump.size <= (size_t)REQUEST_BULK_SIZE_MAX;
    item.kind = fits ? ITEM_KEY : ITEM_TOO_LONG;
    item.value_kind = key.value_kind;
    return store(fetching, item, name, fits ? dump : BYTES_LITERAL(""));
}

static int fetch_keys(void *context, uint64_t database, const redisReply *keys)
{
    struct fetching *fetching = context;
    struct link *link = fetching->link;
    int result = TORC_OK;
    /* The expiry is read first: a key that expires between the two reads then has no dump, instead
     * of being copied without an expiry. */
    for (size_t i = 0; i < keys->elements; i++) {
        link_put_words(link, source_expiry_words(fetching->source), reply_bytes(keys->element[i]));
        link_put_words(link, "DUMP ?", reply_bytes(keys->element[i]));
    }
    for (size_t i = 0; i < keys->elements && result == TORC_OK; i++) {
        redisReply *expiry = NULL;
        redisReply *dump = NULL;
        result = link_next(link, &expiry);
        result = result == TORC_OK ? link_next(link, &dump) : result;
        if (result == TORC_OK && expiry->type != REDIS_REPLY_INTEGER) {
            result = link_fail_reply(link, "to tell an expiry", expiry);
        } else if (result == TORC_OK && dump->type != REDIS_REPLY_NIL) {
            const struct item item = {.database = database,
                                      .expire_at_ms = source_read_expiry(fetching->source, expiry)};
            result = store_key(fetching, item, reply_bytes(keys->element[i]), dump);
        }
        torc_reply_free(expiry);
        torc_reply_free(dump);
    }
    return result;
}

static int fetch_libraries(struct fetching *fetching)
{
    struct link *link = fetching->link;
    const struct bytes none = BYTES_LITERAL("");
    struct buf scratch = {0};
    struct reader in = {0};
    redisReply *reply = NULL;
    link_put_words(link, "FUNCTION DUMP", none);
    int result = link_next(link, &reply);
    if (result == TORC_OK && !reply_is_error(reply, "ERR unknown command") &&
        rdb_open(reply_bytes(reply), &in) != TORC_OK) {
        result = store(fetching, (struct item){.kind = ITEM_LIBRARIES_REFUSED}, none, none);
    }
    while (result == TORC_OK && reader_left(&in) > 0) {
        struct bytes text;
        if (rdb_read_library(&in, &scratch, &text) != TORC_OK) {
            result = link_fail_reply(link, "FUNCTION DUMP", reply);
        } else {
            result = store(fetching, (struct item){.kind = ITEM_LIBRARY}, none, text);
        }
    }
    buf_deinit(&scratch);
    torc_reply_free(reply);
    return result;
}

int scan_copy_fetch(struct source *source, struct inputs *inputs)
{
    struct fetching fetching = {.source = source, .link = &source->shards[0].link};
    char name[ENDPOINT_TEXT_SIZE + 32];
    (void)snprintf(name, sizeof(name), "the scan of %s", fetching.link->name);
    int result = inputs_add_temporary(inputs, source->job, name);
    if (result != TORC_OK) {
        return result;
    }
    fetching.input = &inputs->items[inputs->count - 1];
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        fetching.link = &source->shards[i].link;
        result = source_reopen(source, i, fetching.link); /* it was idle during earlier scans */
        result = result == TORC_OK && i == 0 ? fetch_libraries(&fetching) : result;
        if (result == TORC_OK) {
            result = key_scan_source(fetching.link, "scanning", fetch_keys, &fetching);
        }
    }
    result = result == TORC_OK ? write_out(&fetching) : result;
    buf_deinit(&fetching.unwritten);
    return result == TORC_OK ? source_check_unchanged(source) : result;
}

/* ---- from the file to the cluster ---- */

static int load_item(struct pass *pass, const struct item *item, struct bytes name,
                     struct bytes value)
{
    struct rdb_record key = {
        .name = name, .expire_at_ms = item->expire_at_ms, .idle_s = -1, .frequency = -1};
    if (pass->selection == SELECT_KEPT_KEYS && item->kind != ITEM_KEY) {
        return TORC_OK;
    }
    switch ((enum item_kind)item->kind) {
    case ITEM_KEY:
        return rdb_record_of_dump(value, &key)
                   ? load_key(pass, item->database, &key, rdb_version(value))
                   : job_fail(pass->job, TORC_ECORRUPT, "a temporary file is damaged");
    case ITEM_LIBRARY: return load_library(pass, value);
    case ITEM_TOO_LONG:
        tally_leave_out(pass->tally, (enum rdb_kind)item->value_kind, LOAD_TOO_LONG,
                        (struct tally_place){item->database, name});
        break;
    case ITEM_LIBRARIES_REFUSED:
        tally_add_reason(pass->tally, "the source refuses FUNCTION DUMP, and may have libraries",
                         (struct tally_place){0});
        break;
    }
    return TORC_OK;
}

static int load_next(struct pass *pass, struct input *input)
{
    struct item item;
    int result = input_want(input, sizeof(item));
    if (result != TORC_OK) {
        return result;
    }
    memcpy(&item, buf_head(&input->window), sizeof(item));
    const uint64_t size = sizeof(item) + item.name_size + item.value_size;
    result = input_want(input, size);
    if (result != TORC_OK) {
        return result;
    }
    const char *name = buf_head(&input->window) + sizeof(item);
    result = load_item(pass, &item, (struct bytes){name, item.name_size},
                       (struct bytes){name + item.name_size, item.value_size});
    input_consume(input, size);
    return result;
}

int scan_copy_load(struct pass *pass, struct input *input)
{
    job_begin(input->job, pass->planning ? "checking" : "copying", input->size);
    int result = input_rewind(input);
    while (result == TORC_OK && input->offset < input->size) {
        input->job->done = input->offset;
        result = load_next(pass, input);
    }
    buf_reset(&input->window, 0);
    return result == TORC_OK ? target_flush(pass->target)
                             : job_fail(input->job, result, "cannot read %s: %s", input->name,
                                        torc_strerror(result));
}
