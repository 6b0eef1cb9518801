/* Reasons for leaving a client's next command unexecuted in its input buffer: see pause.h. */
#ifndef TORC_NODE_REQUESTS_MACHINE_CLIENT_HOLD_H
#define TORC_NODE_REQUESTS_MACHINE_CLIENT_HOLD_H

enum client_hold {
    HOLD_NONE,
    HOLD_ALL,         /* CLIENT PAUSE ALL */
    HOLD_WRITES,      /* CLIENT PAUSE WRITE */
    HOLD_START,       /* the node is about to get its first view */
    HOLD_SETTINGS,    /* the node is about to get the settings, which define search indexes */
    HOLD_MOVING_KEYS, /* its keys are moving to or from a key group: see moving_keys.h */
    HOLD_ALL_KEYS,    /* a command on all keys, until the old copies of moved keys are deleted */
};

#endif
