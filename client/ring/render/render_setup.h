/* What `torc-ring init` tells the operator once it has written its files. Pure. */
#ifndef TORC_CLIENT_RING_RENDER_SETUP_H
#define TORC_CLIENT_RING_RENDER_SETUP_H

#include "client/ring/setup/setup.h"

/* Appends the next steps, with commands for a POSIX shell, and any warnings. Shows no secret. */
void render_setup(struct buf *out, const struct setup *setup);

#endif
