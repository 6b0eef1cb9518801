#include "client/ring/setup/certificate_names.h"

/* OpenSSL counts -1 entries in a list that is NULL, so the loops here also serve an empty set. */

void certificate_names_deinit(struct certificate_names *names)
{
    GENERAL_NAMES_free(names->list);
    names->list = NULL;
}

static bool has(const struct certificate_names *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names->list); i++) {
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names->list, i), name) == 0) {
            return true;
        }
    }
    return false;
}

static bool add(struct certificate_names *names, GENERAL_NAME *name)
{
    if (has(names, name)) {
        return true;
    }
    if (names->list == NULL) {
        names->list = GENERAL_NAMES_new();
    }
    GENERAL_NAME *copy = GENERAL_NAME_dup(name);
    if (names->list == NULL || copy == NULL || sk_GENERAL_NAME_push(names->list, copy) <= 0) {
        GENERAL_NAME_free(copy);
        return false;
    }
    return true;
}

bool certificate_names_add_host(struct certificate_names *names, enum host_kind kind,
                                const char *host)
{
    const int type = kind == HOST_NAME ? GEN_DNS : GEN_IPADD;
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, host, 0);
    const bool is_added = name != NULL && add(names, name);
    GENERAL_NAME_free(name);
    return is_added;
}

bool certificate_names_add_set(struct certificate_names *names,
                               const struct certificate_names *more)
{
    bool is_added = true;
    for (int i = 0; is_added && i < sk_GENERAL_NAME_num(more->list); i++) {
        is_added = add(names, sk_GENERAL_NAME_value(more->list, i));
    }
    return is_added;
}

bool certificate_names_add_those_of(struct certificate_names *names, const X509 *x509)
{
    if (X509_get_ext_by_NID(x509, NID_subject_alt_name, -1) < 0) {
        return true;
    }
    struct certificate_names held = {X509_get_ext_d2i(x509, NID_subject_alt_name, NULL, NULL)};
    const bool is_added = held.list != NULL && certificate_names_add_set(names, &held);
    certificate_names_deinit(&held);
    return is_added;
}

void certificate_names_intersect(struct certificate_names *names,
                                 const struct certificate_names *other)
{
    for (int i = sk_GENERAL_NAME_num(names->list) - 1; i >= 0; i--) {
        if (!has(other, sk_GENERAL_NAME_value(names->list, i))) {
            GENERAL_NAME_free(sk_GENERAL_NAME_delete(names->list, i));
        }
    }
}

void certificate_names_subtract(struct certificate_names *names,
                                const struct certificate_names *other)
{
    for (int i = sk_GENERAL_NAME_num(names->list) - 1; i >= 0; i--) {
        if (has(other, sk_GENERAL_NAME_value(names->list, i))) {
            GENERAL_NAME_free(sk_GENERAL_NAME_delete(names->list, i));
        }
    }
}

bool certificate_names_include(const struct certificate_names *names,
                               const struct certificate_names *part)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(part->list); i++) {
        if (!has(names, sk_GENERAL_NAME_value(part->list, i))) {
            return false;
        }
    }
    return true;
}
