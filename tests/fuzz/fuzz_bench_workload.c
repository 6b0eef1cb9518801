/* The first line is a --size, and each other line a --command. The requests must be RESP. */
#include "base/error.h"
#include "bench/torc_bench/mix.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_sizes(const char *text, uint64_t seed)
{
    struct sizes sizes;
    if (sizes_parse(&sizes, bytes_of(text)) == NULL) {
        assert(sizes_draw(&sizes, seed) >= sizes.min);
        assert(sizes_draw(&sizes, seed) <= sizes.max);
        assert(sizes_mean(&sizes) <= sizes.max);
    }
}

static void check_requests(const struct mix_entry *entry)
{
    static const uint64_t keys[TEMPLATE_KEYS_MAX] = {7, 42, 99};
    struct buf requests = {0};
    struct reply_reader reader;
    template_write(&entry->template, keys, &requests);
    int result = reply_reader_init(&reader);
    assert(result == TORC_OK);
    result = reply_reader_feed(&reader, buf_bytes(&requests));
    assert(result == TORC_OK);
    for (size_t i = 0; i < entry->command_count; i++) {
        const struct reply *request = NULL;
        result = reply_reader_next(&reader, &request);
        assert(result == TORC_OK);
        assert(request != NULL);
        for (size_t depth = 0; depth <= REPLY_ITEM_DEPTH_MAX; depth++) {
            const struct reply_item item = {.depth = depth, .path = {i % 3, i % 2}};
            const size_t key = mix_key_of_item(entry, &entry->commands[i], &item);
            assert(key == TEMPLATE_NO_KEY || key < entry->template.key_count);
        }
    }
    reply_reader_deinit(&reader);
    buf_deinit(&requests);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct dataset dataset;
    if (dataset.letters == NULL) {
        const struct dataset_options options = {
            .prefix = bytes_of("k"), .key_count = 100, .sizes = {.max = 20}};
        const int result = dataset_init(&dataset, &options);
        assert(result == TORC_OK);
    }
    char *text = strndup(size > 0 ? (const char *)data : "", size);
    assert(text != NULL);
    char *rest = text;
    check_sizes(strsep(&rest, "\n"), size);
    struct mix_line lines[MIX_COMMANDS_MAX] = {{.weight = 1}};
    struct mix_options options = {.dataset = &dataset, .lines = lines};
    while (rest != NULL && *rest != '\0' && options.line_count < MIX_COMMANDS_MAX) {
        lines[options.line_count++].text = strsep(&rest, "\n");
    }
    struct mix mix;
    const char *refused = NULL;
    if (options.line_count > 0 && mix_init(&mix, &options, &refused) == TORC_OK) {
        check_requests(&mix.entries[0]);
        mix_deinit(&mix);
    }
    free(text);
    return 0;
}
