#include "node/index/vectors/stored_vector.h"

#include "base/limits.h"
#include "node/index/vectors/counted.h"

#include <assert.h>
#include <math.h>
#include <string.h>

/* Beyond so many bytes the processor's own prefetcher has taken over. */
#define PREFETCH_SIZE_MAX 2048
#define BYTES_PER_STEP 256
#define SHORT_EXPONENT 15 /* the largest of FLOAT16: scaling up to it loses no bit */

/* The bounds must hold for the distance that a kernel computes. A kernel adds at most 1024 floats
 * in a row, so its relative error is below 7e-5. This share of the vector's length covers that. */
#define ROUNDING_SLACK 2e-4
/* If the largest component is outside this range, a kernel may underflow or overflow. The slack
 * does not cover that, so such a vector has no sketch. */
#define SKETCHED_MIN 1e-15
#define SKETCHED_MAX 1e15

static size_t round_up(size_t size, size_t unit)
{
    return (size + unit - 1) / unit * unit;
}

void vector_space_init(struct vector_space *space, const struct vector_options *options)
{
    assert(options->dimensions >= 1);
    assert(options->dimensions <= VECTOR_DIMENSIONS_MAX);
    const size_t size = round_up(vector_size(options), KERNEL_COMPONENT_BLOCK);
    const size_t codes =
        size == KERNEL_COMPONENT_BLOCK ? 0 : round_up(options->dimensions, KERNEL_CODE_BLOCK);
    *space = (struct vector_space){
        .options = *options,
        .kernels = kernels_for(vector_best(), options->type),
        .components_size = size,
        .code_count = codes,
        .bounds_steps = (uint32_t)(1 + codes / BYTES_PER_STEP),
        .distance_steps = (uint32_t)(1 + size / BYTES_PER_STEP),
    };
    struct vector_options *own = &space->options;
    own->m = own->m != 0 ? own->m : VECTOR_M_DEFAULT;
    own->ef_runtime = own->ef_runtime != 0 ? own->ef_runtime : VECTOR_EF_RUNTIME_DEFAULT;
    own->ef_construction =
        own->ef_construction != 0 ? own->ef_construction : VECTOR_EF_CONSTRUCTION_DEFAULT;
}

/* ------------------------------------------------------------------------------ storing */

static double largest_magnitude(const struct vector_options *options, const void *components)
{
    double largest = 0;
    for (size_t i = 0; i < options->dimensions; i++) {
        const double magnitude = fabs(vector_component(options->type, components, i));
        largest = magnitude > largest ? magnitude : largest;
    }
    return largest;
}

/* Returns the new largest magnitude, with the vector's factor. Dividing by `largest` first keeps
 * the squares in range. */
static double normalize(const struct vector_options *options, struct stored_vector *vector,
                        double largest)
{
    void *components = vector->components;
    double squares = 0;
    for (size_t i = 0; i < options->dimensions; i++) {
        const double value = vector_component(options->type, components, i) / largest;
        const double square = value * value; /* not fused with the addition: see kernels.h */
        squares += square;
    }
    const double factor = 1 / sqrt(squares);
    /* A short type would lose precision by being rounded again. So its components are only scaled
     * by a power of two, which keeps their factor within the range of a float. */
    const bool is_short = vector_type_is_short(options->type);
    const double divisor = is_short ? ldexp(1, ilogb(largest) - SHORT_EXPONENT) : largest;
    for (size_t i = 0; i < options->dimensions; i++) {
        const double value = vector_component(options->type, components, i) / divisor;
        vector_set_component(options->type, components, i, is_short ? value : value * factor);
    }
    vector->factor = is_short ? (float)(divisor / largest * factor) : 1;
    return factor;
}

static void make_sketch(const struct vector_space *space, struct stored_vector *vector,
                        double largest)
{
    const struct vector_options options = space->options;
    const void *components = vector->components;
    const float scale = (float)(largest / KERNEL_CODE_MAX);
    const double inverse = (double)vector->factor / scale;
    double errors = 0;
    for (size_t i = 0; i < options.dimensions; i++) {
        const double unrounded = vector_component(options.type, components, i) * inverse;
        const int code = (int)(unrounded + copysign(0.5, unrounded));
        vector->codes[i] = (int8_t)code;
        errors += (unrounded - code) * (unrounded - code);
    }
    vector->scale = scale;
    vector->code_squares =
        space->kernels.code_products(vector->codes, vector->codes, space->code_count);
    const double error = sqrt(errors);
    vector->error =
        (float)(scale * (error + ROUNDING_SLACK * (sqrt(vector->code_squares) + error)));
}

struct stored_vector *stored_vector_create(const struct vector_space *space, struct bytes bytes,
                                           size_t *memory)
{
    assert(bytes.size == vector_size(&space->options));
    const bool is_small = space->code_count == 0;
    struct stored_vector *vector = counted_allocate(
        memory, sizeof *vector + (is_small ? space->components_size : space->code_count));
    if (vector == NULL) {
        return NULL;
    }
    vector->components =
        is_small ? vector->codes : counted_allocate(memory, space->components_size);
    if (vector->components == NULL) {
        counted_release(memory, vector);
        return NULL;
    }
    memcpy(vector->components, bytes.data, bytes.size);

    double largest = largest_magnitude(&space->options, vector->components);
    vector->is_zero = largest == 0;
    vector->factor = 1;
    if (space->options.metric == VECTOR_COSINE && !vector->is_zero) {
        largest = normalize(&space->options, vector, largest);
    }
    if (!is_small && largest >= SKETCHED_MIN && largest <= SKETCHED_MAX) {
        make_sketch(space, vector, largest);
    }
    return vector;
}

void stored_vector_destroy(struct stored_vector *vector, size_t *memory)
{
    if (vector->components != vector->codes) {
        counted_release(memory, vector->components);
    }
    counted_release(memory, vector);
}

/* ---------------------------------------------------------------------------- distances */

/* `sum` is of products for IP, and otherwise of squared differences. Between vectors of length 1,
 * half of the latter is 1 - the cosine. Unlike 1 - the products, that is 0 for equal vectors. */
static double distance_of_sum(const struct vector_options *options, double sum)
{
    double distance = sum;
    if (options->metric == VECTOR_IP) {
        distance = 1 - sum;
    } else if (options->metric == VECTOR_COSINE) {
        distance = sum < 4 ? sum / 2 : 2;
    }
    distance = options->type == VECTOR_FLOAT64 ? distance : (float)distance;
    return isfinite(distance) ? distance : INFINITY;
}

double stored_vector_distance(const struct vector_space *space, const struct stored_vector *a,
                              const struct stored_vector *b)
{
    const enum vector_metric metric = space->options.metric;
    if (metric == VECTOR_COSINE && (a->is_zero || b->is_zero)) {
        return 1;
    }
    const size_t size = space->components_size;
    const struct operand x = {a->components, a->factor}, y = {b->components, b->factor};
    const double sum = metric == VECTOR_IP ? space->kernels.products(x, y, size)
                                           : space->kernels.squares(x, y, size);
    return distance_of_sum(&space->options, sum);
}

struct distance_bounds stored_vector_bounds(const struct vector_space *space,
                                            const struct stored_vector *a,
                                            const struct stored_vector *b)
{
    if (a->scale == 0 || b->scale == 0) {
        return (struct distance_bounds){-INFINITY, INFINITY};
    }
    const struct vector_options *options = &space->options;
    const double products = (double)a->scale * b->scale *
                            space->kernels.code_products(a->codes, b->codes, space->code_count);
    const double a_squares = (double)a->scale * a->scale * a->code_squares;
    const double b_squares = (double)b->scale * b->scale * b->code_squares;
    if (options->metric == VECTOR_IP) { /* the Cauchy-Schwarz inequality */
        const double error = a->error * (sqrt(b_squares) + b->error) + b->error * sqrt(a_squares);
        return (struct distance_bounds){distance_of_sum(options, products + error),
                                        distance_of_sum(options, products - error)};
    }
    /* The triangle inequality. */
    const double squares = a_squares + b_squares - 2 * products;
    const double apart = squares > 0 ? sqrt(squares) : 0;
    const double error = (double)a->error + b->error;
    const double least = apart > error ? apart - error : 0;
    const double most = apart + error;
    return (struct distance_bounds){distance_of_sum(options, least * least),
                                    distance_of_sum(options, most * most)};
}

static void prefetch(const void *memory, size_t size)
{
    for (size_t at = 0; at < size && at < PREFETCH_SIZE_MAX; at += CACHE_LINE) {
        __builtin_prefetch((const char *)memory + at);
        __asm__ volatile(""); /* or gcc removes the loop, which it sees as having no effect */
    }
}

void stored_vector_prefetch_sketch(const struct vector_space *space,
                                   const struct stored_vector *vector)
{
    prefetch(vector,
             sizeof *vector + (space->code_count > 0 ? space->code_count : space->components_size));
}

void stored_vector_prefetch_components(const struct vector_space *space,
                                       const struct stored_vector *vector)
{
    prefetch(vector->components, space->components_size);
}
