#include "node/scripts/function_change.h"

#include "base/chains.h"
#include "base/error.h"
#include "base/limits.h"
#include "node/core/helpers.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/commands/shared_change.h"
#include "node/requests/replies/async_reply.h"
#include "node/scripts/script_worker.h"
#include "node/store/store.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_functions.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define LOAD_TIME_US 500000   /* for one library, as in Redis */
#define PLAN_TIME_US 30000000 /* for all libraries of a dump, because loading cannot be killed */

/* A library that the change adds or replaces. */
struct new_library {
    struct buf text;
    struct buf setting; /* "library:NAME" */
    struct buf value;   /* of the setting */
};

/* An entry in a set of names. */
struct name {
    struct chained by_text;
    struct name *next; /* in the list of all names of the plan */
    size_t size;
    char text[];
};

/* The work of turning a change into edits of the settings. */
struct plan {
    struct worker *helper;
    enum function_change change;
    bool may_be_repeated;          /* by a cluster client, which sends the change to every node */
    const struct library_set *set; /* the existing libraries */
    struct reply_writer *reply;
    struct new_library *libraries;
    size_t count, capacity;
    struct chains library_names;  /* of the new libraries */
    struct chains function_names; /* of the functions loaded so far, in lower case */
    struct name *names;
    uint64_t ends_us; /* monotonic clock */
};

static struct bytes name_of(const struct new_library *library)
{
    const struct bytes setting = buf_bytes(&library->setting);
    const size_t prefix = strlen(SETTING_LIBRARY);
    return bytes_after(setting, prefix);
}

static bool replaces(const struct plan *plan)
{
    return plan->change == FUNCTION_LOAD_REPLACE || plan->change == FUNCTION_RESTORE_REPLACE;
}

static bool flushes(const struct plan *plan)
{
    return plan->change == FUNCTION_RESTORE_FLUSH || plan->change == FUNCTION_FLUSH;
}

/* ---- names ---- */

static bool has_name(const struct chains *set, struct bytes text)
{
    for (struct chained *at = chains_first(set, key_hash(text)); at != NULL; at = chains_next(at)) {
        const struct name *name = CHAINED_IN(at, struct name, by_text);
        if (bytes_equal((struct bytes){name->text, name->size}, text)) {
            return true;
        }
    }
    return false;
}

/* Adds a name to a set of the plan. 0, TORC_EEXIST or TORC_ENOMEM. */
static int add_name(struct plan *plan, struct chains *set, struct bytes text, bool ignore_case)
{
    struct name *name = malloc(sizeof(*name) + text.size);
    if (name == NULL) {
        return TORC_ENOMEM;
    }
    *name = (struct name){.next = plan->names, .size = text.size};
    plan->names = name;
    for (size_t i = 0; i < text.size; i++) {
        name->text[i] = (char)(ignore_case ? tolower((unsigned char)text.data[i]) : text.data[i]);
    }
    const struct bytes copy = {name->text, name->size};
    return has_name(set, copy) ? TORC_EEXIST : chains_add(set, &name->by_text, key_hash(copy));
}

/* ---- checks; false: an error was replied ---- */

static bool reply_no_memory(const struct plan *plan)
{
    reply_error(plan->reply, "ERR out of memory");
    return false;
}

/* Checks the cluster's size limits early, because a small dump may decompress to any size. */
static bool check_size(const struct plan *plan, size_t bytes)
{
    const bool fits = plan->count <= SETTINGS_COUNT_MAX && bytes <= SETTINGS_BYTES_MAX;
    if (!fits) {
        reply_error(plan->reply,
                    "ERR the settings and functions of the cluster would exceed their limits");
    }
    return fits;
}

/* Adds a library of this text, whose name must be free. */
static bool add_library(struct plan *plan, struct bytes text)
{
    if (plan->count == plan->capacity) {
        const size_t capacity = 2 * plan->capacity + 1;
        struct new_library *all = realloc(plan->libraries, capacity * sizeof(*all));
        if (all == NULL) {
            return reply_no_memory(plan);
        }
        plan->libraries = all;
        plan->capacity = capacity;
    }
    struct new_library *library = &plan->libraries[plan->count++];
    *library = (struct new_library){0};
    buf_append(&library->text, text.data, text.size);
    buf_append_text(&library->setting, SETTING_LIBRARY);
    if (!library_read_name(text, &library->setting, plan->reply)) {
        return false;
    }
    if (library->text.failed || library->setting.failed) {
        return reply_no_memory(plan);
    }
    const struct bytes name = name_of(library);
    const struct known_library *known = library_set_find(plan->set, name);
    const bool stays = known != NULL && !replaces(plan) && !flushes(plan) &&
                       !(plan->may_be_repeated && bytes_equal(known->text, text));
    const int result = stays ? TORC_EEXIST : add_name(plan, &plan->library_names, name, false);
    if (result == TORC_ENOMEM) {
        return reply_no_memory(plan);
    }
    if (result == TORC_EEXIST) {
        reply_error(plan->reply,
                    plan->change == FUNCTION_LOAD ? "ERR Library '%.*s' already exists"
                                                  : "ERR Library %.*s already exists",
                    reply_shown_size(name), name.data);
    }
    return result == TORC_OK;
}

/* Adds a function, unless another library will have one of that name after the change. */
static bool add_function(struct plan *plan, const char *name)
{
    const struct known_function *known = library_set_function(plan->set, bytes_of(name));
    const bool stays = known != NULL && !flushes(plan) &&
                       !has_name(&plan->library_names, plan->set->libraries[known->library].name);
    const int result =
        stays ? TORC_EEXIST : add_name(plan, &plan->function_names, bytes_of(name), true);
    if (result == TORC_ENOMEM) {
        return reply_no_memory(plan);
    }
    if (result == TORC_EEXIST) {
        reply_error(plan->reply, "ERR Function %s already exists", name);
    }
    return result == TORC_OK;
}

/* Runs the library's code, and builds the value of its setting. The library is unloaded at once,
 * because each library may hold as much memory as a script. */
static bool load(struct plan *plan, struct new_library *library)
{
    static const struct engine_limits limits = {SCRIPT_MEMORY_MAX, SIZE_MAX};
    enum engine_result result = ENGINE_STOPPED;
    const struct bytes text = buf_bytes(&library->text);
    headroom_open(plan->helper, NULL, 0);
    headroom_entitle(plan->helper, text.size);
    struct library *loaded =
        clock_monotonic_us() >= plan->ends_us
            ? NULL
            : script_worker_load(plan->helper, text, &limits, LOAD_TIME_US, plan->reply, &result);
    (void)headroom_close(plan->helper);
    if (loaded == NULL) {
        if (plan->helper->headroom.refusal != NULL) {
            reply_error(plan->reply, "%s", plan->helper->headroom.refusal);
        } else if (result != ENGINE_REPLIED) {
            reply_error(plan->reply, "ERR Error registering functions: ERR %s",
                        result == ENGINE_STOPPED ? "FUNCTION LOAD timeout"
                                                 : "the library needs too much memory");
        }
        return false;
    }
    bool good = true;
    for (size_t i = 0; i < loaded->count && good; i++) {
        good = add_function(plan, loaded->functions[i]->name);
    }
    if (good) {
        library_encode(loaded, text, &library->value);
    }
    library_unload(script_worker_of(plan->helper)->engine, loaded);
    return good;
}

static bool read_dump(struct plan *plan, struct bytes dump)
{
    struct reader in;
    struct buf scratch = {0};
    struct bytes text = {NULL, 0};
    int result = rdb_open(dump, &in);
    if (result != TORC_OK) {
        reply_error(plan->reply, "ERR DUMP payload version or checksum are wrong");
        return false;
    }
    bool good = true;
    size_t bytes = 0;
    while (good && reader_left(&in) > 0) {
        result = rdb_read_library(&in, &scratch, &text);
        if (result != TORC_OK) {
            reply_error(plan->reply, result == TORC_EUNSUPPORTED
                                         ? "ERR given type is not a function"
                                         : "ERR failed loading the given functions payload");
        }
        bytes += text.size;
        good = result == TORC_OK && add_library(plan, text) && check_size(plan, bytes);
    }
    buf_deinit(&scratch);
    return good;
}

static bool make(struct plan *plan, struct bytes text)
{
    bool good = true;
    switch (plan->change) {
    case FUNCTION_LOAD:
    case FUNCTION_LOAD_REPLACE:
        good = add_library(plan, text) && check_size(plan, text.size);
        break;
    case FUNCTION_DELETE:
        good = plan->may_be_repeated || library_set_find(plan->set, text) != NULL;
        if (!good) {
            reply_error(plan->reply, "ERR Library not found");
        }
        break;
    case FUNCTION_FLUSH: break;
    case FUNCTION_RESTORE_APPEND:
    case FUNCTION_RESTORE_REPLACE:
    case FUNCTION_RESTORE_FLUSH: good = read_dump(plan, text); break;
    }
    size_t bytes = 0;
    for (size_t i = 0; i < plan->count && good; i++) {
        good = load(plan, &plan->libraries[i]);
        bytes += buf_size(&plan->libraries[i].value);
        good = good && check_size(plan, bytes);
    }
    return good;
}

/* ---- the edits ---- */

static bool is_removed(const struct plan *plan, struct bytes library, struct bytes text)
{
    return (flushes(plan) || (plan->change == FUNCTION_DELETE && bytes_equal(library, text))) &&
           !has_name(&plan->library_names, library);
}

/* Appends the edits to *out. Returns how many there are. */
static size_t encode(const struct plan *plan, struct bytes text, struct buf *out)
{
    const size_t most = plan->count + plan->set->library_count;
    struct setting_edit *edits = calloc(most + 1, sizeof(*edits));
    size_t count = 0;
    if (edits == NULL) {
        out->failed = true;
        return 0;
    }
    for (size_t i = 0; i < plan->count; i++) {
        const struct new_library *library = &plan->libraries[i];
        out->failed = out->failed || library->value.failed;
        edits[count++] = (struct setting_edit){.name = buf_bytes(&library->setting),
                                               .value = buf_bytes(&library->value)};
    }
    for (size_t i = 0; i < plan->set->library_count; i++) {
        const struct bytes name = plan->set->libraries[i].name;
        if (is_removed(plan, name, text)) {
            /* The library's name points into the setting's name, just after the prefix. */
            const size_t prefix = strlen(SETTING_LIBRARY);
            edits[count++] = (struct setting_edit){.name = {name.data - prefix, name.size + prefix},
                                                   .remove = true};
        }
    }
    if (!out->failed) {
        setting_edits_encode(edits, count, out);
    }
    free(edits);
    return count;
}

static void write_reply(const struct plan *plan)
{
    if (plan->change == FUNCTION_LOAD || plan->change == FUNCTION_LOAD_REPLACE) {
        reply_bulk(plan->reply, name_of(&plan->libraries[0]));
    } else {
        reply_ok(plan->reply);
    }
}

static void end_plan(struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        struct new_library *library = &plan->libraries[i];
        buf_deinit(&library->text);
        buf_deinit(&library->setting);
        buf_deinit(&library->value);
    }
    free(plan->libraries);
    while (plan->names != NULL) {
        struct name *name = plan->names;
        plan->names = name->next;
        free(name);
    }
    chains_deinit(&plan->library_names);
    chains_deinit(&plan->function_names);
}

/* ---- the task of a helper ---- */

/* change->context holds a byte for the kind of change, a byte for `may_be_repeated`, and the text.
 */
struct planning {
    struct task task;
    struct shared_change *change;
};

static void give(struct shared_change *change)
{
    async_reply_give(change->reply);
    shared_change_destroy(change);
}

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct shared_change *change = ((struct planning *)task)->change;
    const struct bytes context = buf_bytes(&change->context);
    const struct bytes text = bytes_after(context, 2);
    struct reply_writer reply = {.out = &change->reply->bytes, .protocol = 2};
    struct plan plan = {.helper = helper,
                        .change = (enum function_change)context.data[0],
                        .may_be_repeated = context.data[1] != 0,
                        .set = script_worker_libraries(helper),
                        .reply = &reply,
                        .ends_us = clock_monotonic_us() + PLAN_TIME_US};
    buf_reset(reply.out, 0);
    buf_reset(&change->edits, 0);
    if (stopping) {
        reply_error(&reply, "CLUSTERDOWN the node is stopping");
    } else if (plan.set == NULL) {
        reply_error(&reply, "ERR out of memory");
    } else if (plan.set->settings == NULL) {
        reply_error(&reply, "TRYAGAIN this node does not have the settings of the cluster yet");
    } else if (make(&plan, text)) {
        write_reply(&plan);
        const size_t count = encode(&plan, text, &change->edits);
        if (change->edits.failed) {
            buf_reset(reply.out, 0);
            reply_error(&reply, "ERR out of memory");
        } else if (count > 0) {
            change->after = plan.set->settings->number;
            shared_change_post(helper->node, change);
            change = NULL;
        }
    }
    end_plan(&plan);
    if (change != NULL) {
        give(change);
    }
}

static void done(struct task *task)
{
    free(task);
}

static void plan_later(struct worker *worker, struct shared_change *change)
{
    struct planning *planning = calloc(1, sizeof(*planning));
    if (planning == NULL) {
        buf_reset(&change->reply->bytes, 0);
        buf_append_text(&change->reply->bytes, "-ERR out of memory\r\n");
        give(change);
        return;
    }
    planning->task = (struct task){.slot = SLOT_COUNT, .run = run, .done = done};
    planning->change = change;
    helpers_post(worker, &planning->task);
}

static void plan_again(struct node *node, struct shared_change *change)
{
    (void)node;
    plan_later(change->reply->worker, change);
}

void function_change_begin(struct call *call, enum function_change kind, struct bytes text)
{
    const uint8_t head[] = {(uint8_t)kind, call->session->access == ACCESS_DIRECT};
    struct shared_change *change = calloc(1, sizeof(*change));
    if (change != NULL) {
        buf_append(&change->context, head, sizeof(head));
        buf_append(&change->context, text.data, text.size);
        change->outdated = plan_again;
        change->reply = change->context.failed ? NULL : async_reply_begin(call);
    }
    if (change == NULL || change->reply == NULL) {
        reply_error(call->reply, "ERR out of memory");
        if (change != NULL) {
            shared_change_destroy(change);
        }
        return;
    }
    plan_later(call->worker, change);
}
