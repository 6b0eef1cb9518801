/* Why a client's next command stays in its input. */
#ifndef TORC_NODE_REQUESTS_MACHINE_CLIENT_HOLD_H
#define TORC_NODE_REQUESTS_MACHINE_CLIENT_HOLD_H

enum client_hold {
    HOLD_NONE,
    HOLD_ALL,         /* CLIENT PAUSE ALL */
    HOLD_WRITES,      /* CLIENT PAUSE WRITE */
    HOLD_START,       /* the node is about to get its first view */
    HOLD_MOVING_KEYS, /* keys that it names move to or from a key group: see moving_keys.h */
    HOLD_ALL_KEYS,    /* the same, until their old copies are deleted */
};

#endif
