/* torc_connect and torc_close. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/connect.h"
#include "client/api/fork.h"
#include "client/api/last_error.h"
#include "client/api/running_loads.h"
#include "client/api/submit.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/rules/hiredis_compat.h"
#include "client/secure/credentials.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

const char *torc_version(void)
{
    return TORC_VERSION;
}

/* Differs in every handle, also in handles created at the same time. */
static uint64_t draw_instance_id(const struct torc *handle)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec +
            (uint64_t)(uintptr_t)handle) |
           1;
}

/* Waits until the topology is known, or all seeds have failed. */
static int wait_for_topology(struct torc *handle)
{
    ON_EXIT(call_release_at) struct call *call = call_create_encoded((struct bytes){NULL, 0}, 0);
    if (call == NULL) {
        return last_error_plain(handle, TORC_ENOMEM);
    }
    call->awaits_topology = true;
    call->optional = true; /* torc_get_or_load does not wait again for a cache that is gone */
    call_set_deadline(handle, call, 0);
    return submit_and_wait(handle, call);
}

/* Opens a connection for commands, which fails if the server refuses the database. */
static int check_database(struct torc *handle)
{
    redisReply *reply = NULL;
    const int result = submit_bytes(handle, &BYTES_LITERAL("PING"), 1, &reply);
    torc_reply_free(reply);
    return result;
}

static int read_options(struct torc *handle, const struct torc_options *options,
                        const struct torc_security *security, char error[ERROR_TEXT_SIZE])
{
    static_assert(ERROR_TEXT_SIZE >= SECURITY_ERROR_SIZE, "both write to `error`");
    static const struct torc_security defaults;
    struct credentials credentials;
    unsigned database;
    DEFER_CANCELLATION(); /* it reads files */
    if (options == NULL || options->seeds == NULL) {
        return client_options_read(&handle->options, options, error); /* it names what is missing */
    }
    security = security != NULL ? security : &defaults;
    if (login_files_init(&handle->login_files, options, security) != TORC_OK) {
        return TORC_ENOMEM;
    }
    int result = credentials_init(&credentials, options, security, &database, error);
    if (result == TORC_OK) {
        struct torc_options resolved = *options;
        resolved.seeds = credentials.seeds;
        resolved.user = credentials.user;
        resolved.password = credentials.password;
        result = client_options_read(&handle->options, &resolved, error);
        handle->options.database = database;
        handle->options.seed_only = security->seed_only != 0;
        handle->password_doubt = credentials.password_doubt;
        handle->tls = credentials.tls;
        credentials.tls = NULL;
    }
    credentials_deinit(&credentials);
    if (result == TORC_OK && handle->options.seed_only && handle->options.seed_count > 1) {
        (void)snprintf(error, ERROR_TEXT_SIZE, "seeds: only one is accepted with seed_only");
        return TORC_EINVAL;
    }
    return result;
}

/* *connecting is where the program gets its handle, or NULL after the wait. */
static void close_if_cancelled(struct torc ***connecting)
{
    struct torc **out = *connecting;
    if (out != NULL) {
        torc_close(*out);
        *out = NULL;
    }
}

static int find_cluster(struct torc **out)
{
    struct torc *handle = *out;
    ON_EXIT(close_if_cancelled) struct torc **connecting = out;
    int result = wait_for_topology(handle);
    if (result == TORC_OK && handle->options.database > 0) {
        result = check_database(handle);
    }
    connecting = NULL;
    return result;
}

static int create_handle(const struct torc_options *options, const struct torc_security *security,
                         bool is_ring_tool, struct torc **out)
{
    char text[ERROR_TEXT_SIZE];
    if (out == NULL) {
        return TORC_EINVAL;
    }
    struct torc *handle = calloc(1, sizeof(*handle));
    *out = handle;
    if (handle == NULL) {
        return TORC_ENOMEM;
    }
    handle->instance_id = draw_instance_id(handle);
    handle->epoll_fd = handle->event_fd = handle->timer_fd = -1;
    handle->due_ms = handle->timer_fd_ms = UINT64_MAX;
    (void)pthread_mutex_init(&handle->lock, NULL);
    prng_init(&handle->prng, handle->instance_id);
    retry_budget_init(&handle->budget, clock_now_ms());
    last_error_begin(handle);
    int result = hiredis_check();
    if (result == TORC_OK) {
        result = read_options(handle, options, security, text);
    }
    handle->options.is_ring_tool = is_ring_tool;
    handle->loads = loads_create();
    if (handle->loads == NULL) {
        result = TORC_ENOMEM;
    }
    if (result == TORC_OK && handle->options.near_bytes > 0) {
        handle->near_cache = near_cache_create(&handle->options);
        result = handle->near_cache == NULL ? TORC_ENOMEM : TORC_OK;
    }
    if (result == TORC_OK) {
        result = fork_register(handle);
    }
    if (result == TORC_ENOMEM) {
        torc_close(handle);
        *out = NULL;
        return result;
    }
    if (result == TORC_EVERSION) {
        return last_error_of_options(handle);
    }
    if (result != TORC_OK) {
        return last_error_set(handle, result, "%s", text);
    }
    handle_lock(handle);
    result = engine_open(handle);
    handle_unlock(handle);
    if (result != TORC_OK) {
        return last_error_set(handle, result,
                              "there is no descriptor, or no random number, for the handle: %m");
    }
    handle->options_valid = true;
    return find_cluster(out);
}

int torc_connect(const struct torc_options *options, struct torc **out)
{
    return create_handle(options, NULL, false, out);
}

int torc_connect_secure(const struct torc_options *options, const struct torc_security *security,
                        struct torc **out)
{
    return create_handle(options, security, false, out);
}

int connect_as_ring_tool(const struct torc_options *options, const struct torc_security *security,
                         struct torc **out)
{
    return create_handle(options, security, true, out);
}

void torc_close(struct torc *handle)
{
    if (handle == NULL) {
        return;
    }
    DEFER_CANCELLATION();
    callbacks_stop_thread(handle);
    handle_lock(handle);
    handle->close_has_begun = true;
    (void)waiter_wait(handle, &handle->awaited_by_close, UINT64_MAX); /* each has a deadline */
    handle_lock(handle);
    engine_shutdown(handle);
    callbacks_run(handle);
    handle_unlock(handle);
    fork_unregister(handle);
    absent_keys_deinit(&handle->absent_keys);
    slot_order_deinit(&handle->slot_order);
    discovery_deinit(&handle->discovery);
    nodes_deinit(&handle->nodes);
    client_tls_context_destroy(handle->tls);
    login_files_deinit(&handle->login_files);
    near_cache_destroy(handle->near_cache);
    routing_deinit(&handle->routing);
    free(handle->primary_nodes);
    free(handle->any_nodes);
    free(handle->replica_nodes);
    command_table_deinit(&handle->table);
    arguments_deinit(&handle->scratch);
    client_options_deinit(&handle->options);
    engine_close(handle);
    loads_destroy(handle->loads);
    (void)pthread_mutex_destroy(&handle->lock);
    free(handle);
}
