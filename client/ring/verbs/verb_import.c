/* The verb import: reads and checks the source, shows the plan, copies the keys, and then
 * optionally follows the source's writes and switches over. */
#include "client/engine/clock.h"
#include "client/import/backup.h"
#include "client/import/expiry_release.h"
#include "client/import/load.h"
#include "client/import/scan_copy.h"
#include "client/ring/render/render_kept_fit.h"
#include "client/ring/verbs/transfer.h"
#include "client/ring/verbs/verb.h"

#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#define CAUGHT_UP_MS 1000 /* a lag below this is short enough to pause the source */
#define COPY_ATTEMPTS 3
#define RESTORE_COPIES 3 /* of a value at its node: the request, its translation, and the value */
#define FLUSH_BY_HAND "to import anyway, send FLUSHALL and FUNCTION FLUSH first"

struct import {
    struct transfer transfer;
    const struct import_request *request;
    struct inputs inputs; /* files, the snapshots of the shards, or their scan */
    struct load_facts facts;
    struct tally plan;
    struct demands demands;
    struct cluster_memory memory;      /* for all these keys, when the plan was made */
    struct cluster_memory kept_memory; /* likewise for the kept ones alone */
    struct node_room rooms[NODES_MAX]; /* of kept_memory */
    struct definitions definitions;
    struct group_hints hints;
    struct pass pass; /* the pass that copies */
    bool scans;       /* the source forbids PSYNC */
    bool replays;     /* commands are replayed, so the cluster must start empty */
    bool switched;
};

static int load(struct import *import, struct pass *pass, size_t index, struct load_facts *facts)
{
    struct input *input = &import->inputs.items[index];
    const enum share share =
        import->request->is_url ? source_share(&import->transfer.source, index) : SHARE_ALL;
    return import->scans ? scan_copy_load(pass, input) : load_input(pass, input, share, facts);
}

/* ---- before anything is written ---- */

/* --flush and --replace cover all databases, but whoever has typed /0 means only that one. */
static enum exit_code refuse_if_other_databases_have_keys(struct import *import)
{
    const struct import_request *request = import->request;
    uint64_t keys = 0;
    if (!request->names_database_0 || !(request->flush || request->replace)) {
        return EXIT_WELL;
    }
    if (target_count_keys_outside_database_0(import->transfer.target, &keys) != TORC_OK) {
        return session_refuse(transfer_fail(&import->transfer, EXIT_UNREACHABLE),
                              "nothing is changed");
    }
    if (keys > 0) {
        return session_refuse(
            EXIT_REFUSED,
            "%s covers all databases, but a URL names database 0, and the cluster "
            "has %" PRIu64 " keys in other databases, so nothing is changed; to "
            "cover those keys too, leave out the URL's /0",
            request->flush ? "--flush" : "--replace", keys);
    }
    return EXIT_WELL;
}

/* Replayed commands must find the same keys as at the source. With other keys in the cluster, INCR
 * could count twice, and FLUSHALL would delete too much. */
static enum exit_code refuse_if_in_use(struct import *import, uint64_t *keys)
{
    struct transfer *transfer = &import->transfer;
    if (target_count_keys(transfer->target, keys) != TORC_OK) {
        return transfer_fail(transfer, EXIT_UNREACHABLE);
    }
    if (*keys > 0 && !import->request->flush) {
        return session_refuse(EXIT_REFUSED,
                              "commands can only be replayed into an empty cluster, and this one "
                              "has %" PRIu64 " keys; --flush deletes them all first",
                              *keys);
    }
    return *keys > 0 ? refuse_if_mute(transfer->session) : EXIT_WELL;
}

static enum exit_code fetch(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const struct import_request *request = import->request;
    struct source *source = &transfer->source;
    uint64_t keys;
    const enum exit_code code = request->follow ? refuse_if_in_use(import, &keys) : EXIT_WELL;
    if (code != EXIT_WELL) {
        return code;
    }
    if (request->switches && follower_check_switch(source) != TORC_OK) {
        return transfer_fail(transfer, EXIT_REFUSED);
    }
    for (size_t i = 0; i < source->count; i++) {
        transfer_say(transfer, "asking %s for a snapshot\n", source->shards[i].link.name);
    }
    const int result =
        follower_start(&transfer->follower, source, &import->inputs, request->follow);
    if (result == TORC_EUNSUPPORTED && !request->follow) {
        transfer_say(
            transfer,
            "%s\nso its keys are scanned. That is no snapshot: writes during the scan may\n"
            "be missed, and transactions may be copied in part\n",
            transfer->job.failure);
        transfer->job.failure[0] = '\0';
        follower_deinit(&transfer->follower);
        inputs_deinit(&import->inputs);
        import->scans = true;
        if (scan_copy_fetch(source, &import->inputs) != TORC_OK) {
            return session_refuse(transfer_fail(transfer, EXIT_BAD_SOURCE), "nothing is changed");
        }
    } else if (result != TORC_OK) {
        const bool refused = result == TORC_EUNSUPPORTED || result == TORC_ESTALE;
        return transfer_fail(transfer, refused ? EXIT_REFUSED : EXIT_BAD_SOURCE);
    }
    return EXIT_WELL;
}

/* The plan does not know to which tenants replayed commands will write. */
static void find_untouched_tenants(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    transfer->tenants = import->definitions.rules.tenants;
    for (unsigned id = 0; id < TENANTS_MAX && !import->replays; id++) {
        if (import->demands.all.tenant_bytes[id] == 0) {
            transfer->untouched_tenants |= UINT64_C(1) << id;
        }
    }
}

static int make_plan(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    struct pass pass = {.job = &transfer->job,
                        .target = transfer->target,
                        .tally = &import->plan,
                        .planning = true,
                        .definitions = &import->definitions,
                        .demands = &import->demands,
                        .hints = import->transfer.session->options->dry_run ? &import->hints : NULL,
                        .holds_expiry = import->request->follow};
    struct link link;
    transfer_refresh_view(transfer);
    int result = target_open_link(transfer->target, &link);
    if (result == TORC_OK) {
        result = definitions_init(&import->definitions, &link, session_view(transfer->session));
    }
    link_close(&link);
    for (size_t i = 0; i < import->inputs.count && result == TORC_OK; i++) {
        result = load(import, &pass, i, &import->facts);
    }
    import->replays = import->request->follow || import->plan.commands > 0;
    target_set_rules(transfer->target, &import->definitions.rules);
    find_untouched_tenants(import);
    return result;
}

static bool plan_has_keys(const struct import *import)
{
    return tally_keys(&import->plan) > 0 || import->plan.commands > 0;
}

/* A source that has nothing would not replace the functions and indexes, so they stay. */
static bool flushes(const struct import *import)
{
    return import->request->flush &&
           (plan_has_keys(import) || import->request->follow ||
            import->plan.rows[RDB_KIND_LIBRARY].taken > 0 || import->definitions.count > 0);
}

static int plan_definitions(struct import *import)
{
    struct target *target = import->transfer.target;
    struct link link = {0};
    uint64_t keys = 0;
    if (import->definitions.count == 0 && !flushes(import)) {
        return TORC_OK;
    }
    const bool adds_groups = definitions_to_add(&import->definitions, RDB_DEFINITION_GROUP) > 0;
    int result = adds_groups ? target_count_keys(target, &keys) : TORC_OK;
    result = result == TORC_OK ? target_open_link(target, &link) : result;
    if (result == TORC_OK) {
        result = definitions_plan(&import->definitions, &link,
                                  flushes(import) ? TARGET_FLUSHED
                                  : keys > 0      ? TARGET_WITH_KEYS
                                                  : TARGET_WITHOUT_KEYS);
    }
    link_close(&link);
    return result;
}

static void write_tally(const struct import *import, bool is_plan, struct buf *text)
{
    const struct tally *tally = is_plan ? &import->plan : &import->transfer.tally;
    const char *word = is_plan ? "to be left out:" : "left out:";
    tally_write_rows(tally, is_plan ? "to copy" : "copied", text);
    definitions_write_rows(&import->definitions, is_plan, text);
    tally_write_reasons(tally, word, text);
    definitions_write_reasons(&import->definitions, word, text);
}

static enum exit_code code_of(const struct import *import, const struct tally *tally)
{
    return tally->reason_count > 0 || definitions_are_left_out(&import->definitions) ? EXIT_PROBLEM
                                                                                     : EXIT_WELL;
}

static bool largest_value_fits(const struct demand *demand, const struct cluster_memory *memory)
{
    return (double)demand->largest_bytes * RESTORE_COPIES <= memory->node_bytes;
}

static bool fits_empty_cluster(const struct demand *demand, const struct cluster_memory *memory)
{
    return (double)demand->memory_bytes <= memory->empty_bytes &&
           largest_value_fits(demand, memory);
}

static bool kept_keys_fit(const struct import *import)
{
    return fits_empty_cluster(&import->demands.kept, &import->kept_memory);
}

/* Asks the nodes for their memory. Evictions are not the import's fault until it writes, so the
 * cluster is not watched afterwards. */
static int measure(struct import *import, struct cluster_memory *memory)
{
    const int result = transfer_watch(&import->transfer, memory);
    transfer_stop_watching(&import->transfer);
    return result;
}

/* A primary's share only causes a warning. Sizes are estimates, so it refuses no import. The
 * session's view must still be that of import->rooms. */
static int write_kept_keys(struct import *import, struct buf *text, struct buf *warning)
{
    const struct demand *kept = &import->demands.kept;
    const struct kept_fit_input input = {.view = session_view(import->transfer.session),
                                         .rooms = import->rooms,
                                         .rules = &import->definitions.rules,
                                         .demands = &import->demands};
    struct kept_fit fit;
    char number[CELL_SIZE];
    if (kept->keys == 0) {
        return TORC_OK;
    }
    if (kept_fit_judge(&fit, &input) != TORC_OK) {
        return job_fail_memory(&import->transfer.job);
    }
    cells_number(number, (double)kept->memory_bytes, 1024);
    buf_append_format(
        text, "kept keys: %" PRIu64 ", with about %s bytes a copy; they %s the empty cluster\n",
        kept->keys, number, fit.fits && kept_keys_fit(import) ? "fit" : "do not fit");
    if (!fit.fits) {
        render_kept_fit(warning, &fit, &input);
    }
    return TORC_OK;
}

static void write_full_tenants(const struct import *import, struct buf *text)
{
    const struct tenants *tenants = import->definitions.rules.tenants;
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *tenant = &tenants->items[i];
        const uint64_t bytes = import->demands.all.tenant_bytes[tenant->id];
        const bool evicts = bytes > import->demands.kept.tenant_bytes[tenant->id];
        char number[CELL_SIZE], limit[CELL_SIZE];
        if (tenant->limit == 0 || bytes <= (uint64_t)tenant->limit) {
            continue;
        }
        cells_number(number, (double)bytes, 1024);
        cells_number(limit, (double)tenant->limit, 1024);
        buf_append_format(text,
                          "the tenant '%s' gets about %s bytes, and its limit is %s: it will %s\n",
                          tenant->name, number, limit,
                          evicts ? "evict keys, unless the nodes compress them" : "refuse writes");
    }
}

/* Explains why keys do not fit although the nodes together have the room. */
static void write_uneven(const struct import *import, const struct cluster_memory *even,
                         struct buf *text)
{
    const struct key_groups *groups = import->definitions.rules.groups;
    const double bytes = (double)import->demands.all.memory_bytes;
    const struct group_prefix *group = NULL;
    char number[CELL_SIZE];
    unsigned largest = 0;
    if (!(bytes > import->memory.free_bytes && bytes <= even->free_bytes) &&
        !(bytes > import->memory.empty_bytes && bytes <= even->empty_bytes)) {
        return;
    }
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        if (import->demands.all.slot_bytes[slot] > import->demands.all.slot_bytes[largest]) {
            largest = slot;
        }
    }
    do {
        group = key_groups_after(groups, group);
    } while (group != NULL && group->slot != largest);
    cells_number(number, (double)import->demands.all.slot_bytes[largest], 1024);
    buf_append_format(
        text, "a node lacks the memory for its slots; the largest is slot %u, with %s bytes",
        largest, number);
    if (group != NULL) {
        buf_append_format(text, " of the group '%s'", group->name);
    }
    buf_append_text(text, "\n");
}

static int show_plan(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const struct view *view = session_view(transfer->session); /* valid until transfer_watch */
    const size_t most = view_most_copies(view);
    const size_t copies = most < view->node_count ? most : view->node_count;
    const double needed = (double)import->demands.all.memory_bytes * (double)copies;
    struct buf text = {0};
    struct buf warning = {0};
    char number[CELL_SIZE];
    struct cluster_memory even = {.flash_bytes = import->demands.all.flash_bytes};
    import->memory.slot_bytes = import->demands.all.slot_bytes;
    import->memory.flash_bytes = even.flash_bytes;
    import->kept_memory.slot_bytes = import->demands.kept.slot_bytes;
    import->kept_memory.rooms = import->rooms;
    int result = measure(import, &even);
    result = result == TORC_OK ? measure(import, &import->memory) : result;
    result = result == TORC_OK ? measure(import, &import->kept_memory) : result;
    const double free_bytes = even.free_bytes * (double)copies;
    for (size_t i = 0; i < import->inputs.count; i++) {
        cells_number(number, (double)import->inputs.items[i].size, 1024);
        buf_append_format(&text, "%s: %s bytes\n", import->inputs.items[i].name, number);
    }
    if (import->facts.writer[0] != '\0') {
        buf_append_format(&text, "written by %s\n", import->facts.writer);
    }
    if (import->facts.is_of_torc) {
        buf_append_text(&text, BACKUP_LACKS_USERS "\n");
        buf_append_text(&text, import->facts.has_definitions ? "" : BACKUP_LACKS_DEFINITIONS "\n");
    }
    buf_append_text(&text, transfer->source.is_torc ? BACKUP_ONLY_BY_FILE "\n" : "");
    write_tally(import, true, &text);
    cells_number(number, needed, 1024);
    buf_append_format(&text, "memory: about %s bytes with %zu %s%s", number, copies,
                      copies == 1 ? "copy" : "copies",
                      import->plan.commands > 0 ? ", besides what the commands write"
                      : definitions_to_add(&import->definitions, RDB_DEFINITION_INDEX) > 0
                          ? ", besides the indexes"
                          : "");
    if (isfinite(free_bytes)) {
        cells_number(number, free_bytes, 1024);
        buf_append_format(&text, "; the nodes have %s free%s", number,
                          needed > free_bytes ? ", which is too little" : "");
    }
    buf_append_text(&text, "\n");
    write_uneven(import, &even, &text);
    if (!largest_value_fits(&import->demands.all, &import->memory)) {
        cells_number(number, (double)import->demands.all.largest_bytes, 1024);
        buf_append_format(
            &text,
            "the largest value has %s bytes, and a node lacks the memory for %d times that\n",
            number, RESTORE_COPIES);
    }
    result = result == TORC_OK ? write_kept_keys(import, &text, &warning) : result;
    write_full_tenants(import, &text);
    group_hints_write(&import->hints, &text);
    transfer_print(transfer, &text);
    transfer_warn(transfer, &warning);
    if (!import->request->is_url) {
        backup_write_warnings(&import->inputs.items[0], &import->facts, &text);
        transfer_warn(transfer, &text);
    }
    transfer_warn(transfer, &import->definitions.dropped);
    return result;
}

static enum exit_code ask_operator(struct import *import, const char *question)
{
    job_hold_signals(false);
    const enum exit_code code = confirm(import->transfer.session, question);
    job_hold_signals(true);
    return code;
}

static int check_rights(struct import *import)
{
    struct link link = {0};
    int result = target_check_writes(import->transfer.target);
    result = result == TORC_OK ? target_open_link(import->transfer.target, &link) : result;
    result = result == TORC_OK ? definitions_check_rights(&import->definitions, &link) : result;
    link_close(&link);
    return result;
}

/* The import raises the limits of the file's own tenants, but of no others. */
static bool kept_keys_exceed_a_limit(const struct import *import)
{
    const struct tenants *tenants = import->definitions.rules.tenants;
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *tenant = &tenants->items[i];
        if (tenant->limit != 0 &&
            import->demands.kept.tenant_bytes[tenant->id] > (uint64_t)tenant->limit &&
            !definitions_have_tenant(&import->definitions, tenant)) {
            return true;
        }
    }
    return false;
}

/* Why the source cannot replace the cluster's keys, of which there are so many; or NULL. */
static const char *find_obstacle(const struct import *import, uint64_t keys)
{
    if (!kept_keys_fit(import)) {
        return "needs more memory than the cluster has, even for its kept keys alone";
    }
    if (kept_keys_exceed_a_limit(import)) {
        return "has more kept keys than a tenant's limit admits";
    }
    if (!import->request->allows_eviction &&
        !fits_empty_cluster(&import->demands.all, &import->memory)) {
        return "needs more memory than the cluster has (" TARGET_ALLOW_EVICTION_HINT ")";
    }
    return keys > 0 && !plan_has_keys(import) ? "has no keys to copy" : NULL;
}

/* Refuses to delete the cluster's keys, functions and indexes for an import that cannot replace
 * them. Otherwise asks the operator. */
static enum exit_code confirm_flush(struct import *import, uint64_t keys)
{
    struct transfer *transfer = &import->transfer;
    const char *obstacle = find_obstacle(import, keys);
    char question[128];
    if (obstacle != NULL) {
        return session_refuse(EXIT_BAD_SOURCE,
                              "the source %s, so --flush keeps the cluster's %" PRIu64
                              " keys and nothing is changed; " FLUSH_BY_HAND,
                              obstacle, keys);
    }
    if (check_rights(import) != TORC_OK) {
        return session_refuse(transfer_fail(transfer, EXIT_REFUSED),
                              "nothing is changed; " FLUSH_BY_HAND);
    }
    (void)snprintf(question, sizeof(question),
                   "Delete all %" PRIu64 " keys, and all functions and indexes of the cluster?",
                   keys);
    return ask_operator(import, question);
}

/* An import stops at the first eviction that it notices, but the evicted keys are gone by then. The
 * memory is only an estimate, so the operator may go ahead. A script is stopped only if the source
 * is sure not to fit: some values take far less than the estimate. */
static enum exit_code confirm_evictions(struct import *import, uint64_t keys)
{
    const struct session *session = import->transfer.session;
    const double room_bytes =
        import->request->replace ? import->memory.empty_bytes : import->memory.free_bytes;
    const bool is_script = !session->options->yes && isatty(STDIN_FILENO) != 1;
    const uint64_t bytes =
        is_script ? import->demands.all.data_bytes : import->demands.all.memory_bytes;
    if (keys == 0 || (double)bytes <= room_bytes ||
        (import->request->allows_eviction && kept_keys_fit(import))) {
        return EXIT_WELL;
    }
    if (is_script) {
        return session_refuse(
            EXIT_REFUSED,
            "the source does not fit beside the cluster's %" PRIu64
            " keys, which might be evicted, so nothing is changed; add a node, "
            "raise --memory, or give --yes to try anyway; " TARGET_ALLOW_EVICTION_HINT,
            keys);
    }
    return ask_operator(import, "The cluster may evict keys that it has now. Import anyway?");
}

/* Evictions may be allowed only while the cluster keeps every key that the source has kept. */
static int check_protection(struct import *import)
{
    if (!import->request->allows_eviction) {
        return TORC_OK;
    }
    if (import->demands.unprotected_keys > 0) {
        return job_fail(&import->transfer.job, TORC_ESTALE,
                        "the cluster could evict %" PRIu64
                        " keys that the source keeps, because its tenants or key groups differ; "
                        "remove those, or import without --allow-eviction",
                        import->demands.unprotected_keys);
    }
    return definitions_check_protection(&import->definitions);
}

/* Everything that can refuse the import once the plan is known. *keys is the cluster's number. */
static enum exit_code confirm_plan(struct import *import, uint64_t *keys)
{
    struct transfer *transfer = &import->transfer;
    if (import->request->switches && import->plan.keys_left_out > 0) {
        return session_refuse(EXIT_REFUSED,
                              "no switch, because keys would be left out, and nothing is changed; "
                              "delete those keys at the source, or use --follow");
    }
    if (check_protection(import) != TORC_OK) {
        return session_refuse(transfer_fail(transfer, EXIT_REFUSED), "nothing is changed");
    }
    if (import->replays || import->request->flush) {
        enum exit_code code = refuse_if_in_use(import, keys);
        const bool deletes = *keys > 0 || import->definitions.flush_deletes;
        code = code == EXIT_WELL && deletes ? refuse_if_mute(transfer->session) : code;
        return code == EXIT_WELL && deletes ? confirm_flush(import, *keys) : code;
    }
    if ((double)import->demands.all.memory_bytes > import->memory.free_bytes &&
        target_count_keys(transfer->target, keys) != TORC_OK) {
        return transfer_fail(transfer, EXIT_UNREACHABLE);
    }
    return confirm_evictions(import, *keys);
}

/* Fetching, checking and asking may have taken hours. Meanwhile a file may have been overwritten,
 * clients may have written keys, and the nodes may have changed or closed the idle connections. */
static enum exit_code check_again(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    enum exit_code code = EXIT_WELL;
    for (size_t i = 0; !import->request->is_url && i < import->inputs.count; i++) {
        code = input_check_unchanged(&import->inputs.items[i]) == TORC_OK ? code : EXIT_BAD_SOURCE;
    }
    transfer_refresh_view(transfer);
    const struct view *view = session_view(transfer->session);
    if (code == EXIT_WELL && definitions_to_add(&import->definitions, RDB_DEFINITION_GROUP) > 0 &&
        (view->changing || key_groups_step(view->groups) != GROUPS_STEADY)) {
        return session_refuse(EXIT_REFUSED,
                              "the source's key groups cannot be added while the ring or a group "
                              "changes, so nothing is changed; `watch` follows the change");
    }
    if (code == EXIT_WELL && target_reopen(transfer->target) != TORC_OK) {
        code = EXIT_UNREACHABLE;
    }
    return code == EXIT_WELL ? refuse_if_other_databases_have_keys(import)
                             : session_refuse(transfer_fail(transfer, code), "nothing is changed");
}

static enum exit_code empty_cluster(struct import *import, uint64_t keys)
{
    struct transfer *transfer = &import->transfer;
    transfer_say(transfer,
                 "deleting the cluster's %" PRIu64 " keys, its functions and its indexes\n", keys);
    return target_empty(transfer->target) == TORC_OK ? EXIT_WELL
                                                     : transfer_fail(transfer, EXIT_UNFINISHED);
}

/* ---- writing ---- */

/* Before the keys: then each key goes to its slot at once, and is indexed as it comes. */
static int restore_definitions(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    struct link link;
    if (import->definitions.count == 0) {
        return TORC_OK;
    }
    job_begin(&transfer->job, NULL, 0);
    int result = target_open_link(transfer->target, &link);
    if (result == TORC_OK) {
        result = definitions_restore(&import->definitions, &link, import->request->allows_eviction);
        transfer_warn(transfer, &import->definitions.warnings);
    }
    result = result == TORC_OK ? check_protection(import) : result;
    if (result == TORC_OK) {
        result = definitions_raise_limits(&import->definitions, &link, &import->demands.all);
    }
    link_close(&link);
    result = result == TORC_OK ? transfer_watch(transfer, NULL) : result; /* for the new groups */
    return result == TORC_OK ? target_reopen(transfer->target) : result;
}

static int lower_limits(struct import *import)
{
    struct link link;
    if (!definitions_have_raised_limits(&import->definitions)) {
        return TORC_OK;
    }
    int result = target_open_link(import->transfer.target, &link);
    result = result == TORC_OK ? definitions_lower_limits(&import->definitions, &link) : result;
    link_close(&link);
    return result;
}

/* After a lost node the snapshot is copied again, provided that its keys may overwrite existing
 * keys. */
static int copy_input(struct import *import, size_t index, struct load_facts *facts)
{
    struct transfer *transfer = &import->transfer;
    const struct import_request *request = import->request;
    const bool may_repeat = (request->replace || request->follow) && import->plan.commands == 0;
    const struct tally before = transfer->tally;
    for (unsigned attempt = 1;; attempt++) {
        int result = load(import, &import->pass, index, facts);
        if (!may_repeat || attempt == COPY_ATTEMPTS || result == JOB_INTERRUPTED ||
            !target_is_in_doubt(transfer->target) ||
            (result = target_reconnect(transfer->target)) != TORC_OK) {
            return result;
        }
        transfer->tally = before;
    }
}

static int copy_selected(struct import *import, enum selection selection)
{
    struct transfer *transfer = &import->transfer;
    int result = TORC_OK;
    import->pass = (struct pass){.job = &transfer->job,
                                 .target = transfer->target,
                                 .selection = selection,
                                 .tally = &transfer->tally,
                                 .holds_expiry = import->replays};
    for (size_t i = 0; i < import->inputs.count && result == TORC_OK; i++) {
        struct load_facts facts = {0};
        result = copy_input(import, i, &facts);
        if (import->request->follow) {
            follower_attach(&transfer->follower, i, &import->pass, facts.stream_database);
            (void)!ftruncate(import->inputs.items[i].fd, 0); /* frees disk space for the stream */
        }
    }
    return result;
}

/* A flood of other keys can fill a replica for a moment, and its primaries may then refuse kept
 * keys. So those go first, while there is room. Commands must keep their order. */
static int copy(struct import *import)
{
    const uint64_t kept_keys = import->demands.kept.keys;
    if (!import->request->allows_eviction || import->replays || kept_keys == 0 ||
        kept_keys == import->demands.all.keys) {
        return copy_selected(import, SELECT_ALL);
    }
    const int result = copy_selected(import, SELECT_KEPT_KEYS);
    return result == TORC_OK ? copy_selected(import, SELECT_THE_REST) : result;
}

static int release_expiries(struct import *import)
{
    struct link link;
    if (!import->pass.holder.has_keys && !import->pass.holder.has_fields) {
        return TORC_OK;
    }
    int result = target_open_link(import->transfer.target, &link);
    result = result == TORC_OK ? expiry_release(&import->pass.holder, &link) : result;
    link_close(&link);
    return result;
}

/* Does not wait, so that the stream is applied while the operator thinks. */
static bool wants_switch(struct import *import)
{
    const struct ring_options *options = import->transfer.session->options;
    char line[64];
    if (!options->import.switches || options->yes) {
        return options->import.switches;
    }
    return poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) > 0 &&
           read(STDIN_FILENO, line, sizeof(line)) == sizeof("switch") &&
           memcmp(line, "switch\n", sizeof("switch")) == 0;
}

/* Returns 0 when it is time to switch. */
static int follow(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const struct follower *follower = &transfer->follower;
    const bool asks = import->request->switches && !transfer->session->options->yes;
    bool announced = false;
    int result = TORC_OK;
    transfer->following = true;
    for (bool ends = false; !ends && result == TORC_OK;) {
        result = follower_round(&transfer->follower);
        const bool caught_up = follower->lag_ms < CAUGHT_UP_MS && !follower->resuming;
        if (result == TORC_OK && caught_up && !announced) {
            transfer_say(transfer, "caught up with the source%s\n",
                         asks ? "; type 'switch' and Enter to pause its writes"
                         : import->request->switches ? ""
                                                     : "; Ctrl-C ends the import");
            announced = true;
        }
        ends = caught_up && wants_switch(import);
    }
    transfer->following = false;
    return result;
}

static int switch_over(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    bool equal = false;
    transfer_say(transfer, "pausing the source's writes\n");
    int result = follower_pause(&transfer->follower);
    result = result == TORC_OK ? release_expiries(import) : result;
    result = result == TORC_OK ? transfer_compare(transfer, &equal) : result;
    if (result == TORC_OK && !equal) {
        return job_fail(&transfer->job, TORC_ESTALE, "no switch, because the keys differ");
    }
    result = result == TORC_OK ? transfer_await_indexes(transfer) : result;
    result = result == TORC_OK ? follower_keep_pause(&transfer->follower) : result;
    import->switched = result == TORC_OK;
    return result;
}

/* Cleans up after a failure or Ctrl-C, starting with the source's pause. Another Ctrl-C skips the
 * current step. True if the cluster has accepted every request, and its expiries are restored. */
static bool clean_up(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const bool paused = transfer->follower.paused;
    transfer_stop_watching(transfer);
    transfer_forget_failure(transfer);
    if (follower_unpause(&transfer->follower) != TORC_OK) {
        (void)transfer_fail(transfer, EXIT_UNFINISHED);
        (void)session_refuse(EXIT_UNFINISHED, "the source may be paused: send it CLIENT UNPAUSE");
    } else if (paused) {
        transfer_say(transfer, "the source takes writes again\n");
    }
    const bool drained = target_drain(transfer->target) == TORC_OK;
    transfer_forget_failure(transfer); /* most likely a repeat of the first failure */
    if (lower_limits(import) != TORC_OK) {
        (void)transfer_fail(transfer, EXIT_UNFINISHED);
        (void)session_refuse(EXIT_UNFINISHED,
                             "some tenants still have a raised limit: see `tenant list`");
        transfer_forget_failure(transfer);
    }
    if (release_expiries(import) != TORC_OK) {
        (void)transfer_fail(transfer, EXIT_UNFINISHED);
        (void)session_refuse(EXIT_UNFINISHED, "some keys will not expire until imported again");
        return false;
    }
    return drained;
}

static void show_summary(struct import *import, bool finished)
{
    struct transfer *transfer = &import->transfer;
    struct buf text = {0};
    char duration[CELL_SIZE];
    cells_duration(duration, (double)(clock_now_ms() - transfer->begun_ms) / 1000);
    write_tally(import, false, &text);
    buf_append_format(&text, "copied %" PRIu64 " keys in %s%s\n", tally_keys(&transfer->tally),
                      duration,
                      finished          ? ""
                      : import->replays ? "; NOT FINISHED: run it again with --flush"
                                        : "; NOT FINISHED: run it again with --replace");
    if (import->request->allows_eviction && transfer->evicted_keys > 0) {
        buf_append_format(&text, "the nodes have evicted %" PRIu64 " keys meanwhile\n",
                          transfer->evicted_keys);
    }
    if (import->switched) {
        buf_append_format(&text,
                          "Turn the applications over to the cluster now, then stop the source.\n"
                          "Its writes stay paused for %d hours; CLIENT UNPAUSE ends that.\n",
                          FOLLOW_PAUSE_FINAL_H);
    }
    transfer_print(transfer, &text);
}

static enum exit_code write_all(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const struct import_request *request = import->request;
    int result = transfer_watch(transfer, NULL);
    result = result == TORC_OK ? restore_definitions(import) : result;
    result = result == TORC_OK ? copy(import) : result;
    bool finished = false;
    if (result == TORC_OK && request->follow) {
        result = follow(import);
        /* Ctrl-C is the normal end of --follow. */
        finished =
            result == JOB_INTERRUPTED && !request->switches && transfer->follower.is_consistent;
    }
    if (result == TORC_OK) {
        result = request->switches ? switch_over(import) : release_expiries(import);
    }
    if (result == TORC_OK && !import->switched) {
        result = transfer_await_indexes(transfer);
    }
    transfer_stop_watching(transfer); /* a tenant may evict once it has its own limit again */
    result = result == TORC_OK ? lower_limits(import) : result;
    if (result != TORC_OK) {
        if (!finished) {
            (void)transfer_fail(transfer, EXIT_UNFINISHED);
        }
        finished = clean_up(import) && finished;
    }
    finished = finished || result == TORC_OK;
    show_summary(import, finished);
    return finished ? code_of(import, &transfer->tally) : EXIT_UNFINISHED;
}

static enum exit_code run(struct import *import)
{
    struct transfer *transfer = &import->transfer;
    const struct import_request *request = import->request;
    enum exit_code code = refuse_if_other_databases_have_keys(import);
    if (code != EXIT_WELL) {
        return code;
    }
    if (request->is_url) {
        code = fetch(import);
    } else if (inputs_add_path(&import->inputs, &transfer->job, request->source) != TORC_OK) {
        code = transfer_fail(transfer, EXIT_BAD_SOURCE);
    }
    if (code != EXIT_WELL) {
        return code;
    }
    if (make_plan(import) != TORC_OK || plan_definitions(import) != TORC_OK ||
        show_plan(import) != TORC_OK) {
        return session_refuse(transfer_fail(transfer, EXIT_BAD_SOURCE), "nothing is changed");
    }
    if (transfer->session->options->dry_run) {
        transfer_say(transfer, "dry run: nothing is changed\n");
        return code_of(import, &import->plan);
    }
    uint64_t keys = 0;
    code = confirm_plan(import, &keys);
    code = code == EXIT_WELL ? check_again(import) : code;
    code = code == EXIT_WELL && flushes(import) ? empty_cluster(import, keys) : code;
    return code == EXIT_WELL ? write_all(import) : code;
}

enum exit_code verb_import(struct session *session)
{
    struct import import = {.request = &session->options->import};
    enum exit_code code = import.request->switches ? refuse_if_mute(session) : EXIT_WELL;
    if (code != EXIT_WELL) {
        return code;
    }
    if (import.request->follow) {
        /* A closed output pipe must not kill the import before it has cleaned up. */
        (void)signal(SIGPIPE, SIG_IGN);
    }
    code = transfer_init(&import.transfer, session);
    code = code == EXIT_WELL ? run(&import) : code;
    transfer_deinit(&import.transfer);
    inputs_deinit(&import.inputs);
    definitions_deinit(&import.definitions);
    holder_deinit(&import.pass.holder);
    return code;
}
