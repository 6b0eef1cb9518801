/*
 * A client that speaks RESP, on a fiber of its own, so that its code reads like an application's.
 * It checks that every request ends: a reply that does not come fails the run.
 */
#ifndef TORC_TESTS_SIM_REAL_CLIENT_H
#define TORC_TESTS_SIM_REAL_CLIENT_H

#include "tests/sim/real/host.h"

enum reply_type { REPLY_NIL, REPLY_TEXT, REPLY_NUMBER, REPLY_FAILURE, REPLY_LIST, REPLY_PUSH };

/* The requests that a client has sent since it last had all its replies. */
struct asking {
    const struct host *host;
    uint64_t began;
    size_t size_max;  /* of one request */
    unsigned awaited; /* replies */
};

/* Maps and sets are lists. */
struct reply {
    enum reply_type type;
    const char *text; /* zero-terminated; "" if it has none */
    size_t size;      /* of the text */
    int64_t number;   /* also of a text that begins with one; otherwise 0 */
    size_t count;
    struct reply *items;
    struct asking asking; /* when the reply came */
};

/* What became of a request. */
enum outcome {
    OUTCOME_UNKNOWN, /* it may have been executed; also while the reply is awaited */
    OUTCOME_DONE,
    OUTCOME_REFUSED, /* it has changed nothing */
    OUTCOME_PARTIAL, /* it failed in its middle: any of its commands may have run */
};

/* When a request was sent and answered, and with what outcome. */
struct span {
    uint64_t began, ended;
    enum outcome outcome;
};

struct client {
    char name[24];
    struct fiber *fiber;
    struct host *host;   /* where it is connected */
    uint16_t port;       /* to which it connects; 0 = CLIENT_PORT */
    int fd;              /* 0 = it has no connection */
    unsigned connection; /* a number that no other has had */
    bool needs_resp3, sends_no_hello;
    bool is_steady;     /* it never drops its connection by chance */
    bool may_be_closed; /* by its node, also without a fault */
    uint64_t deadline;  /* at which it gives up connecting or reading, and closes; 0 = none */
    struct buf in, out;
    struct asking asking;
    struct bytes caret; /* see client_queue */
    void (*on_push)(struct client *client, const struct reply *push);
    void *context;
};

/* True if it has, or gets, a connection to that host. */
bool client_connect_to(struct client *client, struct host *host);
/* Connects to any node, unless it has a connection. True if that is new. */
bool client_connect(struct client *client);
void client_close(struct client *client);

/* Queues a request. Blanks separate its arguments, but not within `...`. The argument #N stands
 * for N bytes, and ^ for client->caret unless that is empty. */
void client_queue(struct client *client, const char *format, ...) TORC_PRINTF(2, 3);
/* Sends as much of what is queued as the socket takes now. */
void client_send(struct client *client);
/* Sends what is queued, and waits for the next reply. NULL: the connection is lost, or the
 * client has given up. */
const struct reply *client_read(struct client *client);
#define client_call(client, ...) (client_queue(client, __VA_ARGS__), client_read(client))
/* Sends what is queued, and waits until `in` has more bytes. False: the connection has ended, and
 * `in` is as it was. */
bool client_receive(struct client *client);
/* As client_read, but returns NULL after so long, and keeps the connection. */
const struct reply *client_read_within(struct client *client, uint64_t time);
/* Handles pushes for so long, or until the connection is lost. */
void client_listen(struct client *client, uint64_t time);

/* Fails the run on an error without a cause: see causes.h. `reply` may be NULL. */
enum outcome outcome_of(const struct client *client, const struct reply *reply);
/* Reads the replies of MULTI, of `count` commands and of EXEC. Returns the last one. */
const struct reply *client_read_exec(struct client *client, size_t count);

struct span span_begin(void);
/* True if it was done. */
bool span_end(struct span *span, const struct client *client, const struct reply *reply);
/* True if `a` was done before `b` began. */
bool span_precedes(const struct span *a, const struct span *b);

/* Appends to a zero-terminated text in an array. */
#define APPEND(array, ...)                                                                         \
    snprintf((array) + strlen(array), sizeof(array) - strlen(array), __VA_ARGS__)

#endif
