/*
 * The cluster's settings record the password and the ACL file that each node had at its last start,
 * and those that the cluster imported last. From these records a node learns which of its options
 * are new. An option that is not new must undo nothing: it may have a password that was revoked.
 *
 * A record has the hashes of both options. One that was stored below level 6 has one digest of the
 * two hashes, which does not always tell which option has changed. Any thread.
 */
#ifndef TORC_NODE_ACCESS_OPTION_RECORDS_H
#define TORC_NODE_ACCESS_OPTION_RECORDS_H

#include "node/access/draft.h"

struct node;

/* An option that was never given has the hash of the empty text. */
struct option_hashes {
    struct password_hash password, file;
};

/* A choice among the two options. */
struct option_set {
    bool password, file;
};

enum own_record {
    OWN_RECORD_DIFFERS, /* or there is none */
    OWN_RECORD_DIGEST,  /* it has these options, as one digest */
    OWN_RECORD_HASHES
};

/* Gives each option that is not `given` the hash from this node's record, if it has one. An option
 * that is left out for one start must not be new at the next. */
void option_records_fill_in(const struct node *node, const struct settings *settings,
                            struct option_hashes *options, struct option_set given);
enum own_record option_records_own(const struct node *node, const struct settings *settings,
                                   const struct option_hashes *options);
/* The options that the cluster imported last. */
struct option_set option_records_imported(const struct node *node, const struct settings *settings,
                                          const struct option_hashes *options);
/* The options that this node did not have at its last start, and the cluster did not import last.
 */
struct option_set option_records_new(const struct node *node, const struct settings *settings,
                                     const struct option_hashes *options);

/* Records the options as this node's, and those of `imported` also as the cluster's. */
void option_records_write(struct draft *draft, const struct node *node,
                          const struct option_hashes *options, struct option_set imported);
void option_records_forget_removed(struct draft *draft, struct node *node);

#endif
