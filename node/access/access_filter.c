#include "node/access/access_filter.h"

#include "node/access/access.h"
#include "node/access/denials.h"
#include "node/access/login.h"
#include "node/access/seed_login.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/client/dispatch.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/long_command.h"
#include "node/requests/machine/request.h"

#define EXEC_DENIED "EXECABORT Transaction discarded because of: NOPERM"

/* The checks below return false after they have replied with an error. */

static bool check_rules(struct login *login, const struct invocation *request, bool at_exec,
                        struct reply_writer *writer)
{
    struct node *node = login->worker->node;
    const struct verdict verdict = permit_request(login->user, request);
    if (TORC_LIKELY(verdict.denial == DENIED_NOTHING)) {
        return true;
    }
    const struct denied_client client = {
        .context = at_exec || session_in_multi(login->session) ? "multi" : "toplevel",
        .session = login->session};
    const char *code = at_exec || strcmp(request->command->name, "exec") == 0 ? EXEC_DENIED
                       : verdict.denial == DENIED_SORT                        ? "ERR"
                                                                              : "NOPERM";
    denials_add_request(node, &client, login->user, request, verdict);
    verdict_reply(verdict, login->user, request, code, writer);
    return false;
}

static bool is_limited(const struct login *login, const struct command *command)
{
    return (login->limit != NULL || login->policy->prefix_limits.count > 0) &&
           !command_has(command, TRAIT_UNLIMITED);
}

static struct token_charge charge_for(const struct login *login, const struct invocation *request)
{
    return (struct token_charge){.worker = login->worker->index,
                                 .policy = login->policy,
                                 .own = login->limit,
                                 .request = request,
                                 .now_ns = clock_monotonic_ns()};
}

static bool check_limits(struct login *login, const struct invocation *request,
                         struct reply_writer *writer)
{
    struct access *access = login->worker->node->access;
    if (!is_limited(login, request->command)) {
        return true;
    }
    uint64_t wait_ns = 0;
    const struct token_charge charge = charge_for(login, request);
    const struct limit *limit = token_caches_charge(&access->tokens, &charge, &wait_ns);
    if (limit != NULL) {
        reply_error(
            writer, "LIMITED retry in %llu ms: the %s '%.*s' is limited to %u commands a second",
            (unsigned long long)(wait_ns + 999999) / 1000000, limit->of_user ? "user" : "prefix",
            word_shown(limit->name), limit->name.data, limit->rate.per_second);
    }
    return limit == NULL;
}

/* In a cluster without passwords, a node that is behind keeps serving. If the users turn out to
 * have changed, request.c drops the requests that are waiting. */
static bool check_provisional(struct login *login, const struct command *command,
                              struct reply_writer *writer)
{
    const struct access *access = login->worker->node->access;
    if (command_has(command, TRAIT_DIAGNOSTIC)) {
        return true;
    }
    if (login->state == LOGIN_ASSUMED && !atomic_load(&access->expects_users)) {
        login->has_acted = true;
        return true;
    }
    reply_error(writer, ACCESS_BEHIND);
    return false;
}

/* `request` is NULL if the dispatcher will refuse it anyway. */
static bool check_anonymous(struct connection *connection, const struct invocation *request,
                            struct reply_writer *writer)
{
    struct login *login = connection->session.login;
    if (login->state == LOGIN_REVOKED) {
        reply_error(writer, "NOAUTH the login of this connection is no longer valid");
    } else if (++login->anonymous_requests > ANONYMOUS_REQUESTS_MAX) {
        reply_error(writer, "NOAUTH too many requests without a login");
    } else if (login_is_barred(login)) {
        reply_error(writer, "DENIED %s", access_protected_text);
    } else if (request == NULL || (request->command->flags & COMMAND_NO_AUTH) != 0 ||
               (login->is_node && seed_login_permits(request))) {
        return true;
    } else {
        reply_error(writer, "NOAUTH Authentication required.");
        return false;
    }
    session_end(&connection->session);
    connection->refused = true;
    return false;
}

/* The database in which the session's next command will run. */
static uint16_t next_database(const struct session *session)
{
    return session_in_multi(session) ? session->queued_database : atomic_load(&session->database);
}

/* A tool with --ldb ignores this refusal as well: see scripts/script_debug.h. */
static void note_refusal(struct session *session, const struct invocation *request)
{
    if (strcmp(request->command->name, "script|debug") == 0) {
        session->wants_debugger = !bytes_equal_nocase(request->argv[2], "no");
    }
}

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    struct session *session = &connection->session;
    struct login *login = session->login;
    if ((atomic_load(&session->modes) & SESSION_CHECKED) == 0) {
        return FILTER_PASS;
    }
    login_refresh(login);
    login->user_changed = login->user_changed && session_in_multi(session);
    const struct command *command = prepared->command;
    const struct invocation request = {command, prepared->argv, prepared->request.count,
                                       next_database(session)};
    const bool is_valid = prepared_is_valid(prepared) && (command->flags & COMMAND_INTERNAL) == 0;
    bool passes = true;
    if (login->user == NULL) {
        passes = check_anonymous(connection, is_valid ? &request : NULL, writer);
    } else if (is_valid && (command->flags & COMMAND_NO_AUTH) == 0) {
        passes = (login->state == LOGIN_CONFIRMED || check_provisional(login, command, writer)) &&
                 check_rules(login, &request, false, writer) &&
                 check_limits(login, &request, writer);
        if (!passes) {
            note_refusal(session, &request);
        }
    }
    return passes ? FILTER_PASS : FILTER_ANSWERED;
}

/* The read is charged when it comes again. */
static void sent_back(struct session *session, const struct prepared *prepared)
{
    struct login *login = session->login;
    if ((atomic_load(&session->modes) & SESSION_CHECKED) != 0 &&
        is_limited(login, prepared->command)) {
        const struct invocation request = {prepared->command, prepared->argv,
                                           prepared->request.count, next_database(session)};
        const struct token_charge charge = charge_for(login, &request);
        token_caches_refund(&login->worker->node->access->tokens, &charge);
    }
}

bool access_changed_in_multi(const struct session *session)
{
    return login_restricted_user(session) != NULL && session->login->user_changed;
}

bool access_check_queued(struct session *session, const struct invocation *request,
                         struct reply_writer *writer)
{
    return check_rules(session->login, request, true, writer);
}

/* True if the user's new rules permit the command for which the client waits. */
static bool may_keep_waiting(struct connection *connection, const struct user *user)
{
    struct request *request = connection->blocked;
    if (request->blocked == NULL) {
        /* The channels of a SUBSCRIBE under way are not among the subscriptions yet. */
        return atomic_load(&connection->session.last_command)->group != GROUP_PUBSUB;
    }
    if (request_is_large(buf_size(&request->text))) {
        return false; /* a helper may be using it */
    }
    struct invocation invocation = {.command = request->command, .database = request->database};
    invocation.argv = request_arguments(request, connection->worker, &invocation.argc);
    return permit_request(user, &invocation).denial == DENIED_NOTHING;
}

static bool review(struct connection *connection)
{
    struct session *session = &connection->session;
    struct login *login = session->login;
    if (login == NULL || (atomic_load(&session->modes) & SESSION_CHECKED) == 0) {
        return true;
    }
    login_refresh(login);
    if (login->state == LOGIN_REVOKED) {
        /* A client that deletes its own user still gets the reply. */
        session_end(session);
        return connection->blocked != NULL &&
               command_has(atomic_load(&session->last_command), TRAIT_DROPS_USERS);
    }
    const struct user *user = login_restricted_user(session);
    return user == NULL || !login->user_changed || connection->blocked == NULL ||
           may_keep_waiting(connection, user);
}

static void ended(struct node *node, struct session *session)
{
    (void)node;
    login_end(session);
}

static bool forbids(const struct session *session, const struct command *command,
                    const struct bytes *head, size_t count)
{
    const struct user *user = login_restricted_user(session);
    const struct invocation request = {command, head, count, next_database(session)};
    return user != NULL && permit_denies_head(user, &request);
}

const struct session_filter access_filter = {.began = login_begin,
                                             .moved = login_move,
                                             .before = before,
                                             .forbids = forbids,
                                             .sent_back = sent_back,
                                             .review = review,
                                             .ended = ended};
