#include "node/hotkeys/profile_report.h"

#include "base/codec.h"

#define NS_PER_US 1000

void profile_report_encode(const struct profile_report *report, struct buf *out)
{
    const struct profile_options *options = &report->options;
    write_u8(out, report->active);
    write_u64(out, report->started_ms);
    write_u64(out, report->duration_ms);
    write_u64(out, report->user_us);
    write_u64(out, report->system_us);
    write_u32(out, options->key_count);
    write_u32(out, options->sample_ratio);
    write_u8(out, options->selects_slots);
    buf_append(out, options->slots, sizeof(options->slots));
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        const struct key_ranking *ranking = &report->rankings[metric];
        write_u8(out, options->metrics[metric]);
        for (size_t scope = 0; scope < PROFILE_SCOPES; scope++) {
            write_u64(out, report->totals[metric][scope]);
        }
        write_u8(out, (uint8_t)ranking->count);
        for (size_t i = 0; i < ranking->count; i++) {
            write_u64(out, ranking->keys[i].id);
            write_u64(out, ranking->keys[i].weight);
            write_bytes16(out, key_name_bytes(&ranking->keys[i].name));
        }
    }
}

static void merge_ranking(struct key_ranking *sum, struct reader *reader)
{
    const size_t count = read_u8(reader);
    for (size_t i = 0; i < count; i++) {
        struct ranked_key key = {.id = read_u64(reader)};
        key.weight = read_u64(reader);
        key_name_set(&key.name, 0, read_bytes16(reader, KEY_NAME_SIZE_MAX));
        key_ranking_add(sum, &key);
    }
}

int profile_report_merge(struct profile_report *sum, struct bytes encoded)
{
    struct profile_options options = {0};
    struct reader reader;
    reader_init(&reader, encoded);
    sum->active = read_u8(&reader) != 0 || sum->active;
    const uint64_t started_ms = read_u64(&reader);
    const uint64_t duration_ms = read_u64(&reader);
    sum->duration_ms = duration_ms > sum->duration_ms ? duration_ms : sum->duration_ms;
    sum->user_us += read_u64(&reader);
    sum->system_us += read_u64(&reader);
    options.key_count = read_u32(&reader);
    options.sample_ratio = read_u32(&reader);
    options.selects_slots = read_u8(&reader) != 0;
    read_raw(&reader, options.slots, sizeof(options.slots));
    for (size_t metric = 0; metric < PROFILE_METRICS; metric++) {
        options.metrics[metric] = read_u8(&reader) != 0;
        for (size_t scope = 0; scope < PROFILE_SCOPES; scope++) {
            sum->totals[metric][scope] += read_u64(&reader);
        }
        merge_ranking(&sum->rankings[metric], &reader);
    }
    if (started_ms >= sum->started_ms) {
        sum->started_ms = started_ms;
        sum->options = options;
    }
    return reader_finish(&reader);
}

/* ---- HOTKEYS GET ---- */

static bool starts_range(const struct profile_options *options, unsigned slot)
{
    return profile_has_slot(options, slot) && (slot == 0 || !profile_has_slot(options, slot - 1));
}

/* Each range is [first, last], or [slot] if it has only one. */
static void reply_slots(const struct profile_options *options, struct reply_writer *reply)
{
    size_t ranges = 0;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        ranges += starts_range(options, slot);
    }
    reply_array(reply, ranges);
    for (unsigned first = 0; first < SLOT_COUNT; first++) {
        if (!starts_range(options, first)) {
            continue;
        }
        unsigned last = first;
        while (last + 1 < SLOT_COUNT && profile_has_slot(options, last + 1)) {
            last++;
        }
        reply_array(reply, last == first ? 1 : 2);
        reply_integer(reply, first);
        if (last != first) {
            reply_integer(reply, last);
        }
    }
}

static void reply_ranking(const struct profile_report *report, enum profile_metric metric,
                          struct reply_writer *reply)
{
    const struct key_ranking *ranking = &report->rankings[metric];
    const uint64_t unit = metric == PROFILE_CPU ? NS_PER_US : 1;
    const size_t wanted = report->options.key_count;
    const size_t count = ranking->count < wanted ? ranking->count : wanted;
    reply_bulk_text(reply, metric == PROFILE_CPU ? "by-cpu-time-us" : "by-net-bytes");
    reply_array(reply, 2 * count);
    for (size_t i = 0; i < count; i++) {
        reply_bulk(reply, key_name_bytes(&ranking->keys[i].name));
        reply_integer(reply, (int64_t)(ranking->keys[i].weight / unit));
    }
}

void profile_report_reply(const struct profile_report *report, struct reply_writer *reply)
{
    const struct profile_options *options = &report->options;
    const uint64_t *time_ns = report->totals[PROFILE_CPU];
    const uint64_t *bytes = report->totals[PROFILE_NET];
    const bool cpu = options->metrics[PROFILE_CPU];
    const bool net = options->metrics[PROFILE_NET];
    const bool selected = options->selects_slots;
    const bool sampled = selected && options->sample_ratio > 1;
    const struct {
        bool shown;
        const char *name;
        uint64_t value;
    } fields[] = {
        {sampled, "sampled-commands-selected-slots-us", time_ns[SCOPE_SAMPLED] / NS_PER_US},
        {selected, "all-commands-selected-slots-us", time_ns[SCOPE_SELECTED_SLOTS] / NS_PER_US},
        {true, "all-commands-all-slots-us", time_ns[SCOPE_ALL_SLOTS] / NS_PER_US},
        {sampled, "net-bytes-sampled-commands-selected-slots", bytes[SCOPE_SAMPLED]},
        {selected, "net-bytes-all-commands-selected-slots", bytes[SCOPE_SELECTED_SLOTS]},
        {true, "net-bytes-all-commands-all-slots", bytes[SCOPE_ALL_SLOTS]},
        {true, "collection-start-time-unix-ms", report->started_ms},
        {true, "collection-duration-ms", report->duration_ms},
        {cpu, "total-cpu-time-user-ms", report->user_us / 1000},
        {cpu, "total-cpu-time-sys-ms", report->system_us / 1000},
        {net, "total-net-bytes", bytes[SCOPE_SAMPLED]},
    };
    const size_t field_count = sizeof(fields) / sizeof(fields[0]);
    size_t pairs = (size_t)3 + cpu + net;
    for (size_t i = 0; i < field_count; i++) {
        pairs += fields[i].shown;
    }
    reply_array(reply, 1);
    reply_map(reply, pairs);
    reply_named_count(reply, "tracking-active", report->active);
    reply_named_count(reply, "sample-ratio", options->sample_ratio);
    reply_bulk_text(reply, "selected-slots");
    reply_slots(options, reply);
    for (size_t i = 0; i < field_count; i++) {
        if (fields[i].shown) {
            reply_named_count(reply, fields[i].name, fields[i].value);
        }
    }
    if (cpu) {
        reply_ranking(report, PROFILE_CPU, reply);
    }
    if (net) {
        reply_ranking(report, PROFILE_NET, reply);
    }
}
