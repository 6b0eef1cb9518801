/* Tells the operator what a file of --export-data has, and what it lacks. */
#ifndef TORC_NODE_RESCUE_EXPORT_REPORT_H
#define TORC_NODE_RESCUE_EXPORT_REPORT_H

#include "node/rescue/export_data.h"
#include "node/rescue/rdb_output.h"
#include "node/rescue/stopped_node.h"
#include "replication/disk/offline_plan.h"

/* Prints the report to stdout. `nodes` are in the order of the plan's nodes. */
enum export_outcome export_report(const struct rdb_output *output, const struct offline_plan *plan,
                                  struct stopped_node *const *nodes, size_t count);

#endif
