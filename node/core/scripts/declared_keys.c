#include "node/core/scripts/declared_keys.h"

#include "node/resp/number.h"

const struct bytes *script_declared_keys(const struct bytes *argv, size_t argc, size_t *count)
{
    const size_t first = 3; /* EVAL script count key ... */
    uint64_t declared = 0;
    *count = parse_uint64(argv[first - 1], &declared) && declared <= argc - first ? declared : 0;
    return argv + first;
}
