/*
 * The libraries of functions that the cluster has, as one thread sees them. They are settings of
 * the cluster (ring/settings/settings.h), so every node has the same ones, also after restarts. The
 * thread's engine loads a library when one of its functions is called.
 *
 *      setting "library:NAME" = what library_encode writes: docs/internals/protocol.md, "Libraries"
 */
#ifndef TORC_NODE_SCRIPTS_LIBRARY_SET_H
#define TORC_NODE_SCRIPTS_LIBRARY_SET_H

#include "node/scripts/library.h"
#include "node/scripts/script_cache.h"
#include "ring/settings/settings.h"

struct known_library {
    struct bytes name, text;
    size_t first, count;    /* its range in library_set.functions */
    struct library *loaded; /* by the thread's engine; or NULL */
    enum script_reach reach;
};

struct known_function {
    struct bytes name;
    struct bytes description; /* data NULL = none */
    unsigned flags;           /* enum script_flag */
    size_t library;           /* index in library_set.libraries */
};

/* Names and texts are borrowed from the settings. Zeroed = empty. */
struct library_set {
    const struct settings *settings; /* retained; NULL = none */
    struct known_library *libraries; /* sorted by name */
    size_t library_count;
    struct known_function *functions; /* grouped by library */
    size_t function_count;
    const struct known_function **by_name; /* sorted without regard to case */
};

/* Rebuilds the set from new settings, and takes over their reference; NULL = none. A library whose
 * text is unchanged stays loaded in the engine. False: there is no memory, and the set is empty. */
bool library_set_follow(struct library_set *set, const struct settings *settings,
                        struct engine *engine) TORC_MUST_USE;
/* Unloads all libraries from the engine. */
void library_set_unload(struct library_set *set, struct engine *engine);
void library_set_deinit(struct library_set *set, struct engine *engine);

/* NULL if there is none. */
struct known_library *library_set_find(const struct library_set *set, struct bytes name);
/* NULL if there is no such function. Names are case-insensitive, as in Redis. */
const struct known_function *library_set_function(const struct library_set *set, struct bytes name);

struct library_totals {
    size_t libraries, functions;
    size_t bytes; /* of their settings */
};
/* Counts the libraries in the settings; NULL = none. Any thread. */
struct library_totals library_totals_of(const struct settings *settings);

/* Appends the libraries in RDB format. Any thread. */
void libraries_write_rdb(const struct settings *settings, struct buf *out);

/* Appends the value of the library's setting. */
void library_encode(const struct library *library, struct bytes text, struct buf *out);

#endif
