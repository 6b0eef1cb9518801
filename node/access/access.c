#include "node/access/access.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/security/bus_guard.h"
#include "node/security/credentials.h"

#include <stdlib.h>
#include <sys/random.h>

const char access_protected_text[] =
    "Torc is running in protected mode: the default user has no password, so only clients on "
    "loopback are served. Start the nodes with --requirepass-file and --secret-file, or, on a "
    "network that you trust, with --protected-mode no.";

int access_create(struct node *node)
{
    struct access *access = calloc(1, sizeof(*access));
    if (access == NULL) {
        return TORC_ENOMEM;
    }
    node->access = access;
    pthread_mutex_init(&access->lock, NULL);
    pthread_mutex_init(&access->file_lock, NULL);
    denial_log_init(&access->denials);
    if (getrandom(&access->seed, sizeof(access->seed), 0) != (ssize_t)sizeof(access->seed)) {
        return TORC_EIO;
    }
    const int result = user_options_init(&access->options, node);
    if (result != TORC_OK) {
        return result;
    }
    access->policy = policy_create(node->commands, access->options.users, NULL);
    return access->policy == NULL ? TORC_ENOMEM : TORC_OK;
}

void access_destroy(struct node *node)
{
    struct access *access = node->access;
    if (access != NULL) {
        for (size_t i = 0; i < WORKERS_MAX; i++) {
            policy_hold_release(access->holds[i]);
        }
        token_caches_flush(&access->tokens, UINT64_MAX);
        policy_release(access->policy);
        settings_release(access->followed);
        user_options_deinit(&access->options);
        denial_log_deinit(&access->denials);
        pthread_mutex_destroy(&access->lock);
        pthread_mutex_destroy(&access->file_lock);
        free(access);
    }
}

struct policy *access_policy(struct access *access)
{
    pthread_mutex_lock(&access->lock);
    struct policy *policy = policy_retain(access->policy);
    pthread_mutex_unlock(&access->lock);
    return policy;
}

struct policy_hold *access_hold_policy(struct worker *thread)
{
    struct access *access = thread->node->access;
    const uint64_t generation = atomic_load(&access->generation); /* before the policy */
    struct policy_hold *hold = thread->is_helper ? NULL : access->holds[thread->index];
    if (hold == NULL || hold->generation != generation) {
        hold = malloc(sizeof(*hold));
        if (hold == NULL) {
            return NULL;
        }
        *hold = (struct policy_hold){.generation = generation, .policy = access_policy(access)};
        if (!thread->is_helper) {
            policy_hold_release(access->holds[thread->index]);
            access->holds[thread->index] = hold;
            atomic_store(&hold->references, 1);
        }
    }
    atomic_fetch_add(&hold->references, 1);
    return hold;
}

void policy_hold_release(struct policy_hold *hold)
{
    if (hold != NULL && atomic_fetch_sub(&hold->references, 1) == 1) {
        policy_release(hold->policy);
        free(hold);
    }
}

bool access_is_current(const struct node *node)
{
    const int forwarding = atomic_load(&node->forwarding);
    const bool has_lease = node_has_lease(node);
    /* A leaving node forwards without a lease, but changes no longer wait for it then. */
    const bool needs_lease = forwarding == FORWARD_WITH_LEASE || atomic_load(&node->leaving);
    return forwarding != FORWARD_LATER && (has_lease || !needs_lease) &&
           !atomic_load(&node->access->behind);
}

bool access_is_protected(const struct node *node, const struct policy *policy)
{
    return user_is_open(policy->default_user) && atomic_load(&node->config.protected_mode) != 0 &&
           !atomic_load(&node->access->founded_unprotected);
}

void access_write_stats(struct access *access, struct buf *out)
{
    const _Atomic uint64_t *totals = access->denials.totals;
    token_caches_flush(&access->tokens, UINT64_MAX);
    buf_append_format(out,
                      "acl_access_denied_auth:%llu\r\n"
                      "acl_access_denied_cmd:%llu\r\n"
                      "acl_access_denied_key:%llu\r\n"
                      "acl_access_denied_channel:%llu\r\n"
                      "acl_access_denied_db:%llu\r\n"
                      "rate_limited_commands:%llu\r\n",
                      (unsigned long long)stat_read(&totals[DENIED_LOGIN]),
                      (unsigned long long)stat_read(&totals[DENIED_COMMAND]),
                      (unsigned long long)stat_read(&totals[DENIED_KEY]),
                      (unsigned long long)stat_read(&totals[DENIED_CHANNEL]),
                      (unsigned long long)stat_read(&totals[DENIED_DATABASE]),
                      (unsigned long long)stat_read(&access->tokens.refused));
}

/* ---- following the cluster ---- */

/* Makes every client's next command pass the filter. The workers review idle clients themselves. */
static void check_sessions_again(struct node *node)
{
    pthread_mutex_lock(&node->sessions.lock);
    for (struct session *session = node->sessions.first; session != NULL; session = session->next) {
        if (session->access != ACCESS_BUS) {
            atomic_fetch_or(&session->modes, SESSION_CHECKED);
        }
    }
    pthread_mutex_unlock(&node->sessions.lock);
    for (unsigned i = 0; i < node->worker_count; i++) {
        node_wake_worker(node, i);
    }
}

/* False without memory. */
static bool install(struct node *node, const struct settings *settings)
{
    struct access *access = node->access;
    struct policy *before = access->policy;
    if (policy_matches(before, settings)) {
        return true;
    }
    token_caches_flush(&access->tokens, UINT64_MAX); /* the new policy copies the buckets */
    struct policy *policy = policy_create(node->commands, settings, before);
    if (policy == NULL) {
        return false;
    }
    pthread_mutex_lock(&access->lock);
    access->policy = policy;
    pthread_mutex_unlock(&access->lock);
    atomic_fetch_add(&access->generation, 1);
    check_sessions_again(node);
    if (!access_is_current(node)) {
        atomic_fetch_add(&node->missed_user_changes, 1);
    }
    policy_release(before);
    return true;
}

static void follow_settings(struct node *node, const struct settings *settings)
{
    struct access *access = node->access;
    struct bytes ignored;
    const bool own_count =
        access->options.given && stored_user_find(settings, USER_DEFAULT).size == 0;
    if (install(node, own_count ? access->options.users : settings)) {
        settings_release(access->followed);
        access->followed = settings_retain(settings);
    }
    atomic_store(&access->founded_unprotected,
                 !settings_find(settings, bytes_of(SETTING_PROTECTED), &ignored));
}

static void warn_if_bus_is_open(struct node *node)
{
    struct access *access = node->access;
    if (access->warned_bus || !bus_guard_is_unprotected(node->credentials)) {
        return;
    }
    access->warned_bus = true;
    log_warning(&node->log, "passwords do not protect the bus port, nor do client certificates or "
                            "protected mode: anybody who reaches it can read and change all keys. "
                            "Set --secret-file");
}

static void warn_if_default_user_is_open(struct node *node)
{
    struct access *access = node->access;
    if (access->warned_open || !user_is_open(access->policy->default_user)) {
        return;
    }
    access->warned_open = true;
    const char *outside = bind_addresses_outside(&node->bind);
    if (outside == NULL) {
        return;
    }
    if (access_is_protected(node, access->policy)) {
        log_warning(&node->log, "%s", access_protected_text);
    } else {
        log_warning(&node->log,
                    "the default user has no password and protected mode is off%s: anybody who "
                    "reaches %s can use the cluster. Set --requirepass-file and --secret-file",
                    atomic_load(&access->founded_unprotected)
                        ? ", because an older release founded the cluster"
                        : "",
                    outside);
    }
}

void access_follow(struct node *node, const struct access_cluster_state *cluster)
{
    struct access *access = node->access;
    const struct settings *settings =
        cluster->settings != NULL && cluster->settings->number.reign != 0 ? cluster->settings
                                                                          : NULL;
    const bool awaits_import = user_options_follow(&access->options, node, settings, cluster);
    if (settings != NULL && settings != access->followed) {
        follow_settings(node, settings);
    }
    atomic_store(&node->credentials->needs_login, !user_is_open(access->policy->default_user));
    /* The secret has let this node join without a password, so the cluster may well have one. */
    const bool joined_by_secret =
        cluster->settings != NULL && settings == NULL && node->config.secret_file[0] != '\0';
    atomic_store(&access->expects_users, awaits_import || joined_by_secret);
    atomic_store(&access->behind, !cluster->current || awaits_import ||
                                      (settings != NULL && settings != access->followed));
    if (access_is_current(node)) {
        atomic_store(&access->behind_since_ms, 0);
        warn_if_default_user_is_open(node);
        warn_if_bus_is_open(node);
    } else if (atomic_load(&access->behind_since_ms) == 0) {
        atomic_store(&access->behind_since_ms, clock_monotonic_ms());
    }
}
