/*
 * Trimming streams, which XTRIM does and XADD can do as well: the options, and what is removed.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_STREAM_TRIM_H
#define TORC_NODE_COMMANDS_STREAM_STREAM_TRIM_H

#include "node/commands/stream/stream.h"
#include "node/commands/stream/stream_references.h"

enum trim_by { TRIM_NOTHING, TRIM_BY_COUNT, TRIM_BY_ID };

struct trim {
    enum trim_by by;
    bool roughly;       /* "~": in steps of stream-node-max-entries, or of 4 KiB */
    uint64_t count_max; /* TRIM_BY_COUNT */
    struct stream_id id_min;
    int64_t limit; /* with `roughly`: at most so many are removed; 0 = no limit, -1 = not given */
    enum reference_rule rule; /* with DELREF or ACKED, "~" rounds only the limit */
};

/* Parses MAXLEN, MINID, LIMIT or a rule at argument *index, and moves *index to the option's last
 * argument. False after an error reply. *known is false if the argument is none of these. */
bool trim_option_parse(struct call *call, size_t *index, struct trim *trim,
                       bool *known) TORC_MUST_USE;
/* Checks that the options fit together. False after an error reply. */
bool trim_options_ok(struct call *call, const struct trim *trim) TORC_MUST_USE;

/* How many entries the trim removes. They are the oldest entries, unless the rule keeps some. */
uint64_t trim_count(const struct call *call, const struct stream *stream, const struct trim *trim);
/* For call_defer: entries are freed in blocks. */
#define TRIM_STEPS(count) ((count) / 16)
/* As call_defer, before so many entries of the stream are removed. */
bool trim_defer(struct call *call, const struct object *object, const struct trim *trim,
                uint64_t count);
/* Trims the stream of the call's key with DELREF or ACKED. `count` is from trim_count. Records the
 * effects and the event. Returns the number of removed entries. */
uint64_t trim_by_rule(struct call *call, struct stream *stream, const struct trim *trim,
                      uint64_t count);

/* Call this after a trim. Writes the options for its effect: the id up to which the stream was
 * trimmed, which gives the same result even at a copy that is still incomplete. Appends to argv;
 * returns the number of words. */
#define TRIM_EFFECT_WORDS 3
size_t trim_effect(const struct stream *stream, struct bytes argv[TRIM_EFFECT_WORDS],
                   char text[STREAM_ID_TEXT_SIZE]);

#endif
