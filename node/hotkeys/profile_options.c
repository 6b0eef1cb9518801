#include "node/hotkeys/profile_options.h"

#include "node/hotkeys/key_sketch.h"
#include "node/resp/number.h"

#define KEY_COUNT_DEFAULT 10
#define DURATION_S_MAX 1000000

struct words {
    const struct bytes *next;
    size_t left;
};

static struct bytes take(struct words *words)
{
    words->left--;
    return *words->next++;
}

static bool take_number(struct words *words, int64_t min, int64_t max, uint32_t *out)
{
    int64_t number = 0;
    if (!parse_int64(take(words), &number) || number < min || number > max) {
        return false;
    }
    *out = (uint32_t)number;
    return true;
}

static const char *parse_metrics(struct words *words, struct profile_options *out)
{
    uint32_t count = 0;
    if (words->left < 2 || !bytes_equal_nocase(take(words), "metrics")) {
        return "ERR METRICS parameter is required";
    }
    if (!take_number(words, 1, PROFILE_METRICS, &count)) {
        return "ERR METRICS count must be > 0 and <= 2";
    }
    if (count > words->left) {
        return "ERR METRICS count does not match number of metric types provided";
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct bytes word = take(words);
        const bool cpu = bytes_equal_nocase(word, "cpu");
        if (!cpu && !bytes_equal_nocase(word, "net")) {
            return "ERR METRICS no valid metrics passed. Supported: CPU|NET";
        }
        bool *wanted = &out->metrics[cpu ? PROFILE_CPU : PROFILE_NET];
        if (*wanted) {
            return cpu ? "ERR METRICS CPU defined more than once!"
                       : "ERR METRICS NET defined more than once!";
        }
        *wanted = true;
    }
    return NULL;
}

static const char *parse_slots(struct words *words, struct profile_options *out)
{
    uint32_t count = 0;
    if (out->selects_slots) {
        return "ERR SLOTS parameter already specified";
    }
    if (!take_number(words, 1, SLOT_COUNT, &count)) {
        return "ERR SLOTS count must be between 1 and 16384";
    }
    if (count > words->left) {
        return "ERR not enough slot numbers provided";
    }
    out->selects_slots = true;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t slot = 0;
        if (!take_number(words, 0, SLOT_COUNT - 1, &slot)) {
            return "ERR Invalid or out of range slot";
        }
        if (profile_has_slot(out, slot)) {
            return "ERR duplicate slot number";
        }
        out->slots[slot / 8] |= (uint8_t)(1u << slot % 8);
    }
    return NULL;
}

static const char *parse_option(struct words *words, struct profile_options *out)
{
    const struct bytes name = take(words);
    if (words->left == 0) {
        return "ERR syntax error";
    }
    if (bytes_equal_nocase(name, "count")) {
        const bool valid = take_number(words, 1, RANKING_KEYS_MAX, &out->key_count);
        return valid ? NULL : "ERR COUNT must be between 1 and 64";
    }
    if (bytes_equal_nocase(name, "duration")) {
        const bool valid = take_number(words, 1, DURATION_S_MAX, &out->duration_s);
        return valid ? NULL : "ERR DURATION must be between 1 and 1000000";
    }
    if (bytes_equal_nocase(name, "sample")) {
        const bool valid = take_number(words, 1, INT32_MAX, &out->sample_ratio);
        return valid ? NULL : "ERR SAMPLE ratio must be positive";
    }
    return bytes_equal_nocase(name, "slots") ? parse_slots(words, out) : "ERR syntax error";
}

const char *profile_options_parse(const struct bytes *argv, size_t argc,
                                  struct profile_options *out)
{
    struct words words = {argv, argc};
    *out = (struct profile_options){.key_count = KEY_COUNT_DEFAULT, .sample_ratio = 1};
    const char *error = parse_metrics(&words, out);
    while (error == NULL && words.left > 0) {
        error = parse_option(&words, out);
    }
    if (!out->selects_slots) {
        memset(out->slots, 0xff, sizeof(out->slots));
    }
    return error;
}
