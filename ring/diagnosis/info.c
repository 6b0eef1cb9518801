#include "ring/diagnosis/info.h"

#include "base/error.h"
#include "base/text.h"

#include <string.h>

/* Takes the first line off, without its end. */
static bool next_line(struct bytes *text, struct bytes *line)
{
    if (text->size == 0) {
        return false;
    }
    *line = text_take_line(text);
    if (line->size > 0 && line->data[line->size - 1] == '\r') {
        line->size--;
    }
    return true;
}

/* The digits that `text` begins with; INFO_UNKNOWN if there are none, or too many. */
static uint64_t number_of(struct bytes text)
{
    uint64_t number;
    return text_parse_digits(text_take_digits(&text), &number) ? number : INFO_UNKNOWN;
}

/* As much as there is room for; it is printed. */
static void read_text(char *out, size_t out_size, struct bytes value)
{
    const size_t size = value.size < out_size ? value.size : out_size - 1;
    for (size_t i = 0; i < size; i++) {
        const char c = value.data[i];
        out[i] = c >= ' ' && c < 0x7f ? c : '?';
    }
    out[size] = '\0';
}

/* SLOT=BYTES,SLOT=BYTES */
static void read_large_slots(struct large_slots *out, struct bytes text)
{
    while (text.size > 0) {
        const uint64_t slot = number_of(text_take_until(&text, '='));
        const uint64_t bytes = number_of(text_take_until(&text, ','));
        if (slot < SLOT_COUNT && bytes != INFO_UNKNOWN) {
            large_slots_add(out, (struct large_slot){.slot = (uint16_t)slot, .bytes = bytes});
        }
    }
}

/* The fields that are not one number. */
static void read_other_field(struct node_info *out, struct bytes line)
{
    if (text_take_prefix(&line, "db")) { /* db0:keys=5,expires=0 */
        (void)text_take_until(&line, '=');
        const uint64_t count = number_of(line);
        out->keys = out->keys == INFO_UNKNOWN ? count : out->keys + count;
    } else if (text_take_prefix(&line, "torc_version:")) {
        read_text(out->version, sizeof(out->version), line);
    } else if (text_take_prefix(&line, "maxmemory_policy:")) {
        out->has_eviction_none = bytes_equal(line, BYTES_LITERAL("noeviction"));
    } else if (text_take_prefix(&line, "memory_lacking_node:")) {
        read_text(out->lacking_node, sizeof(out->lacking_node), line);
    } else if (text_take_prefix(&line, "memory_lacking_cure:")) {
        read_text(out->lacking_cure, sizeof(out->lacking_cure), line);
    } else if (text_take_prefix(&line, "rebuild_state:")) {
        read_text(out->rebuild.state, sizeof(out->rebuild.state), line);
    } else if (text_take_prefix(&line, "rebuild_node:")) {
        read_text(out->rebuild.node, sizeof(out->rebuild.node), line);
    } else if (text_take_prefix(&line, "rebuild_lacking_node:")) {
        read_text(out->rebuild.lacking_node, sizeof(out->rebuild.lacking_node), line);
    } else if (text_take_prefix(&line, "large_slots:")) {
        read_large_slots(&out->large_slots, line);
    } else if (text_take_prefix(&line, "disk_error:")) {
        read_text(out->disk_error, sizeof(out->disk_error), line);
    } else if (text_take_prefix(&line, "state_dir_error:")) {
        read_text(out->state_error, sizeof(out->state_error), line);
    } else if (text_take_prefix(&line, "recovery_awaited_node:")) {
        read_text(out->awaited_node, sizeof(out->awaited_node), line);
    } else if (text_take_prefix(&line, "zone:") && line.size <= ZONE_SIZE_MAX) {
        out->tells_zone = true; /* byte for byte, to compare it with the view's */
        memcpy(out->zone, line.data, line.size);
        out->zone[line.size] = '\0';
    } else if (text_take_prefix(&line, "runs_twice:")) {
        read_text(out->runs_twice, sizeof(out->runs_twice), line);
    } else if (text_take_prefix(&line, "node_id:") && node_id_parse(&out->id, line) != TORC_OK) {
        out->id = (struct node_id){{0}};
    }
}

#define AT(field) offsetof(struct node_info, field)

/* The fields that are one number. */
static const struct {
    const char *prefix;
    size_t offset;
} fields[] = {
    {"epoch:", AT(epoch)},
    {"epoch_carried_out:", AT(carried_out_epoch)},
    {"torc_feature_level:", AT(feature_level)},
    {"torc_feature_level_max:", AT(feature_level_max)},
    {"torc_feature_level_supported:", AT(feature_level_supported)},
    {"lease_ms_left:", AT(lease_ms_left)},
    {"server_time_usec:", AT(clock_us)},
    {"used_memory:", AT(memory_bytes)},
    {"maxmemory:", AT(memory_limit)},
    {"used_memory_overhead:", AT(memory_overhead)},
    {"memory_for_keys_bytes:", AT(memory_for_keys)},
    {"memory_unevictable_bytes:", AT(memory_unevictable)},
    {"min_replicas_to_write:", AT(min_replicas)},
    {"slow_node_ms:", AT(slow_node_ms)},
    {"slow_node_copies_min:", AT(slow_node_copies_min)},
    {"replace_after:", AT(replace_after_s)},
    {"rebuild_in_seconds:", AT(rebuild.seconds)},
    {"rebuild_lacking_bytes:", AT(rebuild.lacking_bytes)},
    {"total_system_memory:", AT(machine_bytes)},
    {"container_memory:", AT(container_bytes)},
    {"transaction_calls:", AT(transaction_calls)},
    {"transactions_committed:", AT(crossing_calls)},
    {"crossing_per_minute:", AT(crossing_per_minute)},
    {"evicted_keys:", AT(evicted_keys)},
    {"compress_estimated_keys_perc:", AT(keys_percent_if_compressed)},
    {"memory_lacking_bytes:", AT(lacking_bytes)},
    {"memory_lacking_slot:", AT(lacking_slot)},
    {"instantaneous_ops_per_sec:", AT(ops_per_second)},
    {"commands_from_peers_per_sec:", AT(peer_ops_per_second)},
    {"evicted_queues:", AT(evicted_queues)},
    {"migration_bytes_sent:", AT(sent_bytes)},
    {"migration_keys_sent:", AT(sent_keys)},
    {"migration_slots_waiting:", AT(slots_waiting)},
    {"refill_slots_left:", AT(refill_slots)},
    {"refill_seconds_left:", AT(refill_seconds)},
    {"migration_pause_us_p99:", AT(pause_us_p99)},
    {"migration_pause_us_max:", AT(pause_us_max)},
    {"migration_rate_limit:", AT(rate_limit)},
    {"state_dir_write_ms:", AT(state_write_ms)},
    {"view_delay_ms:", AT(view_delay_ms)},
    {"persist_age_ms:", AT(persist_age_ms)},
    {"persist_overdue_ms:", AT(overdue_ms)},
    {"disk_bytes:", AT(disk_bytes)},
    {"disk_busy_ms:", AT(disk_busy_ms)},
    {"disk_damaged_files:", AT(damaged_files)},
    {"loading_loaded_perc:", AT(loaded_percent)},
    {"recovery_waiting_slots:", AT(waiting_slots)},
    {"recovery_stuck_slots:", AT(stuck_slots)},
    {"incarnation:", AT(incarnation)},
    {"memory_led_unevictable_perc:", AT(unevictable_percent)},
    {"memory_unevictable_slot:", AT(unevictable_slot)},
    {"removal_stalled:", AT(removal_stalled)},
    {"slots_emptied:", AT(emptied_slots)},
    {"slots_emptied_seconds_ago:", AT(emptied_age_s)},
    {"threads:", AT(threads)},
    {"connected_clients:", AT(clients)},
    {"maxclients:", AT(clients_max)},
    {"tls_cert_expires_at:", AT(certificate_expiry_s)},
    {"tls_ca_expires_at:", AT(authority_expiry_s)},
    {"tls_cert_names_host:", AT(certificate_names_host)},
    {"tls_reload_failed:", AT(certificate_is_stale)},
    {"secret_reload_failed:", AT(secret_is_stale)},
    {"secret_optional:", AT(accepts_plain)},
    {"bus_unprotected:", AT(bus_is_unprotected)},
    {"datagrams_silent_ms:", AT(udp_silent_ms)},
    {"datagrams_other_secret:", AT(meets_other_secret)},
    {"bus_connections_admitted:", AT(bus_connections)},
    {"announce_is_shared:", AT(shares_address)},
    {"uptime_in_seconds:", AT(uptime_s)},
    {"search_failed_keys:", AT(unindexed_keys)},
    {"total_commands_processed:", AT(commands)},
    {"commands_from_peers:", AT(peer_commands)},
    {"total_command_wait_usec:", AT(waited_us)},
    {"total_workers_busy_usec:", AT(busy_us)},
    {"errorstat_OOM:count=", AT(oom_replies)},
    {"acl_access_denied_auth:", AT(denied_logins)},
    {"rate_limited_commands:", AT(limited_commands)},
    {"flash_size:", AT(flash_size)},
    {"flash_value_bytes:", AT(flash_bytes)},
    {"flash_free_bytes:", AT(flash_free_bytes)},
    {"flash_movable_bytes:", AT(flash_movable_bytes)},
    {"flash_failed:", AT(flash_failed)},
    {"flash_failed_reads:", AT(flash_failed_reads)},
    {"flash_step_downs:", AT(flash_step_downs)},
    {"flash_in_memory:", AT(flash_in_memory)},
    {"flash_write_failed:", AT(flash_write_failed)},
    {"flash_refill_rate:", AT(flash_refill_rate)},
};

void info_read(struct node_info *out, struct bytes text)
{
    *out = (struct node_info){.keys = INFO_UNKNOWN, .memory_bytes = INFO_UNKNOWN};
    const size_t field_count = sizeof(fields) / sizeof(fields[0]);
    for (size_t i = 0; i < field_count; i++) {
        *(uint64_t *)((char *)out + fields[i].offset) = INFO_UNKNOWN;
    }
    for (struct bytes line; next_line(&text, &line);) {
        for (size_t i = 0; i < field_count; i++) {
            struct bytes value = line;
            if (text_take_prefix(&value, fields[i].prefix)) {
                *(uint64_t *)((char *)out + fields[i].offset) = number_of(value);
            }
        }
        read_other_field(out, line);
    }
    out->answers = out->memory_bytes != INFO_UNKNOWN;
    /* A node without keys or errors has no line about them. */
    out->keys = out->answers ? info_or_zero(out->keys) : out->keys;
    out->oom_replies = info_or_zero(out->oom_replies);
}

static bool read_bitmap(struct bytes digits, struct slot_set *out)
{
    if (digits.size != 2 * sizeof(out->bits)) {
        return false;
    }
    for (size_t i = 0; i < sizeof(out->bits); i++) {
        const int high = text_hex_value(digits.data[2 * i]);
        const int low = text_hex_value(digits.data[2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        out->bits[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

void info_add_current_slots(struct bytes text, struct slot_set *slots)
{
    for (struct bytes line; next_line(&text, &line);) {
        struct slot_set told;
        if (text_take_prefix(&line, "current_slots_bitmap:x") && read_bitmap(line, &told)) {
            slot_set_join(slots, &told);
        }
    }
}

bool info_next_replica(struct bytes *text, struct replica_lag *out)
{
    for (struct bytes line; next_line(text, &line);) {
        if (!text_take_prefix(&line, "replica")) {
            continue;
        }
        (void)text_take_digits(&line);
        const size_t id_size = NODE_ID_TEXT_SIZE - 1;
        if (!text_take_prefix(&line, ":id=") || line.size < id_size ||
            node_id_parse(&out->id, (struct bytes){line.data, id_size}) != TORC_OK) {
            continue;
        }
        line = bytes_after(line, id_size);
        if (text_take_prefix(&line, ",lag_bytes=")) {
            out->bytes = number_of(line);
            if (out->bytes != INFO_UNKNOWN) {
                return true;
            }
        }
    }
    return false;
}

/* False if the items do not name a node and a state. Unknown items are passed over. */
static bool read_link(struct bytes items, struct info_link *out)
{
    static const char *const names[LINK_DELAYS] = {[LINK_SMALL] = "small_usec=",
                                                   [LINK_SMALL_USUAL] = "small_usual_usec=",
                                                   [LINK_LARGE] = "large_usec=",
                                                   [LINK_LARGE_USUAL] = "large_usual_usec=",
                                                   [LINK_DISK] = "disk_usec="};
    bool has_id = false;
    out->state[0] = '\0';
    for (int i = 0; i < LINK_DELAYS; i++) {
        out->delays_us[i] = INFO_UNKNOWN;
    }
    while (items.size > 0) {
        struct bytes item = text_take_until(&items, ',');
        if (text_take_prefix(&item, "id=")) {
            has_id = node_id_parse(&out->id, item) == TORC_OK;
        } else if (text_take_prefix(&item, "state=")) {
            read_text(out->state, sizeof(out->state), item);
        }
        for (int i = 0; i < LINK_DELAYS; i++) {
            if (text_take_prefix(&item, names[i])) {
                out->delays_us[i] = number_of(item);
            }
        }
    }
    return has_id && out->state[0] != '\0';
}

bool info_next_link(struct bytes *text, struct info_link *out)
{
    for (struct bytes line; next_line(text, &line);) {
        struct bytes name = text_take_until(&line, ':');
        if (text_take_prefix(&name, "link") && read_link(line, out)) {
            return true;
        }
    }
    return false;
}

uint64_t info_find_number(struct bytes text, const char *prefix)
{
    for (struct bytes line; next_line(&text, &line);) {
        if (text_take_prefix(&line, prefix)) {
            return number_of(line);
        }
    }
    return INFO_UNKNOWN;
}

static bool is_printable(struct bytes text)
{
    size_t at = 0;
    while (at < text.size && text.data[at] >= ' ' && text.data[at] < 0x7f) {
        at++;
    }
    return at == text.size;
}

bool info_next_advice(struct bytes *text, struct info_advice *out)
{
    for (struct bytes line; next_line(text, &line);) {
        if (!text_take_prefix(&line, "group_advice") || !is_printable(line)) {
            continue;
        }
        (void)text_take_digits(&line);
        out->name = text_take_until(&line, ',');
        struct bytes rate = text_take_until(&line, ',');
        out->prefixes = text_take_until(&line, ',');
        if (text_take_prefix(&out->name, ":name=") && text_take_prefix(&rate, "per_minute=") &&
            text_take_prefix(&out->prefixes, "prefixes=")) {
            out->per_minute = number_of(rate);
            if (out->per_minute != INFO_UNKNOWN) {
                return true;
            }
        }
    }
    return false;
}

bool info_next_keep_advice(struct bytes *text, struct info_keep_advice *out)
{
    for (struct bytes line; next_line(text, &line);) {
        if (text_take_prefix(&line, "keep_advice") && is_printable(line)) {
            (void)text_take_until(&line, ':');
            out->prefix = text_item(line, "prefix");
            out->evictions = number_of(text_item(line, "evictions"));
            if (out->prefix.size > 0 && out->evictions != INFO_UNKNOWN) {
                return true;
            }
        }
    }
    return false;
}

bool info_next_tenant(struct bytes *text, struct info_tenant *out)
{
    for (struct bytes line; next_line(text, &line);) {
        if (text_take_prefix(&line, "tenant_")) {
            read_text(out->name, sizeof(out->name), text_take_until(&line, ':'));
            out->is_kept = number_of(text_item(line, "kept")) == 1;
            out->bytes = info_or_zero(number_of(text_item(line, "cluster_bytes")));
            out->limit = info_or_zero(number_of(text_item(line, "limit")));
            return true;
        }
    }
    return false;
}
