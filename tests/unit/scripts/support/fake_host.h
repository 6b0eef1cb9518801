/* An engine with a host that needs no node, for Check: `setup` and `teardown` are the fixture. */
#ifndef TORC_TESTS_UNIT_SCRIPTS_SUPPORT_FAKE_HOST_H
#define TORC_TESTS_UNIT_SCRIPTS_SUPPORT_FAKE_HOST_H

#include "base/limits.h"
#include "node/scripts/engine.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#define COUNT(list) ((int)(sizeof(list) / sizeof((list)[0])))

/* A host whose commands return their arguments; one fails. */
struct fake {
    struct engine_host host;
    unsigned calls;
    unsigned checks;
    unsigned checks_max;       /* then the script has to end; 0 = never */
    unsigned checks_after_log; /* the same, counted from the script's redis.log on */
    char logged[64];
};

static void call(void *context, const struct bytes *argv, size_t argc, struct reply_writer *reply)
{
    struct fake *fake = context;
    fake->calls++;
    if (bytes_equal(argv[0], bytes_of("fail"))) {
        reply_error(reply, "ERR it has failed");
        return;
    }
    reply_array(reply, argc);
    for (size_t i = 0; i < argc; i++) {
        reply_bulk(reply, argv[i]);
    }
}

static bool must_stop(void *context)
{
    struct fake *fake = context;
    return ++fake->checks > fake->checks_max && fake->checks_max > 0;
}

static void write_log(void *context, int level, struct bytes text)
{
    struct fake *fake = context;
    snprintf(fake->logged, sizeof(fake->logged), "%d %.*s", level, (int)text.size, text.data);
    if (fake->checks_after_log > 0) {
        fake->checks_max = fake->checks + fake->checks_after_log;
    }
}

static bool knows(void *context, const struct bytes *argv, size_t argc)
{
    (void)context;
    return argc > 0 && bytes_equal(argv[0], bytes_of("known"));
}

static struct engine *engine;
static struct fake fake;
static struct buf out;
static enum engine_result result;

static void setup(void)
{
    engine = engine_create();
    ck_assert_ptr_nonnull(engine);
    fake = (struct fake){0};
    fake.host = (struct engine_host){.context = &fake,
                                     .call = call,
                                     .must_stop = must_stop,
                                     .log = write_log,
                                     .knows = knows,
                                     .permits = knows};
    buf_init(&out);
}

static void teardown(void)
{
    engine_destroy(engine);
    buf_deinit(&out);
}

static const struct script *compile(const char *text)
{
    static const struct engine_limits limits = {SCRIPT_MEMORY_MAX, SIZE_MAX};
    struct reply_writer reply = {.out = &out, .protocol = 2};
    return engine_load(engine, bytes_of(text), &limits, &fake.host, &reply, &result);
}

/* The reply. Without `memory_max` the script has what scripts usually have. */
static inline const char *run_within(const char *text, int protocol, size_t memory_max,
                                     size_t churn_max)
{
    static const struct bytes words[] = {BYTES_LITERAL("key"), BYTES_LITERAL("one"),
                                         BYTES_LITERAL("two")};
    const struct engine_arguments arguments = {
        .keys = words,
        .key_count = 1,
        .values = words + 1,
        .value_count = 2,
        .limits = {memory_max == 0 ? SCRIPT_MEMORY_MAX : memory_max, churn_max}};
    struct reply_writer reply = {.out = &out, .protocol = protocol};
    buf_reset(&out, 0);
    const struct script *script = compile(text);
    if (script != NULL) {
        result = engine_run(engine, script, &arguments, &fake.host, &reply);
    }
    buf_append(&out, "", 1);
    return buf_head(&out);
}

static inline const char *run(const char *text)
{
    return run_within(text, 2, 0, SIZE_MAX);
}

static inline const char *run3(const char *text)
{
    return run_within(text, 3, 0, SIZE_MAX);
}

static inline void expect_contains(const char *reply, const char *part)
{
    ck_assert_msg(strstr(reply, part) != NULL, "%.1000s\n    lacks %s", reply, part);
}

#endif
