/*
 * The options for login and TLS that torc-ring and torc-bench share, for getopt_long(3), and their
 * defaults in the environment. libtorc itself does not use this module. One thread.
 */
#ifndef TORC_CLIENT_SECURE_LOGIN_OPTIONS_H
#define TORC_CLIENT_SECURE_LOGIN_OPTIONS_H

#include "torc/torc.h"

#include <getopt.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

/* The texts are borrowed from argv, or from the environment. */
struct login_options {
    const char *user, *password;
    struct torc_security security;
};

#define LOGIN_DEFAULTS ((struct login_options){.security.use_environment = 1})

enum login_option {
    LOGIN_USER = 1024, /* above the codes of each tool's own options */
    LOGIN_PASSWORD,
    LOGIN_PASSWORD_FILE,
    LOGIN_TLS,
    LOGIN_TLS_CA,
    LOGIN_TLS_CERT,
    LOGIN_TLS_KEY,
    LOGIN_TLS_NAME,
};

/* clang-format off */
#define LOGIN_OPTION_ROWS                                              \
    {"user", required_argument, NULL, LOGIN_USER},                     \
    {"password", required_argument, NULL, LOGIN_PASSWORD},             \
    {"password-file", required_argument, NULL, LOGIN_PASSWORD_FILE},   \
    {"tls", no_argument, NULL, LOGIN_TLS},                             \
    {"tls-ca", required_argument, NULL, LOGIN_TLS_CA},                 \
    {"tls-cert", required_argument, NULL, LOGIN_TLS_CERT},             \
    {"tls-key", required_argument, NULL, LOGIN_TLS_KEY},               \
    {"tls-name", required_argument, NULL, LOGIN_TLS_NAME}
/* clang-format on */

#define LOGIN_OPTIONS_HELP                                                                         \
    "Login and TLS; -s also accepts redis[s]://[USER:PASSWORD@]HOST:PORT\n"                        \
    "      --user NAME          default: $TORC_USER, or the default user\n"                        \
    "      --password-file FILE its first line; default: $TORC_PASSWORD\n"                         \
    "      --password TEXT      other users of this machine can see it\n"                          \
    "      --tls                use TLS; so do rediss:// and the options below\n"                  \
    "      --tls-ca FILE        trust these CAs instead of the system's\n"                         \
    "      --tls-cert FILE      client certificate\n"                                              \
    "      --tls-key FILE       its key, if that is not in the same file\n"                        \
    "      --tls-name NAME      expect this name in certificates, not the host\n"                  \
    "With TLS on, these four default to $TORC_TLS_CA, _CERT, _KEY and _NAME.\n"

/* False if the code is not one of these options. */
static inline bool login_options_set(struct login_options *options, int code, const char *value)
{
    switch (code) {
    case LOGIN_USER: options->user = value; return true;
    case LOGIN_PASSWORD: options->password = value; return true;
    case LOGIN_PASSWORD_FILE: options->security.password_file = value; return true;
    case LOGIN_TLS: options->security.tls = 1; return true;
    case LOGIN_TLS_CA: options->security.ca_file = value; return true;
    case LOGIN_TLS_CERT: options->security.cert_file = value; return true;
    case LOGIN_TLS_KEY: options->security.key_file = value; return true;
    case LOGIN_TLS_NAME: options->security.server_name = value; return true;
    default: return false;
    }
}

/* TORC_SERVER, or NULL. */
const char *login_options_default_server(void);

/* Call this once, after the command line is read. If an option or `seeds` asks for TLS, the
 * variables TORC_TLS_* fill in the options that were not given. If only TORC_SERVER asks for TLS,
 * this clears security.use_environment, so that TORC_USER and TORC_PASSWORD are ignored. */
void login_options_read_environment(struct login_options *options, const char *seeds);

/* Names the option that getopt_long has just refused, without any value: that may be a password. */
#define OPTION_NAME_SIZE 64
static inline const char *refused_option_name(char **argv, char out[OPTION_NAME_SIZE])
{
    const char *word = argv[optind - 1];
    if (optopt > 0 && optopt <= CHAR_MAX) {
        (void)snprintf(out, OPTION_NAME_SIZE, "-%c", optopt);
    } else {
        (void)snprintf(out, OPTION_NAME_SIZE, "%.*s", (int)strcspn(word, "="), word);
    }
    return out;
}

#endif
