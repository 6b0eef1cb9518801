#include "client/engine/greeting.h"

#include "base/connection_terms.h"
#include "base/error.h"
#include "base/own_clients.h"
#include "client/rules/reply.h"
#include "client/rules/request.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEPS_MAX 3

struct step {
    size_t argc;
    struct bytes argv[4];
};

static int encode(struct greeting *greeting, const struct step *steps, unsigned count)
{
    const size_t hello_size = greeting->names_itself ? strlen(HELLO_OF_RING_TOOL) : 0;
    greeting->size = hello_size;
    for (unsigned i = 0; i < count; i++) {
        greeting->size += request_size(steps[i].argv, steps[i].argc);
    }
    greeting->bytes = malloc(greeting->size);
    if (greeting->bytes == NULL) {
        return TORC_ENOMEM;
    }
    memcpy(greeting->bytes, HELLO_OF_RING_TOOL, hello_size);
    char *out = greeting->bytes + hello_size;
    for (unsigned i = 0; i < count; i++) {
        request_write(out, steps[i].argv, steps[i].argc);
        out += request_size(steps[i].argv, steps[i].argc);
    }
    greeting->replies_due = count + greeting->names_itself;
    return TORC_OK;
}

int greeting_init(struct greeting *greeting, const struct client_options *options,
                  enum node_use use, struct greeting_terms terms)
{
    struct step steps[STEPS_MAX];
    unsigned count = 0;
    char database[16];
    char token[24];
    *greeting = (struct greeting){.names_itself = options->is_ring_tool,
                                  .authenticates = options->password != NULL,
                                  .selects = options->database > 0 && use != NODE_TOPOLOGY &&
                                             use != NODE_SEED,
                                  .asks_terms = terms.refuses_waits || terms.last_line_token != 0,
                                  .terms = terms};
    if (options->password != NULL && options->user != NULL) {
        steps[count++] = (struct step){
            3, {BYTES_LITERAL("AUTH"), bytes_of(options->user), bytes_of(options->password)}};
    } else if (options->password != NULL) {
        steps[count++] = (struct step){2, {BYTES_LITERAL("AUTH"), bytes_of(options->password)}};
    }
    if (greeting->selects) {
        (void)snprintf(database, sizeof(database), "%u", options->database);
        steps[count++] = (struct step){2, {BYTES_LITERAL("SELECT"), bytes_of(database)}};
    }
    if (use == NODE_REPLICA) {
        steps[count++] = (struct step){1, {BYTES_LITERAL("READONLY")}};
    } else if (use == NODE_SUBSCRIBER) {
        steps[count++] = (struct step){2, {BYTES_LITERAL("CLIENT"), BYTES_LITERAL("ID")}};
    } else if (terms.refuses_waits) {
        steps[count++] =
            (struct step){3, {BYTES_LITERAL("HELLO"), BYTES_LITERAL("2"), BYTES_LITERAL("NOWAIT")}};
    } else if (terms.last_line_token != 0) {
        (void)snprintf(token, sizeof(token), "%llu", (unsigned long long)terms.last_line_token);
        steps[count++] = (struct step){4,
                                       {BYTES_LITERAL("HELLO"), BYTES_LITERAL("2"),
                                        BYTES_LITERAL("LASTLINE"), bytes_of(token)}};
    }
    return count == 0 && !greeting->names_itself ? TORC_OK : encode(greeting, steps, count);
}

void greeting_deinit(struct greeting *greeting)
{
    if (greeting->bytes != NULL) {
        explicit_bzero(greeting->bytes, greeting->size); /* it may hold a password */
        free(greeting->bytes);
    }
    *greeting = (struct greeting){0};
}

bool greeting_is_last_line(const struct greeting *greeting, const redisReply *reply)
{
    char line[LAST_LINE_SIZE];
    const unsigned long long token = greeting->terms.last_line_token;
    if (token == 0) {
        return false;
    }
    (void)snprintf(line, sizeof(line), LAST_LINE_FORMAT, token);
    return reply_is_error(reply, line);
}

bool greeting_claims(struct greeting *greeting, const redisReply *reply)
{
    if (greeting->names_itself && reply->type == REDIS_REPLY_ERROR &&
        error_refuses_connection(reply_bytes(reply))) {
        greeting->names_itself = false;
        greeting->replies_due--;
    }
    return greeting->replies_due > 0;
}

enum greeting_verdict greeting_reply(struct greeting *greeting, const redisReply *reply)
{
    const bool refused = reply->type == REDIS_REPLY_ERROR;
    assert(greeting->replies_due > 0);
    greeting->replies_due--;
    if (greeting->names_itself) {
        greeting->names_itself = false;
        return GREETING_GOES_ON;
    }
    if (greeting->authenticates) {
        greeting->authenticates = false;
        return refused ? GREETING_AUTH_REFUSED : GREETING_GOES_ON;
    }
    if (greeting->selects) {
        greeting->selects = false;
        return refused ? GREETING_SELECT_REFUSED : GREETING_GOES_ON;
    }
    if (greeting->asks_terms) {
        greeting->asks_terms = false;
        return refused && error_refuses_connection(reply_bytes(reply)) ? GREETING_CONNECTION_REFUSED
                                                                       : GREETING_GOES_ON;
    }
    if (reply->type == REDIS_REPLY_INTEGER) {
        greeting->client_id = reply->integer;
    }
    /* Other errors do no harm: a server that does not know READONLY has no replicas. */
    return GREETING_GOES_ON;
}
