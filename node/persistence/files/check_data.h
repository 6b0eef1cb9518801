/* torc-node --check-data: reads the files of a node that does not run, and changes nothing. */
#ifndef TORC_NODE_PERSISTENCE_FILES_CHECK_DATA_H
#define TORC_NODE_PERSISTENCE_FILES_CHECK_DATA_H

#define CHECK_DATA_OPTION "--check-data"

enum check_outcome { CHECK_SOUND, CHECK_DAMAGED, CHECK_IMPOSSIBLE };

/* `arguments` begin with that option, and end with NULL. Prints the report; the outcome is the exit
 * code. */
enum check_outcome check_data_main(char **arguments);

#endif
