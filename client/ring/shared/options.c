#include "client/ring/shared/options.h"

#include "base/error.h"
#include "base/limits.h"
#include "base/text.h"
#include "client/secure/credentials.h"
#include "client/secure/url.h"
#include "rdb/aof.h"
#include "ring/view/key_groups.h"
#include "ring/view/naming.h"

#include <getopt.h>
#include <stdio.h>
#include <string.h>

#define MEMORY_BYTES_MIN (1 << 20) /* less means that the unit was forgotten */

#define ACCEPTED_OPTIONS                                                                           \
    "-s HOST:PORT, --by WHAT, --pin, --json, --yes, --watch, --keep, --rest, --replace, --flush, " \
    "--allow-eviction, "                                                                           \
    "--dry-run, --follow, --switch, --for WHOM, --db N, --source-*, --user, --password[-file], "   \
    "--prefix, --escaped, --evict, --limit, --memory, --shared-name, --client, --renew, "          \
    "--hide-cluster, --tls[-ca|-cert|-key|-name], --help, --version"
#define ACCEPTED_VERBS                                                                             \
    "status, slots, plan, " ACCEPTED_CHANGES ", cancel, watch, check, group, tenant, import, "     \
    "compare, export, prefixes, curve, links, delete, events, report, init"
#define ACCEPTED_CHANGES "add, drain, weight, remove, rebalance, copies, move, unpin"
#define ACCEPTED_GROUP "group add NAME PREFIX...|--rest, group list, group remove NAME"
#define ACCEPTED_TENANT "tenant set NAME --db N|--prefix TEXT ..., tenant list, tenant remove NAME"
#define ACCEPTED_READERS "redis, valkey, redis-7.0"
#define ACCEPTED_BALANCES "bytes, ops, slots, memory"

/* What was said, before it is known whether it fits together. */
struct words {
    int count;
    char **words;
    const char *by;     /* NULL: not given */
    const char *reader; /* of --for; the same */
};

/* What stands behind each changing verb. */
static const struct {
    const char *name;
    const char *usage;
    int nodes_max;
    bool weight;          /* may be given */
    bool weight_required; /* must be */
} changes[] = {
    [CHANGE_ADD] = {"add", "add NODE... [W]", NODES_MAX, true, false},
    [CHANGE_DRAIN] = {"drain", "drain NODE...", NODES_MAX, false, false},
    [CHANGE_WEIGHT] = {"weight", "weight NODE W", 1, true, true},
    [CHANGE_REMOVE] = {"remove", "remove NODE...", NODES_MAX, false, false},
    [CHANGE_REBALANCE] = {"rebalance", "rebalance --by bytes|ops|slots|memory", 0, false, false},
    [CHANGE_COPIES] = {"copies", "copies N", 0, false, false},
    [CHANGE_MOVE] = {"move", "move key|group|slot VALUE PRIMARY [REPLICA...]", COPIES_MAX, false,
                     false},
    [CHANGE_UNPIN] = {"unpin", "unpin key|group|slot VALUE, unpin all", 0, false, false},
};

static const char *const slot_namings[] = {
    [SLOT_BY_KEY] = "key",
    [SLOT_BY_GROUP] = "group",
    [SLOT_BY_NUMBER] = "slot",
    [SLOTS_ALL] = "all",
};

static const char *const balances[] = {
    [BALANCE_SLOTS] = "slots",
    [BALANCE_BYTES] = "bytes",
    [BALANCE_OPS] = "ops",
    [BALANCE_MEMORY] = "memory",
};

const char *ring_change_name(enum change_kind kind)
{
    return changes[kind].name;
}

const char *ring_slot_naming_name(enum slot_naming naming)
{
    return slot_namings[naming];
}

const char *ring_balance_name(enum balance by)
{
    return balances[by];
}

const char *ring_options_seeds_origin(const struct ring_options *options)
{
    return options->seeds_from_environment ? "TORC_SERVER" : "-s";
}

bool ring_options_may_change(const struct ring_options *options)
{
    switch (options->verb) {
    case RING_CHANGE:
    case RING_CANCEL:
    case RING_GROUP_CHANGE:
    case RING_TENANT_CHANGE:
    case RING_DELETE:
    case RING_IMPORT: return !options->dry_run;
    default: return false;
    }
}

/* As torc-node reads --weight: up to three digits behind the point, so that what is asked for is
 * exactly what was written. */
static bool parse_weight(const char *text, uint32_t *out)
{
    uint32_t value = 0;
    uint32_t worth = WEIGHT_UNIT;
    const char *c = text;
    for (; *c >= '0' && *c <= '9'; c++) {
        value = value * 10 + (uint32_t)(*c - '0') * WEIGHT_UNIT;
        if (value > WEIGHT_MAX) {
            return false;
        }
    }
    if (c == text) {
        return false;
    }
    if (*c == '.') {
        for (c++; *c >= '0' && *c <= '9' && worth > 1; c++) {
            worth /= 10;
            value += (uint32_t)(*c - '0') * worth;
        }
        if (worth == WEIGHT_UNIT) {
            return false;
        }
    }
    *out = value;
    return *c == '\0' && value <= WEIGHT_MAX;
}

static int parse_by(struct change_request *out, const struct words *words,
                    char error[RING_ERROR_SIZE])
{
    for (size_t i = 0; words->by != NULL && i < sizeof(balances) / sizeof(balances[0]); i++) {
        if (strcmp(words->by, balances[i]) == 0) {
            out->by = (enum balance)i;
            return TORC_OK;
        }
    }
    if (words->by == NULL) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "rebalance: --by is missing; accepted: --by " ACCEPTED_BALANCES);
    } else {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "--by: '%.100s' is not accepted; accepted: " ACCEPTED_BALANCES, words->by);
    }
    return TORC_EINVAL;
}

static int parse_copies(struct change_request *out, const struct words *words,
                        char error[RING_ERROR_SIZE])
{
    const char *word = words->count == 1 ? words->words[0] : "";
    if (word[0] < '1' || word[0] > '0' + COPIES_MAX || word[1] != '\0') {
        (void)snprintf(error, RING_ERROR_SIZE, "copies: one number is needed; accepted: 1 to %d",
                       COPIES_MAX);
        return TORC_EINVAL;
    }
    out->copies = (unsigned)(word[0] - '0');
    return TORC_OK;
}

static bool find_slot_naming(const char *word, enum slot_naming *out)
{
    for (size_t i = 0; i < sizeof(slot_namings) / sizeof(slot_namings[0]); i++) {
        if (strcmp(word, slot_namings[i]) == 0) {
            *out = (enum slot_naming)i;
            return true;
        }
    }
    return false;
}

/* For move and unpin. */
static int parse_pin_change(struct change_request *out, const struct words *words,
                            char error[RING_ERROR_SIZE])
{
    const char *verb = changes[out->kind].name;
    const char *usage = changes[out->kind].usage;
    if (words->count > 0 && (!find_slot_naming(words->words[0], &out->named_by) ||
                             (out->named_by == SLOTS_ALL && out->kind == CHANGE_MOVE))) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: unexpected argument '%.100s'; accepted: %s",
                       verb, words->words[0], usage);
        return TORC_EINVAL;
    }
    const int naming_words = out->named_by == SLOTS_ALL ? 1 : 2;
    const int nodes = words->count - naming_words;
    const int nodes_min = out->kind == CHANGE_MOVE ? 1 : 0;
    if (nodes < nodes_min || nodes > changes[out->kind].nodes_max) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: too %s arguments; accepted: %s", verb,
                       nodes < nodes_min ? "few" : "many", usage);
        return TORC_EINVAL;
    }
    if (out->named_by == SLOTS_ALL) {
        return TORC_OK;
    }
    out->name = words->words[1];
    out->nodes = (const char *const *)words->words + 2;
    out->node_count = (size_t)nodes;
    uint64_t slot = 0;
    if (out->named_by == SLOT_BY_NUMBER &&
        (!aof_parse_number(bytes_of(out->name), &slot) || slot >= SLOT_COUNT)) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: '%.100s' is no slot; accepted: 0 to %d", verb,
                       out->name, SLOT_COUNT - 1);
        return TORC_EINVAL;
    }
    out->slot = (uint16_t)slot;
    return TORC_OK;
}

/* How many of the first words name nodes. A last word such as 0010 could be the beginning of an id
 * or a weight. It is a weight if the change takes one. */
static int count_nodes(enum change_kind kind, const struct words *words)
{
    int count = 0;
    for (; count < words->count && count < changes[kind].nodes_max; count++) {
        const char *word = words->words[count];
        uint32_t weight;
        const bool is_weight =
            changes[kind].weight && count == words->count - 1 && parse_weight(word, &weight);
        /* An address without its port counts too, so that the error asks for the port. */
        const bool is_address =
            strchr(word, ':') != NULL || strchr(word, '.') != strrchr(word, '.');
        const bool is_name = is_address || naming_is_id(bytes_of(word));
        if (count > 0 && (is_weight || !is_name)) {
            break;
        }
    }
    return count;
}

/* The words behind the name of a change. */
static int parse_change_arguments(struct change_request *out, const struct words *words,
                                  char error[RING_ERROR_SIZE])
{
    if (out->kind == CHANGE_COPIES) {
        return parse_copies(out, words, error);
    }
    if (out->kind == CHANGE_MOVE || out->kind == CHANGE_UNPIN) {
        return parse_pin_change(out, words, error);
    }
    const char *usage = changes[out->kind].usage;
    const int nodes = count_nodes(out->kind, words);
    const int most = nodes + changes[out->kind].weight;
    if (words->count > most) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: unexpected argument '%.100s'; accepted: %s",
                       changes[out->kind].name, words->words[most], usage);
        return TORC_EINVAL;
    }
    if (nodes == 0 && changes[out->kind].nodes_max > 0) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: a node is missing; accepted: %s",
                       changes[out->kind].name, usage);
        return TORC_EINVAL;
    }
    if (words->count < nodes + changes[out->kind].weight_required) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: a weight is missing; accepted: %s",
                       changes[out->kind].name, usage);
        return TORC_EINVAL;
    }
    out->nodes = (const char *const *)words->words;
    out->node_count = (size_t)nodes;
    out->has_weight = words->count > nodes;
    if (out->has_weight && !parse_weight(words->words[nodes], &out->weight)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "%s: '%.100s' is no weight; accepted: 0 to %d, up to three digits behind "
                       "the point",
                       changes[out->kind].name, words->words[nodes], WEIGHT_MAX / WEIGHT_UNIT);
        return TORC_EINVAL;
    }
    return out->kind == CHANGE_REBALANCE ? parse_by(out, words, error) : TORC_OK;
}

/* The kind of change that a word names; false for others. */
static bool find_change(const char *word, enum change_kind *out)
{
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        if (strcmp(word, changes[i].name) == 0) {
            *out = (enum change_kind)i;
            return true;
        }
    }
    return false;
}

static int parse_plan(struct ring_options *out, struct words words, char error[RING_ERROR_SIZE])
{
    out->verb = RING_PLAN;
    if (words.count == 0) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "plan: a change is missing; accepted: " ACCEPTED_CHANGES);
        return TORC_EINVAL;
    }
    if (!find_change(words.words[0], &out->change.kind)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "plan: unknown change '%.100s'; accepted: " ACCEPTED_CHANGES,
                       words.words[0]);
        return TORC_EINVAL;
    }
    words.count--;
    words.words++;
    return parse_change_arguments(&out->change, &words, error);
}

/* Verbs without arguments. */
static const struct {
    const char *name;
    enum ring_verb verb;
} bare_verbs[] = {
    {"status", RING_STATUS}, {"cancel", RING_CANCEL}, {"watch", RING_WATCH},
    {"check", RING_CHECK},   {"curve", RING_CURVE},   {"links", RING_LINKS},
    {"events", RING_EVENTS},
};

static int parse_bare(struct ring_options *out, enum ring_verb verb, const struct words *words,
                      char error[RING_ERROR_SIZE])
{
    out->verb = verb;
    if (words->count > 1) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: unexpected argument '%.100s'", words->words[0],
                       url_without_login(words->words[1]));
        return TORC_EINVAL;
    }
    return TORC_OK;
}

static int parse_source(struct ring_options *out, enum ring_verb verb, const struct words *words,
                        char error[RING_ERROR_SIZE])
{
    const char *usage = verb == RING_IMPORT ? "import FILE|FOLDER|redis[s]://HOST:PORT"
                                            : "compare redis[s]://HOST:PORT";
    out->verb = verb;
    out->import.source = words->count == 2 ? words->words[1] : NULL;
    out->import.is_url = words->count == 2 && strstr(out->import.source, "://") != NULL;
    if (words->count != 2 || (verb == RING_COMPARE && !out->import.is_url)) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: one source is needed; accepted: %s",
                       words->words[0], usage);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

/* For export and report. */
static int parse_output(struct ring_options *out, enum ring_verb verb, const struct words *words,
                        char error[RING_ERROR_SIZE])
{
    const char *reader = words->reader != NULL ? words->reader : "redis";
    out->verb = verb;
    if (words->count != 2 || words->words[1][0] == '\0' || strstr(words->words[1], "://") != NULL ||
        (verb == RING_REPORT && strcmp(words->words[1], "-") == 0)) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: one file is needed; accepted: %s",
                       words->words[0], verb == RING_EXPORT ? "export FILE|-" : "report FILE");
        return TORC_EINVAL;
    }
    out->export = (struct export_request){
        .path = words->words[1], .reader = reader, .replace = out->import.replace};
    out->import.replace = false;
    if (strcmp(reader, "redis") != 0 && strcmp(reader, "valkey") != 0 &&
        strcmp(reader, "redis-7.0") != 0) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "--for: '%.100s' is not accepted; accepted: " ACCEPTED_READERS, reader);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

static int parse_prefixes(struct ring_options *out, const struct words *words,
                          char error[RING_ERROR_SIZE])
{
    out->verb = RING_PREFIXES;
    out->prefix = words->count > 1 ? words->words[1] : "";
    if (words->count > 2) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "prefixes: too many arguments; accepted: prefixes [PREFIX]");
        return TORC_EINVAL;
    }
    return TORC_OK;
}

static int parse_delete(struct ring_options *out, const struct words *words,
                        char error[RING_ERROR_SIZE])
{
    out->verb = RING_DELETE;
    out->pattern = words->count == 2 ? words->words[1] : "";
    if (out->pattern[0] == '\0' || out->json) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s",
                       out->json ? "--json: not with delete"
                                 : "delete: one pattern is needed, in quotes so that the shell "
                                   "leaves it alone; accepted: delete 'PATTERN' [--db N]");
        return TORC_EINVAL;
    }
    return TORC_OK;
}

/* `words` are those behind "group". */
static int parse_group(struct ring_options *out, const struct words *words,
                       char error[RING_ERROR_SIZE])
{
    const char *action = words->count > 0 ? words->words[0] : "";
    const bool adds = strcmp(action, "add") == 0;
    const bool removes = strcmp(action, "remove") == 0;
    const bool lists = strcmp(action, "list") == 0;
    const int needed = adds ? 3 - out->group.rest : removes ? 2 : 1;
    if (words->count > 0 && !adds && !removes && !lists) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "group: unknown action '%.100s'; accepted: " ACCEPTED_GROUP, action);
        return TORC_EINVAL;
    }
    if (words->count < needed || (words->count > needed && !adds)) {
        (void)snprintf(error, RING_ERROR_SIZE, "group: too %s arguments; accepted: " ACCEPTED_GROUP,
                       words->count < needed ? "few" : "many");
        return TORC_EINVAL;
    }
    if (out->group.rest && !adds) {
        (void)snprintf(error, RING_ERROR_SIZE, "--rest: only with group add");
        return TORC_EINVAL;
    }
    if (words->count - 2 > GROUP_PREFIXES_MAX) {
        (void)snprintf(error, RING_ERROR_SIZE, "group: too many prefixes; accepted: up to %d",
                       GROUP_PREFIXES_MAX);
        return TORC_EINVAL;
    }
    out->verb = lists ? RING_GROUP_LIST : RING_GROUP_CHANGE;
    if (!lists) {
        out->group.name = words->words[1];
        out->group.prefixes = words->words + 2;
        out->group.prefix_count = (size_t)words->count - 2;
    }
    return TORC_OK;
}

struct typed_prefixes ring_options_tenant_words(const struct ring_options *options)
{
    return (struct typed_prefixes){.words = options->tenant.words,
                                   .count = options->tenant.word_count,
                                   .of_tenant = true,
                                   .escaped = options->escaped};
}

static int parse_tenant(struct ring_options *out, const struct words *words,
                        char error[RING_ERROR_SIZE])
{
    const char *action = words->count > 0 ? words->words[0] : "";
    const bool sets = strcmp(action, "set") == 0 && words->count == 2;
    const bool lists = strcmp(action, "list") == 0 && words->count == 1;
    struct tenant_request *request = &out->tenant;
    const struct typed_prefixes typed = ring_options_tenant_words(out);
    struct read_prefixes read;
    typed_prefixes_read(&read, &typed);
    struct tenant tenant;
    char why[TENANTS_WHY_SIZE] = "accepted: " ACCEPTED_TENANT;
    out->verb = lists ? RING_TENANT_LIST : RING_TENANT_CHANGE;
    request->name = words->count == 2 ? words->words[1] : NULL;
    if (sets ? tenant_read(&tenant, bytes_of(words->words[1]), read.words, typed.count, why)
             : request->word_count == 0 &&
                   (lists || (strcmp(action, "remove") == 0 && words->count == 2))) {
        return TORC_OK;
    }
    (void)snprintf(error, RING_ERROR_SIZE, "tenant: %s", why);
    return TORC_EINVAL;
}

/* Whether an option concerns the whole folder, so that init needs no host. */
static bool concerns_whole_folder(const struct init_request *init)
{
    return init->renews || init->hides_cluster || init->shared_names.count > 0 ||
           init->clients.count > 0;
}

/* `words` are those behind "init". */
static int parse_init(struct ring_options *out, const struct words *words,
                      char error[RING_ERROR_SIZE])
{
    out->verb = RING_INIT;
    if (words->count < (concerns_whole_folder(&out->init) ? 1 : 2)) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "init: a %s is missing; accepted: init DIR HOST[:PORT]..., "
                       "init DIR --shared-name NAME, init DIR --client NAME, init DIR --renew",
                       words->count == 0 ? "folder" : "host");
        return TORC_EINVAL;
    }
    out->init.folder = words->words[0];
    out->init.hosts = words->words + 1;
    out->init.host_count = (size_t)words->count - 1;
    return TORC_OK;
}

static int parse_verb(struct ring_options *out, struct words words, char error[RING_ERROR_SIZE])
{
    if (words.count == 0) {
        (void)snprintf(error, RING_ERROR_SIZE, "a verb is missing; accepted: " ACCEPTED_VERBS);
        return TORC_EINVAL;
    }
    const char *verb = words.words[0];
    const struct words rest = {words.count - 1, words.words + 1, words.by, words.reader};
    for (size_t i = 0; i < sizeof(bare_verbs) / sizeof(bare_verbs[0]); i++) {
        if (strcmp(verb, bare_verbs[i].name) == 0) {
            return parse_bare(out, bare_verbs[i].verb, &words, error);
        }
    }
    if (strcmp(verb, "init") == 0) {
        return parse_init(out, &rest, error);
    }
    if (strcmp(verb, "prefixes") == 0) {
        return parse_prefixes(out, &words, error);
    }
    if (strcmp(verb, "delete") == 0) {
        return parse_delete(out, &words, error);
    }
    if (strcmp(verb, "group") == 0) {
        return parse_group(out, &rest, error);
    }
    if (strcmp(verb, "tenant") == 0) {
        return parse_tenant(out, &rest, error);
    }
    if (strcmp(verb, "import") == 0) {
        return parse_source(out, RING_IMPORT, &words, error);
    }
    if (strcmp(verb, "compare") == 0) {
        return parse_source(out, RING_COMPARE, &words, error);
    }
    if (strcmp(verb, "export") == 0) {
        return parse_output(out, RING_EXPORT, &words, error);
    }
    if (strcmp(verb, "report") == 0) {
        return parse_output(out, RING_REPORT, &words, error);
    }
    if (strcmp(verb, "plan") == 0) {
        return parse_plan(out, rest, error);
    }
    if (find_change(verb, &out->change.kind)) {
        out->verb = RING_CHANGE;
        return parse_change_arguments(&out->change, &rest, error);
    }
    if (strcmp(verb, "slots") == 0) {
        out->verb = RING_SLOTS;
        out->keys = rest.words;
        out->key_count = rest.count;
        if (rest.count == 0) {
            (void)snprintf(error, RING_ERROR_SIZE,
                           "slots: a key is missing; accepted: slots KEY...");
            return TORC_EINVAL;
        }
        return TORC_OK;
    }
    (void)snprintf(error, RING_ERROR_SIZE, "unknown verb '%.100s'; accepted: " ACCEPTED_VERBS,
                   url_without_login(verb));
    return TORC_EINVAL;
}

/* NULL, or what is wrong. */
static const char *check_import(const struct ring_options *options)
{
    const struct import_request *import = &options->import;
    const struct torc_security *security = &import->security;
    if ((import->replace || import->flush) && options->verb != RING_IMPORT) {
        return "--replace, --flush: only with import; --replace also with export and report";
    }
    if (options->dry_run && options->verb != RING_IMPORT && options->verb != RING_DELETE &&
        options->verb != RING_TENANT_CHANGE) {
        return "--dry-run: only with import, delete, tenant set and tenant remove; for a change of "
               "the ring, use plan";
    }
    if (import->allows_eviction && (options->verb != RING_IMPORT || import->switches)) {
        return "--allow-eviction: only with import, and not with --switch, which needs every key";
    }
    if (import->follow && (options->verb != RING_IMPORT || !import->is_url || options->dry_run)) {
        return "--follow, --switch: only with import redis://..., and not with --dry-run";
    }
    if (!import->is_url && (security->password_file != NULL || security->ca_file != NULL ||
                            security->cert_file != NULL || security->key_file != NULL ||
                            import->master_name != NULL)) {
        return "--source-*: only with import redis://... and compare";
    }
    return options->json && import->source != NULL ? "--json: not with import and compare" : NULL;
}

/* NULL, or what is wrong. */
static const char *check_init(const struct ring_options *options)
{
    const struct init_request *init = &options->init;
    const struct login_options *login = &options->login;
    if (options->verb != RING_INIT) {
        return concerns_whole_folder(init) || init->memory_bytes != 0
                   ? "--memory, --hide-cluster, --shared-name, --client, --renew: only with init"
                   : NULL;
    }
    if (init->renews && init->memory_bytes != 0) {
        return "--memory: not with --renew, which rewrites only certificates";
    }
    if (init->host_count == 0 && init->memory_bytes != 0) {
        return "--memory: only with a new HOST";
    }
    if (options->seeds != NULL || login->user != NULL || login->password != NULL ||
        login->security.password_file != NULL || credentials_want_tls(&login->security, URL_NONE)) {
        return "-s, --user, --password*, --tls*: not with init, which contacts no machine and "
               "makes its own passwords and certificates";
    }
    return options->json ? "--json: not with init" : NULL;
}

/* NULL, or what is wrong. */
static const char *check_rebalance(const struct ring_options *options, const struct words *words)
{
    const struct change_request *change = &options->change;
    const bool planning = options->verb == RING_CHANGE || options->verb == RING_PLAN;
    const bool rebalances = planning && change->kind == CHANGE_REBALANCE;
    if (words->by != NULL && !rebalances) {
        return "--by: only with rebalance";
    }
    const bool may_pin = rebalances && (change->by == BALANCE_BYTES || change->by == BALANCE_OPS);
    return change->with_pins && !may_pin ? "--pin: only with rebalance --by bytes or --by ops"
                                         : NULL;
}

/* Options that would do nothing here are mistakes. */
static int check(const struct ring_options *options, const struct words *words,
                 char error[RING_ERROR_SIZE])
{
    const bool changing = options->verb == RING_CHANGE || options->verb == RING_CANCEL;
    const bool idle_yes = options->yes && options->verb != RING_IMPORT &&
                          options->verb != RING_GROUP_CHANGE && options->verb != RING_DELETE &&
                          options->verb != RING_TENANT_CHANGE;
    if ((idle_yes || options->watch) && !changing) {
        (void)snprintf(
            error, RING_ERROR_SIZE, "%s: only with " ACCEPTED_CHANGES ", cancel%s",
            idle_yes ? "--yes" : "--watch",
            idle_yes ? ", group add, group remove, tenant set, tenant remove, delete, import" : "");
        return TORC_EINVAL;
    }
    const struct group_request *group = &options->group;
    const bool adds =
        options->verb == RING_GROUP_CHANGE && (group->prefix_count > 0 || group->rest);
    if ((group->keep || group->rest) && !adds) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: only with group add",
                       group->keep ? "--keep" : "--rest");
        return TORC_EINVAL;
    }
    const bool sets = options->verb == RING_TENANT_CHANGE && options->tenant.word_count > 0;
    if (options->escaped && !adds && !sets) {
        (void)snprintf(error, RING_ERROR_SIZE, "--escaped: only with group add and tenant set");
        return TORC_EINVAL;
    }
    if (check_init(options) != NULL) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s", check_init(options));
        return TORC_EINVAL;
    }
    if (check_import(options) != NULL) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s", check_import(options));
        return TORC_EINVAL;
    }
    if (options->json && options->export.path != NULL) {
        (void)snprintf(error, RING_ERROR_SIZE, "--json: not with %s", words->words[0]);
        return TORC_EINVAL;
    }
    if (words->reader != NULL && options->verb != RING_EXPORT) {
        (void)snprintf(error, RING_ERROR_SIZE, "--for: only with export");
        return TORC_EINVAL;
    }
    for (size_t i = 0; options->verb != RING_TENANT_CHANGE && i < options->tenant.word_count;
         i += 2) {
        const char *name = options->tenant.words[i].data;
        const bool is_database = strcmp(name, "--db") == 0;
        if (!is_database || options->verb != RING_DELETE) {
            (void)snprintf(error, RING_ERROR_SIZE, "%s: only with %stenant set", name,
                           is_database ? "delete and " : "");
            return TORC_EINVAL;
        }
    }
    if (check_rebalance(options, words) != NULL) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s", check_rebalance(options, words));
        return TORC_EINVAL;
    }
    return TORC_OK;
}

/* False if the code is not one of these options. */
static bool set_import_option(struct import_request *out, int code, const char *value)
{
    switch (code) {
    case 'R': out->replace = true; return true;
    case 'E': out->flush = true; return true;
    case 'V': out->allows_eviction = true; return true;
    case 'F': out->follow = true; return true;
    case 'S': out->follow = out->switches = true; return true;
    case 'M': out->master_name = value; return true;
    case 'P': out->security.password_file = value; return true;
    case 'A': out->security.ca_file = value; return true;
    case 'C': out->security.cert_file = value; return true;
    case 'K': out->security.key_file = value; return true;
    default: return false;
    }
}

static int parse_database(struct ring_options *out, const char *word, char error[RING_ERROR_SIZE])
{
    uint64_t number;
    if (!aof_parse_number(bytes_of(word), &number) || number >= DATABASES_MAX) {
        (void)snprintf(error, RING_ERROR_SIZE, "--db: '%.100s' is no database; accepted: 0 to %d",
                       word, DATABASES_MAX - 1);
        return TORC_EINVAL;
    }
    if (out->database >= 0 && out->database != (int)number) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "--db: given twice; accepted: one database for each command");
        return TORC_EINVAL;
    }
    out->database = (int)number;
    return TORC_OK;
}

static int parse_memory(struct init_request *out, const char *word, char error[RING_ERROR_SIZE])
{
    if (!text_parse_size(bytes_of(word), &out->memory_bytes) ||
        out->memory_bytes < MEMORY_BYTES_MIN) {
        (void)snprintf(
            error, RING_ERROR_SIZE,
            "--memory: '%.100s' is no size for a node; accepted: sizes such as 512mb or 4gb", word);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

static int add_name(struct init_names *out, const char *option, const char *word,
                    char error[RING_ERROR_SIZE])
{
    if (out->count == INIT_NAMES_MAX) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: at most %d times; run init again for more",
                       option, INIT_NAMES_MAX);
        return TORC_EINVAL;
    }
    out->names[out->count++] = word;
    return TORC_OK;
}

static int parse_init_option(struct init_request *out, int code, const char *word,
                             char error[RING_ERROR_SIZE])
{
    switch (code) {
    case 'N': return add_name(&out->shared_names, "--shared-name", word, error);
    case 'c': return add_name(&out->clients, "--client", word, error);
    default: return parse_memory(out, word, error);
    }
}

/* A URL may end with /0, as those of applications do. Then no key of another database may be
 * destroyed, and a verb that covers other databases says so. */
static int follow_url_database(struct ring_options *out, char error[RING_ERROR_SIZE])
{
    struct import_request *import = &out->import;
    const int of_seeds = url_database(out->seeds);
    const int of_source = import->is_url ? url_database(import->source) : URL_NO_DATABASE;
    if (of_seeds > 0 || of_source > 0) {
        (void)snprintf(error, RING_ERROR_SIZE, "%s: " URL_ONLY_DATABASE_0,
                       of_seeds > 0 ? ring_options_seeds_origin(out) : "the source");
        return TORC_EINVAL;
    }
    if (of_seeds == URL_NO_DATABASE && of_source == URL_NO_DATABASE) {
        return TORC_OK;
    }
    if (out->verb == RING_DELETE && out->database > 0) {
        (void)snprintf(error, RING_ERROR_SIZE, "--db %d: the URL names database 0; leave one out",
                       out->database);
        return TORC_EINVAL;
    }
    import->names_database_0 = true;
    const bool tenant_spans_all = out->tenant.word_count > 0 && out->database < 0;
    if (out->verb == RING_DELETE) {
        out->database = 0;
    } else if (import->source != NULL || out->verb == RING_EXPORT ||
               out->verb == RING_GROUP_CHANGE || tenant_spans_all) {
        out->warning = "this covers all databases, though a URL names database 0";
    }
    return TORC_OK;
}

/* Takes from the environment what the command line has not said about the server. */
static int choose_server(struct ring_options *out, char error[RING_ERROR_SIZE])
{
    if (out->seeds == NULL) {
        out->seeds = login_options_default_server();
        out->seeds_from_environment = true;
    }
    if (out->seeds == NULL) {
        (void)snprintf(error, RING_ERROR_SIZE,
                       "-s is missing, and TORC_SERVER is not set; accepted: "
                       "-s HOST:PORT[,HOST:PORT...]");
        return TORC_EINVAL;
    }
    login_options_read_environment(&out->login, out->seeds);
    return follow_url_database(out, error);
}

/* False if the code is not one of these options, or there are too many. */
static bool add_tenant_option(struct tenant_request *out, int code, const char *value)
{
    const char *name = code == 'd'   ? "--db"
                       : code == 'p' ? "--prefix"
                       : code == 'e' ? "--evict"
                       : code == 'l' ? "--limit"
                                     : NULL;
    if (name == NULL || out->word_count == TENANT_WORDS_MAX) {
        return false;
    }
    out->words[out->word_count++] = bytes_of(name);
    out->words[out->word_count++] = bytes_of(value);
    return true;
}

static const char short_options[] = ":s:h";
static const struct option long_options[] = {
    {"server", required_argument, NULL, 's'},
    {"by", required_argument, NULL, 'b'},
    {"pin", no_argument, NULL, 'i'},
    {"for", required_argument, NULL, 'f'},
    {"db", required_argument, NULL, 'd'},
    {"json", no_argument, NULL, 'j'},
    {"yes", no_argument, NULL, 'y'},
    {"watch", no_argument, NULL, 'w'},
    {"keep", no_argument, NULL, 'k'},
    {"rest", no_argument, NULL, 'r'},
    {"prefix", required_argument, NULL, 'p'},
    {"escaped", no_argument, NULL, 'x'},
    {"evict", required_argument, NULL, 'e'},
    {"limit", required_argument, NULL, 'l'},
    {"memory", required_argument, NULL, 'm'},
    {"shared-name", required_argument, NULL, 'N'},
    {"client", required_argument, NULL, 'c'},
    {"renew", no_argument, NULL, 'n'},
    {"hide-cluster", no_argument, NULL, 'H'},
    {"help", no_argument, NULL, 'h'},
    {"h", no_argument, NULL, 'h'}, /* getopt would find this short form of --help ambiguous */
    {"version", no_argument, NULL, 'v'},
    {"replace", no_argument, NULL, 'R'},
    {"flush", no_argument, NULL, 'E'},
    {"allow-eviction", no_argument, NULL, 'V'},
    {"dry-run", no_argument, NULL, 'D'},
    {"follow", no_argument, NULL, 'F'},
    {"switch", no_argument, NULL, 'S'},
    {"source-master", required_argument, NULL, 'M'},
    {"source-password-file", required_argument, NULL, 'P'},
    {"source-ca", required_argument, NULL, 'A'},
    {"source-cert", required_argument, NULL, 'C'},
    {"source-key", required_argument, NULL, 'K'},
    LOGIN_OPTION_ROWS,
    {NULL, 0, NULL, 0},
};

/* Skips the remaining options, right or wrong, to find the verb whose help is wanted. */
static void parse_help(struct ring_options *out, int argc, char **argv)
{
    while (getopt_long(argc, argv, short_options, long_options, NULL) != -1) {
    }
    out->help = true;
    out->help_verb = optind < argc ? argv[optind] : NULL;
}

int ring_options_parse(struct ring_options *out, int argc, char **argv, char error[RING_ERROR_SIZE])
{
    struct words words = {.count = 0};
    const char *accepted = NULL; /* the last good word: getopt stays behind it within "-xy" */
    *out = (struct ring_options){.verb = RING_STATUS, .database = -1, .login = LOGIN_DEFAULTS};
    opterr = 0;
    optind = 0;
    for (int code; (code = getopt_long(argc, argv, short_options, long_options, NULL)) != -1;) {
        const char *word = argv[optind - 1];
        accepted = code != '?' ? word : accepted;
        char name[OPTION_NAME_SIZE];
        if (login_options_set(&out->login, code, optarg) ||
            set_import_option(&out->import, code, optarg) ||
            (add_tenant_option(&out->tenant, code, optarg) && code != 'd')) {
            continue;
        }
        switch (code) {
        case 's': out->seeds = optarg; break;
        case 'b': words.by = optarg; break;
        case 'f': words.reader = optarg; break;
        case 'd':
            if (parse_database(out, optarg, error) != TORC_OK) {
                return TORC_EINVAL;
            }
            break;
        case 'm':
        case 'N':
        case 'c':
            if (parse_init_option(&out->init, code, optarg, error) != TORC_OK) {
                return TORC_EINVAL;
            }
            break;
        case 'n': out->init.renews = true; break;
        case 'H': out->init.hides_cluster = true; break;
        case 'i': out->change.with_pins = true; break;
        case 'j': out->json = true; break;
        case 'y': out->yes = true; break;
        case 'D': out->dry_run = true; break;
        case 'w': out->watch = true; break;
        case 'k': out->group.keep = true; break;
        case 'r': out->group.rest = true; break;
        case 'x': out->escaped = true; break;
        case 'h': parse_help(out, argc, argv); return TORC_OK;
        case 'v': out->version = true; return TORC_OK;
        case ':':
            (void)snprintf(error, RING_ERROR_SIZE, "%.100s: a value is missing; accepted: %s", word,
                           optopt == 'b'   ? ACCEPTED_BALANCES
                           : optopt == 'f' ? ACCEPTED_READERS
                           : optopt == 's' ? "HOST:PORT"
                                           : "see --help");
            return TORC_EINVAL;
        default:
            if (optopt != 0 && strchr(word, '=') != NULL && word != accepted) {
                (void)snprintf(error, RING_ERROR_SIZE, "%.100s: takes no value", word);
            } else {
                (void)snprintf(error, RING_ERROR_SIZE,
                               "unknown option '%.100s'; accepted: " ACCEPTED_OPTIONS,
                               refused_option_name(argv, name));
            }
            return TORC_EINVAL;
        }
    }
    words.count = argc - optind;
    words.words = argv + optind;
    int result = parse_verb(out, words, error);
    result = result == TORC_OK ? check(out, &words, error) : result;
    return result == TORC_OK && out->verb != RING_INIT ? choose_server(out, error) : result;
}
