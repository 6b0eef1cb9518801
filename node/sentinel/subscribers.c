#include "node/sentinel/subscribers.h"

#include "node/requests/machine/connection.h"
#include "node/requests/machine/prepared.h"
#include "node/resp/glob.h"
#include "node/sentinel/master.h"
#include "node/sentinel/sentinel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOPICS_MAX 64     /* Redis's Sentinel has about 40 channels */
#define TOPIC_SIZE_MAX 64 /* and their names are half as long */

/* A channel or a pattern. */
struct topic {
    bool is_pattern;
    uint8_t size;
    char name[TOPIC_SIZE_MAX];
};

struct sentinel_subscriber {
    const struct view *told; /* retained */
    size_t count;
    struct topic topics[TOPICS_MAX];
};

static struct bytes name_of(const struct topic *topic)
{
    return (struct bytes){topic->name, topic->size};
}

/* ---- commands ---- */

/* The index of the topic; the number of topics if it is not there. */
static size_t find(const struct sentinel_subscriber *self, bool is_pattern, struct bytes name)
{
    size_t at = 0;
    while (at < self->count && !(self->topics[at].is_pattern == is_pattern &&
                                 bytes_equal(name_of(&self->topics[at]), name))) {
        at++;
    }
    return at;
}

/* `name`: data NULL = none. */
static void confirm(struct reply_writer *writer, const char *command, struct bytes name,
                    size_t count)
{
    reply_push(writer, 3);
    reply_bulk_text(writer, command);
    name.data == NULL ? reply_null(writer) : reply_bulk(writer, name);
    reply_integer(writer, (int64_t)count);
}

static void subscribe(struct sentinel_subscriber *self, const struct prepared *prepared,
                      bool is_pattern, struct reply_writer *writer)
{
    for (size_t i = 1; i < prepared->request.count; i++) {
        const struct bytes name = prepared->argv[i];
        const size_t at = find(self, is_pattern, name);
        if (at == TOPICS_MAX || name.size > TOPIC_SIZE_MAX) {
            reply_error(writer, "ERR a client of a sentinel may have %d subscriptions of %d bytes",
                        TOPICS_MAX, TOPIC_SIZE_MAX);
            return;
        }
        self->topics[at] = (struct topic){.is_pattern = is_pattern, .size = (uint8_t)name.size};
        memcpy(self->topics[at].name, name.data, name.size);
        self->count += at == self->count;
        confirm(writer, prepared->command->name, name, self->count);
    }
}

static void drop(struct sentinel_subscriber *self, size_t at)
{
    if (at < self->count) {
        self->count--;
        memmove(self->topics + at, self->topics + at + 1,
                (self->count - at) * sizeof(struct topic));
    }
}

static void unsubscribe(struct sentinel_subscriber *self, const struct prepared *prepared,
                        bool is_pattern, struct reply_writer *writer)
{
    const char *command = prepared->command->name;
    if (prepared->request.count > 1) {
        for (size_t i = 1; i < prepared->request.count; i++) {
            drop(self, find(self, is_pattern, prepared->argv[i]));
            confirm(writer, command, prepared->argv[i], self->count);
        }
        return;
    }
    const size_t before = self->count;
    for (size_t at = before; at-- > 0;) {
        if (self->topics[at].is_pattern == is_pattern) {
            confirm(writer, command, name_of(&self->topics[at]), self->count - 1);
            drop(self, at);
        }
    }
    if (self->count == before) {
        confirm(writer, command, (struct bytes){NULL, 0}, before);
    }
}

bool subscribers_execute(struct connection *connection, const struct prepared *prepared,
                         struct reply_writer *writer)
{
    struct session *session = &connection->session;
    const struct command *command = prepared->command;
    if (command->group != GROUP_PUBSUB || (command->flags & COMMAND_SUBSCRIBED) == 0) {
        return false;
    }
    if (session->sentinel_subscriber == NULL) {
        session->sentinel_subscriber = calloc(1, sizeof(struct sentinel_subscriber));
        if (session->sentinel_subscriber == NULL) {
            reply_error(writer, "ERR out of memory");
            return true;
        }
        subscribers_note_told(session, worker_view(connection->worker));
        atomic_fetch_or(&session->modes, SESSION_SUBSCRIBED);
    }
    const bool adds = command->arguments != USES_KEYS_ONLY; /* anybody may unsubscribe */
    const bool is_pattern = command->name[0] == 'p';
    (adds ? subscribe : unsubscribe)(session->sentinel_subscriber, prepared, is_pattern, writer);
    if (session->sentinel_subscriber->count == 0) {
        subscribers_forget(session);
    }
    return true;
}

void subscribers_forget(struct session *session)
{
    if (session->sentinel_subscriber != NULL) {
        view_release(session->sentinel_subscriber->told);
        free(session->sentinel_subscriber);
        session->sentinel_subscriber = NULL;
        atomic_fetch_and(&session->modes, ~(unsigned)SESSION_SUBSCRIBED);
    }
}

/* ---- events ---- */

const struct view *subscribers_told(const struct session *session)
{
    return session->sentinel_subscriber->told;
}

void subscribers_note_told(struct session *session, const struct view *view)
{
    const struct view *before = session->sentinel_subscriber->told;
    session->sentinel_subscriber->told = view == NULL ? NULL : view_retain(view);
    view_release(before);
}

void subscribers_format_master(char out[SUBSCRIBER_MASTER_SIZE], const struct view_node *master,
                               bool tls)
{
    snprintf(out, SUBSCRIBER_MASTER_SIZE, "%s %u",
             master == NULL ? "0.0.0.0" : view_node_client_host(master),
             master == NULL ? 0 : master_port(master, tls));
}

void subscribers_write(struct reply_writer *writer, const struct session *session,
                       const char *channel, const char *text)
{
    const struct sentinel_subscriber *self = session->sentinel_subscriber;
    for (const struct topic *at = self->topics; at < self->topics + self->count; at++) {
        if (at->is_pattern ? !glob_match(name_of(at), bytes_of(channel), false)
                           : !bytes_equal(name_of(at), bytes_of(channel))) {
            continue;
        }
        reply_push(writer, at->is_pattern ? 4 : 3);
        reply_bulk_text(writer, at->is_pattern ? "pmessage" : "message");
        if (at->is_pattern) {
            reply_bulk(writer, name_of(at));
        }
        reply_bulk_text(writer, channel);
        reply_bulk_text(writer, text);
    }
}
