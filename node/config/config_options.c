#include "node/config/config_options.h"

#include "base/error.h"
#include "base/text.h"
#include "node/config/config_checks.h"
#include "node/config/event_classes.h"
#include "node/config/output_limits.h"
#include "node/config/percentiles.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

struct bytes config_next_word(struct bytes *text)
{
    size_t start = 0;
    while (start < text->size && text_is_space(text->data[start])) {
        start++;
    }
    size_t end = start;
    while (end < text->size && !text_is_space(text->data[end])) {
        end++;
    }
    struct bytes word = {text->data + start, end - start};
    *text = bytes_after(*text, end);
    return word;
}

bool config_parse_thousandths(struct bytes text, uint64_t max, uint64_t *out)
{
    const char *point = text.size == 0 ? NULL : memchr(text.data, '.', text.size);
    size_t whole_size = point == NULL ? text.size : (size_t)(point - text.data);
    uint64_t value = 0;
    if (!parse_uint64((struct bytes){text.data, whole_size}, &value) || value > max) {
        return false;
    }
    value *= 1000;
    if (point != NULL) {
        size_t fraction_size = text.size - whole_size - 1;
        uint64_t worth = 1000;
        if (fraction_size == 0 || fraction_size > 3) {
            return false;
        }
        for (size_t i = 1; i <= fraction_size; i++) {
            if (point[i] < '0' || point[i] > '9') {
                return false;
            }
            worth /= 10;
            value += (uint64_t)(point[i] - '0') * worth;
        }
    }
    *out = value;
    return value <= max * 1000;
}

static bool parse_choice(const struct config_choice *choices, struct bytes text, uint64_t *out)
{
    for (; choices->name != NULL; choices++) {
        if (bytes_equal_nocase(text, choices->name)) {
            *out = (uint64_t)choices->value;
            return true;
        }
    }
    return false;
}

static void explain(const struct config_option *option, const struct config_choice *choices,
                    struct bytes text, struct buf *error)
{
    const struct bytes shown = option->hidden ? BYTES_LITERAL("...") : text;
    buf_append_format(error, "'%.*s' is not ", (int)(shown.size < 200 ? shown.size : 200),
                      shown.size == 0 ? "" : shown.data);
    switch (option->kind) {
    case CONFIG_INTEGER:
        buf_append_format(error, "a whole number from %llu to %llu",
                          (unsigned long long)option->min, (unsigned long long)option->max);
        return;
    case CONFIG_SIZE:
        buf_append_text(error, "a size in bytes such as 1048576, 100k, 512mb or 4gb");
        return;
    case CONFIG_WEIGHT:
        buf_append_format(error, "a number from 0 to %d with at most 3 digits behind the point",
                          WEIGHT_MAX / WEIGHT_UNIT);
        return;
    case CONFIG_CHOICE:
        buf_append_text(error, "one of ");
        for (size_t i = 0; choices[i].name != NULL; i++) {
            buf_append_format(error, "%s%s", i == 0 ? "" : ", ", choices[i].name);
        }
        return;
    case CONFIG_TEXT:
        if (text.size < option->min || text.size > option->max || option->expected == NULL) {
            buf_append_format(error, "a text of %llu to %llu bytes",
                              (unsigned long long)option->min, (unsigned long long)option->max);
        } else {
            buf_append_text(error, option->expected);
        }
        return;
    }
}

int config_option_parse(const struct config_option *option, const struct config_choice *choices,
                        struct bytes text, struct config_value *out, struct buf *error)
{
    text = option->is_host ? config_without_brackets(text) : text;
    struct config_value value = {.text = text};
    bool good = false;
    choices = choices == NULL ? option->choices : choices;
    int64_t number = 0;
    if (option->may_be_off && parse_int64(text, &number) && number < 0) {
        *out = (struct config_value){.number = CONFIG_OFF};
        return TORC_OK;
    }
    switch (option->kind) {
    case CONFIG_INTEGER: good = parse_uint64(text, &value.number); break;
    case CONFIG_SIZE: good = text_parse_size(text, &value.number); break;
    case CONFIG_WEIGHT:
        good = config_parse_thousandths(text, WEIGHT_MAX / WEIGHT_UNIT, &value.number);
        break;
    case CONFIG_CHOICE: good = parse_choice(choices, text, &value.number); break;
    case CONFIG_TEXT:
        value.number = text.size;
        good = (text.size == 0 || memchr(text.data, '\0', text.size) == NULL) &&
               text.size <= option->max && (option->check == NULL || option->check(text));
        break;
    }
    if (option->kind != CONFIG_CHOICE) {
        good = good && value.number >= option->min && value.number <= option->max;
    }
    if (!good) {
        explain(option, choices, text, error);
        return TORC_EINVAL;
    }
    *out = value;
    return TORC_OK;
}

void config_option_store(const struct config_option *option, struct config *config,
                         const struct config_value *value)
{
    void *at = (char *)config + option->offset;
    uint64_t number = value->number;
    switch (option->storage) {
    case STORE_BOOL: *(bool *)at = number != 0; return;
    case STORE_U16: *(uint16_t *)at = (uint16_t)number; return;
    case STORE_U32: *(uint32_t *)at = (uint32_t)number; return;
    case STORE_UNSIGNED: *(unsigned *)at = (unsigned)number; return;
    case STORE_ACKS: *(enum config_acks *)at = (enum config_acks)number; return;
    case STORE_CHARS:
        if (value->text.size > 0) { /* an empty text may be a NULL pointer */
            memcpy(at, value->text.data, value->text.size);
        }
        ((char *)at)[value->text.size] = '\0';
        return;
    case STORE_OUTPUT_LIMITS: output_limits_store(at, value->text); return;
    case STORE_PERCENTILES: percentiles_store(at, value->text); return;
    case STORE_AVAILABILITY_ZONE: availability_zone_store(at, value->text); return;
    case STORE_EVENT_CLASSES:
        atomic_store((_Atomic uint32_t *)at, event_classes_parse(value->text));
        return;
    case STORE_ATOMIC_U64:
        atomic_store_explicit((_Atomic uint64_t *)at, number, memory_order_relaxed);
        return;
    case STORE_ATOMIC_U32:
        atomic_store_explicit((_Atomic uint32_t *)at, (uint32_t)number, memory_order_relaxed);
        return;
    case STORE_ATOMIC_INT:
        atomic_store_explicit((_Atomic int *)at, (int)number, memory_order_relaxed);
        return;
    }
}

static uint64_t load_number(const struct config_option *option, const struct config *config)
{
    const void *at = (const char *)config + option->offset;
    switch (option->storage) {
    case STORE_BOOL: return *(const bool *)at;
    case STORE_U16: return *(const uint16_t *)at;
    case STORE_U32: return *(const uint32_t *)at;
    case STORE_UNSIGNED: return *(const unsigned *)at;
    case STORE_ACKS: return *(const enum config_acks *)at;
    case STORE_ATOMIC_U64:
        return atomic_load_explicit((const _Atomic uint64_t *)at, memory_order_relaxed);
    case STORE_ATOMIC_U32:
        return atomic_load_explicit((const _Atomic uint32_t *)at, memory_order_relaxed);
    case STORE_ATOMIC_INT:
        return (uint64_t)atomic_load_explicit((const _Atomic int *)at, memory_order_relaxed);
    case STORE_OUTPUT_LIMITS:
    case STORE_PERCENTILES:
    case STORE_AVAILABILITY_ZONE:
    case STORE_EVENT_CLASSES:
    case STORE_CHARS: break;
    }
    assert(false); /* a text is no number */
    return 0;
}

void config_format_thousandths(uint64_t value, struct buf *out)
{
    buf_append_format(out, "%llu", (unsigned long long)(value / 1000));
    unsigned rest = (unsigned)(value % 1000);
    if (rest != 0) {
        char digits[16];
        int size = snprintf(digits, sizeof(digits), ".%03u", rest);
        while (digits[size - 1] == '0') {
            size--;
        }
        buf_append(out, digits, (size_t)size);
    }
}

void config_option_format(const struct config_option *option, const struct config_choice *choices,
                          const struct config *config, struct buf *out)
{
    if (option->storage == STORE_OUTPUT_LIMITS) {
        output_limits_format(config->output_limits, out);
        return;
    }
    if (option->storage == STORE_EVENT_CLASSES) {
        event_classes_format(atomic_load(&config->event_classes), out);
        return;
    }
    if (option->storage == STORE_PERCENTILES) {
        percentiles_format(&config->latency_percentiles, out);
        return;
    }
    if (option->storage == STORE_AVAILABILITY_ZONE) {
        char text[SHOWN_ZONE_SIZE];
        buf_append_text(out, availability_zone_read(&config->availability_zone, text));
        return;
    }
    if (option->kind == CONFIG_TEXT) {
        buf_append_text(out, option->hidden ? "" : (const char *)config + option->offset);
        return;
    }
    uint64_t number = load_number(option, config);
    if (option->may_be_off && number == CONFIG_OFF) {
        buf_append_text(out, "-1");
        return;
    }
    if (option->kind == CONFIG_WEIGHT) {
        config_format_thousandths(number, out);
        return;
    }
    if (option->kind != CONFIG_CHOICE) {
        buf_append_format(out, "%llu", (unsigned long long)number);
        return;
    }
    choices = choices == NULL ? option->choices : choices;
    while (choices->name != NULL && (uint64_t)choices->value != number) {
        choices++;
    }
    assert(choices->name != NULL);
    buf_append_text(out, choices->name);
}
