/*
 * The compiler reads this before each file of the node. Spin locks, mailboxes and wake-up flags are
 * inline, so the linker cannot replace them. Their atomic operations become places where the seed
 * may let another thread run.
 */
#ifndef TORC_TESTS_SIM_REAL_ATOMICS_H
#define TORC_TESTS_SIM_REAL_ATOMICS_H

#include <stdatomic.h>
#include <stdbool.h>

void atomics_before(void);
/* Notes who has taken a lock. Returns `swapped`. */
bool atomics_after(const volatile void *object, bool swapped);

#undef atomic_compare_exchange_weak_explicit
#define atomic_compare_exchange_weak_explicit(object, expected, desired, success, failure)         \
    (atomics_before(), atomics_after(object, atomic_compare_exchange_strong_explicit(              \
                                                 object, expected, desired, success, failure)))
#undef atomic_compare_exchange_weak
#define atomic_compare_exchange_weak(object, expected, desired)                                    \
    atomic_compare_exchange_weak_explicit(object, expected, desired, memory_order_seq_cst,         \
                                          memory_order_seq_cst)
#undef atomic_exchange
#define atomic_exchange(object, desired)                                                           \
    (atomics_before(), atomic_exchange_explicit(object, desired, memory_order_seq_cst))

#endif
