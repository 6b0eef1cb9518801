/* The text of torc-ring's --help, for the whole program or for one verb. Pure. */
#ifndef TORC_CLIENT_RING_HELP_H
#define TORC_CLIENT_RING_HELP_H

#include "base/buf.h"

/* Appends the help of `verb`, or that of the whole program if `verb` is NULL or unknown. */
void help_write(struct buf *out, const char *verb);

#endif
