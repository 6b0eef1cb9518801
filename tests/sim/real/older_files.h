/*
 * Starts from the files of an older release: see node/control/views/level_floor.h. Only the views
 * in the state files become older. Tests with stored samples open older data files.
 */
#ifndef TORC_TESTS_SIM_REAL_OLDER_FILES_H
#define TORC_TESTS_SIM_REAL_OLDER_FILES_H

/* No node may run. Gives all stored views and votes one level below the floor. From then on the run
 * fails if a node has a lease under such a view. */
void older_files_lower_level(void);

#endif
