/* Chooses the clients whose certificates `torc-ring init` issues or renews. One thread. */
#ifndef TORC_CLIENT_RING_SETUP_CLIENTS_H
#define TORC_CLIENT_RING_SETUP_CLIENTS_H

#include "client/ring/setup/setup.h"

/* Fills setup->clients. The setup must have its authority already. Errors as setup_init. */
int setup_choose_clients(struct setup *setup, const struct init_request *request) TORC_MUST_USE;

#endif
