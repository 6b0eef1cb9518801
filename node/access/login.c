#include "node/access/login.h"

#include "node/access/access.h"
#include "node/core/worker.h"

#include <assert.h>
#include <stdlib.h>

static void on_deadline(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct login *login = timer->data;
    atomic_store(&login->session->kill_wanted, true);
    node_wake_worker(login->worker->node, login->worker->index);
}

static void update_deadline(struct login *login)
{
    const uint32_t seconds = atomic_load(&login->worker->node->config.login_timeout_s);
    const bool wanted = login->state == LOGIN_ANONYMOUS && seconds > 0;
    if (wanted && !ev_is_active(&login->deadline)) {
        ev_timer_set(&login->deadline, seconds, 0);
        ev_timer_start(login->worker->loop, &login->deadline);
    } else if (!wanted && (ev_is_active(&login->deadline) || ev_is_pending(&login->deadline))) {
        ev_timer_stop(login->worker->loop, &login->deadline);
    }
}

static void show_name(struct login *login)
{
    struct session_registry *registry = &login->worker->node->sessions;
    const struct user *user = login->user;
    const char *name = user == NULL || user == login->policy->default_user ? NULL : user->name;
    if (name != login->session->user_name) {
        pthread_mutex_lock(&registry->lock);
        login->session->user_name = name;
        pthread_mutex_unlock(&registry->lock);
    }
}

static void update_mode(struct login *login)
{
    _Atomic unsigned *modes = &login->session->modes;
    const bool unchecked = login->state == LOGIN_CONFIRMED && login->limit == NULL &&
                           login->policy->prefix_limits.count == 0 &&
                           permit_everything(login->user);
    if (unchecked) {
        atomic_fetch_and(modes, ~(unsigned)SESSION_CHECKED);
    }
    /* The control thread raises the generation before it sets the bit. So if we have just cleared a
     * bit that it set, we see the new generation here. */
    if ((atomic_load(modes) & SESSION_CHECKED) == 0 &&
        (!unchecked ||
         login->generation != atomic_load(&login->worker->node->access->generation))) {
        atomic_fetch_or(modes, SESSION_CHECKED);
    }
}

void login_accept(struct login *login, const struct user *user, enum login_state state)
{
    login->user_changed |= user != login->user;
    login->user = user;
    login->state = state;
    login->limit =
        user == NULL ? NULL : limits_find(&login->policy->user_limits, bytes_of(user->name));
    login->session->anonymous = user == NULL;
    show_name(login);
    update_deadline(login);
    update_mode(login);
}

static bool is_loopback(const struct session *session)
{
    const struct bytes address = bytes_of(session->address);
    return session->is_unix || bytes_begin_with(address, BYTES_LITERAL("127.")) ||
           bytes_begin_with(address, BYTES_LITERAL("[::1]"));
}

bool login_is_barred(const struct login *login)
{
    const struct node *node = login->worker->node;
    const struct session *session = login->session;
    const bool has_certificate = session->tls && node->config.tls_clients == TLS_CLIENTS_REQUIRED;
    return !is_loopback(session) && !session->has_secret && !has_certificate &&
           access_is_protected(node, login->policy);
}

/* The name of the user that the client's port gives it without a password. NULL if there is none.
 */
static const char *port_user_name(const struct login *login)
{
    const char *name = login->worker->node->config.memcached_user;
    return login->session->is_memcached && name[0] != '\0' ? name : NULL;
}

/* The login's user in its policy, or the user that it may become without a password. If the port's
 * user is missing, the default user does not stand in: it may have far more rights. */
static const struct user *find_user(const struct login *login)
{
    const char *name = login->user != NULL ? login->user->name : port_user_name(login);
    return name == NULL ? login->policy->default_user : policy_user(login->policy, bytes_of(name));
}

/* `user` has the login's name in the new policy, or is NULL. As in Redis, a confirmed login
 * survives a change of passwords and "off". */
static enum login_state next_state(const struct login *login, const struct user *user, bool current)
{
    if (user == NULL || login->state == LOGIN_REVOKED) {
        return login->state == LOGIN_ANONYMOUS ? LOGIN_ANONYMOUS : LOGIN_REVOKED;
    }
    if (login->state == LOGIN_CONFIRMED) {
        return user->id == login->user->id ? LOGIN_CONFIRMED : LOGIN_REVOKED;
    }
    if (login->state == LOGIN_UNCONFIRMED) {
        return !user_accepts(user, &login->hash) ? LOGIN_REVOKED
               : current                         ? LOGIN_CONFIRMED
                                                 : LOGIN_UNCONFIRMED;
    }
    const bool is_open = port_user_name(login) != NULL ? user->enabled : user_is_open(user);
    if (is_open && !login_is_barred(login)) {
        return current ? LOGIN_CONFIRMED : LOGIN_ASSUMED;
    }
    /* Whatever the client has begun under a wrongly assumed login, such as a subscription, must
     * end. */
    return login->state == LOGIN_ASSUMED && login->has_acted ? LOGIN_REVOKED : LOGIN_ANONYMOUS;
}

void login_refresh(struct login *login)
{
    struct node *node = login->worker->node;
    if (login->state == LOGIN_CONFIRMED &&
        login->generation == atomic_load(&node->access->generation)) {
        update_mode(login);
        return;
    }
    const bool current = access_is_current(node);
    struct policy *before = login->policy;
    login->generation = atomic_load(&node->access->generation);
    login->policy = access_policy(node->access);
    const struct user *user = find_user(login);
    const enum login_state state = next_state(login, user, current);
    login_accept(login, state == LOGIN_ANONYMOUS || state == LOGIN_REVOKED ? NULL : user, state);
    policy_release(before);
}

void login_begin(struct worker *worker, struct session *session)
{
    struct login *login = calloc(1, sizeof(*login));
    session->login = login;
    if (login == NULL) {
        session_end(session);
        return;
    }
    login->worker = worker;
    login->session = session;
    login->is_node = session->has_secret;
    ev_timer_init(&login->deadline, on_deadline, 0, 0);
    login->deadline.data = login;
    login_refresh(login);
}

void login_move(struct worker *worker, struct session *session)
{
    struct login *login = session->login;
    assert(!ev_is_active(&login->deadline));
    assert(login->attempt == NULL);
    login->worker = worker;
}

void login_end(struct session *session)
{
    struct login *login = session->login;
    if (login != NULL) {
        login_attempt_cancel(login);
        login_accept(login, NULL, LOGIN_REVOKED);
        policy_release(login->policy);
        free(login);
        session->login = NULL;
    }
}

const struct user *login_restricted_user(const struct session *session)
{
    const struct user *user =
        session == NULL || session->login == NULL ? NULL : session->login->user;
    return user == NULL || permit_everything(user) ? NULL : user;
}
