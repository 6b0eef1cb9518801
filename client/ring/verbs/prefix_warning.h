/* The warning of `group add` and `tenant set` about a prefix that probably matches no key. */
#ifndef TORC_CLIENT_RING_PREFIX_WARNING_H
#define TORC_CLIENT_RING_PREFIX_WARNING_H

#include "client/ring/shared/options.h"

/* Prints it, if there is one, to standard error, so that it is seen with --json too. */
void prefix_warning_print(const struct ring_options *options, const struct typed_prefixes *typed);

#endif
