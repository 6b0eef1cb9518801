/*
 * Chooses vector instructions at run time, so that one binary runs on every processor of its
 * architecture. Functions take the choice as an argument, so that tests can compare all paths.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_VECTOR_H
#define TORC_NODE_STORE_ALGORITHMS_VECTOR_H

/* A processor that supports a path also supports the paths before it. */
enum vector_path { VECTOR_PORTABLE, VECTOR_AVX2, VECTOR_AVX512 };

#ifdef __x86_64__
#define TARGET_AVX2 __attribute__((target("avx2,popcnt")))
#define TARGET_AVX512 __attribute__((target("avx512f")))
#endif

/* The fastest path that this processor supports. Costs one load. Any thread. */
static inline enum vector_path vector_best(void)
{
#ifdef TARGET_AVX2
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("popcnt")) {
        return __builtin_cpu_supports("avx512f") ? VECTOR_AVX512 : VECTOR_AVX2;
    }
#endif
    return VECTOR_PORTABLE;
}

#endif
