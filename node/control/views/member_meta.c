#include "node/control/views/member_meta.h"

#include "base/codec.h"
#include "base/error.h"
#include "ring/gossip/gossip.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FLAG_WAITS 1
#define FLAG_REPLICA_PORTS 2
#define FLAG_CLIENT_IP 4
#define FLAG_ZONE_ONLY_SHOWN 8
#define FLAG_FLASH 16
#define FLAGS 31
#define TLS_SUFFIX ".tls"
#define TLS_DIGITS 8 /* two ports in hex */
#define SENTINEL_SUFFIX ".s"
#define SENTINEL_DIGITS 4

static_assert(1 + 6 * 2 + 4 + 1 + 4 * 2 + HOST_SIZE_MAX + IP_TEXT_SIZE_MAX + ZONE_SIZE_MAX +
                      MEMBER_SOFTWARE_SIZE_MAX <=
                  GOSSIP_META_SIZE_MAX,
              "the longest meta fits gossip's datagrams");

static bool is_valid(const struct member_meta *meta)
{
    return meta->host[0] != '\0' && meta->client_port != 0 && meta->direct_port != 0 &&
           meta->http_port != 0 && meta->bus_port != 0 && meta->weight <= WEIGHT_MAX &&
           (meta->tls_port == 0) == (meta->tls_direct_port == 0);
}

static bool has_replica_ports(const struct member_meta *meta)
{
    return meta->replica_port != 0 || meta->tls_replica_port != 0;
}

static bool has_end(const char *text, size_t array_size)
{
    return memchr(text, '\0', array_size) != NULL;
}

int member_meta_encode(const struct member_meta *meta, struct buf *out)
{
    if (!has_end(meta->host, sizeof(meta->host)) || !has_end(meta->zone, sizeof(meta->zone)) ||
        !has_end(meta->software, sizeof(meta->software)) ||
        !has_end(meta->client_ip, sizeof(meta->client_ip))) {
        return TORC_ETOOBIG;
    }
    if (!is_valid(meta)) {
        return TORC_EINVAL;
    }
    char sentinel[sizeof(SENTINEL_SUFFIX) + SENTINEL_DIGITS];
    char tls[sizeof(TLS_SUFFIX) + TLS_DIGITS];
    char software[sizeof(meta->software) + sizeof(sentinel) + sizeof(tls)];
    snprintf(sentinel, sizeof(sentinel), SENTINEL_SUFFIX "%04x", meta->sentinel_port);
    snprintf(tls, sizeof(tls), TLS_SUFFIX "%04x%04x", meta->tls_port, meta->tls_direct_port);
    snprintf(software, sizeof(software), "%s%s%s", meta->software,
             meta->sentinel_port == 0 ? "" : sentinel, meta->tls_port == 0 ? "" : tls);
    const struct bytes software_text = bytes_of(software);
    if (software_text.size > MEMBER_SOFTWARE_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    const bool has_client_ip = meta->client_ip[0] != '\0';
    write_u8(out, MEMBER_META_VERSION);
    write_bytes16(out, bytes_of(meta->host));
    write_u16(out, meta->client_port);
    write_u16(out, meta->direct_port);
    write_u16(out, meta->http_port);
    write_u16(out, meta->bus_port);
    write_bytes16(out, bytes_of(meta->zone));
    write_u32(out, meta->weight);
    write_u8(out,
             (uint8_t)((meta->waits ? FLAG_WAITS : 0) |
                       (has_replica_ports(meta) ? FLAG_REPLICA_PORTS : 0) |
                       (has_client_ip ? FLAG_CLIENT_IP : 0) | (meta->has_flash ? FLAG_FLASH : 0) |
                       (meta->zone_is_only_shown ? FLAG_ZONE_ONLY_SHOWN : 0)));
    write_bytes16(out, software_text);
    if (has_replica_ports(meta)) {
        write_u16(out, meta->replica_port);
        write_u16(out, meta->tls_replica_port);
    }
    if (has_client_ip) {
        write_bytes16(out, bytes_of(meta->client_ip));
    }
    return out->failed ? TORC_ENOMEM : TORC_OK;
}

/* Removes a suffix and `digit_count` hex digits from the end of the software text, and returns
 * their value. 0 if they are not there. */
static unsigned long take_ports(char *software, const char *suffix, size_t digit_count)
{
    char *end = strrchr(software, suffix[0]);
    if (end == NULL || strncmp(end, suffix, strlen(suffix)) != 0) {
        return 0;
    }
    const char *digits = end + strlen(suffix);
    const unsigned long ports = strtoul(digits, NULL, 16);
    if (strspn(digits, "0123456789abcdef") != digit_count || digits[digit_count] != '\0' ||
        ports == 0) {
        return 0;
    }
    *end = '\0';
    return ports;
}

int member_meta_decode(struct member_meta *out, struct bytes input)
{
    struct reader reader;
    reader_init(&reader, input);
    uint8_t version = read_u8(&reader);
    if (!reader.failed && version != MEMBER_META_VERSION) {
        return TORC_EVERSION;
    }
    *out = (struct member_meta){0};
    read_text16(&reader, out->host, HOST_SIZE_MAX);
    out->client_port = read_u16(&reader);
    out->direct_port = read_u16(&reader);
    out->http_port = read_u16(&reader);
    out->bus_port = read_u16(&reader);
    read_text16(&reader, out->zone, ZONE_SIZE_MAX);
    out->weight = read_u32(&reader);
    uint8_t flags = read_u8(&reader);
    out->waits = (flags & FLAG_WAITS) != 0;
    out->zone_is_only_shown = (flags & FLAG_ZONE_ONLY_SHOWN) != 0;
    out->has_flash = (flags & FLAG_FLASH) != 0;
    reader.failed = reader.failed || (flags & ~FLAGS) != 0;
    read_text16(&reader, out->software, MEMBER_SOFTWARE_SIZE_MAX);
    if ((flags & FLAG_REPLICA_PORTS) != 0) {
        out->replica_port = read_u16(&reader);
        out->tls_replica_port = read_u16(&reader);
        reader.failed = reader.failed || !has_replica_ports(out); /* or there were two encodings */
    }
    if ((flags & FLAG_CLIENT_IP) != 0) {
        read_text16(&reader, out->client_ip, IP_TEXT_SIZE_MAX);
        reader.failed = reader.failed || out->client_ip[0] == '\0';
    }
    const unsigned long tls_ports = take_ports(out->software, TLS_SUFFIX, TLS_DIGITS);
    out->tls_port = (uint16_t)(tls_ports >> 16);
    out->tls_direct_port = (uint16_t)tls_ports;
    out->sentinel_port = (uint16_t)take_ports(out->software, SENTINEL_SUFFIX, SENTINEL_DIGITS);
    int status = reader_finish(&reader);
    if (status == TORC_OK && !is_valid(out)) {
        status = TORC_ECORRUPT;
    }
    return status;
}
