#include "client/ring/verbs/join_wait.h"

#include "base/error.h"
#include "client/engine/query.h"
#include "client/ring/shared/cells.h"
#include "client/rules/reply.h"
#include "torc/torc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INFO_TIMEOUT_MS 1500
#define FIELD_NAME_SIZE 48

/* How a node refuses TORC.VIEW while it waits: see docs/internals/protocol.md. */
#define REFUSAL_OF_NEW_NODE "CLUSTERDOWN the node has not joined"
#define REFUSAL_OF_LONE_NODE "CLUSTERDOWN the node is alone"

#define CURE                                                                                       \
    "If a machine does not answer, start its node, and open that port between the machines.\n"     \
    "If a host is mistyped, correct --join (`join` in torc.conf) on each machine, and restart "    \
    "its node."

/* A node may wait only for a node that waits too, so the search follows such nodes. */
struct search {
    struct endpoint nodes[NODES_MAX]; /* the tool's seeds, and then the nodes that wait too */
    size_t count;
    bool has_report;     /* some node has said what it waits for */
    struct buf problems; /* a line for each seed that a node cannot use */
    struct buf unasked;  /* a line for each node that has not answered this tool */
};

static void add_node(struct search *search, const struct endpoint *node)
{
    for (size_t i = 0; i < search->count; i++) {
        if (endpoint_compare(&search->nodes[i], node) == 0) {
            return;
        }
    }
    if (search->count < NODES_MAX) {
        search->nodes[search->count++] = *node;
    }
}

/* Its data is NULL if there is no such field. */
static struct bytes find_seed_field(const char *info, size_t index, const char *suffix)
{
    char name[FIELD_NAME_SIZE];
    (void)snprintf(name, sizeof(name), "\njoin_seed%zu%s:", index, suffix);
    const char *line = strstr(info, name);
    if (line == NULL) {
        return (struct bytes){NULL, 0};
    }
    const char *value = line + strlen(name);
    return (struct bytes){value, strcspn(value, "\r\n")};
}

/* Begins a line of the explanation. */
static void append_node(struct buf *out, const struct endpoint *node)
{
    char address[ENDPOINT_TEXT_SIZE];
    endpoint_format(node, address);
    buf_append_text(out, "  ");
    cells_key(out, bytes_of(address));
}

static void read_report(struct search *search, const struct endpoint *node, const char *info)
{
    struct bytes address;
    for (size_t i = 0; (address = find_seed_field(info, i, "")).data != NULL; i++) {
        const struct bytes problem = find_seed_field(info, i, "_problem");
        struct endpoint seed;
        search->has_report = true;
        if (problem.data != NULL) {
            append_node(&search->problems, node);
            buf_append_text(&search->problems, " waits for ");
            cells_key(&search->problems, address);
            buf_append_text(&search->problems, ": ");
            cells_key(&search->problems, problem);
            buf_append_text(&search->problems, "\n");
        } else if (endpoint_parse(&seed, address, NULL) == TORC_OK) {
            add_node(search, &seed);
        }
    }
}

/* Asks all nodes from the index `first` on, side by side. */
static int ask_nodes(struct torc *handle, struct search *search, size_t first)
{
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("torc")};
    const struct endpoint *nodes = &search->nodes[first];
    const size_t count = search->count - first;
    redisReply **replies = calloc(count, sizeof(redisReply *));
    struct query_failure *failures = calloc(count, sizeof(*failures));
    int result = TORC_ENOMEM;
    if (replies != NULL && failures != NULL) {
        result = query_nodes(handle, nodes, count, argv, 2, INFO_TIMEOUT_MS, replies, failures);
    }
    for (size_t i = 0; result == TORC_OK && i < count; i++) {
        const char *text = replies[i] == NULL ? NULL : replies[i]->str;
        if (text != NULL && replies[i]->type != REDIS_REPLY_ERROR) {
            read_report(search, &nodes[i], text);
        } else {
            append_node(&search->unasked, &nodes[i]);
            buf_append_text(&search->unasked, " cannot be asked from here: ");
            cells_key(&search->unasked, bytes_of(text != NULL ? text : failures[i].reason));
            buf_append_text(&search->unasked, "\n");
        }
        torc_reply_free(replies[i]);
    }
    free(replies);
    free(failures);
    return result;
}

static int find_problems(struct torc *handle, struct search *search)
{
    int result = TORC_OK;
    for (size_t i = 0; i < handle->options.seed_count; i++) {
        add_node(search, &handle->options.seeds[i]);
    }
    size_t asked_count = 0;
    while (result == TORC_OK && asked_count < search->count && buf_size(&search->problems) == 0) {
        const size_t first = asked_count;
        asked_count = search->count;
        result = ask_nodes(handle, search, first);
    }
    return search->problems.failed || search->unasked.failed ? TORC_ENOMEM : result;
}

static void write_findings(const struct search *search, struct buf *out)
{
    buf_append_text(out, "the node is in no cluster yet, and waits for the nodes of its --join\n");
    if (buf_size(&search->problems) > 0) {
        buf_append(out, buf_head(&search->problems), buf_size(&search->problems));
        buf_append_text(out, CURE);
    } else if (buf_size(&search->unasked) > 0) {
        buf_append(out, buf_head(&search->unasked), buf_size(&search->unasked));
        buf_append_text(out, "The log of such a node says what it waits for.");
    } else {
        buf_append_text(out, "They all answer, but none has a cluster. A node founds one if it has "
                             "--bootstrap yes, and announces the first address of its --join.");
    }
}

void join_wait_explain(struct torc *handle, const char *why, struct buf *out)
{
    if (strstr(why, REFUSAL_OF_NEW_NODE) == NULL && strstr(why, REFUSAL_OF_LONE_NODE) == NULL) {
        buf_append_text(out, why);
        return;
    }
    struct search *search = calloc(1, sizeof(*search));
    if (search == NULL) {
        out->failed = true;
        return;
    }
    if (find_problems(handle, search) == TORC_OK && search->has_report) {
        write_findings(search, out);
    } else {
        /* The user may not send INFO. */
        buf_append_format(out,
                          "%s\nThe node waits for the nodes of its --join. Its log names those "
                          "that do not answer.\n" CURE,
                          why);
    }
    buf_deinit(&search->problems);
    buf_deinit(&search->unasked);
    free(search);
}
