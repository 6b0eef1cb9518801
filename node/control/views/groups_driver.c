#include "node/control/views/groups_driver.h"
#include "node/config/group_line.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/control/health/readiness.h"
#include "node/control/thread/control_thread.h"
#include "node/core/helpers.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/persistence/persistence.h"
#include "node/requests/machine/forward.h"
#include "node/requests/replies/async_reply.h"
#include "ring/quorum.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define PROPOSE_PERIOD_MS 200
#define BEGIN_LIMIT_MS 10000
#define RECENT_MS (3 * REQUEST_REPEAT_LIMIT_MS) /* see group_prefix.recent */

struct group_request {
    struct mail mail;
    struct group_request *next;
    struct async_reply *reply; /* NULL for a line of the config file */
    uint64_t version;          /* that was proposed to begin the change; 0 = none yet */
    uint64_t until_ms;         /* deadline; extended while any change is under way */
    struct group_proposal proposal;
    struct bytes prefixes[]; /* the name and the texts of the prefixes follow */
};

static struct bytes copy_to(char **at, struct bytes text)
{
    memcpy(*at, text.data, text.size);
    *at += text.size;
    return (struct bytes){*at - text.size, text.size};
}

/* NULL without memory. */
static struct group_request *create(const struct group_proposal *proposal)
{
    size_t size = sizeof(struct group_request) + proposal->name.size;
    for (size_t i = 0; i < proposal->prefix_count; i++) {
        size += sizeof(struct bytes) + proposal->prefixes[i].size;
    }
    struct group_request *request = calloc(1, size);
    if (request == NULL) {
        return NULL;
    }
    char *texts = (char *)(request->prefixes + proposal->prefix_count);
    request->proposal = *proposal;
    request->proposal.name = copy_to(&texts, proposal->name);
    request->proposal.prefixes = request->prefixes;
    for (size_t i = 0; i < proposal->prefix_count; i++) {
        request->prefixes[i] = copy_to(&texts, proposal->prefixes[i]);
    }
    return request;
}

void groups_driver_post(struct groups_driver *driver, struct call *call,
                        const struct group_proposal *proposal)
{
    struct group_request *request = create(proposal);
    struct async_reply *reply = request == NULL ? NULL : async_reply_begin(call);
    if (reply == NULL) {
        free(request);
        reply_error(call->reply, "ERR out of memory, or not a command of a client itself");
        return;
    }
    request->reply = reply;
    mailbox_post(&driver->posted, &request->mail);
    node_wake_control(driver->thread->node);
}

/* Queues the next group of the config file, once the node is ready and the cluster supports
 * groups. */
static void take_config_line(struct groups_driver *driver)
{
    assert(driver->first == NULL);
    const char *text = driver->thread->node->config.group_lines + driver->lines_read;
    if (*text == '\0' || !atomic_load(&driver->readiness->ready) ||
        !node_may_use(driver->thread->node, FEATURE_KEY_GROUPS)) {
        return;
    }
    const struct bytes rest = {text, strcspn(text, "\n")};
    struct group_line line;
    char why[GROUPS_WHY_SIZE];
    const bool is_valid = group_line_read(&line, rest, why);
    assert(is_valid); /* the node would not have started */
    driver->first = create(&line.proposal);
    driver->lines_read += driver->first != NULL ? rest.size + 1 : 0;
}

static void take_posted(struct groups_driver *driver)
{
    struct group_request **end = &driver->first;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    for (struct mail *mail = mailbox_take(&driver->posted); mail != NULL; mail = mail->next) {
        *end = (struct group_request *)mail;
        end = &(*end)->next;
    }
}

/* Answers the first request. `error` is NULL for OK. */
static void answer(struct groups_driver *driver, const char *error, const char *cause)
{
    assert(driver->first != NULL);
    struct group_request *request = driver->first;
    if (request->reply != NULL) {
        struct reply_writer writer = {.out = &request->reply->bytes, .protocol = 2};
        error == NULL ? reply_ok(&writer) : reply_error(&writer, "%s%s", error, cause);
        async_reply_give(request->reply);
    } else if (error != NULL) {
        log_warning(&driver->thread->node->log,
                    "the key group '%.*s' of the config file is not made: %s",
                    (int)request->proposal.name.size, request->proposal.name.data, cause);
    }
    driver->first = request->next;
    driver->propose_at_ms = 0;
    free(request);
}

/* Proposes `next` to the voters, at a limited rate. Takes over the reference; `next` may be
 * NULL. */
static void propose(struct groups_driver *driver, const struct key_groups *next, uint64_t now_ms)
{
    if (next != NULL && now_ms >= driver->propose_at_ms) {
        driver->propose_at_ms = now_ms + PROPOSE_PERIOD_MS;
        quorum_propose_groups(driver->thread->quorum, next, clock_lease_ms());
    }
    key_groups_release(next);
}

static void serve_first(struct groups_driver *driver, const struct key_groups *groups,
                        uint64_t now_ms)
{
    struct group_request *request = driver->first;
    const bool has_lease = node_has_lease(driver->thread->node);
    const struct key_groups *next = NULL;
    char why[GROUPS_WHY_SIZE];
    const int result = key_groups_begin(groups, &request->proposal, &next, why);
    if (request->until_ms == 0 || (result == TORC_EAGAIN && has_lease)) {
        request->until_ms = now_ms + BEGIN_LIMIT_MS;
    }
    if (result == TORC_EEXIST && has_lease) { /* without a lease the view may be outdated */
        answer(driver, NULL, NULL);
    } else if (result == TORC_EINVAL) {
        answer(driver, "ERR ", why);
    } else if (result == TORC_OK && request->version != 0 &&
               key_groups_version(groups) > request->version &&
               groups->failure != GROUPS_NO_FAILURE) {
        answer(driver, "ERR the change was undone, and no key has moved: ",
               key_groups_failure_text(groups->failure));
    } else if (now_ms > request->until_ms && request->reply == NULL) {
        driver->lines_read = 0; /* start the config file again, after the waiting clients */
        driver->first = request->next;
        free(request);
    } else if (now_ms > request->until_ms) {
        answer(driver, "UNCERTAIN the change has not ended in time: ",
               has_lease ? "the ring is changing, or a node has not applied the view"
                         : "this node has lost contact with the others");
    } else if (result == TORC_OK) {
        assert(next->version == key_groups_version(groups) + 1);
        request->version = next->version;
        propose(driver, key_groups_retain(next), now_ms);
    }
    key_groups_release(next);
}

static void note_version(struct groups_driver *driver, const struct key_groups *groups,
                         uint64_t now_ms)
{
    const struct group_prefix *moving = key_groups_moving(groups);
    driver->seen_version = groups->version;
    driver->seen_ms = now_ms;
    driver->ended_count = 0;
    driver->propose_at_ms = 0;
    if (moving != NULL && groups->step == GROUPS_SWITCH && groups->failure != GROUPS_NO_FAILURE) {
        log_warning(&driver->thread->node->log, "key group '%s': the change is undone: %s",
                    moving->name, key_groups_failure_text(groups->failure));
    } else if (moving != NULL) {
        log_info(&driver->thread->node->log, "key group '%s': step %s", moving->name,
                 key_groups_step_name(groups->step));
    }
}

/* True if this node must propose to clear group_prefix.recent, because no write from before the
 * move can be repeated any more. */
static bool must_forget_moves(const struct groups_driver *driver, const struct key_groups *groups,
                              uint64_t now_ms)
{
    if (groups->step != GROUPS_STEADY || now_ms < driver->seen_ms + RECENT_MS) {
        return false;
    }
    for (size_t i = 0; i < groups->count; i++) {
        if (groups->prefixes[i].recent) {
            return view_is_primary(quorum_view(driver->thread->quorum), groups->prefixes[i].slot,
                                   &driver->thread->node->id);
        }
    }
    return false;
}

/* True once a worker has finished the step, and the step's writes are on disk. A recovery from
 * files rolls keys back but not views, so a view must not get ahead of the files. */
static bool has_ended_step(struct groups_driver *driver, const struct key_groups *groups,
                           enum key_groups_failure *failure)
{
    if (node_must_clean_again(driver->thread->node, groups) ||
        !node_has_ended_group_step(driver->thread->node, groups, failure)) {
        driver->ended_count = 0;
        return false;
    }
    return persistence_has_saved(driver->thread->node->persistence, &driver->ended_count);
}

/* Frees the versions that no worker uses. Helpers do not say which version they use, so all of them
 * must be idle. */
static void free_old_versions(struct groups_driver *driver, uint64_t oldest)
{
    struct node *node = driver->thread->node;
    for (unsigned i = 0; i < node->worker_count; i++) {
        const uint64_t used = atomic_load(&node->workers[i]->groups.oldest);
        oldest = used < oldest ? used : oldest;
    }
    if (oldest > driver->kept_version && helpers_are_idle(node->helpers)) {
        assert(oldest <= key_groups_version(node_groups(node)));
        driver->kept_version = oldest;
        node_release_groups(node, oldest);
    }
}

void groups_driver_tick(struct groups_driver *driver)
{
    assert(control_thread_is_current(driver->thread));
    const struct key_groups *groups = node_groups(driver->thread->node);
    take_posted(driver);
    if (driver->first == NULL) {
        take_config_line(driver);
    }
    if (groups == NULL && driver->first == NULL) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    if (groups != NULL && groups->version != driver->seen_version) {
        note_version(driver, groups, now_ms);
    }
    free_old_versions(driver, key_groups_version(groups));
    enum key_groups_failure failure = GROUPS_NO_FAILURE;
    if (groups != NULL && (has_ended_step(driver, groups, &failure) ||
                           (driver->first == NULL && must_forget_moves(driver, groups, now_ms)))) {
        propose(driver, key_groups_next(groups, failure), now_ms);
    }
    if (driver->first != NULL) {
        serve_first(driver, groups, now_ms);
    }
}

void groups_driver_stop(struct groups_driver *driver)
{
    assert(control_thread_is_current(driver->thread));
    take_posted(driver);
    while (driver->first != NULL) {
        answer(driver, "UNCERTAIN the change has not ended: ", "the node is stopping");
    }
}
