/*
 * torc-node --export-data: writes what the data files of stopped nodes hold to an RDB file, and
 * changes nothing else. It is the way out when the cluster cannot start any more.
 *
 *      stopped_node.h    finds and scans the files of each node
 *      offline_plan.h    chooses a node and a moment for each slot
 *      load.h            loads the slots of one node, as many at a time as --memory allows
 *      rdb_output.h      writes them
 */
#ifndef TORC_NODE_RESCUE_EXPORT_DATA_H
#define TORC_NODE_RESCUE_EXPORT_DATA_H

#define EXPORT_DATA_OPTION "--export-data"

struct worker;

/* The exit codes. */
enum export_outcome {
    EXPORT_COMPLETE = 0, /* the file has all slots, as of one moment */
    EXPORT_PARTIAL = 1,  /* the file lacks some slots */
    EXPORT_FAILED = 2,   /* no file was written */
    EXPORT_OUTDATED = 3, /* the file has all slots, but some of them may be older than the rest */
};

/* `helper` belongs to a node that does not run. `arguments` begin with that option, and end with
 * NULL. Prints a report. Setting node->stopping interrupts the export. */
enum export_outcome export_data_main(struct worker *helper, char **arguments);

#endif
