/* Says when the copies of a node that is down will be rebuilt, by the voters' verdicts. Pure. */
#ifndef TORC_RING_DIAGNOSIS_REBUILD_OUTLOOK_H
#define TORC_RING_DIAGNOSIS_REBUILD_OUTLOOK_H

#include "ring/diagnosis/summary.h"
#include "ring/membership/rebuild.h"

/* Appends the fields of INFO that tell of the verdict; info_read reads them. */
void rebuild_write_info(const struct rebuild *rebuild, struct buf *out);
/* The same without the text between. */
void rebuild_fill_info(const struct rebuild *rebuild, struct node_info *info);

/* Three rules, of which one at most finds something. So the log tells when the outlook changes. */
void rebuild_explain_early(const struct summary *summary, struct findings *out);
void rebuild_explain_late(const struct summary *summary, struct findings *out);
void rebuild_explain_blocked(const struct summary *summary, struct findings *out);

#endif
