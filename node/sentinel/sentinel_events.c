#include "node/sentinel/sentinel_events.h"

#include "node/os/clock.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/replies.h"
#include "node/sentinel/instances.h"
#include "node/sentinel/master.h"
#include "node/sentinel/sentinel.h"
#include "node/sentinel/subscribers.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* A client whose node has died asks another sentinel for the master, and only then subscribes. If
 * the view changes between these two steps, the client keeps the dead master. A second +sdown makes
 * it ask again. Redis Sentinel also reports the old master as down a second time. */
#define REPEAT_AFTER_MS 1000

#define EVENT_SIZE_MAX 1024 /* three hosts, and the name of a master */

/* The events for one subscriber. */
struct report {
    struct connection *connection;
    const struct view *before, *after;
    struct reply_writer writer;
    const char *name;                        /* of the master */
    char old_master[SUBSCRIBER_MASTER_SIZE]; /* "host port" */
    char new_master[SUBSCRIBER_MASTER_SIZE]; /* the same as old_master if it has not changed */
    bool old_master_is_down;
    bool only_down; /* leave out the instances that have come up */
};

static __attribute__((format(printf, 3, 4))) void
publish(struct report *report, const char *channel, const char *format, ...)
{
    char text[EVENT_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    subscribers_write(&report->writer, &report->connection->session, channel, text);
}

static const struct view_node *find_node(const struct view *view, const struct node_id *id)
{
    const int index = view == NULL ? -1 : view_find(view, id);
    return index < 0 ? NULL : &view->nodes[index];
}

/* True if the node was usable in its view, and is not usable in the view `after`. */
static bool is_lost(const struct view_node *was, const struct view *after)
{
    return instance_is_usable(was) && !instance_is_usable(find_node(after, &was->id));
}

static bool loses_node(const struct view *before, const struct view *after)
{
    for (size_t i = 0; i < before->node_count; i++) {
        if (is_lost(&before->nodes[i], after)) {
            return true;
        }
    }
    return false;
}

static void report_master(struct report *report)
{
    if (strcmp(report->old_master, report->new_master) == 0) {
        return;
    }
    const char *name = report->name;
    if (report->old_master_is_down) {
        publish(report, "+sdown", "master %s %s", name, report->old_master);
        publish(report, "+odown", "master %s %s #quorum 1/1", name, report->old_master);
    }
    publish(report, "+failover-end", "master %s %s", name, report->old_master);
    publish(report, "+switch-master", "%s %s %s", name, report->old_master, report->new_master);
}

static void publish_instance(struct report *report, const char *channel,
                             const struct instance *instance)
{
    publish(report, channel, "%s %s %s %u @ %s %s", instance->role, instance->name, instance->host,
            instance->port, report->name, report->new_master);
}

/* `found`: the channel on which Sentinel reports a new instance of this role. */
static void report_instances(struct report *report, enum instance_role role, const char *found)
{
    struct node *node = report->connection->worker->node;
    const bool tls = report->connection->session.tls;
    struct instance instance;
    for (size_t i = 0; report->before != NULL && i < report->before->node_count; i++) {
        const struct view_node *was = &report->before->nodes[i];
        if (is_lost(was, report->after) && instance_describe(&instance, node, was, role, tls)) {
            publish_instance(report, "+sdown", &instance);
        }
    }
    for (size_t i = 0; !report->only_down && i < report->after->node_count; i++) {
        const struct view_node *is = &report->after->nodes[i];
        const struct view_node *was = find_node(report->before, &is->id);
        /* A node's replica ports may enter the view when the node is up already. */
        const bool was_listed = instance_is_usable(was) &&
                                (role != INSTANCE_REPLICA || view_node_has_replica_port(was));
        if (instance_is_usable(is) && !was_listed &&
            instance_describe(&instance, node, is, role, tls)) {
            publish_instance(report, found, &instance);
            if (was != NULL && was->last_up != 0) {
                publish_instance(report, "-sdown", &instance);
            }
        }
    }
}

/* True if a usable node has this address. */
static bool is_served_at(const struct view *view, const char *address, bool tls)
{
    for (const struct view_node *at = view->nodes; at < view->nodes + view->node_count; at++) {
        char text[SUBSCRIBER_MASTER_SIZE];
        subscribers_format_master(text, at, tls);
        if (instance_is_usable(at) && strcmp(text, address) == 0) {
            return true;
        }
    }
    return false;
}

/* Notes the subscriber's old and new master of this name in the report. */
static void follow_master(struct report *report, const char *name)
{
    const struct session *session = &report->connection->session;
    const struct view_node *was =
        sentinel_master_in(subscribers_told(session), session, bytes_of(name));
    const struct view_node *is = sentinel_master_in(report->after, session, bytes_of(name));
    report->name = name;
    subscribers_format_master(report->old_master, was, session->tls);
    subscribers_format_master(report->new_master, is != NULL ? is : was, session->tls);
    report->old_master_is_down = strcmp(report->old_master, report->new_master) != 0 &&
                                 !is_served_at(report->after, report->old_master, session->tls);
}

static bool has_name(const struct master_names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static void report_for_names(struct report *report, const struct master_names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        follow_master(report, names->items[i]);
        report_master(report);
        report_instances(report, INSTANCE_REPLICA, "+slave");
        report_instances(report, INSTANCE_SENTINEL, "+sentinel");
    }
    /* The subscriber may have asked another sentinel for a key group. */
    const struct key_groups *groups = report->after->groups;
    for (const struct group_prefix *group = key_groups_after(groups, NULL); group != NULL;
         group = key_groups_after(groups, group)) {
        if (!has_name(names, group->name)) {
            follow_master(report, group->name);
            report_master(report);
        }
    }
    struct session *session = &report->connection->session;
    if (sentinel_master_in(report->after, session, BYTES_LITERAL("")) != NULL) {
        subscribers_note_told(session, report->after);
    }
}

/* Tells each subscriber what has changed since the view `before`, which may be NULL. */
static void report_to_all(struct worker *worker, const struct view *before, bool only_down)
{
    struct master_names names;
    sentinel_get_names(worker->node, &names);
    for (struct connection *at = worker->connections; at != NULL; at = at->next) {
        if (at->session.sentinel_subscriber == NULL) {
            continue;
        }
        struct buf messages = {0};
        struct report report = {.connection = at,
                                .before = before,
                                .after = worker->view,
                                .writer = {.out = &messages, .protocol = at->session.protocol},
                                .only_down = only_down};
        report_for_names(&report, &names);
        if (!messages.failed && buf_size(&messages) > 0) {
            replies_tell_bytes(at, buf_bytes(&messages));
        }
        buf_deinit(&messages);
    }
}

void sentinel_events_follow_view(struct worker *worker)
{
    if (worker->node->sentinel == NULL || worker->view == NULL) {
        return;
    }
    struct sentinel_events *events = &worker->node->sentinel->events[worker->index];
    report_to_all(worker, events->told, false);
    if (events->told != NULL && loses_node(events->told, worker->view)) {
        view_release(events->earlier);
        events->earlier = view_retain(events->told);
        events->repeat_ms = clock_monotonic_ms() + REPEAT_AFTER_MS;
    }
    view_release(events->told);
    events->told = view_retain(worker->view);
}

void sentinel_events_tick(struct worker *worker, uint64_t now_ms)
{
    struct sentinel_events *events = &worker->node->sentinel->events[worker->index];
    if (events->told == NULL && worker->view != NULL) { /* a request has taken the first view */
        events->told = view_retain(worker->view);
    }
    if (events->earlier != NULL && now_ms >= events->repeat_ms) {
        report_to_all(worker, events->earlier, true);
        view_release(events->earlier);
        events->earlier = NULL;
    }
}

void sentinel_events_deinit(struct sentinel_events *events)
{
    view_release(events->told);
    view_release(events->earlier);
}
