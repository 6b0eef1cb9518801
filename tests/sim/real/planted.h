/*
 * Faults that are planted in the node on purpose, to prove that a scripted scenario notices them:
 * see docs/internals/proof.md. The linker puts each between two of the node's modules.
 */
#ifndef TORC_TESTS_SIM_REAL_PLANTED_H
#define TORC_TESTS_SIM_REAL_PLANTED_H

struct planted_fault {
    const char *name;   /* NULL ends the list */
    const char *script; /* which must fail */
};

extern const struct planted_fault planted_faults[];

/* For all runs from now on; NULL = none. */
void plant(const struct planted_fault *fault);

#endif
