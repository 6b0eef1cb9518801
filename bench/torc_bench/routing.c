#include "bench/torc_bench/routing.h"

#include "base/error.h"
#include "ring/slot.h"

#include <stdio.h>

#define KEY_WORD_SIZE_MAX 4096 /* a longer word is a value, and is not shown to the server */

int routing_fetch_map(const struct run *run, struct slot_map *map, char error[TOPOLOGY_ERROR_SIZE])
{
    /* Only the main thread changes run->map, so it may read it without the mutex. */
    const struct slot_map *known = &run->map;
    bool owns[SLOT_MAP_SERVERS_MAX];
    slot_map_find_owners(known, owns);
    /* The owners take turns, since one that is cut off from the others keeps its old map. */
    struct topology_server server = {.credentials = &run->credentials,
                                     .timeout_ms = TOPOLOGY_SHORT_TIMEOUT_MS};
    for (size_t i = 0; i < known->server_count; i++) {
        const size_t index = (run->map_generation + i) % known->server_count;
        server.address = &known->servers[index];
        if (owns[index] && topology_slots(&server, map, error) == TORC_OK) {
            return TORC_OK;
        }
    }
    server.timeout_ms = TOPOLOGY_TIMEOUT_MS;
    const size_t seed_count = run->seeds.count;
    for (size_t i = 0; i < seed_count + known->server_count; i++) {
        server.address = i < seed_count ? &run->seeds.items[i] : &known->servers[i - seed_count];
        if (topology_slots(&server, map, error) == TORC_OK) {
            return TORC_OK;
        }
    }
    return TORC_ECONNECT;
}

/* One request of an entry, with keys that differ from each other. */
struct sample {
    struct mix_entry *entry;
    uint64_t keys[TEMPLATE_KEYS_MAX];
    struct buf word;
    uint16_t slot; /* of the routing word, once there is one */
};

/* Borrowed until the next call. */
static struct bytes sample_word(struct sample *sample, size_t index)
{
    buf_consume(&sample->word, buf_size(&sample->word));
    if (template_word(&sample->entry->template, index).size <= KEY_WORD_SIZE_MAX) {
        template_write_word(&sample->entry->template, index, sample->keys, &sample->word);
    }
    return buf_bytes(&sample->word);
}

/* The entry's first key becomes its routing word. False if a later key is in another slot. */
static bool take_key(struct sample *sample, const struct mix_command *command, struct bytes key)
{
    if (sample->entry->routing_word > 0) {
        return slot_of_key(key) == sample->slot;
    }
    for (size_t i = 1; i < command->word_count; i++) {
        if (bytes_equal(sample_word(sample, command->first_word + i), key)) {
            sample->entry->routing_word = command->first_word + i;
            sample->slot = slot_of_key(key);
            break;
        }
    }
    return true;
}

static int ask_for_keys(const struct topology_server *server, struct sample *sample,
                        const struct mix_command *command, char error[TOPOLOGY_ERROR_SIZE])
{
    struct buf request = {0};
    buf_append_format(&request, "*%zu\r\n$7\r\nCOMMAND\r\n$7\r\nGETKEYS\r\n",
                      command->word_count + 2);
    for (size_t i = 0; i < command->word_count; i++) {
        request_append_bulk(&request, sample_word(sample, command->first_word + i));
    }
    if (request.failed || sample->word.failed) {
        buf_deinit(&request);
        (void)snprintf(error, TOPOLOGY_ERROR_SIZE, "out of memory");
        return TORC_ENOMEM;
    }
    redisReply *reply = NULL;
    int result = topology_ask(server, buf_bytes(&request), &reply, error);
    buf_deinit(&request);
    /* A command without keys gets an error, which has no elements. If the server only refuses to
     * tell, MOVED still takes each operation to its owner. */
    for (size_t i = 0; result == TORC_OK && i < reply->elements; i++) {
        const redisReply *key = reply->element[i];
        if (key->type == REDIS_REPLY_STRING &&
            !take_key(sample, command, (struct bytes){key->str, key->len})) {
            result = TORC_EINVAL;
            (void)snprintf(error, TOPOLOGY_ERROR_SIZE,
                           "--command: '%.100s': with --mode direct, all keys of an operation must "
                           "be in one slot, as {__key__}:a and {__same__}:b are",
                           command->text);
        }
    }
    freeReplyObject(reply);
    return result;
}

int routing_find_keys(struct run *run, char error[TOPOLOGY_ERROR_SIZE])
{
    const struct topology_server server = {.address = &run->seeds.items[0],
                                           .credentials = &run->credentials,
                                           .timeout_ms = TOPOLOGY_TIMEOUT_MS};
    struct sample sample = {0};
    for (size_t i = 0; i < TEMPLATE_KEYS_MAX; i++) {
        sample.keys[i] = (run->options->keys - 1) - i % run->options->keys;
    }
    int result = TORC_OK;
    for (size_t i = 0; i < run->mix.entry_count; i++) {
        sample.entry = &run->mix.entries[i];
        for (size_t j = 0; j < sample.entry->command_count && result == TORC_OK; j++) {
            result = ask_for_keys(&server, &sample, &sample.entry->commands[j], error);
        }
    }
    buf_deinit(&sample.word);
    return result;
}
