/* AUTH and HELLO. A login that cannot be decided yet waits on a timer; no thread waits for it. */
#include "base/own_clients.h"
#include "node/access/access.h"
#include "node/access/identity.h"
#include "node/access/login.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/commands/session_commands.h"
#include "node/requests/replies/async_reply.h"

#include <stdlib.h>
#include <string.h>

#define RETRY_SECONDS 0.05
#define THROTTLED_WAIT_MS 2000

struct login_attempt {
    char name[USER_NAME_SIZE_MAX + 1]; /* a longer one is cut, and still too long for any user */
    size_t name_size;
    struct password_hash hash;
    bool password_only; /* AUTH without a name */
    bool is_hello;
    struct hello hello;
    uint64_t began_ms; /* monotonic clock */
    struct async_reply *reply;
    ev_timer retry;
};

static void succeed(struct call *call, const struct login_attempt *attempt)
{
    if (attempt->is_hello) {
        hello_apply(call, &attempt->hello);
    } else {
        reply_ok(call->reply);
    }
}

/* False: nothing was replied; try again later. */
static bool decide(struct call *call, const struct login_attempt *attempt)
{
    struct node *node = call->worker->node;
    struct login *login = call->session->login;
    const struct identity identity = {.client = {"toplevel", call->session, call->session->address},
                                      .name = {attempt->name, attempt->name_size},
                                      .hash = attempt->hash};
    const bool current = access_is_current(node);
    login_refresh(login);
    if (!current && identity_must_wait(node)) {
        return false;
    }
    if (attempt->password_only && login->policy->default_user->nopass) {
        reply_error(call->reply, "ERR AUTH <password> called without any password configured for "
                                 "the default user. Are you sure your configuration is correct?");
        return true;
    }
    if (login->user == NULL && login_is_barred(login)) {
        reply_error(call->reply, "DENIED %s", access_protected_text);
        return true;
    }
    switch (identity_check(node, login->policy, &identity)) {
    case IDENTITY_RIGHT:
        login->hash = attempt->hash;
        login_accept(login, policy_user(login->policy, identity.name),
                     current ? LOGIN_CONFIRMED : LOGIN_UNCONFIRMED);
        succeed(call, attempt);
        break;
    case IDENTITY_WRONG:
        reply_error(call->reply,
                    current ? "WRONGPASS invalid username-password pair or user is disabled."
                            : ACCESS_BEHIND);
        break;
    case IDENTITY_THROTTLED:
        if (clock_monotonic_ms() < attempt->began_ms + THROTTLED_WAIT_MS) {
            return false;
        }
        reply_error(call->reply, "TRYAGAIN too many failed logins from this address");
        break;
    }
    return true;
}

static void end_attempt(struct login *login)
{
    ev_timer_stop(login->worker->loop, &login->attempt->retry);
    async_reply_give(login->attempt->reply);
    free(login->attempt);
    login->attempt = NULL;
}

void login_attempt_cancel(struct login *login)
{
    if (login->attempt != NULL) {
        buf_append_text(&login->attempt->reply->bytes, "-ERR the connection is closing\r\n");
        end_attempt(login);
    }
}

static void on_retry(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct login *login = timer->data;
    struct reply_writer reply = {.out = &login->attempt->reply->bytes,
                                 .protocol = login->session->protocol};
    struct call call = {.reply = &reply, .session = login->session, .worker = login->worker};
    if (decide(&call, login->attempt)) {
        end_attempt(login);
    }
}

/* `pair` is the name and the password. */
static void log_in(struct call *call, struct login_attempt attempt, const struct bytes *pair)
{
    struct login *login = call->session->login;
    if (login == NULL) {
        reply_error(call->reply, "ERR only clients can log in");
        return;
    }
    attempt.name_size = pair[0].size < sizeof(attempt.name) ? pair[0].size : sizeof(attempt.name);
    memcpy(attempt.name, pair[0].data, attempt.name_size);
    attempt.hash = password_hash(pair[1]);
    attempt.began_ms = clock_monotonic_ms();
    if (decide(call, &attempt)) {
        return;
    }
    struct login_attempt *kept = malloc(sizeof(*kept));
    attempt.reply = kept == NULL ? NULL : async_reply_begin(call);
    if (attempt.reply == NULL) {
        free(kept);
        call_reply_no_memory(call);
        return;
    }
    *kept = attempt;
    login->attempt = kept;
    ev_timer_init(&kept->retry, on_retry, RETRY_SECONDS, RETRY_SECONDS);
    kept->retry.data = login;
    ev_timer_start(call->worker->loop, &kept->retry);
}

void auth_command(struct call *call)
{
    const bool password_only = call->argc == 2;
    const struct bytes pair[] = {password_only ? USER_DEFAULT : call->argv[1],
                                 call->argv[call->argc - 1]};
    if (call->argc > 3) {
        call_reply_syntax_error(call);
    } else {
        log_in(call, (struct login_attempt){.password_only = password_only}, pair);
    }
}

/* Torc's own clients name themselves before they log in. A NOAUTH would count as an error, and look
 * like a program that lacks the password. */
static bool names_own_client(const struct hello *hello)
{
    return hello->protocol == 2 &&
           (strcmp(hello->name, NAME_OF_NODE) == 0 || strcmp(hello->name, NAME_OF_RING_TOOL) == 0);
}

void hello_command(struct call *call)
{
    struct login_attempt attempt = {.is_hello = true};
    if (!hello_read(call, &attempt.hello)) {
        return;
    }
    if (attempt.hello.user_index > 0) {
        log_in(call, attempt, call->argv + attempt.hello.user_index);
    } else if (call->session->anonymous && names_own_client(&attempt.hello)) {
        if (connection_set_name(call, bytes_of(attempt.hello.name))) {
            reply_ok(call->reply); /* the details of the server need a login */
        }
    } else if (call->session->anonymous) {
        reply_error(call->reply,
                    "NOAUTH HELLO must be called with the client already authenticated, otherwise "
                    "the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the "
                    "client and select the RESP protocol version at the same time");
    } else {
        succeed(call, &attempt);
    }
}
