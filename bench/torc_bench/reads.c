#include "bench/torc_bench/reads.h"

#include "base/min_max.h"
#include "bench/torc_bench/check.h"
#include "bench/torc_bench/issue.h"
#include "bench/torc_bench/patience.h"

#include <stdio.h>

#define SHOWN_KEY_SIZE_MAX 60 /* the rest of an error's text must fit */

void reads_take_miss(struct client *client, uint64_t key)
{
    struct worker *worker = client->worker;
    const size_t size = dataset_value(&worker->run->dataset, key).size;
    reads_count(worker, (struct read_counts){.misses = 1, .miss_bytes = size});
    if (!worker->run->options->fill_misses) {
        return;
    }
    const struct operation set = {
        .start_ns = worker->context.now_ns,
        .key = key,
        .kind = OPERATION_SET,
    };
    if (client->busy) {
        patience_count(worker, set.start_ns, (struct tally){.sent = 1});
    }
    issue_operation(client, &set);
}

/* NULL, or the text of the failure, in worker->wrong_value. */
static const char *verify(struct worker *worker, uint64_t key, const struct reply_item *item)
{
    const struct dataset *dataset = &worker->run->dataset;
    const struct bytes expected = dataset_value(dataset, key);
    if (item->kind == ITEM_STRING && bytes_equal(item->text, expected)) {
        worker->stats.verified++;
        return NULL;
    }
    char fault[48];
    if (item->kind != ITEM_STRING) {
        (void)snprintf(fault, sizeof(fault), "was not answered with a string");
    } else if (item->text.size != expected.size) {
        (void)snprintf(fault, sizeof(fault), "has %zu bytes, not %zu", item->text.size,
                       expected.size);
    } else {
        size_t at = 0;
        while (item->text.data[at] == expected.data[at]) {
            at++;
        }
        (void)snprintf(fault, sizeof(fault), "differs at offset %zu", at);
    }
    char text[DATASET_KEY_SIZE_MAX];
    const struct bytes name = dataset_key(dataset, key, text);
    (void)snprintf(worker->wrong_value, sizeof(worker->wrong_value), "(wrong value): %.*s %s",
                   (int)min_u64(name.size, SHOWN_KEY_SIZE_MAX), name.data, fault);
    return worker->wrong_value;
}

static const char *take_item_of_commands(struct connection *connection,
                                         const struct operation *operation,
                                         const struct reply_item *item)
{
    struct client *client = connection->owner;
    struct worker *worker = client->worker;
    const struct run *run = worker->run;
    const struct mix_entry *entry = &run->mix.entries[operation->entry];
    const struct mix_command *command =
        &entry->commands[entry->command_count - 1 - operation->earlier_replies];
    if (command->role == MIX_EXEC && item->depth == 0 && item->kind == ITEM_NIL) {
        connection_oldest(connection)->aborted = true;
        return NULL;
    }
    const size_t which = mix_key_of_item(entry, command, item);
    if (which == TEMPLATE_NO_KEY || !run->counts_mix_reads) {
        return NULL;
    }
    if (item->kind == ITEM_NIL) {
        reads_take_miss(client, issue_keys(worker, operation)[which]);
        return NULL;
    }
    const char *failure =
        run->options->verify ? verify(worker, issue_keys(worker, operation)[which], item) : NULL;
    if (failure == NULL) {
        reads_count(worker, (struct read_counts){.hits = 1, .hit_bytes = item->text.size});
    }
    return failure;
}

bool reads_need_items(const struct run *run)
{
    return run->options->verify || run->options->check || run->counts_mix_reads ||
           run->mix.has_watch;
}

const char *reads_take_item(struct connection *connection, const struct operation *operation,
                            const struct reply_item *item)
{
    struct client *client = connection->owner;
    if (operation->kind == OPERATION_COMMANDS) {
        return take_item_of_commands(connection, operation, item);
    }
    if (client->worker->run->check != NULL) {
        return check_take_item(connection, operation, item);
    }
    if (operation->kind == OPERATION_GET && item->depth == 0 && item->kind != ITEM_NIL &&
        client->worker->run->options->verify) {
        return verify(client->worker, operation->key, item);
    }
    return NULL;
}
