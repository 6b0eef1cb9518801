/* torc-node --check-data: checks the state directory and the data files of a stopped node for
 * damage, and changes nothing. */
#ifndef TORC_NODE_RESCUE_CHECK_DATA_H
#define TORC_NODE_RESCUE_CHECK_DATA_H

#define CHECK_DATA_OPTION "--check-data"

enum check_outcome { CHECK_SOUND, CHECK_DAMAGED, CHECK_IMPOSSIBLE };

/* `arguments` begin with that option, and end with NULL. Prints the report; the outcome is the exit
 * code. */
enum check_outcome check_data_main(char **arguments);

#endif
