#include "node/control/views/groups_driver.h"
#include "node/config/group_line.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/control/control.h"
#include "node/control/persistence/persistence.h"
#include "node/core/helpers.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/machine/forward.h"
#include "node/requests/replies/async_reply.h"
#include "ring/quorum.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define WISH_PERIOD_MS 200
#define BEGIN_LIMIT_MS 10000
#define RECENT_MS (3 * REQUEST_REPEAT_LIMIT_MS) /* see group_prefix.recent */

struct group_request {
    struct mail mail;
    struct group_request *next;
    struct async_reply *reply; /* NULL for a line of the config file */
    uint64_t version;          /* with which it has asked to begin; 0 = none yet */
    uint64_t until_ms;         /* unless a change is under way */
    struct group_wish wish;
    struct bytes prefixes[]; /* their texts and the name follow */
};

static struct bytes copy_to(char **at, struct bytes text)
{
    memcpy(*at, text.data, text.size);
    *at += text.size;
    return (struct bytes){*at - text.size, text.size};
}

/* NULL without memory. */
static struct group_request *create(const struct group_wish *wish)
{
    size_t size = sizeof(struct group_request) + wish->name.size;
    for (size_t i = 0; i < wish->prefix_count; i++) {
        size += sizeof(struct bytes) + wish->prefixes[i].size;
    }
    struct group_request *request = calloc(1, size);
    if (request == NULL) {
        return NULL;
    }
    char *texts = (char *)(request->prefixes + wish->prefix_count);
    request->wish = *wish;
    request->wish.name = copy_to(&texts, wish->name);
    request->wish.prefixes = request->prefixes;
    for (size_t i = 0; i < wish->prefix_count; i++) {
        request->prefixes[i] = copy_to(&texts, wish->prefixes[i]);
    }
    return request;
}

void groups_driver_post(struct control *control, struct call *call, const struct group_wish *wish)
{
    struct group_request *request = create(wish);
    struct async_reply *reply = request == NULL ? NULL : async_reply_begin(call);
    if (reply == NULL) {
        free(request);
        reply_error(call->reply, "ERR out of memory, or not a command of a client itself");
        return;
    }
    request->reply = reply;
    mailbox_post(&control->groups.posted, &request->mail);
    node_wake_control(control->node);
}

/* Asks for the next group of the config file, once the cluster can have it. */
static void take_config_line(struct control *control)
{
    struct groups_driver *driver = &control->groups;
    const char *text = control->node->config.group_lines + driver->lines_read;
    if (*text == '\0' || !atomic_load(&control->ready) ||
        !node_may_use(control->node, FEATURE_KEY_GROUPS)) {
        return;
    }
    const struct bytes rest = {text, strcspn(text, "\n")};
    struct group_line line;
    char why[GROUPS_WHY_SIZE];
    const bool is_lawful = group_line_read(&line, rest, why);
    assert(is_lawful); /* the node would not have started */
    driver->first = create(&line.wish);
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
static void answer(struct control *control, const char *error, const char *cause)
{
    struct groups_driver *driver = &control->groups;
    struct group_request *request = driver->first;
    if (request->reply != NULL) {
        struct reply_writer writer = {.out = &request->reply->bytes, .protocol = 2};
        error == NULL ? reply_ok(&writer) : reply_error(&writer, "%s%s", error, cause);
        async_reply_give(request->reply);
    } else if (error != NULL) {
        log_warning(&control->node->log, "the key group '%.*s' of the config file is not made: %s",
                    (int)request->wish.name.size, request->wish.name.data, cause);
    }
    driver->first = request->next;
    driver->wish_at_ms = 0;
    free(request);
}

/* Takes the reference over; `next` may be NULL. */
static void wish_for(struct control *control, const struct key_groups *next, uint64_t now_ms)
{
    if (next != NULL && now_ms >= control->groups.wish_at_ms) {
        control->groups.wish_at_ms = now_ms + WISH_PERIOD_MS;
        quorum_wish_groups(control->quorum, next, clock_lease_ms());
    }
    key_groups_release(next);
}

static void serve_first(struct control *control, const struct key_groups *groups, uint64_t now_ms)
{
    struct groups_driver *driver = &control->groups;
    struct group_request *request = driver->first;
    const bool has_lease = node_has_lease(control->node);
    const struct key_groups *next = NULL;
    char why[GROUPS_WHY_SIZE];
    const int result = key_groups_begin(groups, &request->wish, &next, why);
    if (request->until_ms == 0 || (result == TORC_EAGAIN && has_lease)) {
        request->until_ms = now_ms + BEGIN_LIMIT_MS;
    }
    if (result == TORC_EEXIST && has_lease) { /* else its view may be old */
        answer(control, NULL, NULL);
    } else if (result == TORC_EINVAL) {
        answer(control, "ERR ", why);
    } else if (result == TORC_OK && request->version != 0 &&
               key_groups_version(groups) > request->version &&
               groups->failure != GROUPS_NO_FAILURE) {
        answer(control, "ERR the change was undone, and no key has moved: ",
               key_groups_failure_text(groups->failure));
    } else if (now_ms > request->until_ms && request->reply == NULL) {
        driver->lines_read = 0; /* nobody waits, so it asks again, after any client that does */
        driver->first = request->next;
        free(request);
    } else if (now_ms > request->until_ms) {
        answer(control, "UNCERTAIN the change has not ended in time: ",
               has_lease ? "the ring is changing, or a node has not applied the view"
                         : "this node has lost contact with the others");
    } else if (result == TORC_OK) {
        request->version = next->version;
        wish_for(control, key_groups_retain(next), now_ms);
    }
    key_groups_release(next);
}

static void note_version(struct control *control, const struct key_groups *groups, uint64_t now_ms)
{
    struct groups_driver *driver = &control->groups;
    const struct group_prefix *moving = key_groups_moving(groups);
    driver->seen_version = groups->version;
    driver->seen_ms = now_ms;
    driver->ended_count = 0;
    driver->wish_at_ms = 0;
    if (moving != NULL && groups->step == GROUPS_SWITCH && groups->failure != GROUPS_NO_FAILURE) {
        log_warning(&control->node->log, "key group '%s': the change is undone: %s", moving->name,
                    key_groups_failure_text(groups->failure));
    } else if (moving != NULL) {
        log_info(&control->node->log, "key group '%s': step %s", moving->name,
                 key_groups_step_name(groups->step));
    }
}

/* True if this node is to ask that the groups forget where keys were before. */
static bool past_is_due(const struct control *control, const struct key_groups *groups,
                        uint64_t now_ms)
{
    if (groups->step != GROUPS_STEADY || now_ms < control->groups.seen_ms + RECENT_MS) {
        return false;
    }
    for (size_t i = 0; i < groups->count; i++) {
        if (groups->prefixes[i].recent) {
            return view_is_primary(quorum_view(control->quorum), groups->prefixes[i].slot,
                                   &control->node->id);
        }
    }
    return false;
}

/* Views are not under the cut. So the files must have a step before a view says that it is done. */
static bool has_ended_step(struct control *control, const struct key_groups *groups,
                           enum key_groups_failure *failure)
{
    if (node_must_clean_again(control->node, groups) ||
        !node_has_ended_group_step(control->node, groups, failure)) {
        control->groups.ended_count = 0;
        return false;
    }
    return persistence_has_saved(control, &control->groups.ended_count);
}

/* A helper may have read any version since its task began. */
static void free_old_versions(struct control *control, uint64_t oldest)
{
    struct node *node = control->node;
    for (unsigned i = 0; i < node->worker_count; i++) {
        const uint64_t used = atomic_load(&node->workers[i]->groups.oldest);
        oldest = used < oldest ? used : oldest;
    }
    if (oldest > control->groups.kept_version && helpers_are_idle(node->helpers)) {
        control->groups.kept_version = oldest;
        node_release_groups(node, oldest);
    }
}

void groups_driver_tick(struct control *control)
{
    struct groups_driver *driver = &control->groups;
    const struct key_groups *groups = node_groups(control->node);
    take_posted(driver);
    if (driver->first == NULL) {
        take_config_line(control);
    }
    if (control->quorum == NULL || (groups == NULL && driver->first == NULL)) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    if (groups != NULL && groups->version != driver->seen_version) {
        note_version(control, groups, now_ms);
    }
    free_old_versions(control, key_groups_version(groups));
    enum key_groups_failure failure = GROUPS_NO_FAILURE;
    if (groups != NULL && (has_ended_step(control, groups, &failure) ||
                           (driver->first == NULL && past_is_due(control, groups, now_ms)))) {
        wish_for(control, key_groups_next(groups, failure), now_ms);
    }
    if (driver->first != NULL) {
        serve_first(control, groups, now_ms);
    }
}

void groups_driver_stop(struct control *control)
{
    take_posted(&control->groups);
    while (control->groups.first != NULL) {
        answer(control, "UNCERTAIN the change has not ended: ", "the node is stopping");
    }
}
