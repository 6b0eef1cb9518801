#include "node/index/vectors/vector_options.h"

#include <math.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "clients send little-endian vectors");

bool vector_is_valid(const struct vector_options *options, struct bytes vector)
{
    if (vector.size != vector_size(options)) {
        return false;
    }
    for (size_t i = 0; i < options->dimensions; i++) {
        if (!isfinite(vector_component(options->type, vector.data, i))) {
            return false;
        }
    }
    return true;
}
