/*
 * The life of a node: creates and starts its parts in order, waits, and stops them in reverse
 * order. It is apart from main, so that the simulator can run many nodes in one process.
 */
#ifndef TORC_NODE_PROCESS_H
#define TORC_NODE_PROCESS_H

struct node;
struct watcher;

/* Runs a node with this command line until it ends, and returns its exit code. `node` is zeroed.
 * `watcher` is borrowed; NULL = none. The calling thread becomes the control thread. */
int process_run(struct node *node, struct watcher *watcher, int argc, char **argv);
/* Runs --export-data in a node that has its parts, but no threads, ports or files of its own. */
int process_export_data(struct node *node, char **arguments);

#endif
