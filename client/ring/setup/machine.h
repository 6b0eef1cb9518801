/* A machine that `torc-ring init` sets up, and the parsers of what describes it. A value; pure. */
#ifndef TORC_CLIENT_RING_MACHINE_H
#define TORC_CLIENT_RING_MACHINE_H

#include "client/rules/endpoint.h"

/* torc-node's defaults. */
#define MACHINE_DEFAULT_PORT 7001
#define MACHINE_DIRECT_PORT_OFFSET 1000
#define MACHINE_HTTP_PORT_OFFSET 2000
#define MACHINE_BUS_PORT_OFFSET 10000
/* torc-node has no default for its Sentinel port. */
#define MACHINE_USUAL_SENTINEL_PORT 26379
#define MACHINE_SENTINEL_PORT_OFFSET 3000

enum host_kind { HOST_NAME, HOST_IPV4, HOST_IPV6 };

/* What a run of init writes for a machine or a client. */
enum setup_work { WORK_NONE, WORK_CREATE, WORK_REISSUE /* only the certificate */ };

struct machine {
    /* The host has one spelling, of lower-case letters, digits and ".:-", and never begins with "."
     * or "-". So it is safe as a file name, in a config file, in a URL and in a shell. */
    struct endpoint address;
    enum host_kind kind;
    bool is_loopback;
    bool has_port;          /* the port was given, and is not just the default */
    uint64_t memory_bytes;  /* 0 = no limit */
    uint16_t sentinel_port; /* 0 = none */
    bool hides_cluster;     /* it has `cluster-commands no` */
    enum setup_work work;
};

/* The Sentinel port that goes with the machine's client port. */
uint16_t machine_default_sentinel_port(const struct machine *machine);

/* These return NULL, or what is wrong (static storage). */

/* Parses "HOST", "HOST:PORT", "IPV6", "[IPV6]" or "[IPV6]:PORT". */
const char *machine_parse(struct machine *out, const char *text) TORC_MUST_USE;
/* Parses the same without a port: a name for a certificate. */
const char *machine_parse_host(struct machine *out, const char *text) TORC_MUST_USE;
/* Takes the ports, the memory and `hides_cluster` from the machine's torc.conf, which an operator
 * may have edited. */
const char *machine_read_config(struct machine *machine, struct bytes text) TORC_MUST_USE;

/* Reads the host that a torc.conf announces. False if it names none that init would accept. */
bool machine_read_announced(struct machine *out, struct bytes text) TORC_MUST_USE;

#endif
