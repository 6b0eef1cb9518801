/*
 * One run of torc-ring: the handle, the options, what the terminal can show, and the questions that
 * the verbs ask the nodes. Not pure; one thread.
 */
#ifndef TORC_CLIENT_RING_SESSION_H
#define TORC_CLIENT_RING_SESSION_H

#include "client/engine/handle.h"
#include "client/engine/query.h"
#include "client/ring/shared/cells.h"
#include "client/ring/shared/measure.h"
#include "client/ring/shared/options.h"
#include "ring/diagnosis/summary.h"

#include <jansson.h>

/* Documented in torc-ring(1). */
enum exit_code {
    EXIT_WELL = 0,
    EXIT_PROBLEM = 1,
    EXIT_USAGE = 2,
    EXIT_UNREACHABLE = 3,
    EXIT_REFUSED = 4,     /* by the cluster; or the ring is not what was asked for */
    EXIT_UNCONFIRMED = 5, /* by the operator */
    EXIT_NOT_BEGUN = 6,   /* the change has not begun in time, or does not fit */
    EXIT_WAITS = 7,       /* begun, and cannot proceed until a node is back */
    EXIT_BAD_SOURCE = 8,  /* of an import; nothing is changed */
    EXIT_UNFINISHED = 9, /* an import, export, comparison, deletion or group change has not ended */
};

struct session {
    struct torc *handle;
    const struct view *view; /* retained */
    const struct ring_options *options;
    struct look look;
    bool terminal; /* standard output is a terminal */
};

/* The view that is known; borrowed until the next session_refresh. */
const struct view *session_view(const struct session *session);
/* Adopts the handle's newest view. False: there is no view, because the server is not a Torc
 * cluster. */
bool session_read_view(struct session *session);
/* Waits. */
void session_sleep(uint64_t delay_ms);
/* Asks for a newer view. False: no node answered, and the view is unchanged. */
bool session_refresh(struct session *session);
/* Waits a moment until each node that answers has the newest view that any of them has. */
void session_await_view_everywhere(struct session *session);

/* A wait for a view that was asked for. */
struct view_wait {
    uint64_t deadline_ms; /* by clock_now_ms, for nodes with quick disks */
    bool is_extended;
};
/* True if the wait is over. At the first deadline it is extended by as much as the nodes extend a
 * proposal for their slow disks. */
bool session_wait_is_over(struct session *session, struct view_wait *wait);

/* These two print a message to standard error, and return the program's exit code. */
enum exit_code session_fail(int error);
enum exit_code session_refuse(enum exit_code code, const char *format, ...) TORC_PRINTF(2, 3);

/* Prints `text` to standard output, and empties it. 0, TORC_ENOMEM or TORC_EIO. */
int session_print(struct buf *text) TORC_MUST_USE;
/* Like session_print. Takes over the reference; NULL gives TORC_ENOMEM. `one_line` is for output
 * that has several JSON documents. */
int session_print_json(json_t *json, bool one_line) TORC_MUST_USE;
/* As the two above, but they free the text and report a failure. */
enum exit_code session_show(struct buf *text);
enum exit_code session_show_json(json_t *json);

/* A command that is sent to several nodes of a view at the same time. */
struct question {
    const struct view *view;
    const bool *wanted; /* by node of the view; NULL = all of them */
    const struct bytes *argv;
    size_t argc;
    unsigned timeout_ms;
};
/* What each node of the view answers: NULL for one that does not, or was not asked. */
struct answers {
    redisReply **replies;           /* owned */
    struct query_failure *failures; /* owned; why a reply is NULL */
    size_t count;                   /* of the view's nodes */
};
/* 0, TORC_ENOMEM, or TORC_EREPLY after printing that the user lacks the permission. After an error,
 * answers_deinit is allowed but not needed. */
int session_ask(struct session *session, const struct question *question,
                struct answers *out) TORC_MUST_USE;
void answers_deinit(struct answers *answers);

/* Finds out which node answers at an address, "host:port"; zero if none does. Waits for a moment if
 * that node is new to the view. */
void session_identify(struct session *session, const char *address, struct node_id *out);

/* Asks every node for INFO. A node that does not answer is no error. 0 or TORC_ENOMEM. */
int session_ask_info(struct session *session, struct summary *summary) TORC_MUST_USE;
/* Zeroes *out, and asks every node for the statistics of the slots that it leads. Unless `ops_ms`
 * is 0, asks again after that time, to compute operations per second, also at the replicas. 0 or
 * TORC_ENOMEM. */
int session_ask_slots(struct session *session, struct measure *out, unsigned ops_ms) TORC_MUST_USE;

/*
 * Sends a command to one node after another, until a node answers within `timeout_ms`. `answer` is
 * "" for +OK, or else the node's error. 0, TORC_ENOMEM, or why no node answered.
 */
#define SESSION_ANSWER_SIZE 200
#define TELL_TIMEOUT_MS 2000 /* for a command that is answered at once */
int session_tell(struct session *session, const struct bytes *argv, size_t argc,
                 unsigned timeout_ms, char answer[SESSION_ANSWER_SIZE]) TORC_MUST_USE;
/* Removes the prefix "ERR ", which tells the operator nothing. */
const char *session_without_code(const char *answer);

#endif
