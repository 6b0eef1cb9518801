/* Scenarios about the watcher (node/watcher/watcher.h), which reports the end of a node's process.
 */
#ifndef TORC_TESTS_SIM_REAL_WATCHERS_H
#define TORC_TESTS_SIM_REAL_WATCHERS_H

#include "tests/sim/real/client.h"

/* Three nodes, with two copies and the default lease; some have persistence. */
void watchers_set_up_long_lease(void);
/* Three nodes with two copies, which sync each write. */
void watchers_set_up_files(void);
/* The same with five nodes. */
void watchers_set_up_five_nodes(void);

/* A killed node's slots soon take writes again. No client gets an error, and no write counts twice.
 */
void watchers_fail_over_quickly(struct client *client);
/* A node's threads end one after the other. While any of them answers, nobody takes its slots. */
void watchers_wait_for_all_threads(struct client *client);
/* A farewell that comes after the node's restart does not harm the new run. */
void watchers_meet_the_next_run(struct client *client);
/* A replica that was behind when its primary died does not lead. */
void watchers_leave_older_copies_behind(struct client *client);
/* Two nodes that are killed together go down in one view, although one farewell is late. */
void watchers_of_nodes_that_end_together(struct client *client);

#endif
