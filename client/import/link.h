/*
 * One connection to a node or to a source, with TLS and a login. An import cannot use libtorc's
 * connections, because it needs SELECT, MULTI and PSYNC, which change a connection's state. One
 * thread at a time.
 */
#ifndef TORC_CLIENT_IMPORT_LINK_H
#define TORC_CLIENT_IMPORT_LINK_H

#include "base/buf.h"
#include "client/import/job.h"
#include "client/rules/endpoint.h"
#include "client/rules/reply_builder.h"
#include "client/secure/credentials.h"

#include <poll.h>

#define LINK_SILENCE_MS 60000 /* as Redis's repl-timeout */
#define LINK_RETRY_MS 60000   /* for attempts to connect again */
#define LINK_POLL_MS 100      /* between two calls of job_check */
#define DECIMAL_SIZE 24

/* Zeroed = closed. */
struct link {
    struct job *job;
    char name[ENDPOINT_TEXT_SIZE];
    int fd;
    struct client_tls *tls;
    struct reply_builder *replies;
    bool awaits_hello; /* the next reply is that to HELLO_OF_RING_TOOL */
    struct buf out;
    struct bytes borrowed; /* is sent after `out` */
    uint64_t heard_ms;     /* when a byte was last sent or received */
};

/* Connects, names itself if the credentials say so, and logs in. Call link_close in any case. */
int link_open(struct link *link, struct job *job, const struct endpoint *endpoint,
              const struct credentials *credentials) TORC_MUST_USE;
void link_close(struct link *link);
/* Closes with a TCP reset, so that a frozen node drops the unread requests when it resumes. */
void link_abort(struct link *link);
/* True for the errors after which another connection may work. */
bool link_is_broken(int error);
/* True if the reply is an error about the cluster's state, not about the request. */
bool reply_is_transient(const redisReply *reply);

/* Queues a request. If memory runs out, link_send fails later. */
void link_put(struct link *link, const struct bytes *argv, size_t argc);
/* Queues a request given as words separated by spaces. The word "?" is replaced by `argument`. */
void link_put_words(struct link *link, const char *words, struct bytes argument);
/* Queues "command key FIELDS count name ...", with every `step`th element of `names`, an array. */
void link_put_fields(struct link *link, const char *command, struct bytes key,
                     const redisReply *names, size_t step);
/* Returns the next reply, which may be an error; the caller frees it with torc_reply_free. Sends
 * the queued requests before it waits. */
int link_next(struct link *link, redisReply **reply) TORC_MUST_USE;
/* Sends a request given as words, and waits for its reply. An error reply fails the job. `reply`
 * may be NULL. */
int link_call(struct link *link, redisReply **reply, const char *format, ...) TORC_PRINTF(3, 4);
/* Fails the job with TORC_EREPLY, because `request` got an error or an unexpected reply. */
int link_fail_reply(struct link *link, const char *request, const redisReply *reply);

/* ---- single steps, for callers that poll several links or read raw bytes ---- */

struct pollfd link_events(const struct link *link);
/* Waits for link_events for at most LINK_POLL_MS. Then calls job_check, and link_check_silence if
 * the link is not ready. */
int link_wait(struct link *link) TORC_MUST_USE;
int link_check_silence(struct link *link) TORC_MUST_USE;
/* These three never wait. If no data has arrived, link_receive appends nothing and link_take sets
 * *reply to NULL. */
int link_send(struct link *link) TORC_MUST_USE;
int link_receive(struct link *link, struct buf *out) TORC_MUST_USE;
int link_take(struct link *link, redisReply **reply) TORC_MUST_USE;

/* Formats a number as an argument; the result points into `out`. */
struct bytes link_decimal(uint64_t number, char out[DECIMAL_SIZE]);
/* The value of a line "name:value" in a reply to INFO; empty if there is none. */
struct bytes link_info_field(const redisReply *info, const char *name);

#endif
