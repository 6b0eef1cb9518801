#include "bench/torc_bench/sizes.h"

#include "base/limits.h"
#include "base/prng.h"
#include "base/text.h"
#include "node/resp/number.h"

#include <math.h>

/* Without a limit, a few of a million log-normal values would take most of a cache. */
#define LOGNORMAL_MAX_DEFAULT (4u * 1024 * 1024)
#define SIGMA_MIN 0.01
#define SIGMA_MAX 10.0

#define MALFORMED "is not SIZE, MIN-MAX or lognormal:MEDIAN:SIGMA[:MAX], with sizes from 0 to 512mb"

static bool parse_size(struct bytes text, uint64_t *out)
{
    /* Only text_parse_digits accepts leading zeros. */
    return (text_parse_digits(text, out) || text_parse_size(text, out)) &&
           *out <= REQUEST_BULK_SIZE_MAX;
}

static const char *parse_lognormal(struct sizes *sizes, struct bytes text)
{
    *sizes = (struct sizes){.min = 1, .max = LOGNORMAL_MAX_DEFAULT};
    const struct bytes median = text_take_until(&text, ':');
    struct bytes max = text;
    const struct bytes sigma = text_take_until(&max, ':');
    const bool has_max = sigma.size < text.size;
    if (!parse_size(median, &sizes->median) || !parse_double(sigma, &sizes->sigma) ||
        (has_max && !parse_size(max, &sizes->max))) {
        return MALFORMED;
    }
    if (sizes->sigma < SIGMA_MIN || sizes->sigma > SIGMA_MAX) {
        return "needs a SIGMA from 0.01 to 10";
    }
    if (sizes->median == 0 || sizes->median > sizes->max) {
        return "needs a MEDIAN from 1 to MAX; MAX is 4mb unless it follows SIGMA";
    }
    return NULL;
}

const char *sizes_parse(struct sizes *sizes, struct bytes text)
{
    if (text_take_prefix(&text, "lognormal:")) {
        return parse_lognormal(sizes, text);
    }
    *sizes = (struct sizes){0};
    struct bytes max = text;
    const struct bytes min = text_take_until(&max, '-');
    const bool has_max = min.size < text.size;
    if (!parse_size(min, &sizes->min) || !parse_size(has_max ? max : min, &sizes->max)) {
        return MALFORMED;
    }
    return sizes->min > sizes->max ? "must begin with the smaller size" : NULL;
}

uint64_t sizes_draw(const struct sizes *sizes, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    if (sizes->median == 0) {
        return sizes->min + prng_below(&prng, sizes->max - sizes->min + 1);
    }
    /* The Box-Muller transform. */
    const double radius = sqrt(-2 * log(1 - prng_unit(&prng)));
    const double normal = radius * cos(2 * M_PI * prng_unit(&prng));
    const double size = round((double)sizes->median * exp(sizes->sigma * normal));
    return (uint64_t)fmin(fmax(size, (double)sizes->min), (double)sizes->max);
}

/* The probability that a standard normal variable is below x. */
static double normal_below(double x)
{
    return erfc(-x / M_SQRT2) / 2;
}

uint64_t sizes_mean(const struct sizes *sizes)
{
    if (sizes->median == 0) {
        return (sizes->min + sizes->max) / 2;
    }
    const double median = (double)sizes->median;
    const double max = (double)sizes->max;
    const double sigma = sizes->sigma;
    const double cut = log(max / median) / sigma;
    const double below_max = median * exp(sigma * sigma / 2) * normal_below(cut - sigma);
    const double at_max = max * normal_below(-cut);
    return (uint64_t)round(below_max + at_max);
}
