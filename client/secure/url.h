/*
 * Lists of addresses whose members may be URLs, as in IANA's schemes `redis` and `rediss`:
 *
 *      redis[s]://[[USER][:PASSWORD]@]HOST[:PORT][/[DATABASE]]
 *
 * As for valkey-cli, `valkey` means the same as `redis`. All members name one cluster, so the
 * scheme, the login and the database of one hold for all. Pure.
 */
#ifndef TORC_CLIENT_SECURE_URL_H
#define TORC_CLIENT_SECURE_URL_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>

#define LOGIN_TEXT_SIZE 4096 /* of a user or password with its zero; tokens of clouds are long */
#define URL_NO_DATABASE (-1)
#define URL_ONLY_DATABASE_0 "only database 0 can be used"

enum url_scheme { URL_NONE, URL_PLAIN, URL_TLS };

struct url_list {
    struct buf hosts; /* "host:port,host:port" and a zero; members that are no URLs are unchecked */
    enum url_scheme scheme;
    int database;                   /* or URL_NO_DATABASE */
    char user[LOGIN_TEXT_SIZE];     /* decoded; "" = none */
    char password[LOGIN_TEXT_SIZE]; /* the same */
};

/* 0, TORC_ENOMEM, or TORC_EINVAL with a static *reason, which quotes nothing of the text. Call
 * url_list_deinit in any case. */
int url_list_parse(struct url_list *out, const char *text, const char **reason) TORC_MUST_USE;
void url_list_deinit(struct url_list *list); /* erases the password */

/* The database that a valid list names, or URL_NO_DATABASE. */
int url_database(const char *text);

/* The scheme of a valid list, or URL_NONE. */
enum url_scheme url_scheme_of(const char *text);

/* For messages: the part of the text behind every login. */
const char *url_without_login(const char *text);

#endif
