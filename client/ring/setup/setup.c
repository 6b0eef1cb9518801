#include "client/ring/setup/setup.h"

#include "base/error.h"
#include "base/min_max.h"
#include "base/text.h"
#include "client/ring/setup/setup_clients.h"
#include "client/ring/setup/setup_names.h"
#include "client/secure/credentials.h"

#include <assert.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#define TOKEN_BYTES 32 /* of the secret, and of each password */
#define TOKEN_TEXT_SIZE (2 * TOKEN_BYTES + 1)
#define FILE_SIZE_MAX (1 << 20)

const struct setup_user setup_users[SETUP_USER_COUNT] = {
    [USER_DEFAULT] = {"default", "default.password", "~* &* +@all"},
    /* Many client libraries send INFO or ROLE when they connect, and fail without a reply.
     * An RQ worker looks for itself in CLIENT LIST. */
    [USER_APP] = {"app", "app.password",
                  "~* &* +@all -@admin -@dangerous +info +role +client|list"},
    [USER_MONITOR] = {"monitor", "monitor.password", "%R~* +info +command +torc.view"},
    [USER_BACKUP] = {"backup", "backup.password", "+sync +replconf +command +torc.view"},
};

/* The files of the cluster's folder, apart from the passwords. */
static const char *const cluster_files[] = {"env", "ca.crt", "ca.key", "secret", NULL};

int setup_fail(struct setup *setup, int error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(setup->failure, sizeof(setup->failure), format, arguments);
    va_end(arguments);
    return error;
}

int setup_fail_openssl(struct setup *setup)
{
    return setup_fail(setup, TORC_EIO, "OpenSSL has failed: %s",
                      ERR_error_string(ERR_get_error(), NULL));
}

int setup_refuse_file(struct setup *setup, const char *path, const char *why)
{
    return setup_fail(setup, TORC_EINVAL, "cannot use '%s': %s", path, why);
}

int setup_refuse_word(struct setup *setup, const char *before, const char *word, const char *why)
{
    char shown[ENDPOINT_TEXT_SIZE];
    (void)snprintf(shown, sizeof(shown), "%s", url_without_login(word));
    for (char *c = shown; *c != '\0'; c++) {
        *c = iscntrl((unsigned char)*c) ? '?' : *c;
    }
    return setup_fail(setup, TORC_EINVAL, "%s'%s': %s", before, shown, why);
}

size_t setup_count_machines(const struct setup *setup, enum setup_work work)
{
    size_t count = 0;
    for (size_t i = 0; i < setup->machine_count; i++) {
        count += setup->machines[i].work == work;
    }
    return count;
}

struct setup_path setup_path(const struct setup *setup, const struct machine *machine,
                             const char *name)
{
    struct setup_path path;
    assert(strlen(name) <= NAME_MAX);
    if (machine == NULL) {
        (void)snprintf(path.text, sizeof(path.text), "%s/%s", setup->folder, name);
    } else {
        (void)snprintf(path.text, sizeof(path.text), "%s/%s/%s", setup->folder,
                       machine->address.host, name);
    }
    return path;
}

struct setup_path setup_client_path(const struct setup *setup, const char *name, const char *ending)
{
    struct setup_path path;
    assert(strlen(name) <= NAME_MAX);
    (void)snprintf(path.text, sizeof(path.text), "%s/" SETUP_CLIENTS "/%s%s", setup->folder, name,
                   ending);
    return path;
}

bool setup_is_missing(const char *path)
{
    return access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

/* ---- the folder ---- */

static int set_folder(struct setup *setup, const char *folder)
{
    size_t size = strlen(folder);
    while (size > 1 && folder[size - 1] == '/') {
        size--;
    }
    if (size == 0 || size > SETUP_FOLDER_SIZE_MAX) {
        return setup_fail(setup, TORC_EINVAL, "the folder's path needs 1 to %d bytes",
                          SETUP_FOLDER_SIZE_MAX);
    }
    /* The printed commands name the folder, and tar or the terminal would misread these. */
    for (size_t i = 0; i < size; i++) {
        if (iscntrl((unsigned char)folder[i]) || folder[i] == '\\' || folder[0] == '-') {
            return setup_fail(setup, TORC_EINVAL,
                              "the folder's path must have no control character, no backslash, and "
                              "no '-' at its start");
        }
    }
    struct machine machine;
    if (machine_parse(&machine, folder) == NULL &&
        (machine.kind != HOST_NAME || machine.has_port)) {
        return setup_fail(setup, TORC_EINVAL,
                          "'%s' is an address, but the folder comes first: init DIR HOST[:PORT]...",
                          folder);
    }
    memcpy(setup->folder, folder, size);
    return TORC_OK;
}

static int append_machine(struct setup *setup, const struct machine *machine)
{
    if (setup->machine_count == NODES_MAX) {
        return setup_fail(setup, TORC_EINVAL, "a cluster has at most %d machines", NODES_MAX);
    }
    setup->machines[setup->machine_count++] = *machine;
    return TORC_OK;
}

/* A folder such as 10.0.0.1.bak announces the host of another folder. That it announces a host
 * other than its own name is not enough: an operator may have edited a real machine's line. */
static bool is_copy(const struct setup *setup, const char *name, struct bytes config)
{
    struct machine announced;
    return machine_read_announced(&announced, config) &&
           strcmp(announced.address.host, name) != 0 &&
           !setup_is_missing(setup_path(setup, &announced, "torc.conf").text);
}

static int read_config(struct setup *setup, struct machine *machine, const char *path,
                       struct bytes config)
{
    if (is_copy(setup, machine->address.host, config)) {
        buf_append_format(&setup->copies, "%s\n", machine->address.host);
        return setup->copies.failed
                   ? setup_fail(setup, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM))
                   : TORC_OK;
    }
    const char *wrong = machine_read_config(machine, config);
    return wrong == NULL ? append_machine(setup, machine) : setup_refuse_file(setup, path, wrong);
}

/* Skips an entry that is no machine's folder: operators keep other things here too. */
static int read_entry(struct setup *setup, const char *name)
{
    struct machine machine;
    if (machine_parse(&machine, name) != NULL || strcmp(machine.address.host, name) != 0) {
        return TORC_OK;
    }
    const struct setup_path path = setup_path(setup, &machine, "torc.conf");
    if (setup_is_missing(path.text)) {
        return TORC_OK;
    }
    struct buf text = {0};
    const char *wrong = text_read_file(path.text, FILE_SIZE_MAX, &text);
    const int result = wrong == NULL ? read_config(setup, &machine, path.text, buf_bytes(&text))
                                     : setup_refuse_file(setup, path.text, wrong);
    buf_deinit(&text);
    return result;
}

static int read_machines(struct setup *setup, struct dirent **entries, int count)
{
    for (const char *const *name = cluster_files; *name != NULL; name++) {
        if (setup_is_missing(setup_path(setup, NULL, *name).text)) {
            return setup_fail(setup, TORC_EINVAL,
                              "'%s' is neither empty nor a cluster's folder: it has no file '%s'",
                              setup->folder, *name);
        }
    }
    int result = TORC_OK;
    for (int i = 0; i < count && result == TORC_OK; i++) {
        result = read_entry(setup, entries[i]->d_name);
    }
    if (result == TORC_OK && setup->machine_count == 0) {
        return setup_fail(setup, TORC_EINVAL,
                          "'%s' has no machine's folder any more, so its cluster is unknown",
                          setup->folder);
    }
    return result;
}

static int is_content(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* Finds no machine if the folder is missing or empty. */
static int read_folder(struct setup *setup)
{
    struct dirent **entries = NULL;
    const int count = scandir(setup->folder, &entries, is_content, versionsort);
    if (count < 0 && errno != ENOENT) {
        return setup_refuse_file(setup, setup->folder, strerror(errno));
    }
    const int result = count > 0 ? read_machines(setup, entries, count) : TORC_OK;
    for (int i = 0; i < count; i++) {
        free(entries[i]);
    }
    free(entries);
    return result;
}

/* ---- the hosts of the request ---- */

static struct machine *find_machine(struct machine *machines, size_t count, const char *host)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(machines[i].address.host, host) == 0) {
            return &machines[i];
        }
    }
    return NULL;
}

static bool is_name_taken(const struct setup *setup, const char *host)
{
    bool is_taken =
        strcmp(host, SETUP_CLIENTS) == 0 || !setup_is_missing(setup_path(setup, NULL, host).text);
    for (const char *const *name = cluster_files; *name != NULL; name++) {
        is_taken = is_taken || strcmp(host, *name) == 0;
    }
    for (size_t i = 0; i < SETUP_USER_COUNT; i++) {
        is_taken = is_taken || strcmp(host, setup_users[i].password_file) == 0;
    }
    return is_taken;
}

/* A new cluster has Sentinel on. A machine that is added follows the others. */
static uint16_t choose_sentinel_port(const struct setup *setup, const struct machine *machine)
{
    bool is_on = setup->task == SETUP_CREATE;
    for (size_t i = 0; i < setup->machine_count; i++) {
        const struct machine *other = &setup->machines[i];
        if (other->sentinel_port != 0 && other->address.port == machine->address.port) {
            return other->sentinel_port;
        }
        is_on = is_on || other->sentinel_port != 0;
    }
    return is_on ? machine_default_sentinel_port(machine) : 0;
}

static int choose_new(struct setup *setup, struct machine machine)
{
    const char *host = machine.address.host;
    const struct machine *first = setup->machine_count > 0 ? &setup->machines[0] : &machine;
    if (setup->task == SETUP_RENEW) {
        return setup_fail(setup, TORC_EINVAL, "--renew: '%s' has no machine %s", setup->folder,
                          host);
    }
    if (is_name_taken(setup, host)) {
        return setup_refuse_file(setup, setup_path(setup, NULL, host).text,
                                 "something other than a machine's folder has this name");
    }
    if (machine.is_loopback != first->is_loopback) {
        return setup_fail(setup, TORC_EINVAL,
                          "%s and %s cannot reach each other: one is a loopback address",
                          first->address.host, host);
    }
    if (machine.memory_bytes == 0) {
        machine.memory_bytes = first->memory_bytes;
    }
    machine.sentinel_port = choose_sentinel_port(setup, &machine);
    machine.work = WORK_CREATE;
    return append_machine(setup, &machine);
}

static int choose(struct setup *setup, const struct machine *given)
{
    struct machine *known =
        find_machine(setup->machines, setup->machine_count, given->address.host);
    if (known == NULL) {
        return choose_new(setup, *given);
    }
    if (given->has_port && given->address.port != known->address.port) {
        return setup_fail(setup, TORC_EINVAL, "%s has a folder already, with the port %u",
                          known->address.host, known->address.port);
    }
    known->work = setup->task == SETUP_RENEW ? WORK_REISSUE : WORK_NONE;
    return TORC_OK;
}

static int choose_hosts(struct setup *setup, const struct init_request *request)
{
    struct machine *given = calloc(request->host_count, sizeof(*given));
    if (given == NULL) {
        return setup_fail(setup, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM));
    }
    int result = TORC_OK;
    for (size_t i = 0; i < request->host_count && result == TORC_OK; i++) {
        const char *wrong = machine_parse(&given[i], request->hosts[i]);
        if (wrong == NULL && find_machine(given, i, given[i].address.host) != NULL) {
            wrong = "this host is given twice, but a machine runs one node";
        }
        given[i].memory_bytes = request->memory_bytes;
        result = wrong == NULL ? choose(setup, &given[i])
                               : setup_refuse_word(setup, "", request->hosts[i], wrong);
    }
    free(given);
    return result;
}

/* Only a new cluster takes --hide-cluster. A machine that is added follows the others, because a
 * client that reaches a single node that shows the cluster finds all nodes. */
static void choose_hiding(struct setup *setup, const struct init_request *request)
{
    bool hides = setup->task == SETUP_CREATE && request->hides_cluster;
    for (size_t i = 0; i < setup->machine_count; i++) {
        hides = hides || setup->machines[i].hides_cluster;
    }
    for (size_t i = 0; i < setup->machine_count; i++) {
        struct machine *machine = &setup->machines[i];
        if (machine->work == WORK_CREATE) {
            machine->hides_cluster = hides;
        }
        if (request->hides_cluster && !machine->hides_cluster) {
            setup->is_hiding_ignored = true;
        }
    }
}

static int choose_task(struct setup *setup, const struct init_request *request)
{
    const size_t known_count = setup->machine_count;
    if (known_count > 0) {
        setup->task = request->renews ? SETUP_RENEW : SETUP_ADD;
    } else if (request->renews) {
        return setup_fail(setup, TORC_EINVAL, "--renew: '%s' is missing or empty", setup->folder);
    } else if (request->host_count == 0) {
        return setup_fail(setup, TORC_EINVAL,
                          "'%s' is missing or empty, and a new cluster needs a HOST",
                          setup->folder);
    }
    int result = TORC_OK;
    if (request->host_count > 0) {
        result = choose_hosts(setup, request);
    } else if (request->renews) {
        for (size_t i = 0; i < known_count; i++) {
            setup->machines[i].work = WORK_REISSUE;
        }
    }
    choose_hiding(setup, request);
    setup->seed_count =
        min_u64(known_count > 0 ? known_count : setup->machine_count, SETUP_SEEDS_MAX);
    return result;
}

/* ---- the authority, the secret and the passwords ---- */

static bool make_token(char out[TOKEN_TEXT_SIZE])
{
    unsigned char bytes[TOKEN_BYTES];
    if (RAND_priv_bytes(bytes, sizeof(bytes)) != 1) {
        return false;
    }
    for (size_t i = 0; i < sizeof(bytes); i++) {
        (void)snprintf(out + 2 * i, sizeof("ff"), "%02x", bytes[i]);
    }
    return true;
}

static int prepare_creation(struct setup *setup)
{
    char secret[TOKEN_TEXT_SIZE];
    bool is_made = certificate_issue_authority(&setup->authority) && make_token(secret);
    for (size_t i = 0; i < SETUP_USER_COUNT; i++) {
        is_made = is_made && make_token(setup->passwords[i]);
    }
    if (!is_made) {
        return setup_fail_openssl(setup);
    }
    buf_append_format(&setup->secret, "%s\n", secret);
    return setup->secret.failed ? setup_fail(setup, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM))
                                : TORC_OK;
}

int setup_load_certificate(struct setup *setup, const struct machine *machine,
                           struct certificate *out)
{
    const bool is_authority = machine == NULL;
    const struct setup_path path = setup_path(setup, machine, is_authority ? "ca.crt" : "node.crt");
    const struct setup_path key = setup_path(setup, machine, is_authority ? "ca.key" : "node.key");
    const char *wrong_path;
    const char *wrong = certificate_load(out, path.text, key.text, &wrong_path);
    if (wrong != NULL) {
        return setup_refuse_file(setup, wrong_path, wrong);
    }
    if (is_authority && !certificate_is_root(out)) {
        return setup_refuse_file(setup, path.text, "it is not a root authority");
    }
    return TORC_OK;
}

int setup_load_public(struct setup *setup, const char *path, struct certificate *out)
{
    const char *wrong_path;
    const char *wrong = certificate_load(out, path, NULL, &wrong_path);
    return wrong == NULL ? TORC_OK : setup_refuse_file(setup, wrong_path, wrong);
}

static int prepare_addition(struct setup *setup)
{
    if (setup_load_certificate(setup, NULL, &setup->authority) != TORC_OK) {
        return TORC_EINVAL;
    }
    if (certificate_expires_within(&setup->authority, CERTIFICATE_DAYS)) {
        return setup_fail(
            setup, TORC_EINVAL,
            "the authority would expire before a new certificate: run init with --renew first");
    }
    if (setup_count_machines(setup, WORK_CREATE) == 0) {
        return TORC_OK;
    }
    const struct setup_path path = setup_path(setup, NULL, "secret");
    const char *wrong = text_read_file(path.text, FILE_SIZE_MAX, &setup->secret);
    if (wrong != NULL || text_trim(buf_bytes(&setup->secret)).size == 0) {
        return setup_refuse_file(setup, path.text, wrong != NULL ? wrong : "it is empty");
    }
    int result = TORC_OK;
    for (size_t i = 0; i < SETUP_USER_COUNT && result == TORC_OK; i++) {
        result =
            credentials_read_password(setup_path(setup, NULL, setup_users[i].password_file).text,
                                      setup->passwords[i], setup->failure);
    }
    return result;
}

static int prepare_renewal(struct setup *setup)
{
    if (setup_load_certificate(setup, NULL, &setup->authority) != TORC_OK) {
        return TORC_EINVAL;
    }
    setup->renews_authority = certificate_expires_within(&setup->authority, CERTIFICATE_DAYS);
    if (setup->renews_authority && !certificate_issue_authority(&setup->authority)) {
        return setup_fail_openssl(setup);
    }
    return TORC_OK;
}

static int prepare(struct setup *setup)
{
    switch (setup->task) {
    case SETUP_CREATE: return prepare_creation(setup);
    case SETUP_ADD: return prepare_addition(setup);
    case SETUP_RENEW: return prepare_renewal(setup);
    }
    return TORC_EINVAL;
}

int setup_init(struct setup *setup, const struct init_request *request)
{
    *setup =
        (struct setup){.task = SETUP_CREATE, .machines = calloc(NODES_MAX, sizeof(struct machine))};
    if (setup->machines == NULL) {
        return setup_fail(setup, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM));
    }
    int result = set_folder(setup, request->folder);
    result = result == TORC_OK ? read_folder(setup) : result;
    result = result == TORC_OK ? choose_task(setup, request) : result;
    result = result == TORC_OK ? setup_choose_shared_names(setup, request) : result;
    result = result == TORC_OK ? prepare(setup) : result;
    return result == TORC_OK ? setup_choose_clients(setup, request) : result;
}

void setup_deinit(struct setup *setup)
{
    free(setup->machines);
    buf_deinit(&setup->copies);
    free(setup->clients);
    certificate_names_deinit(&setup->shared_names);
    certificate_deinit(&setup->authority);
    text_erase(&setup->secret);
    explicit_bzero(setup->passwords, sizeof(setup->passwords));
}
