/*
 * The option notify-keyspace-events: which keyspace events are published, with one letter for each
 * class, as in Redis. K and E choose the keyspace and the keyevent channels.
 */
#ifndef TORC_NODE_CONFIG_EVENT_CLASSES_H
#define TORC_NODE_CONFIG_EVENT_CLASSES_H

#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

enum event_class {
    EVENT_ON_KEYSPACE = 1 << 0, /* K: __keyspace@<db>__:<key> */
    EVENT_ON_KEYEVENT = 1 << 1, /* E: __keyevent@<db>__:<event> */
    EVENT_GENERIC = 1 << 2,     /* g: DEL, EXPIRE, RENAME ... */
    EVENT_STRING = 1 << 3,      /* $ */
    EVENT_LIST = 1 << 4,        /* l */
    EVENT_SET = 1 << 5,         /* s */
    EVENT_HASH = 1 << 6,        /* h */
    EVENT_SORTED_SET = 1 << 7,  /* z */
    EVENT_STREAM = 1 << 8,      /* t */
    EVENT_EXPIRED = 1 << 9,     /* x */
    EVENT_EVICTED = 1 << 10,    /* e */
    EVENT_NEW = 1 << 11,        /* n: a key was created */
    EVENT_MISS = 1 << 12,       /* m: a read has found no key */
    EVENT_MODULE = 1 << 13,     /* d: JSON documents and Bloom filters */
};
/* A */
#define EVENT_ALL                                                                                  \
    (EVENT_GENERIC | EVENT_STRING | EVENT_LIST | EVENT_SET | EVENT_HASH | EVENT_SORTED_SET |       \
     EVENT_STREAM | EVENT_EXPIRED | EVENT_EVICTED | EVENT_MODULE)

/* True if every letter is known. The empty text switches events off. */
bool event_classes_check(struct bytes text);
uint32_t event_classes_parse(struct bytes text);
void event_classes_format(uint32_t classes, struct buf *out);

#endif
