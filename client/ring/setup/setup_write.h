/* Writes the files of `torc-ring init`. One thread, the only one of its process. */
#ifndef TORC_CLIENT_RING_SETUP_WRITE_H
#define TORC_CLIENT_RING_SETUP_WRITE_H

#include "client/ring/setup/setup.h"

/* Carries out the setup's task. Errors as setup_init. A failure leaves the folder as it was, except
 * that after TORC_EIO some certificates may be replaced. */
int setup_write(struct setup *setup) TORC_MUST_USE;

#endif
