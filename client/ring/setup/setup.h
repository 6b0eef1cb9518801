/*
 * What `torc-ring init` knows about a cluster: read from the cluster's folder, or made anew.
 *
 *      DIR/ca.crt, ca.key     the authority; its key is in no machine's folder
 *      DIR/secret             the cluster secret, for machines that are added later
 *      DIR/USER.password      one for each user
 *      DIR/clients/           NAME.crt and NAME.key, for each client that has a certificate
 *      DIR/env                for the operator's shell; written last, so it marks a whole folder
 *      DIR/HOST/              what that machine needs in /etc/torc
 *
 * The folders are the only list of machines, so adding a machine changes no file. This module only
 * reads; setup_write.h writes. One thread.
 */
#ifndef TORC_CLIENT_RING_SETUP_H
#define TORC_CLIENT_RING_SETUP_H

#include "client/ring/setup/certificate.h"
#include "client/ring/shared/options.h"
#include "client/secure/url.h"

#include <limits.h>

#define SETUP_FOLDER_SIZE_MAX 1024 /* leaves room in PATH_MAX for a host and a file */
#define SETUP_SEEDS_MAX 5          /* one that answers is enough */
#define SETUP_CLIENTS "clients"
#define SETUP_OPERATOR "operator" /* the client whose certificate `env` names */

enum setup_task { SETUP_CREATE, SETUP_ADD, SETUP_RENEW };

enum setup_user_index { USER_DEFAULT, USER_APP, USER_MONITOR, USER_BACKUP, SETUP_USER_COUNT };

struct setup_user {
    const char *name;
    const char *password_file;
    const char *rules; /* of ACL SETUSER */
};
extern const struct setup_user setup_users[SETUP_USER_COUNT];

struct setup_client {
    char name[NAME_MAX + 1];
    enum setup_work work;
};

struct setup {
    enum setup_task task;
    char folder[SETUP_FOLDER_SIZE_MAX + 1]; /* as given, without a final slash */
    struct machine *machines;               /* owned; first those that have a folder already */
    size_t machine_count;
    size_t seed_count;            /* the first machines, through which others find the cluster */
    struct buf copies;            /* the names of folders that copy a machine's, one on each line */
    struct setup_client *clients; /* owned; those that the request concerns */
    size_t client_count;
    struct certificate_names shared_names; /* what each node's new certificate gets */
    struct certificate authority;
    bool renews_authority;
    bool is_hiding_ignored; /* --hide-cluster is given, but a machine shows the cluster */
    /* These two are empty unless a machine is new. */
    struct buf secret;
    char passwords[SETUP_USER_COUNT][LOGIN_TEXT_SIZE];
    char failure[2 * PATH_MAX]; /* why a function has failed */
};

/* Checks the request against the folder, and chooses the task and its machines. 0; TORC_EINVAL for
 * bad input; TORC_EIO or TORC_ENOMEM. Each failure sets `failure`. Call setup_deinit in any case.
 */
int setup_init(struct setup *setup, const struct init_request *request) TORC_MUST_USE;
void setup_deinit(struct setup *setup);

size_t setup_count_machines(const struct setup *setup, enum setup_work work);

/* Returned by value, so that `setup_path(...).text` can be an argument. */
struct setup_path {
    char text[PATH_MAX];
};
/* The path of a file in a machine's folder, or in the cluster's folder if `machine` is NULL. */
struct setup_path setup_path(const struct setup *setup, const struct machine *machine,
                             const char *name);
/* `ending` is ".crt" or ".key". */
struct setup_path setup_client_path(const struct setup *setup, const char *name,
                                    const char *ending);
/* Any other error shows when the file is read or written. */
bool setup_is_missing(const char *path);

/* Reads the machine's certificate and key, or the authority's if `machine` is NULL. 0 or
 * TORC_EINVAL. */
int setup_load_certificate(struct setup *setup, const struct machine *machine,
                           struct certificate *out) TORC_MUST_USE;
/* Reads a certificate without its private key. 0 or TORC_EINVAL. */
int setup_load_public(struct setup *setup, const char *path, struct certificate *out) TORC_MUST_USE;

/* These two set `failure`, and return `error` or TORC_EIO. */
int setup_fail(struct setup *setup, int error, const char *format, ...) TORC_PRINTF(3, 4);
int setup_fail_openssl(struct setup *setup);
/* These two set `failure`, and return TORC_EINVAL. `before` is "", or the word's option and a
 * blank. */
int setup_refuse_file(struct setup *setup, const char *path, const char *why);
int setup_refuse_word(struct setup *setup, const char *before, const char *word, const char *why);

#endif
