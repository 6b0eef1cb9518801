#include "client/ring/setup/setup_clients.h"

#include "base/error.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>

/* Does nothing if the client is listed already. */
static int append(struct setup *setup, const char *name, enum setup_work work)
{
    assert(strlen(name) <= NAME_MAX);
    for (size_t i = 0; i < setup->client_count; i++) {
        if (strcmp(setup->clients[i].name, name) == 0) {
            return TORC_OK;
        }
    }
    struct setup_client *clients =
        reallocarray(setup->clients, setup->client_count + 1, sizeof(*clients));
    if (clients == NULL) {
        return setup_fail(setup, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM));
    }
    setup->clients = clients;
    struct setup_client *client = &clients[setup->client_count++];
    client->work = work;
    memcpy(client->name, name, strlen(name) + 1);
    return TORC_OK;
}

/* Older releases let a machine have the name that the clients' folder now has. */
static bool is_folder_of_a_machine(const struct setup *setup)
{
    return !setup_is_missing(setup_path(setup, NULL, SETUP_CLIENTS "/torc.conf").text);
}

static int choose_given(struct setup *setup, const char *word)
{
    struct machine host;
    const char *wrong = machine_parse_host(&host, word);
    if (wrong == NULL && strlen(host.address.host) > CERTIFICATE_SUBJECT_SIZE_MAX) {
        wrong = "a client's name has at most 64 characters";
    }
    if (wrong == NULL && is_folder_of_a_machine(setup)) {
        wrong = "the folder '" SETUP_CLIENTS "' belongs to a machine of that name";
    }
    if (wrong != NULL) {
        return setup_refuse_word(setup, "--client ", word, wrong);
    }
    const char *name = host.address.host;
    const bool is_new = setup_is_missing(setup_client_path(setup, name, ".crt").text);
    return append(setup, name, is_new ? WORK_CREATE : WORK_NONE);
}

/* Skips what is no client's certificate of this cluster, such as a copy of ca.crt. */
static int choose_for_renewal(struct setup *setup, const char *file)
{
    const char *ending = strrchr(file, '.');
    if (file[0] == '.' || ending == NULL || strcmp(ending, ".crt") != 0) {
        return TORC_OK;
    }
    char name[NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "%.*s", (int)(ending - file), file);
    struct certificate client = {0};
    int result = setup_load_public(setup, setup_client_path(setup, name, ".crt").text, &client);
    if (result == TORC_OK && certificate_is_leaf_of(&client, &setup->authority)) {
        result = append(setup, name, WORK_REISSUE);
    }
    certificate_deinit(&client);
    return result;
}

static int choose_all(struct setup *setup)
{
    const struct setup_path folder = setup_path(setup, NULL, SETUP_CLIENTS);
    struct dirent **entries = NULL;
    const int count = scandir(folder.text, &entries, NULL, versionsort);
    if (count < 0 && errno != ENOENT && errno != ENOTDIR) {
        return setup_refuse_file(setup, folder.text, strerror(errno));
    }
    int result = TORC_OK;
    for (int i = 0; i < count; i++) {
        result = result == TORC_OK ? choose_for_renewal(setup, entries[i]->d_name) : result;
        free(entries[i]);
    }
    free(entries);
    return result;
}

int setup_choose_clients(struct setup *setup, const struct init_request *request)
{
    assert(setup->authority.x509 != NULL);
    int result = TORC_OK;
    if (setup->task == SETUP_CREATE) {
        result = append(setup, SETUP_OPERATOR, WORK_CREATE);
    } else if (request->renews && request->host_count == 0 && !is_folder_of_a_machine(setup)) {
        result = choose_all(setup);
    }
    for (size_t i = 0; i < request->clients.count && result == TORC_OK; i++) {
        result = choose_given(setup, request->clients.names[i]);
    }
    return result;
}
