/* How many seeds a test against a model runs. Under AddressSanitizer each takes several times as
 * long, and the release build has run them all. */
#ifndef TORC_TESTS_UNIT_SEEDS_H
#define TORC_TESTS_UNIT_SEEDS_H

#ifdef __SANITIZE_ADDRESS__
#define SEEDS(count) (((count) + 2) / 3)
#else
#define SEEDS(count) (count)
#endif

#endif
