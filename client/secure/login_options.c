#include "client/secure/login_options.h"

#include "client/secure/credentials.h"
#include "client/secure/url.h"

#include <stdlib.h>

/* An empty variable counts as unset. */
static const char *read_variable(const char *name)
{
    const char *value = secure_getenv(name);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

static void set_default(const char **option, const char *variable)
{
    if (*option == NULL) {
        *option = read_variable(variable);
    }
}

const char *login_options_default_server(void)
{
    return read_variable("TORC_SERVER");
}

void login_options_read_environment(struct login_options *options, const char *seeds)
{
    struct torc_security *security = &options->security;
    if (!credentials_want_tls(security, url_scheme_of(seeds))) {
        /* A forgotten rediss:// must not send the password of a TLS cluster in plain text. */
        const char *server = login_options_default_server();
        if (server != NULL && url_scheme_of(server) == URL_TLS) {
            security->use_environment = 0;
        }
        return;
    }
    set_default(&security->ca_file, "TORC_TLS_CA");
    set_default(&security->server_name, "TORC_TLS_NAME");
    if (security->cert_file == NULL) {
        /* The variable's key would not fit the certificate of --tls-cert. */
        set_default(&security->cert_file, "TORC_TLS_CERT");
        set_default(&security->key_file, "TORC_TLS_KEY");
    }
}
