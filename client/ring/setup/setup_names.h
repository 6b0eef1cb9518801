/*
 * The shared names of a cluster: those of load balancers, which every machine's certificate has.
 * No file lists them, so a name counts as shared if all certificates have it. One thread.
 */
#ifndef TORC_CLIENT_RING_SETUP_NAMES_H
#define TORC_CLIENT_RING_SETUP_NAMES_H

#include "client/ring/setup/setup.h"

/* Fills setup->shared_names, and chooses each machine whose certificate lacks a name of the
 * request. The request's machines must be chosen already. Errors as setup_init. */
int setup_choose_shared_names(struct setup *setup,
                              const struct init_request *request) TORC_MUST_USE;

#endif
