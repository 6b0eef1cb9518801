#include "bench/torc_bench/same_keys.h"

#include "base/error.h"
#include "base/min_max.h"
#include "base/text.h"
#include "bench/torc_bench/clock.h"
#include "bench/torc_bench/ledger.h"
#include "bench/torc_bench/printable.h"

#include <stdio.h>
#include <string.h>

#define SAMPLE_KEYS 16 /* so many hardly all belong to one node of a cluster */
#define SHOWN_REPLY_SIZE 100

/* Questions to the given servers, one after the other. */
struct trial {
    const struct run *run;
    struct buf request; /* the next one */
    struct buf reply;   /* the text of the last reply; for memcached, all its lines */
    char *error;        /* has TOPOLOGY_ERROR_SIZE bytes */
};

/* Sends the request to that seed, and empties it. */
static int ask(struct trial *trial, size_t seed)
{
    const struct run *run = trial->run;
    const struct topology_server server = {.address = &run->seeds.items[seed],
                                           .credentials = &run->credentials,
                                           .timeout_ms = TOPOLOGY_TIMEOUT_MS};
    const struct bytes request = buf_bytes(&trial->request);
    redisReply *reply = NULL;
    int result = TORC_OK;
    buf_reset(&trial->reply, SIZE_MAX);
    if (trial->request.failed) {
        (void)snprintf(trial->error, TOPOLOGY_ERROR_SIZE, "out of memory");
        result = TORC_ENOMEM;
    } else if (run->options->memcached) {
        result = topology_ask_memcached(&server, request, &trial->reply, trial->error);
    } else {
        result = topology_ask(&server, request, &reply, trial->error);
    }
    if (reply != NULL && reply->len > 0) {
        buf_append(&trial->reply, reply->str, reply->len);
    }
    freeReplyObject(reply);
    buf_reset(&trial->request, SIZE_MAX);
    return result;
}

/* In mode any, no client follows a redirection. */
static int refuse_redirections(struct trial *trial)
{
    const struct run *run = trial->run;
    for (uint64_t key = 0; key < min_u64(SAMPLE_KEYS, run->options->keys); key++) {
        char text[DATASET_KEY_SIZE_MAX];
        buf_append_text(&trial->request, "*2\r\n$6\r\nEXISTS\r\n");
        request_append_bulk(&trial->request, dataset_key(&run->dataset, key, text));
        if (ask(trial, 0) != TORC_OK) {
            return TORC_OK; /* it may be waiting for a failover, which the loading outlasts */
        }
        if (redirect_parse(buf_bytes(&trial->reply)).kind != REDIRECT_NONE) {
            (void)snprintf(trial->error, TOPOLOGY_ERROR_SIZE,
                           "--check: the server redirects keys to other nodes; add --mode direct");
            return TORC_EINVAL;
        }
    }
    return TORC_OK;
}

static int write_first_key(struct trial *trial, size_t seed, const char *value)
{
    char text[DATASET_KEY_SIZE_MAX];
    const struct bytes key = dataset_key(&trial->run->dataset, 0, text);
    const bool is_memcached = trial->run->options->memcached;
    if (is_memcached) {
        buf_append_format(&trial->request, "set %.*s 0 0 %zu\r\n%s\r\n", (int)key.size, key.data,
                          strlen(value), value);
    } else {
        buf_append_text(&trial->request, "*3\r\n$3\r\nSET\r\n");
        request_append_bulk(&trial->request, key);
        request_append_bulk(&trial->request, bytes_of(value));
    }
    const int result = ask(trial, seed);
    const struct bytes reply = text_trim(buf_bytes(&trial->reply));
    if (result != TORC_OK || bytes_equal(reply, bytes_of(is_memcached ? "STORED" : "OK"))) {
        return result;
    }
    char address[ADDRESS_TEXT_SIZE];
    char reason[SHOWN_REPLY_SIZE];
    address_format(&trial->run->seeds.items[seed], address);
    (void)snprintf(trial->error, TOPOLOGY_ERROR_SIZE, "--check: %s refuses a write: %s", address,
                   printable_copy(reason, sizeof(reason), reply));
    return TORC_EINVAL;
}

static int require_value(struct trial *trial, size_t seed, const char *value)
{
    request_append_get(&trial->run->format, &trial->request, 0);
    const int result = ask(trial, seed);
    const struct bytes reply = buf_bytes(&trial->reply);
    if (result != TORC_OK ||
        (reply.size > 0 && memmem(reply.data, reply.size, value, strlen(value)) != NULL)) {
        return result;
    }
    (void)snprintf(trial->error, TOPOLOGY_ERROR_SIZE,
                   "--check: not with several servers that each have their own keys; give one of "
                   "them to -s");
    return TORC_EINVAL;
}

/* Each server gets another value of one key. Then all must have the last value. */
static int refuse_separate_servers(struct trial *trial)
{
    const size_t count = trial->run->seeds.count;
    char value[LEDGER_STAMP_SIZE_MAX + 1] = "";
    int result = TORC_OK;
    for (size_t seed = 0; seed < count && result == TORC_OK; seed++) {
        (void)ledger_stamp(0, clock_now_ns(), value);
        result = write_first_key(trial, seed, value);
    }
    for (size_t seed = 0; seed + 1 < count && result == TORC_OK; seed++) {
        result = require_value(trial, seed, value);
    }
    return result;
}

int same_keys_require(const struct run *run, char error[TOPOLOGY_ERROR_SIZE])
{
    struct trial trial = {.run = run};
    trial.error = error;
    int result = run->options->memcached ? TORC_OK : refuse_redirections(&trial);
    if (result == TORC_OK && run->seeds.count > 1) {
        result = refuse_separate_servers(&trial);
    }
    buf_deinit(&trial.request);
    buf_deinit(&trial.reply);
    return result;
}
