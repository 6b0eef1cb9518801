/*
 * Draws several random members from a container, either all different or independently. Works for
 * any container that can be scanned and can draw one member. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_TYPES_DRAW_H
#define TORC_NODE_STORE_TYPES_DRAW_H

#include "node/store/store.h"

/* What a type of container must offer. */
struct member_source {
    size_t (*count)(const struct object *object);
    uint64_t (*scan)(const struct object *object, uint64_t cursor, size_t budget,
                     member_visitor *visit, void *context); /* as keyspace_scan */
    void (*random)(const struct object *object, struct prng *prng, member_visitor *visit,
                   void *context); /* visits one member; all are equally likely */
    /* For a hash with expired fields, which the functions below leave out. Otherwise zero. */
    uint64_t now_ms;
    size_t expired_count;
};

/* As source->count and source->scan, without expired fields. */
size_t source_count(const struct object *object, const struct member_source *source);
uint64_t source_scan(const struct object *object, const struct member_source *source,
                     uint64_t cursor, size_t budget, member_visitor *visit, void *context);

/* Visits `count` different members, or all members if there are no more. All choices are equally
 * likely. 0 or TORC_ENOMEM (nothing visited). */
int draw_distinct(const struct object *object, const struct member_source *source, size_t count,
                  struct prng *prng, member_visitor *visit, void *context) TORC_MUST_USE;
/* Draws a member `count` times and visits it each time. The draws are independent.
 * source_count must not be 0. */
void draw_repeated(const struct object *object, const struct member_source *source, size_t count,
                   struct prng *prng, member_visitor *visit, void *context);

#endif
