/* The warning of an import whose kept keys do not fit. Pure. */
#ifndef TORC_CLIENT_RING_RENDER_KEPT_FIT_H
#define TORC_CLIENT_RING_RENDER_KEPT_FIT_H

#include "base/buf.h"
#include "client/ring/model/kept_fit.h"

/* Appends where the keys lack room, and the commands that help. `fit` was judged from `input`, and
 * the keys do not fit. Sets out->failed if memory runs out. */
void render_kept_fit(struct buf *out, const struct kept_fit *fit,
                     const struct kept_fit_input *input);

#endif
