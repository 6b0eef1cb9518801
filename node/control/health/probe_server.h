/*
 * Answers the probes of other nodes (ring/membership/probes.h). A worker accepts such a connection,
 * and passes it to the control thread, so that the workers' load delays no answer.
 * docs/internals/protocol.md, "Probes", is normative. Control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_PROBE_SERVER_H
#define TORC_NODE_CONTROL_HEALTH_PROBE_SERVER_H

#include "base/bytes.h"
#include "ring/membership/probes.h"

struct control_thread;
struct probe_connection;
struct watchdog;

/* The owner sets all fields but `first`. */
struct probe_server {
    struct control_thread *thread;
    const struct watchdog *watchdog;
    const struct probes *probes; /* this node's own */
    struct probe_connection *first;
};

/* Takes the connections that workers have passed on, and closes those of nodes that have left. */
void probe_server_tick(struct probe_server *server);
void probe_server_stop(struct probe_server *server);

/* The payload of a probe of that size. */
struct bytes probe_payload(enum probe_size size);
/* False if it is malformed. */
bool probe_answer_decode(struct bytes payload, struct probe_answer *out);

#endif
