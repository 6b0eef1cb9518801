/*
 * One TCP connection to a node. Calls are queued, sent and answered in the same order.
 * It does not know what a reply means.
 *
 *      queue        calls that are not sent
 *      in_flight    calls that are sent, or are being sent, and not answered
 *      sending      the first call in flight of which the kernel has not taken all bytes
 *
 * Everything is under the handle's lock, except system calls: one thread at a time writes
 * (`flushing`), whichever has something to send, and the leader reads (`receiving`); neither holds
 * the lock meanwhile. A failed connection is closed when both are done with it.
 */
#ifndef TORC_CLIENT_ENGINE_CONNECTION_H
#define TORC_CLIENT_ENGINE_CONNECTION_H

#include "client/engine/call.h"
#include "client/engine/greeting.h"
#include "client/engine/node.h"
#include "client/engine/resolver.h"
#include "client/rules/limits.h"
#include "client/rules/reply_builder.h"
#include "client/secure/client_tls.h"

#define CONNECTION_ERROR_SIZE 160

enum connection_state {
    CONNECTION_CLOSED,
    CONNECTION_RESOLVING,
    CONNECTION_CONNECTING, /* includes the TLS handshake */
    CONNECTION_OPEN,
};

struct connection {
    struct node *node; /* to which it belongs */
    bool is_quick;     /* it is in the node's quick lane */
    enum connection_state state;
    int fd;
    int epoll_fd;                  /* of the handle, while there is a socket */
    struct client_tls *tls;        /* NULL until TCP has connected, and without TLS */
    struct resolution *resolution; /* RESOLVING */
    struct address_race race;      /* CONNECTING, until there is `fd` */
    size_t address_count;          /* of its node's name, once there is `fd` */
    struct address_hint peer;      /* if these are several */
    bool is_passed_over;           /* discovery has turned to the next address */
    uint64_t connect_deadline_ms;  /* for resolving and connecting together */
    struct greeting greeting;      /* sent first */
    struct call_list queue;
    struct call_list in_flight;
    struct call *sending;
    const struct call *watch; /* that has reserved it: see transaction.h; only compared */
    uint64_t queued_bytes; /* size of the stream so far: greeting, and all calls sent since then */
    uint64_t sent_bytes;   /* how much of it the kernel has taken */
    uint64_t received_ms;  /* when something arrived last, or it was opened */
    bool socket_full; /* the kernel takes no more, until epoll reports the socket as writable */
    bool watches_writable; /* epoll has been asked for that */
    bool flush_scheduled;  /* it is in the list handle->flush_first */
    struct connection *flush_next;
    bool flushing;
    bool receiving;
    bool failed;
    bool executes_no_more; /* the node has said so, and has executed no unanswered call */
    int error;             /* why it has failed; 0 = closed on purpose */
    char error_text[CONNECTION_ERROR_SIZE];

    /* used by the thread that receives */
    struct reply_builder *replies;
    bool unparsed; /* the reader may hold whole replies */
};

/* Closed. NULL without memory. */
struct connection *connection_create(struct node *node);
/* Closes it; it must have no calls. */
void connection_destroy(struct connection *connection);

/* Marks it as failed, and interrupts the threads that write or read. Only the first error is kept.
 * `text` NULL: that of torc_strerror. */
void connection_fail(struct connection *connection, int error, const char *text);
/* Closes the socket; the calls stay. Not allowed while flushing or receiving. */
void connection_close(struct connection *connection);
/* In the child of a fork: closes this copy of the socket, and forgets the calls. Its memory is
 * freed when it is next opened or closed. */
void connection_abandon(struct connection *connection);

/* Starts to connect. It may have failed when this returns, with TORC_ENOMEM, TORC_ERESOLVE or
 * TORC_ECONNECT. */
void connection_open(struct torc *handle, struct connection *connection);
/* Continues to connect. It may have failed when this returns, as above or with TORC_ETLS. */
void connection_advance(struct torc *handle, struct connection *connection);
/* When to call connection_advance at the latest. */
uint64_t connection_due_ms(const struct connection *connection);
/* New connections to its endpoint will begin at its address, or behind it if it `was_silent`. */
void connection_leave_hint(struct torc *handle, const struct connection *connection,
                           bool was_silent);
/* To be called before an idle connection is used again. Marks it as failed, with error 0, if the
 * node has closed it, or has sent something that is no report of changes. */
void connection_check_idle(struct connection *connection);

/* Sends the queued calls, as much as the kernel takes; releases the lock meanwhile. It may be
 * failed when this returns. Does nothing if it is not open, or if another thread is writing. */
void connection_flush(struct torc *handle, struct connection *connection);

/* Called without the lock, while `receiving`. Reads once, unless the reader holds replies already,
 * and parses up to REPLIES_AT_ONCE replies, which the caller frees. *more: there may be more to
 * parse or read. 0, TORC_ECLOSED, TORC_ETLS, TORC_EPROTOCOL, TORC_ENOMEM, with the reason in text;
 * the replies that are returned are good in any case. `waits`: see plain_socket.h. */
int connection_receive(struct torc *handle, struct connection *connection, bool waits,
                       redisReply **replies, size_t *count, bool *more,
                       char text[CONNECTION_ERROR_SIZE]) TORC_MUST_USE;

#endif
