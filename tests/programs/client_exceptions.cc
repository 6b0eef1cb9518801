// Throws from each kind of function that libtorc calls. Nothing may stay held. Prints "ok".
//
//      client-exceptions SEEDS
#include <cassert>
#include <cstdio>
#include <poll.h>
#include <torc/torc.h>

static struct torc *torc;
static const torc_bytes key = torc_text("k");
static int calls;

template <typename... Arguments> static int fail(Arguments...)
{
    throw ++calls;
}

template <typename Work> static void expect_exception(Work work)
{
    try {
        work();
    } catch (int) {
        return;
    }
    assert(!"the exception has not arrived");
}

static void process()
{
    for (pollfd loop = {torc_fd(torc), POLLIN, 0}; poll(&loop, 1, -1) == 1;) {
        torc_process(torc);
    }
}

static void from_loaders()
{
    torc_value value;
    torc_load_options options = {};
    options.load = fail;
    for (int i = 0; i < 2; i++) {
        expect_exception([&] { torc_get_or_load(torc, key, &options, &value); });
        expect_exception([&] { torc_get_or_load_leased(torc, key, &options, 3600000, &value); });
    }
    options.load = [](struct torc *, torc_bytes, torc_value *out, void *) { return torc_value_set(out, key); };
    assert(torc_get_or_load_leased(torc, key, &options, 3600000, &value) == 0);
    torc_value_free(&value);
}

static void from_watches_and_scans()
{
    torc_pipeline *pipeline;
    assert(torc_pipeline_create(torc, &pipeline) == 0);
    for (int i = 0; i < 70; i++) { // more than a node's connections for watches
        expect_exception([&] { torc_watch(pipeline, &key, 1, fail, nullptr); });
    }
    torc_pipeline_destroy(pipeline);
    expect_exception([] { torc_scan(torc, torc_bytes(), fail, nullptr); });
}

static void from_callbacks()
{
    for (int i = 0; i < 3; i++) {
        assert(torc_async(torc, [](struct torc *, int, redisReply *, void *) { fail(); }, nullptr, "PING") == 0);
    }
    torc_subscription *subscription;
    torc_subscribe_options news = {};
    news.names = &key;
    news.count = 1;
    news.on_message = [](struct torc *, const torc_message *, void *) { fail(); };
    assert(torc_subscribe(torc, &news, &subscription) == 0);
    torc_reply_free(torc_command(torc, "PUBLISH k x"));
    for (int i = 0; i < 3 + 2; i++) {
        expect_exception(process);
    }
    torc_unsubscribe(subscription);
}

int main(int, char **argv)
{
    torc_options options = {};
    options.seeds = argv[1];
    options.connect_timeout_ms = options.timeout_ms = 20000;
    assert(torc_connect(&options, &torc) == 0 && torc_fd(torc) >= 0);
    from_loaders();
    from_watches_and_scans();
    from_callbacks();
    torc_close(torc);
    puts("ok");
}
