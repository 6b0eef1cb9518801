/*
 * What a node says about itself; gossip carries these bytes as a member's meta. Pure; any thread.
 * Source: docs/internals/protocol.md, "Member".
 *
 *      u8 version | host | ports: client, direct, http, bus (u16) | zone | u32 weight | u8 flags |
 *      software | if a flag says so, the replica ports: plain, TLS (u16) |
 *      if a flag says so, the address for clients
 *
 * where host, zone, software and the address are a u16 length and the bytes. Released nodes refuse
 * further fields, so the Sentinel port and the TLS ports travel at the end of the software text.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_MEMBER_META_H
#define TORC_NODE_CONTROL_VIEWS_MEMBER_META_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define MEMBER_META_VERSION 3
#define MEMBER_SOFTWARE_SIZE_MAX 31

struct member_meta {
    char host[HOST_SIZE_MAX + 1];         /* announced address or DNS name; never empty */
    char client_ip[IP_TEXT_SIZE_MAX + 1]; /* "" = clients use `host` */
    uint16_t client_port;
    uint16_t direct_port;
    uint16_t http_port;
    uint16_t bus_port; /* TCP and UDP */
    uint16_t tls_port; /* both 0 = no TLS */
    uint16_t tls_direct_port;
    uint16_t sentinel_port;       /* 0 = none */
    uint16_t replica_port;        /* 0 = none */
    uint16_t tls_replica_port;    /* 0 = none */
    char zone[ZONE_SIZE_MAX + 1]; /* "" = none */
    bool zone_is_only_shown;      /* it is availability-zone */
    bool has_flash;
    uint32_t weight; /* thousandths; as its operator has asked */
    bool waits;      /* --auto-rebalance no: the node gets slots only on request */
    char software[MEMBER_SOFTWARE_SIZE_MAX + 1]; /* see feature_level_write */
};

/* Appends the encoding, at most GOSSIP_META_SIZE_MAX bytes. 0, TORC_EINVAL (decoding would refuse
 * it; nothing appended), TORC_ETOOBIG (a text without a terminating zero), TORC_ENOMEM. */
int member_meta_encode(const struct member_meta *meta, struct buf *out) TORC_MUST_USE;
/* 0, TORC_EVERSION or TORC_ECORRUPT. Corrupt are: a short input, bytes left over, an empty host, a
 * port 0, a weight over WEIGHT_MAX, and a text that is too long or has a zero byte. On failure *out
 * is undefined. */
int member_meta_decode(struct member_meta *out, struct bytes input) TORC_MUST_USE;

#endif
