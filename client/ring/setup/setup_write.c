#include "client/ring/setup/setup_write.h"

#include "base/error.h"
#include "base/text.h"
#include "client/ring/setup/file_batch.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <unistd.h>

#define MB_BYTES (UINT64_C(1) << 20)
#define GB_BYTES (UINT64_C(1) << 30)

/* ---- the contents of the files ---- */

static void write_address(struct buf *out, const char *before, const struct machine *machine)
{
    char address[ENDPOINT_TEXT_SIZE];
    endpoint_format(&machine->address, address);
    buf_append_format(out, "%s%s", before, address);
}

static void write_seeds(struct buf *out, const struct setup *setup)
{
    for (size_t i = 0; i < setup->seed_count; i++) {
        write_address(out, i > 0 ? "," : "", &setup->machines[i]);
    }
}

/* An added machine also names the newest machines, since the first ones may be retired before it
 * is reinstalled. A new cluster names only its seeds, because it waits for every node of `join`. */
static void write_join(struct buf *out, const struct setup *setup, const struct machine *machine)
{
    buf_append_text(out, "join ");
    write_seeds(out, setup);
    for (size_t i = setup->seed_count; i < setup->machine_count; i++) {
        const bool is_among_newest = setup->machine_count - i <= SETUP_SEEDS_MAX;
        if (setup->task == SETUP_ADD && is_among_newest && &setup->machines[i] != machine) {
            write_address(out, ",", &setup->machines[i]);
        }
    }
}

static const char *choose_bind(const struct setup *setup, const struct machine *machine)
{
    if (machine->is_loopback) {
        return machine->address.host;
    }
    for (size_t i = 0; i < setup->machine_count; i++) {
        if (setup->machines[i].kind == HOST_IPV6) {
            return "::"; /* serves IPv4 too */
        }
    }
    return "0.0.0.0";
}

static void write_memory(struct buf *out, uint64_t bytes)
{
    if (bytes == 0) {
        buf_append_text(out, "#memory 4gb\n");
    } else if (bytes % GB_BYTES == 0) {
        buf_append_format(out, "memory %" PRIu64 "gb\n", bytes / GB_BYTES);
    } else if (bytes % MB_BYTES == 0) {
        buf_append_format(out, "memory %" PRIu64 "mb\n", bytes / MB_BYTES);
    } else {
        buf_append_format(out, "memory %" PRIu64 "\n", bytes);
    }
}

static void write_sentinel_port(struct buf *out, const struct machine *machine)
{
    buf_append_text(out,
                    "# Clients that are set up for Redis Sentinel survive the loss of a node.\n");
    if (machine->sentinel_port != 0) {
        buf_append_format(out, "sentinel-port %u\n", machine->sentinel_port);
    } else {
        buf_append_format(out, "#sentinel-port %u\n", machine_default_sentinel_port(machine));
    }
}

static void write_config(struct buf *out, const struct setup *setup, const struct machine *machine)
{
    buf_append_text(out, "# Written by torc-ring init, which never changes this file again.\n"
                         "# `man torc-node` describes all options.\n"
                         "\n"
                         "state-dir /var/lib/torc\n");
    write_memory(out, machine->memory_bytes);
    buf_append_format(out, "\nbind %s\n", choose_bind(setup, machine));
    buf_append_format(out, "announce %s\n", machine->address.host);
    write_join(out, setup, machine);
    /* Only a seed may found the cluster. A machine that is added later is never one. */
    const bool is_seed = machine < setup->machines + setup->seed_count;
    buf_append_format(out, "\nbootstrap %s\n", is_seed ? "yes" : "no");
    buf_append_format(out,
                      "\n"
                      "# Clients are served by TLS only.\n"
                      "port 0\n"
                      "tls-port %u\n"
                      "tls-cert /etc/torc/node.crt\n"
                      "tls-key /etc/torc/node.key\n"
                      "tls-ca /etc/torc/ca.crt\n"
                      "secret-file /etc/torc/secret\n"
                      "aclfile /etc/torc/users.acl\n"
                      "\n",
                      machine->address.port);
    write_sentinel_port(out, machine);
    buf_append_format(
        out,
        "# The client port looks like one server. Cluster clients use the direct port.\n"
        "%scluster-commands no\n",
        machine->hides_cluster ? "" : "#");
    buf_append_text(out, "\n"
                         "# Keep the keys when all nodes stop. All nodes have the same.\n"
                         "#persist everysec\n"
                         "# A rack or a data centre. The copies of a key go to different zones.\n"
                         "#zone rack-1\n"
                         "# Admit only clients with a certificate of `torc-ring init --client`.\n"
                         "#tls-clients required\n");
}

/* The file has only hashes, so a machine learns no password that it does not need. */
static void write_users(struct buf *out, const struct setup *setup)
{
    for (size_t i = 0; i < SETUP_USER_COUNT; i++) {
        const char *password = setup->passwords[i];
        unsigned char hash[SHA256_DIGEST_LENGTH];
        if (SHA256((const unsigned char *)password, strlen(password), hash) == NULL) {
            out->failed = true;
            return;
        }
        buf_append_format(out, "user %s on #", setup_users[i].name);
        for (size_t at = 0; at < sizeof(hash); at++) {
            buf_append_format(out, "%02x", hash[at]);
        }
        buf_append_format(out, " %s\n", setup_users[i].rules);
    }
}

/* The node's certificate also serves as a client's, in case the nodes require one. */
static void write_backup_env(struct buf *out, const struct machine *machine)
{
    char address[ENDPOINT_TEXT_SIZE];
    endpoint_format(&machine->address, address);
    buf_append_format(out,
                      "# The address and the login for torc-backup.service.\n"
                      "OPTIONS=\"-s rediss://%s --tls-ca /etc/torc/ca.crt "
                      "--tls-cert /etc/torc/node.crt --tls-key /etc/torc/node.key "
                      "--user backup --password-file /etc/torc/backup.password\"\n",
                      address);
}

/* A POSIX shell does not tell a sourced file where it lies, so the path is written out. */
static int write_shell_env(struct buf *out, struct setup *setup)
{
    buf_append_text(
        out, "# Points torc-ring at this cluster. Read it into your shell with the command `.`\n"
             "# If you move this folder, change the next line.\n"
             "torc_folder=");
    if (setup->folder[0] != '/') {
        char current[PATH_MAX];
        if (getcwd(current, sizeof(current)) == NULL) {
            return setup_fail(setup, TORC_EIO, "cannot name the current folder: %s",
                              strerror(errno));
        }
        text_append_shell_word(out, current);
        buf_append_text(out, "/");
    }
    text_append_shell_word(out, setup->folder);
    buf_append_text(out, "\nTORC_SERVER='rediss://");
    write_seeds(out, setup);
    buf_append_text(out, "'\n"
                         "TORC_TLS_CA=$torc_folder/ca.crt\n"
                         "TORC_TLS_CERT=$torc_folder/" SETUP_CLIENTS "/" SETUP_OPERATOR ".crt\n"
                         "TORC_TLS_KEY=$torc_folder/" SETUP_CLIENTS "/" SETUP_OPERATOR ".key\n"
                         "TORC_PASSWORD=$(cat \"$torc_folder/default.password\")\n"
                         "export TORC_SERVER TORC_TLS_CA TORC_TLS_CERT TORC_TLS_KEY TORC_PASSWORD\n"
                         "unset torc_folder TORC_USER TORC_TLS_NAME\n");
    return TORC_OK;
}

/* ---- the files of each task ---- */

/* A folder whose files go into a batch. */
struct place {
    struct file_batch *batch;
    struct setup *setup;
    const struct machine *machine; /* NULL = the cluster's folder */
};

static struct buf *add_file(const struct place *place, const char *name)
{
    return file_batch_add(place->batch, setup_path(place->setup, place->machine, name).text);
}

static struct buf *replace_file(const struct place *place, const char *name)
{
    return file_batch_replace(place->batch, setup_path(place->setup, place->machine, name).text);
}

static void add_secret(const struct place *place)
{
    const struct buf *secret = &place->setup->secret;
    buf_append(add_file(place, "secret"), buf_head(secret), buf_size(secret));
}

static void add_password(const struct place *place, size_t user)
{
    buf_append_format(add_file(place, setup_users[user].password_file), "%s\n",
                      place->setup->passwords[user]);
}

static int issue_node(const struct place *place, struct certificate *node)
{
    struct setup *setup = place->setup;
    if (!certificate_issue_node(node, place->machine, &setup->shared_names, &setup->authority)) {
        return setup_fail_openssl(setup);
    }
    return TORC_OK;
}

static int add_new_machine(const struct place *place)
{
    const struct machine *machine = place->machine;
    struct certificate node = {0};
    file_batch_add_folder(place->batch, setup_path(place->setup, NULL, machine->address.host).text);
    const int result = issue_node(place, &node);
    if (result == TORC_OK) {
        certificate_write(add_file(place, "ca.crt"), &place->setup->authority);
        certificate_write(add_file(place, "node.crt"), &node);
        certificate_write_key(add_file(place, "node.key"), &node);
        add_secret(place);
        write_users(add_file(place, "users.acl"), place->setup);
        add_password(place, USER_BACKUP);
        write_backup_env(add_file(place, "backup.env"), machine);
        /* Last, because it marks a whole folder. */
        write_config(add_file(place, "torc.conf"), place->setup, machine);
    }
    certificate_deinit(&node);
    return result;
}

/* The key stays, so a node never finds a certificate beside a key that does not match. */
static int add_reissued_machine(const struct place *place)
{
    struct certificate node = {0};
    int result = setup_load_certificate(place->setup, place->machine, &node);
    result = result == TORC_OK ? issue_node(place, &node) : result;
    if (result == TORC_OK) {
        certificate_write(replace_file(place, "ca.crt"), &place->setup->authority);
        certificate_write(replace_file(place, "node.crt"), &node);
    }
    certificate_deinit(&node);
    return result;
}

static int add_machines(const struct place *cluster)
{
    struct place place = *cluster;
    int result = TORC_OK;
    for (size_t i = 0; i < place.setup->machine_count && result == TORC_OK; i++) {
        place.machine = &place.setup->machines[i];
        switch (place.machine->work) {
        case WORK_NONE: break;
        case WORK_CREATE: result = add_new_machine(&place); break;
        case WORK_REISSUE: result = add_reissued_machine(&place); break;
        }
    }
    return result;
}

static int add_new_client(const struct place *cluster, const char *name)
{
    struct setup *setup = cluster->setup;
    struct certificate client = {0};
    const bool is_issued = certificate_issue_client(&client, name, &setup->authority);
    if (is_issued) {
        const struct setup_path key = setup_client_path(setup, name, ".key");
        const struct setup_path path = setup_client_path(setup, name, ".crt");
        certificate_write_key(file_batch_add(cluster->batch, key.text), &client);
        certificate_write(file_batch_add(cluster->batch, path.text), &client);
    }
    certificate_deinit(&client);
    return is_issued ? TORC_OK : setup_fail_openssl(setup);
}

/* This needs no private key, which the operator may have moved to the client. */
static int add_reissued_client(const struct place *cluster, const char *name)
{
    struct setup *setup = cluster->setup;
    const struct setup_path path = setup_client_path(setup, name, ".crt");
    struct certificate client = {0};
    int result = setup_load_public(setup, path.text, &client);
    if (result == TORC_OK && !certificate_issue_client(&client, name, &setup->authority)) {
        result = setup_fail_openssl(setup);
    }
    if (result == TORC_OK) {
        certificate_write(file_batch_replace(cluster->batch, path.text), &client);
    }
    certificate_deinit(&client);
    return result;
}

static int add_clients(const struct place *cluster)
{
    const struct setup *setup = cluster->setup;
    const struct setup_path folder = setup_path(setup, NULL, SETUP_CLIENTS);
    if (setup->client_count > 0 && setup_is_missing(folder.text)) {
        file_batch_add_folder(cluster->batch, folder.text);
    }
    int result = TORC_OK;
    for (size_t i = 0; i < setup->client_count && result == TORC_OK; i++) {
        const struct setup_client *client = &setup->clients[i];
        switch (client->work) {
        case WORK_NONE: break;
        case WORK_CREATE: result = add_new_client(cluster, client->name); break;
        case WORK_REISSUE: result = add_reissued_client(cluster, client->name); break;
        }
    }
    return result;
}

/* The clients come first: a new file can be refused, and then no certificate is replaced yet. */
static int add_clients_and_machines(const struct place *cluster)
{
    const int result = add_clients(cluster);
    return result == TORC_OK ? add_machines(cluster) : result;
}

static int add_new_cluster(const struct place *cluster)
{
    struct setup *setup = cluster->setup;
    if (access(setup->folder, F_OK) != 0) {
        file_batch_add_folder(cluster->batch, setup->folder);
    }
    certificate_write_key(add_file(cluster, "ca.key"), &setup->authority);
    certificate_write(add_file(cluster, "ca.crt"), &setup->authority);
    add_secret(cluster);
    for (size_t i = 0; i < SETUP_USER_COUNT; i++) {
        add_password(cluster, i);
    }
    const int result = add_clients_and_machines(cluster);
    return result == TORC_OK ? write_shell_env(add_file(cluster, "env"), setup) : result;
}

static int add_renewed_cluster(const struct place *cluster)
{
    const int result = add_clients_and_machines(cluster);
    /* Last, so that after a failure the next run renews the authority again, and says so. */
    if (cluster->setup->renews_authority) {
        certificate_write(replace_file(cluster, "ca.crt"), &cluster->setup->authority);
    }
    return result;
}

static int write_batch(struct setup *setup, const struct file_batch *batch)
{
    const char *path = NULL;
    const int result = file_batch_write(batch, &path);
    if (result == TORC_EIO) {
        return setup_fail(setup, result, "cannot write '%s': %s", path, strerror(errno));
    }
    return result == TORC_OK ? TORC_OK : setup_fail(setup, result, "%s", torc_strerror(result));
}

int setup_write(struct setup *setup)
{
    struct file_batch batch = {0};
    const struct place cluster = {.batch = &batch, .setup = setup};
    int result = TORC_OK;
    switch (setup->task) {
    case SETUP_CREATE: result = add_new_cluster(&cluster); break;
    case SETUP_ADD: result = add_clients_and_machines(&cluster); break;
    case SETUP_RENEW: result = add_renewed_cluster(&cluster); break;
    }
    result = result == TORC_OK ? write_batch(setup, &batch) : result;
    file_batch_deinit(&batch);
    return result;
}
